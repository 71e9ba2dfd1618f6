"""The judge sees each kind of harm: a history that is right, and copies of it with one thing wrong."""

import dataclasses

import pytest

from . import verdict
from .load import Attempt, Read
from .pages import Visit, of_visits
from .payments import COMMITTED, NOT_COMMITTED, Doubt, of_doubts, of_payments


def history():
    """Three changes of account 1, one after the other, and one of account 2 of which nobody knows."""
    attempts, balance = [], 0
    for n in range(3):
        balance += 10
        attempts.append(Attempt(0, n, 1, n, 1, 5, 2, 10, n + 1, balance, "COMMIT", n + 0.5, "acknowledged"))
    attempts.append(Attempt(1, 0, 1, 0, 2, 5, 2, 7, 1, 7, "COMMIT", 1, "unknown", "lost"))
    attempts.append(Attempt(1, 1, 1, 0, 2, 5, 2, 9, 2, 16, "statement", 1, "refused", "57P03"))
    return attempts


def rows(attempts):
    return {(a.client, a.n): verdict.row_of(a) for a in attempts if a.outcome != "refused"}


def judge(attempts, there, accounts=None, tellers=None, branches=None):
    sums = {1: 30, 2: 7}
    return (verdict.of_outcomes(attempts, there)
            + verdict.of_balances(there, accounts or sums, tellers or {5: 37}, branches or {2: 37})
            + verdict.of_order(attempts))


def test_what_is_right_is_found_right():
    attempts = history()
    there = rows(attempts)
    assert judge(attempts, there) == []
    # The unknown one may just as well not have happened.
    del there[1, 0]
    assert judge(attempts, there, {1: 30, 2: 0}, {5: 30}, {2: 30}) == []


@pytest.mark.parametrize("what", ["lost", "refused", "changed", "balance", "update", "order"])
def test_harm_is_seen(what):
    attempts, balances = history(), {}
    there = rows(attempts)
    if what == "lost":
        # Everywhere, so that all sums agree.
        del there[0, 2]
        balances = {"accounts": {1: 20, 2: 7}, "tellers": {5: 27}, "branches": {2: 27}}
    elif what == "refused":
        there[1, 1] = verdict.row_of(attempts[4])
        balances = {"accounts": {1: 30, 2: 16}, "tellers": {5: 46}, "branches": {2: 46}}
    elif what == "changed":
        there[0, 0] = (1, 6, 2, 10, 1, 10)
        balances = {"tellers": {5: 27, 6: 10}}
    elif what == "balance":
        balances = {"tellers": {5: 36}}
    elif what == "update":
        # Two have read the same balance, and one of them has overwritten the other.
        attempts[2] = dataclasses.replace(attempts[2], turn=2, balance=20)
        there = rows(attempts)
        balances = {"accounts": {1: 20, 2: 7}}
    elif what == "order":
        # The second began after the first had its answer, and stands before it.
        attempts[0], attempts[1] = (dataclasses.replace(attempts[a], n=attempts[b].n, begin=attempts[b].begin, end=attempts[b].end)
                                    for a, b in ((0, 1), (1, 0)))
        there = rows(attempts)
    assert judge(attempts, there, **balances) != []


@pytest.mark.parametrize("read, right", [
    (Read(1, 0, 1, (5, 5, 5, 5, 3), 3, 4), True),
    (Read(1, 0, 1, (5, 5, 4, 5, 3), 3, 4), False),
    (Read(1, 0, 1, (5, 5, 5, 5, 2), 3, 4), False),
    (Read(1, 0, 1, (5, 5, 5, 5, 5), 3, 4), False),
    (Read(1, 0, 1, code="57P03"), True),
])
def test_snapshots(read, right):
    assert (verdict.of_reads([read]) == []) == right


def test_who_waits_for_ever_is_seen():
    attempts = history()
    assert verdict.of_durations(attempts) == []
    attempts[0].end = attempts[0].begin + verdict.LASTS_MAX + 1
    assert len(verdict.of_durations(attempts)) == 1
    assert verdict.of_durations(attempts, patience=2) == []


def test_gaps():
    ends = [0, 1, 2, 5, 6, 20]
    assert verdict.longest_gap(ends, 0.5, 6) == 3
    assert verdict.longest_gap(ends, 3, 6) == 2
    assert verdict.longest_gap(ends, 6, 12) == 6, "what lies behind belongs to what comes behind"


def test_too_little_is_no_pass():
    assert verdict.verdict([], verdict.ENOUGH, True) == "pass"
    assert verdict.verdict([], verdict.ENOUGH - 1, True) == "unknown"
    assert verdict.verdict([], verdict.ENOUGH, False) == "unknown"
    assert verdict.verdict(["a loss"], 0, False) == "fail"


def test_payments_apply_exactly_once_and_as_clients_were_told():
    told = {"a": {COMMITTED}, "b": {NOT_COMMITTED}}
    assert of_payments(told, ["a"], 1) == []
    assert "several times" in of_payments(told, ["a", "a"], 2)[0]
    assert "the purses have 2" in of_payments(told, ["a"], 2)[0]
    for applied, answers in (([], {}), (["a", "b"], {}), (["a"], {"a": {COMMITTED, NOT_COMMITTED}}), (["a"], {"b": {"unknown"}})):
        assert "differ from what clients were told" in of_payments(told | answers, applied, len(applied))[0]


def test_each_unknown_commit_needs_one_true_answer():
    assert Doubt((1,), "it is not known\nDETAIL:  why\nHandle: 0a1b\nHINT:  ask").handle() == "0a1b"
    assert of_doubts([Doubt((1,), "", {COMMITTED}), Doubt((1, 2), "", {NOT_COMMITTED})], {(1,)}) == []
    for answers in (set(), {NOT_COMMITTED}, {"unknown"}, {COMMITTED, NOT_COMMITTED}):
        assert of_doubts([Doubt((1,), "", answers)], {(1,)})


def test_a_stale_or_torn_page_is_seen():
    assert of_visits([Visit(1, 0, 3, 3, 3), Visit(2, 0, 3, 4, 4)]) == []
    [stale] = of_visits([Visit(1, 0, 3, 2, 2)])
    [torn] = of_visits([Visit(1, 0, 3, 3, 4)])
    assert "were stale" in stale and "different editions" in torn
