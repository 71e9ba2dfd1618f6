"""Generates docs/internals/invariants.md from the pages beside it, and compares it with the file. Needs no server."""

import collections
import os
import re

from docs.manual import DOCS

INDEX = DOCS / "internals/invariants.md"
UPDATE = "UPDATE_GOLDENFILES=1 cargo xtask pytest docs/test_invariants.py"
HEAD = f"""\
# Index of invariants

Comments, tests and [planted bugs](../contributing/planted-bugs.md) name invariants by a number such as T1.
This index has the first sentence of each. The linked page has the whole rule, and its reasons.
To generate the index from those pages again, run `{UPDATE}`.

| invariant | page | begins with |
|---|---|---|
"""
# A row of a table, `| **T1** | text |`, or an item of a list, `- **K8.** text`.
DEFINITION = re.compile(r"^(?:\| |- )([A-Z]{1,3})(\d{1,2})([a-z]?)(?: \||\.) (.*?)(?: \|.*)?$", re.M)


def invariants():
    """The name, the link to the page and the first sentence of each, in the order of the names."""
    found = []
    for page in set(INDEX.parent.glob("*.md")) - {INDEX}:
        text = page.read_text().replace("**", "")
        link = f"[{text.splitlines()[0].lstrip('# ')}]({page.name})"
        for prefix, number, suffix, rule in DEFINITION.findall(text):
            plain = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", rule)
            found.append((prefix, int(number), suffix, link, re.split(r"(?<=\.) ", plain)[0]))
    return [(f"{prefix}{number}{suffix}", link, sentence) for prefix, number, suffix, link, sentence in sorted(found)]


def test_no_two_invariants_have_the_same_name():
    counts = collections.Counter(name for name, _, _ in invariants())
    assert counts["T1"] == 1
    assert [name for name, count in counts.items() if count > 1] == []


def test_the_index_is_up_to_date():
    generated = HEAD + "".join(f"| {' | '.join(row)} |\n" for row in invariants())
    if "UPDATE_GOLDENFILES" in os.environ:
        INDEX.write_text(generated)
    assert INDEX.read_text() == generated, f"the index is outdated: run `{UPDATE}`"
