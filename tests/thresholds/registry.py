"""The thresholds of a binary, the variables that draw them, and the page that lists them."""

import itertools
import json
import os
from collections.abc import Mapping
from typing import Any

from harness import ROOT, holdfast

SEED = "HOLDFAST_TEST_THRESHOLD_SEED"
PINS = "HOLDFAST_TEST_THRESHOLDS"
# The pins that put all tables with a primary key into shards, and run even small joins, windows and groups there.
IN_SHARDS = "test.forced_shard_count=5,pushdown.colocated_join_rows=0,pushdown.colocated_stage_rows=0"
PAGE = ROOT / "docs/contributing/threshold-list.md"
PAGE_HEAD = """\
# List of thresholds

`cargo xtask thresholds --write-list` generates this page from the declarations in the code.
[Thresholds](thresholds.md) explains how tests draw them. Search the code for a name to find where it is used.
The values that an operator can change are listed in [Cluster settings](../reference/cluster-settings.md).
"""


def draw(seed: int, *pins: str) -> dict[str, str]:
    """The environment of a node that draws from this seed. Of two pins for one threshold, the later one counts."""
    return {SEED: str(seed), PINS: ",".join(filter(None, pins)), "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}


def thresholds(env: Mapping[str, str]) -> list[dict[str, Any]]:
    """All thresholds in the order of their names, with the values that they have in this environment."""
    status, output = holdfast("debug", "thresholds", env={**os.environ, **env})
    if status:
        raise ValueError(output.strip())
    return json.loads(output)


def changed_values(env: Mapping[str, str]) -> dict[str, int]:
    return {entry["name"]: entry["value"] for entry in thresholds(env) if not entry["is_default"]}


def page() -> str:
    text = PAGE_HEAD
    listed = [entry for entry in thresholds({}) if entry["drawn"] or not entry["is_settable"]]
    for area, entries in itertools.groupby(listed, lambda entry: entry["name"].partition(".")[0]):
        text += f"\n## {area}\n| name | default | tests draw | meaning |\n|---|---|---|---|\n"
        for entry in entries:
            text += f"| `{entry['name']}` | {entry['default']} | {entry['drawn'] or 'never'} | {entry['description']} |\n"
    return text
