"""The history for Elle: its form, and that each kind of anomaly in it is found."""

import dataclasses
import os
import re

import pytest

from . import anomalies, elle
from .elle import Append, Event, Get
from .run import run

X, Y = 1, 2


def begin(process, *steps):
    return Event("invoke", process, tuple(Get(step.key) if isinstance(step, Get) else step for step in steps), node=process)


def serial(*transactions):
    """One after the other, each at a node of its own. Each is its outcome, followed by its steps."""
    return [event for process, (outcome, *steps) in enumerate(transactions)
            for event in (begin(process, *steps), Event(outcome, process, tuple(steps), node=process))]


def concurrent(*transactions):
    events = serial(*transactions)
    return events[::2] + events[1::2]


def around(history, *reads):
    """A reader that begins before a history, and ends after it."""
    return [begin(9, *reads), *history, Event("ok", 9, reads, node=9)]


def later_alone(**changes):
    """A reader sees only the later of two commits. `changes` apply to the events of both."""
    commits = serial(("ok", Append(X, 1)), ("ok", Append(Y, 2)))
    return around([dataclasses.replace(event, **changes) for event in commits], Get(X), Get(Y, (2,)))


@pytest.mark.long
def test_each_event_is_a_line_of_edn(tmp_path):
    steps = (Append(3, 7), Get(3), Get(4))
    elle.write(tmp_path / "history.edn", [
        Event("invoke", 0, steps, 10, 1), Event("ok", 0, (Append(3, 7), Get(3, (5, 7)), Get(4)), 20, 1),
        Event("invoke", 0, (Append(4, 8),), 30, 1), Event("info", 0, (Append(4, 8),), 40, 1, "40003")])
    assert (tmp_path / "history.edn").read_text().splitlines() == [
        "{:index 0, :time 10, :type :invoke, :process 0, :f :txn, :value [[:append 3 7] [:r 3 nil] [:r 4 nil]], :node 1}",
        "{:index 1, :time 20, :type :ok, :process 0, :f :txn, :value [[:append 3 7] [:r 3 [5 7]] [:r 4 nil]], :node 1}",
        "{:index 2, :time 30, :type :invoke, :process 0, :f :txn, :value [[:append 4 8]], :node 1}",
        '{:index 3, :time 40, :type :info, :process 0, :f :txn, :value [[:append 4 8]], :node 1, :error "40003"}']


RIGHT = {
    "own appends": serial(("ok", Append(X, 1)), ("ok", Get(X, (1,)), Append(X, 2), Get(X, (1, 2)), Append(X, 3))),
    "refused": serial(("fail", Append(X, 1), Get(Y)), ("ok", Get(X))),
    "unknown, never committed": serial(("info", Append(X, 1)), ("ok", Get(X))),
    "unknown, committed late": serial(("info", Append(X, 1), Get(Y)), ("ok", Append(Y, 2), Get(X)), ("ok", Get(X, (1,)))),
    "not ended": [begin(9, Append(X, 1)), *serial(("ok", Get(X, (1,))))],
    "the later without the earlier": later_alone(),
    "any order of concurrent ones": concurrent(("ok", Append(X, 1)), ("ok", Append(X, 2)), ("ok", Get(X, (2, 1))), ("ok", Get(X))),
}


@pytest.mark.long
@pytest.mark.parametrize("name", RIGHT)
def test_a_right_history_has_no_finding(name):
    assert anomalies.find(RIGHT[name]) == []


NO_ORDER = "have no serial order"
WRONG = {
    "stale read": ("missing in a later read", serial(("ok", Append(X, 1)), ("ok", Get(X)))),
    "aborted read": ("refused appends were read", serial(("fail", Append(X, 1)), ("ok", Get(X, (1,))))),
    "applied twice": ("an element twice", serial(("ok", Append(X, 1)), ("ok", Get(X, (1, 1))))),
    "wrong key": ("nobody appended", serial(("ok", Append(X, 1)), ("ok", Get(Y, (1,))))),
    "two orders": ("not a prefix", concurrent(("ok", Append(X, 1)), ("ok", Append(X, 2)), ("ok", Get(X, (1, 2))), ("ok", Get(X, (2, 1))))),
    "swapped appends": ("another order", serial(("ok", Append(X, 1), Append(X, 2)), ("ok", Get(X, (2, 1))))),
    "own append not seen": ("contradict", serial(("ok", Append(X, 1), Get(X)))),
    "own append seen early": ("contradict", serial(("ok", Get(X, (1,)), Append(X, 1)))),
    "unrepeatable read": ("contradict", concurrent(("ok", Append(X, 1)), ("ok", Get(X), Get(X, (1,))))),
    "write cycle": (NO_ORDER, concurrent(("ok", Append(X, 1), Append(Y, 2)), ("ok", Append(X, 3), Append(Y, 4)),
                                         ("ok", Get(X, (1, 3)), Get(Y, (4, 2))))),
    "intermediate read": (NO_ORDER, concurrent(("ok", Append(X, 1), Append(X, 2)), ("ok", Get(X, (1,))))),
    "circular reads": (NO_ORDER, concurrent(("ok", Append(X, 1), Get(Y, (2,))), ("ok", Append(Y, 2), Get(X, (1,))))),
    "write skew": (NO_ORDER, concurrent(("ok", Get(X), Append(Y, 1)), ("ok", Get(Y), Append(X, 2)))),
    "half of an unknown one": (NO_ORDER, serial(("info", Append(X, 1), Append(Y, 2)), ("ok", Get(X, (1,)), Get(Y)))),
    "read of the future": ("real time", serial(("ok", Get(X, (1,))), ("ok", Append(X, 1)))),
    "the later without the earlier, at one node": ("real time", later_alone(node=1)),
    "the later without the earlier, with commit_wait": ("real time", later_alone(waits=True)),
    "less than an earlier read": ("real time", [begin(9, Append(X, 1), Append(Y, 2)), *serial(("ok", Get(X, (1,))), ("ok", Get(Y)))]),
}


@pytest.mark.long
@pytest.mark.parametrize("name", WRONG)
def test_an_anomaly_is_found(name):
    text, history = WRONG[name]
    assert text in "\n".join(anomalies.find(history))


@pytest.mark.long
def test_the_history_of_a_run_pairs_its_events(tmp_path):
    """A slow machine may acknowledge too few transfers for `pass`."""
    assert run(tmp_path, os.environ["HOLDFAST_BIN"], 1, 1, ["kill-leader"], patience=5, every=4, clients=3, with_lists=True) != "fail"
    last, types = {}, set()
    for index, line in enumerate((tmp_path / "history.edn").read_text().splitlines()):
        at, type_, process = re.match(r"\{:index (\d+), :time \d+, :type :(\w+), :process (\d+),", line).groups()
        assert int(at) == index
        assert last.get(process, "ok") in (("ok", "fail") if type_ == "invoke" else ("invoke",)), line
        last[process] = type_
        types.add(type_)
    assert "invoke" not in last.values()
    assert "ok" in types and types & {"fail", "info"}
