"""Runs the section "Example" of pages, and compares each block `text` with the result of the statement before it.

A block `sql` that begins with `-- session B` runs in that session. With UPDATE_GOLDENFILES set, the test writes the results.
"""

import contextlib
import os
import re

import psycopg
import pytest

from docs.manual import DOCS

PAGES = [
    "operate/cluster-settings.md",
    "sql/collations.md",
    "sql/cube.md",
    "sql/event-triggers.md",
    "sql/extended-statistics.md",
    "sql/intarray.md",
    "sql/joins.md",
    "sql/large-objects.md",
    "sql/locks.md",
    "sql/ltree.md",
    "sql/operators-and-casts.md",
    "sql/query-plans.md",
    "sql/tablefunc.md",
    "sql/tables.md",
    "sql/text-search.md",
    "sql/transactions.md",
]
STEP = re.compile(r"(?P<block>```sql\n(?:-- session (?P<session>\w)\n)?(?P<sql>[^`]*);\n```\n)(?:```text\n[^`]*```\n)?")


def result_of(session, statements):
    try:
        for statement in re.split(r";\n(?! |END )", statements):
            cursor = session.execute(statement)
    except psycopg.Error as error:
        return f"ERROR:  {error.diag.message_primary}\n"
    return "".join(" | ".join(map(str, row)) + "\n" for row in cursor) if cursor.description else ""


@pytest.mark.parametrize("name", PAGES)
def test_the_example_has_the_results_that_the_page_shows(fresh_node, name):
    page = DOCS / name
    [example] = re.findall(r"^## Example\n(.*?)^## ", page.read_text(), re.M | re.S)
    with contextlib.ExitStack() as stack:
        sessions = {label: stack.enter_context(psycopg.connect(fresh_node.url(), autocommit=True)) for label in "AB"}

        def run(step):
            result = result_of(sessions[step["session"] or "A"], step["sql"])
            return step["block"] + (f"```text\n{result}```\n" if result else "")

        actual, steps = STEP.subn(run, example)
    assert steps == example.count("```sql") > 0
    if "UPDATE_GOLDENFILES" in os.environ:
        page.write_text(page.read_text().replace(example, actual))
    else:
        assert actual == example
