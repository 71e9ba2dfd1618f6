"""The history that the nodes record must show what the run has done to them."""

import datetime
import functools
import itertools

from harness import Broken, Cluster, Node, eventually
from streams.database import Database

from .journal import Journal
from .tasks import NotYet

HISTORY_BYTES = 4 << 20
# It takes long enough to be among the plans that an interval lists. Nothing else in the run sleeps.
MARKER, MARKERS = "SELECT pg_sleep(0.2)", 3
CALLS = """
    SELECT coalesce(sum(calls), 0), max(recorded_at) FROM holdfast_statement_history
    WHERE recorded_at > %s::timestamptz AND query LIKE 'SELECT pg\\_sleep%%'"""
LOAD = """
    SELECT (SELECT count(DISTINCT node_id) FROM holdfast_metric_history WHERE recorded_at > now() - interval '1 minute' AND statements > 0),
           (SELECT count(*) FROM holdfast_session_history WHERE recorded_at > now() - interval '1 minute' AND application_name = 'tpcc')"""
EVENTS = "SELECT count(*) FROM holdfast_event_history WHERE recorded_at > %s::timestamptz AND kind = %s AND (node_id = %s OR detail LIKE %s)"
# The kinds of events that a fault must leave at each node that it has struck.
STARTED = ["node started"]
EVENTS_OF_FAULT = {
    "kill": STARTED, "kill-leader": STARTED, "power-leader": STARTED, "disk-fails": STARTED, "rolling": ["node stopping", *STARTED],
    "full-disk": ["disk full", "disk has room"], "hung-disk": ["node sick"],
}


def now() -> datetime.datetime:
    return datetime.datetime.now(datetime.UTC)


class Records:
    def __init__(self, cluster: Cluster, journal: Journal) -> None:
        self.cluster, self.journal = cluster, journal
        self.readers = itertools.cycle(cluster)
        # The calls of the marker after the last record that was counted.
        self.counted_until = now()
        self.sent = self.acknowledged = 0

    def check_statements(self) -> None:
        """The node that is never killed loses no record, so any node must find the exact number of calls there."""
        while self.acknowledged < MARKERS:
            self.sent += 1
            self.cluster[0].sql(MARKER)
            self.acknowledged += 1
        reader = Database([next(self.readers)], "holdfast")
        [(calls, last)], [(nodes, samples)] = reader.run(CALLS, self.counted_until), reader.run(LOAD)
        if calls < self.acknowledged or nodes < len(self.cluster) or not samples:
            raise NotYet(f"{calls} of {self.acknowledged} calls, the metrics of {nodes} nodes, and {samples} samples of TPC-C are recorded")
        sent, self.sent, self.acknowledged, self.counted_until = self.sent, 0, 0, last
        assert calls <= sent, f"{calls} calls are recorded, and {sent} were sent"
        self.journal.seen("history of statements", f"{calls} of {sent} calls, and {samples} samples of TPC-C in a minute")

    def await_events(self, fault: str, struck: list[Node], since: datetime.datetime, seconds: float) -> None:
        """Call it before the next fault, because a loss of power takes the newest records along."""
        database = Database(self.cluster.nodes, "holdfast")
        for node, kind in itertools.product(struck, EVENTS_OF_FAULT.get(fault, [])):
            # Any node may be the one that records a hung disk.
            where = [None, f"node {node.id}: its disk does not answer%"] if kind == "node sick" else [node.id, None]
            what = f'the event "{kind}" of node {node.number} in the history'
            try:
                eventually(functools.partial(database.value, EVENTS, since, kind, *where), seconds, what, interval=1)
            except AssertionError as error:
                raise Broken(str(error)) from None
            self.journal.seen("history of events", f'"{kind}" of node {node.number} after {fault}')
