"""Each model is right with all its rules, and wrong without any one of them. No node runs here."""

import pytest

from . import marks
from .replica_leases import Broken, Leaseholder, Limits, Model, State
from .search import search


def start(is_leased=True, **limits):
    return State(Limits(**limits), Leaseholder(is_leased))


# Each has the rules that it needs.
SCENARIOS = {
    "a lease ends": (start(grants=3, ticks=1), "UNANNOUNCED REPORT_IGNORED END_IGNORED NO_END NO_OFFSET LATE_GRANT UNLISTS_EARLY COUNTS_AT_ONCE"),
    "the leadership moves": (start(grants=3, transfers=1), "TRANSFER_KEEPS_LEASE END_ONLY_RISES"),
    "the holder is forgotten": (start(grants=2, ticks=1, forgettings=1), "FORGOTTEN_UNREAD FORGOTTEN_WHILE_AWAITED"),
    "the holder begins anew": (start(grants=3, runs=1), "ANY_RUN RETURN_UNREAD LATE_ANSWER"),
    "an index is leased": (start(False, grants=2, ticks=1, joins=1), "ONLY_LEASED_KEYS LEASED_OVER_WRITE"),
    "an index leaves and returns": (start(grants=3, leaves=1, joins=1), "LEAVES_AT_ONCE LEAVES_UNREAD"),
}


def assert_right(first):
    outcome = search(first, Model().steps)
    assert not outcome.trace, "\n".join(outcome.trace)
    # A holder that serves nothing would be right too.
    assert {"H serves the read", "H serves the written value", "the write is acknowledged"} <= outcome.steps


@pytest.mark.parametrize("name", SCENARIOS)
def test_no_read_under_a_replica_lease_is_wrong(name):
    assert_right(SCENARIOS[name][0])


@pytest.mark.long
@pytest.mark.parametrize("limits", [{"ticks": 1, "leaves": 1, "joins": 1}, {"ticks": 1, "runs": 1}, {"runs": 1, "leaves": 1}], ids="+".join)
def test_no_read_under_a_replica_lease_is_wrong_when_events_coincide(limits):
    assert_right(start(grants=3, **limits))


@pytest.mark.parametrize("broken", Broken, ids=lambda broken: broken.name)
def test_each_rule_of_replica_leases_is_needed(broken):
    [first] = [first for first, rules in SCENARIOS.values() if broken.name in rules.split()]
    assert search(first, Model(broken).steps).trace, f"nothing goes wrong if {broken.value}"


def test_fr5_no_scan_under_a_mark_is_wrong():
    outcome = search(marks.State(), marks.Model().steps)
    assert not outcome.trace, "\n".join(outcome.trace)
    assert {"the scan meets the write", "the scan finds nothing"} <= outcome.steps


@pytest.mark.parametrize("broken", marks.Broken, ids=lambda broken: broken.name)
def test_fr5_each_rule_of_marks_is_needed(broken):
    assert search(marks.State(), marks.Model(broken).steps).trace, f"nothing goes wrong if {broken.value}"
