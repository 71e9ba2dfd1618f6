"""Background work follows the changes, not the ranges. Small ranges stand for a large database."""

import collections
import os
import pathlib
import re
import time

import pytest

from harness import eventually
from harness.postgres import program
from streams.consumer import Consumer

FEW = 200
# One node leads them all, so 20000 need a machine without other work.
MANY = int(os.environ.get("HOLDFAST_IDLE_RANGES", "2000"))
ROWS_IN_RANGE = 5
WRITTEN_RANGES = 20
WRITES_PER_SECOND = 10


def counts(nodes) -> collections.Counter:
    """The counters of all nodes, and the bytes that they have read from files."""
    total: collections.Counter = collections.Counter()
    for node in nodes:
        for name, value in node.metrics().items():
            if kind := re.fullmatch(r'holdfast_rpc_calls_total\{kind="(\w+)"\}', name):
                total["calls"] += value
                total[kind[1]] += value
            elif name.startswith(("holdfast_export_pages", "holdfast_export_keys", "holdfast_rpc_sent_bytes", "process_cpu")):
                total[re.sub(r'holdfast_|_total|\{way=|"|\}', " ", name).strip().replace("   ", " ")] += value
        total["bytes read"] += int(pathlib.Path(f"/proc/{node.process.pid}/io").read_text().split()[1])
    return total


class Database:
    """Three nodes with one table, a slot that is being read, and continuous backup."""

    def __init__(self, cluster, folder: pathlib.Path) -> None:
        self.nodes = cluster(3, flags=["--external-io-dir", str(folder / "backups"), "--check-interval", "0s"])
        self.nodes.await_replicas()
        self.node, self.folder, self.ranges, self.writes = self.nodes[0], folder, 0, 0
        # Moving leases and ANALYZE would be counted too.
        self.node.sql("SET CLUSTER SETTING kv.rebalancing.enabled = false")
        self.node.sql("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false")
        self.node.sql("CREATE TABLE t (id int PRIMARY KEY, n int)")

    def grow(self, ranges: int) -> None:
        first, end = self.ranges * ROWS_IN_RANGE, ranges * ROWS_IN_RANGE
        self.node.sql(f"INSERT INTO t SELECT generate_series({first}, {end - 1}), 0")
        self.node.sql("ALTER TABLE t SPLIT AT VALUES " + ", ".join(f"({key})" for key in range(first, end, ROWS_IN_RANGE)))
        self.ranges = ranges

    def follow(self, slot: str) -> Consumer:
        self.node.sql(f"SELECT pg_create_logical_replication_slot('{slot}', 'test_decoding')")
        command = [program("pg_recvlogical"), "--dbname", self.node.url(), "--slot", slot, "--start", "--file", "-"]
        return Consumer(command, self.folder / f"{slot}.log")

    def await_backup(self) -> None:
        [(now,)] = self.node.sql("SELECT cluster_logical_timestamp()")
        eventually(lambda: (self.node.records("SHOW SCHEDULE s")[0]["moment"] or 0) >= now, seconds=300, interval=0.5)

    def write(self, consumer: Consumer, count: int) -> None:
        """Updates single rows at a steady pace, and then reads the changes from the stream."""
        numbers = range(self.writes + 1, self.writes + count + 1)
        self.writes += count
        with self.node.connect() as session:
            for number in numbers:
                key = number % WRITTEN_RANGES * (self.ranges // WRITTEN_RANGES) * ROWS_IN_RANGE
                session.execute(f"UPDATE t SET n = {number} WHERE id = {key}")
                time.sleep(1 / WRITES_PER_SECOND)
        for number in numbers:
            while "UPDATE" not in (line := consumer.line()):
                pass
            assert line.endswith(f"n[integer]:{number}")

    def costs(self, consumer: Consumer, writes: int) -> collections.Counter:
        """The counts of one second under the load."""
        before, begun = counts(self.nodes), time.monotonic()
        self.write(consumer, writes)
        grown, seconds = counts(self.nodes) - before, time.monotonic() - begun
        found = collections.Counter({name: round(count / seconds, 2) for name, count in grown.items()})
        print(f"{self.ranges} ranges: {dict(found)}")
        return found


def test_a_stream_asks_only_written_ranges_also_after_a_node_is_lost(cluster, tmp_path):
    database = Database(cluster, tmp_path)
    database.grow(100)
    leader = database.nodes.leader()
    database.node = next(node for node in database.nodes if node is not leader)
    with database.follow("s") as consumer:

        def is_cheap() -> bool:
            costs = database.costs(consumer, 10)
            # A roll call is made for each window, and goes to at most two other nodes.
            return not costs["export_pages scan"] and costs["export_pages shortcut"] < 15 * costs["roll_call"]

        eventually(is_cheap)
        leader.kill()
        database.nodes = [node for node in database.nodes if node is not leader]
        eventually(lambda: all(row["leaseholder"] not in (None, leader.id) for row in database.node.records("SHOW RANGES")))
        eventually(is_cheap)


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_ranges_cost_about_as_much_as_few(cluster, tmp_path):
    database = Database(cluster, tmp_path)
    costs = []
    for ranges in FEW, MANY:
        database.grow(ranges)
        url = f"nodelocal://{database.node.id}/{ranges}"
        database.node.sql(f"CREATE SCHEDULE s FOR BACKUP INTO '{url}' WITH revision_history RECURRING '@every 10s'")
        database.await_backup()
        with database.follow(f"s{ranges}") as consumer:
            # The ranges that the full backup has read become quiescent meanwhile.
            database.write(consumer, 10 * WRITES_PER_SECOND)
            database.await_backup()
            database.write(consumer, WRITTEN_RANGES)
            costs.append(database.costs(consumer, 30 * WRITES_PER_SECOND))
        database.node.sql("DROP SCHEDULE s")
    few, many = costs
    for name, noise in ("calls", 10), ("export_pages shortcut", 10), ("export_keys", 10), ("bytes read", 10_000):
        assert many[name] <= 1.5 * few[name] + noise, name
    assert many["export_pages scan"] < 1
    # The full backup has read all ranges. Had it woken them all, their heartbeats would have come late.
    assert sum(node.log.read_text().count("no longer leading") for node in database.nodes) < MANY / 20
