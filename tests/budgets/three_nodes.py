"""The counts that metrics give, for one client at a node that leads nothing. They are the same in every build.

Metrics also count background work. So they are read around each transaction, and outliers are dropped.
"""

import contextlib
import re
import statistics
from collections import Counter
from collections.abc import Iterator
from typing import Any

import psycopg

import harness
from harness import Node, eventually
from harness.clusters import allow_follower_reads

from .workloads import Client, Workload, load

METRICS = {
    "plans": "holdfast_sql_plans_total",
    "commands": "holdfast_raft_command_total",
    "entries": "holdfast_raft_entry_total",
    "appends": "holdfast_raft_appends_total",
}
# Timers make the kinds that are left out, or decide how many messages share one call.
CALLS = re.compile(r'holdfast_rpc_calls_total\{kind="(?!raft_|clock|closed_timestamp|placement|status|replica_lease)')
COLUMNS = [*METRICS, "calls", "round_trips"]
# The speed of the machine decides how many commits share one clean-up of intents. So each gets its own, at once.
ENV = {"HOLDFAST_TEST_THRESHOLDS": "*=default,commit.cleanup_delay=1", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
SAMPLES = 9


@contextlib.contextmanager
def start(binary: str) -> Iterator[list[Node]]:
    """Three nodes with the tables. The first leads all ranges."""
    zones = ["zone=a", "zone=b", "zone=c"]
    with harness.cluster(3, binary=binary, localities=zones, flags=["--range-max-requests", "0"], env=ENV) as nodes:
        nodes.await_replicas()
        leader = nodes.pin_leases()
        load(leader)
        yield sorted(nodes, key=lambda node: node is not leader)


def measure(nodes: list[Node], workload: Workload) -> dict[str, int]:
    leader, gateway, _ = nodes
    # A replica lease would hide what a repeated read costs. Writes run with the defaults.
    allow_follower_reads(nodes, not all(statement.text.startswith(b"SELECT") for statement in workload.statements))
    eventually(lambda: {row["leaseholder"] for row in leader.records("SHOW RANGES")} == {leader.id}, what="one node leads all ranges")
    trips = []
    samples = []
    with gateway.connect() as session:
        client = Client(session, workload)
        # The session counts its own round trips. These transactions also make the plans that later ones reuse.
        for number in range(SAMPLES):
            trips_before = round_trips(session)
            client.run(number)
            trips.append(round_trips(session) - trips_before)
        at_leader = settled_totals(leader)
        for number in range(SAMPLES, 2 * SAMPLES):
            # Any statement renews the read lease of the catalog if that is due. This one does it outside of the sample.
            round_trips(session)
            before = at_leader + totals(gateway)
            client.run(number)
            at_leader = settled_totals(leader)
            samples.append(at_leader + totals(gateway) - before)
    counts = {column: statistics.median_low(sample[column] for sample in samples) for column in METRICS}
    # On a slow machine many samples still have such a renewal.
    calls = sorted(sample["calls"] for sample in samples)[SAMPLES // 4]
    return {**counts, "calls": calls, "round_trips": statistics.median_low(trips)}


def settled_totals(leader: Node) -> Counter[str]:
    """A commit in several ranges goes on after its answer. If this returns too early, the rest counts for the next sample."""
    readings = [totals(leader)]

    def is_settled() -> bool:
        readings.append(totals(leader))
        return len(readings) > 2 and readings[-1]["commands"] == readings[-3]["commands"]

    eventually(is_settled, what="the end of a commit")
    return readings[-1]


def totals(node: Node) -> Counter[str]:
    metrics = node.metrics()
    calls = sum(int(value) for name, value in metrics.items() if CALLS.match(name))
    return Counter({column: int(metrics[name]) for column, name in METRICS.items()} | {"calls": calls})


def round_trips(session: psycopg.Connection[Any]) -> int:
    return session.execute("SELECT holdfast_round_trips()", prepare=True).fetchall()[0][0]
