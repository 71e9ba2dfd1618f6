"""A node that returns catches up by log, or by a compressed snapshot that it ingests (docs/internals/catch-up.md)."""

import pytest

from harness import Node, eventually, holdfast

SHORT_LOGS = {"HOLDFAST_TEST_DISPOSABLE_NODE": "1", "HOLDFAST_TEST_THRESHOLDS": "node.raft_log_bytes=262144"}
ROWS = 6000
RETAINED = "holdfast_raft_log_retained_bytes"


@pytest.fixture
def outage(cluster):
    """The leader of a table of 6 MB, and a node that was killed and has missed the update of a fifth of it."""
    nodes = cluster(3, env=SHORT_LOGS, disks=True, localities=["zone=a", "zone=b", "zone=c"], flags=["--memtable-bytes", str(1 << 20)])
    nodes.await_replicas()
    leader = nodes.pin_leases()
    leader.sql("CREATE EXTENSION pgcrypto; CREATE TABLE t (k int PRIMARY KEY, n int, filler text)")
    for first in range(0, ROWS, 500):
        leader.sql(f"INSERT INTO t SELECT k, 0, encode(gen_random_bytes(500), 'hex') FROM generate_series({first}, {first + 499}) k")
    eventually(lambda: is_consistent(leader), interval=0.5)
    away = next(node for node in nodes if node is not leader)
    away.kill()
    for first in range(0, ROWS // 5, 100):
        leader.sql(f"UPDATE t SET n = 1 WHERE k >= {first} AND k < {first + 100}")
    return leader, away


def is_consistent(node):
    status, output = holdfast("debug", "check", "--only", "replicas", "--rpc-addr", node.rpc_addr)
    assert status != 3, output
    return status == 0


def give_up_logs(leader):
    before = leader.metrics()["holdfast_raft_log_truncation_total"]
    leader.sql("SET CLUSTER SETTING kv.raft_log.max_node_bytes = '1MB'")
    eventually(lambda: leader.metrics()["holdfast_raft_log_truncation_total"] > before, interval=0.5)


def await_look_at_logs(leader: Node) -> None:
    """A node sets this gauge each time that it has decided which logs to truncate. A write makes the value differ."""
    before = leader.metrics()[RETAINED]
    leader.sql("UPDATE t SET n = n + 1 WHERE k = 0")
    eventually(lambda: leader.metrics()[RETAINED] != before, interval=0.5)


def incoming(node, pattern="*"):
    return list((node.directory / "engine/data/incoming").glob(pattern))


@pytest.mark.long
def test_a_log_that_is_smaller_than_its_range_is_kept(outage):
    leader, away = outage
    # At the first look, the leader may still wait for the node as for any silent follower.
    await_look_at_logs(leader)
    await_look_at_logs(leader)
    assert leader.metrics()[RETAINED] > 1 << 20
    away.start()
    eventually(lambda: is_consistent(leader), interval=0.5)
    assert away.metrics()["holdfast_raft_snapshots_installed_total"] == 0


@pytest.mark.long
def test_above_the_budget_a_compressed_snapshot_is_sent(outage):
    leader, away = outage
    give_up_logs(leader)
    before = leader.metrics()["holdfast_raft_snapshot_sent_bytes_total"]
    away.start()
    eventually(lambda: away.metrics()["holdfast_raft_snapshots_installed_total"] > 0, interval=0.2)
    sent = leader.metrics()["holdfast_raft_snapshot_sent_bytes_total"] - before
    assert away.metrics()["holdfast_rpc_received_bytes_total"] < 0.7 * sent
    eventually(lambda: is_consistent(leader) and not incoming(away), interval=0.5)


@pytest.mark.long
def test_a_node_that_is_killed_during_the_ingestion_has_all_rows(outage):
    leader, away = outage
    give_up_logs(leader)
    away.disk.slow(50)
    away.launch()
    # This name exists between the deletion of the old rows and the end of the ingestion.
    eventually(lambda: incoming(away, "link-*"), interval=0.005)
    away.kill()
    away.start()
    eventually(lambda: is_consistent(leader) and not incoming(away), interval=0.5)
