"""Generates docs/reference/cluster-settings.md from a node, and compares it with the file."""

import os

from docs.manual import DOCS

UPDATE = "UPDATE_GOLDENFILES=1 cargo xtask pytest docs/test_cluster_settings_page.py"
HEAD = f"""\
# Cluster settings

`SET CLUSTER SETTING name = value` changes these on all nodes. [Change a running cluster](../operate/cluster-settings.md) explains the statements.
To generate this page from the binary again, run `{UPDATE}`.

| name | default | values | meaning |
|---|---|---|---|
"""


def test_the_page_is_up_to_date(node):
    row = "| `{variable}` | `{default_value}` | {allowed_values} | {description} |\n"
    generated = HEAD + "".join(map(row.format_map, node.records("SHOW CLUSTER SETTINGS")))
    page = DOCS / "reference/cluster-settings.md"
    if "UPDATE_GOLDENFILES" in os.environ:
        page.write_text(generated)
    assert page.read_text() == generated, f"the page is outdated: run `{UPDATE}`"
