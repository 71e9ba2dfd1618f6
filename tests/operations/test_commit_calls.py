"""The calls between nodes for commits in several ranges, and the view that shows such commits."""

import collections
import contextlib
import itertools
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import harness
from harness import eventually

RANGES = 6
ROWS = 1000
COMMITS = 60
# The calls a second that timers make in this cluster, however many transactions run. `deadlock`: a node with slow
# statements asks both others for their waits, up to eleven times a second. Calls above these rates count.
TIMER_RATES = {"raft_heartbeat": 20, "closed_timestamp": 2, "placement": 1, "range": 1, "deadlock": 22}
# A node that stalls repeats requests, and sends commit notices alone. That is no cost of a transfer, so one round
# must meet the limit. A call that a transfer needs is in each round.
ROUNDS = 5


@pytest.fixture(scope="module")
def nodes():
    """Nodes of its own, because it counts their calls. The first one leads all ranges."""
    with harness.cluster(3, localities=["zone=a", "zone=b", "zone=c"]) as started:
        # A commit within one Raft group is like one in a single range.
        started.keep_raft_groups_apart()
        started.keep_reads_at_leaseholders()
        started.await_replicas()
        leader = started.pin_leases()
        leader.sql("CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)")
        leader.sql(f"INSERT INTO accounts SELECT r * {ROWS} + n, 0 FROM generate_series(0, {RANGES - 1}) r, generate_series(0, {COMMITS}) n")
        leader.sql("ALTER TABLE accounts SPLIT AT VALUES " + ", ".join(f"({number * ROWS})" for number in range(1, RANGES)))
        eventually(lambda: {row["leaseholder"] for row in started.ranges()} == {leader.id})
        yield sorted(started, key=lambda node: node is not leader)


def count_calls(nodes):
    counts = collections.Counter()
    for node in nodes:
        for name, value in node.metrics().items():
            if kind := re.fullmatch(r'holdfast_rpc_calls_total\{kind="(\w+)"\}', name):
                counts[kind[1]] += value
    return counts


def calls_for_each(nodes, statement, clients=1):
    """The calls of all nodes by kind, for each transaction of clients at a node that leads nothing, less those of timers."""
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(clients) as threads:
        sessions = [stack.enter_context(nodes[1].connect()) for _ in range(clients)]

        def work(client):
            for row in range(client, COMMITS, clients):
                sessions[client].execute(statement(row))

        sessions[0].execute(statement(COMMITS))
        begun, before = time.monotonic(), count_calls(nodes)
        list(threads.map(work, range(clients)))
        counts, seconds = count_calls(nodes) - before, time.monotonic() - begun
    counts -= {kind: rate * seconds for kind, rate in TIMER_RATES.items()}
    calls = {kind: count / COMMITS for kind, count in counts.items()}
    print(calls)
    return calls


def transfer(row):
    change = "UPDATE accounts SET balance = balance {} 1 WHERE id = {}".format
    return f"BEGIN; {change('-', row)}; {change('+', ROWS + row)}; COMMIT"


def test_the_calls_of_a_transfer_between_two_ranges(nodes):
    # Two reads, the prepares, the record, the unlocks if they miss it, and at most one for resolutions.
    assert any(calls_for_each(nodes, transfer)["range"] <= 6 for _ in range(ROUNDS))
    # With one client, the speed of the machine decides whether the clean-up shares a log entry with the next transfer.
    assert any(sum(calls_for_each(nodes, transfer, clients=6).values()) <= 9 for _ in range(ROUNDS))


def test_more_ranges_at_one_node_need_no_more_calls_to_commit(nodes):
    rows = itertools.count()

    def insert(_):
        row = next(rows)
        return "INSERT INTO accounts VALUES " + ", ".join(f"({number * ROWS + 500 + row}, 0)" for number in range(RANGES))

    # The checks of the keys, and then as above.
    assert any(calls_for_each(nodes, insert)["range"] <= RANGES + 4 for _ in range(ROUNDS))


def test_the_view_adds_up_the_statements_of_all_nodes(nodes):
    nodes[0].sql("SELECT pg_stat_statements_reset()")
    for row, node in enumerate(nodes):
        node.sql(transfer(row))
    found = nodes[2].sql("SELECT query, calls, multi_range_calls, max_ranges FROM holdfast_multi_range_statements")
    assert sorted(found) == [(f"UPDATE accounts SET balance = balance {sign} $1 WHERE id = $2", 3, 3, 2) for sign in "+-"]
    assert nodes[1].get("/statements?order=ranges").count("3<small>2.0 ranges</small>") == 2
