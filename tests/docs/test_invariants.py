"""Generates docs/internals/invariants.md from the pages beside it, and compares it with the file. Needs no server."""

import collections
import os
import re

from docs.manual import DOCS

INDEX = DOCS / "internals/invariants.md"
UPDATE = "UPDATE_GOLDENFILES=1 cargo xtask pytest docs/test_invariants.py"
HEAD = f"""\
# Index of invariants

Comments, tests and [planted bugs](../contributing/planted-bugs.md) cite invariants by a number such as T1.
This index has the name of each. The linked page has the whole rule, and its reasons.
To generate the index from those pages again, run `{UPDATE}`.

| invariant | name |
|---|---|
"""
# A row of a table, `| **T1.** Name | rule |`, or an item of a list, `- **K8. Name.** Rule`.
DEFINITION = re.compile(r"^(?:\| |- )([A-Z]{1,3})(\d{1,2})([a-z]?)(?: \||\.) (.*?)(?: \|.*)?$", re.M)


def invariants():
    """The number, the page and the name of each, in the order of the numbers."""
    found = []
    for page in set(INDEX.parent.glob("*.md")) - {INDEX}:
        text = page.read_text().replace("**", "")
        for prefix, number, suffix, rule in DEFINITION.findall(text):
            plain = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", rule)
            found.append((prefix, int(number), suffix, page.name, plain.split(". ")[0].rstrip(".")))
    return [(f"{prefix}{number}{suffix}", page, name) for prefix, number, suffix, page, name in sorted(found)]


def test_each_invariant_has_a_short_name():
    assert [number for number, _, name in invariants() if len(name.split()) > 14] == []


def test_no_two_invariants_have_the_same_number():
    counts = collections.Counter(number for number, _, _ in invariants())
    assert counts["T1"] == 1
    assert [number for number, count in counts.items() if count > 1] == []


def test_the_index_is_up_to_date():
    generated = HEAD + "".join(f"| [{number}]({page}) | {name} |\n" for number, page, name in invariants())
    if "UPDATE_GOLDENFILES" in os.environ:
        INDEX.write_text(generated)
    assert INDEX.read_text() == generated, f"the index is outdated: run `{UPDATE}`"
