"""The registry of the binary, and the tools that compare and blame."""

import os
import re

import pytest

from harness import holdfast

from . import registry
from .blame import needed
from .transcripts import difference


def test_names_are_unique_and_described():
    entries = registry.thresholds({})
    assert len({entry["name"] for entry in entries}) == len(entries)
    for entry in entries:
        assert re.fullmatch(r"[a-z_]+(\.[a-z_]+)+", entry["name"])
        assert entry["description"].endswith(".")


def test_the_list_has_each_drawn_threshold():
    rows = [re.split(r"  +", line, maxsplit=3) for line in registry.listing().splitlines()]
    assert rows[0] == ["name", "default", "tests draw", "meaning"]
    drawn = [entry for entry in registry.thresholds({}) if entry["drawn"]]
    assert len(drawn) > 100
    for entry in drawn:
        assert [entry["name"], entry["default"], entry["drawn"], entry["description"]] in rows


def test_only_a_seed_or_a_pin_changes_a_value():
    assert registry.changed_values({registry.SEED: "", registry.PINS: ""}) == {}
    assert len(registry.changed_values(registry.draw(5))) > 100
    assert registry.changed_values(registry.draw(5, "*=default", "sql.batch_rows=3")) == {"sql.batch_rows": 3}


@pytest.mark.parametrize("variable, value, message", [
    (registry.SEED, "seven", "must be a number"),
    (registry.PINS, "sql.batch=3", 'there is no threshold "sql.batch"'),
    (registry.PINS, "sql.batch_rows=0", "must be between 1 and 1024"),
    ("HOLDFAST_TEST_PLANT", "Nothing", 'no planted bug "Nothing"'),
])
def test_a_mistake_in_a_variable_is_refused(variable, value, message):
    status, output = holdfast("debug", "thresholds", env={**os.environ, **registry.draw(0), variable: value})
    assert status == 1
    assert message in output


@pytest.mark.parametrize("culprits", ["", "a", "z", "bmn"])
def test_blame_finds_all_thresholds_that_a_failure_needs(culprits):
    assert needed(list("abcdefghijklmnopqrstuvwxyz"), lambda names: set(culprits) <= set(names)) == list(culprits)


@pytest.mark.parametrize("query, is_ordered", [
    ("SELECT a FROM t;", False),
    ("SELECT rank() OVER (ORDER BY abs(a)) a FROM t;", False),
    ("SELECT a FROM t\n  ORDER BY a;", True),
    ("FETCH ALL c;", True),
])
def test_only_rows_without_an_order_may_change_places(query, is_ordered):
    def output(first, second):
        return f"{query}\na\n{first}\n{second}\n(2 rows)\n"

    assert bool(difference(query, output(1, 2), output(2, 1))) == is_ordered
    assert difference(query, output(1, 2), output(1, 1))
