"""Cluster settings change the background work of nodes that are running."""

import time

import pytest

from harness import eventually

pytestmark = pytest.mark.long


def put(node, name, value):
    node.sql(f"SET CLUSTER SETTING {name} = {value}")


def stays(condition, seconds):
    """Work that is switched off has no event to wait for."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        assert condition()
        time.sleep(0.2)


def total(nodes, prefix):
    return sum(value for node in nodes for name, value in node.metrics().items() if name.startswith(f"holdfast_{prefix}"))


def fill(node, megabytes):
    node.sql("CREATE EXTENSION pgcrypto")
    node.sql("CREATE TABLE t (k int PRIMARY KEY, v bytea)")
    node.sql(f"INSERT INTO t SELECT k, gen_random_bytes(1024) FROM generate_series(1, {megabytes * 1024}) k")


def count(node):
    return node.sql("SELECT count(*) FROM t")[0][0]


def test_rates_slow_down_a_backup_and_a_restore_and_are_not_restored(cluster, tmp_path):
    [node] = cluster(1, flags=["--external-io-dir", str(tmp_path / "files")])
    fill(node, 3)

    def throttled(name, statement):
        put(node, name, 1)
        [(job,)] = node.sql(f"{statement} WITH detached")
        stays(lambda: node.records(f"SHOW JOB {job}")[0]["finished"] is None, 4)
        put(node, name, "DEFAULT")
        assert node.records(f"SHOW JOB WHEN COMPLETE {job}")[0]["status"] == "succeeded"

    throttled("backup.max_rate", "BACKUP INTO 'nodelocal://1/b'")
    [node] = cluster(1, flags=node.flags)
    throttled("restore.max_rate", "RESTORE FROM LATEST IN 'nodelocal://1/b'")
    assert count(node) == 3 * 1024
    assert node.sql("SHOW CLUSTER SETTING backup.max_rate") == [("0",)]


def test_row_ttl_is_held_back_slowed_down_and_stopped(cluster):
    [node] = cluster(1)
    put(node, "jobs.scheduler.enabled", "off")
    put(node, "sql.ttl.default_delete_rate_limit", 2)
    node.sql("CREATE TABLE t (k int PRIMARY KEY, at timestamptz) WITH (ttl_expiration_expression = 'at', ttl_job_cron = '@every 1s')")
    node.sql("INSERT INTO t SELECT k, '2000-01-01' FROM generate_series(1, 400) k")
    stays(lambda: count(node) == 400, 3)
    put(node, "jobs.scheduler.enabled", "on")
    eventually(lambda: count(node) < 400, interval=0.2)
    put(node, "sql.ttl.job.enabled", "off")
    put(node, "sql.ttl.default_delete_rate_limit", "DEFAULT")
    stays(lambda: count(node) > 300, 3)
    put(node, "sql.ttl.job.enabled", "on")
    eventually(lambda: count(node) == 0, interval=0.2)


def test_garbage_collection_waits_while_it_is_off(cluster):
    [node] = cluster(1, flags=["--gc-ttl", "1s"])
    node.sql("CREATE TABLE t AS SELECT 1 AS a")
    node.sql("UPDATE t SET a = 2")
    put(node, "kv.gc.max_delay", "'1s'")
    put(node, "kv.gc.enabled", "off")
    node.stop()
    node.flags += ["--clock-lead", "1h"]
    node.start()
    stays(lambda: total([node], "gc_versions_total") == 0, 4)
    put(node, "kv.gc.enabled", "on")
    eventually(lambda: total([node], "gc_versions_total") > 0, interval=0.2)


def test_checks_begin_although_the_flag_has_turned_them_off(cluster):
    nodes = cluster(3, flags=["--check-interval", "0s"])
    nodes.await_replicas()
    assert total(nodes, "check_ranges_total") == 0
    put(nodes[0], "server.consistency_check.interval", "'1s'")
    eventually(lambda: total(nodes, "check_ranges_total") > 0, interval=0.2)


def test_ranges_split_and_merge(cluster):
    # The size counts only flushed rows, and that of an idle range is otherwise kept for a minute.
    [node] = nodes = cluster(1, flags=["--size-check-interval", "1s"])
    fill(node, 3)
    put(node, "kv.range_merge.enabled", "off")
    put(node, "kv.range_merge.quiet_period", "'1s'")
    put(node, "kv.range_split.max_bytes", "'1MB'")
    eventually(lambda: len(nodes.ranges()) > 2, interval=0.2)
    put(node, "kv.range_split.max_bytes", "DEFAULT")
    merges = 'placement_actions_total{action="merge",result="done"}'
    stays(lambda: total(nodes, merges) == 0, 8)
    put(node, "kv.range_merge.enabled", "on")
    eventually(lambda: total(nodes, merges) > 0, interval=0.2)


def test_leases_are_spread_only_while_rebalancing_is_on(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    node = nodes.leader()
    put(node, "kv.rebalancing.enabled", "off")
    node.sql("CREATE TABLE t (k int PRIMARY KEY)")
    node.sql("ALTER TABLE t SPLIT AT VALUES (1), (2), (3), (4), (5), (6), (7), (8)")
    moves = 'placement_actions_total{action="move_leader"'
    stays(lambda: total(nodes, moves) == 0, 12)
    put(node, "kv.rebalancing.enabled", "on")
    eventually(lambda: total(nodes, moves) > 0, interval=0.2)


def test_a_dead_node_is_replaced_sooner_at_the_given_rate(cluster):
    nodes = cluster(3, flags=["--dead-after", "1h", "--rebalance-rate", "0"])
    nodes.await_replicas()
    node = nodes.leader()
    fill(node, 6)
    put(node, "kv.snapshot_rebalance.max_rate", "'1MB'")
    next(other for other in nodes if other is not node).kill()
    spare = nodes.add()
    live = [other for other in nodes if other.runs()]
    before = total(live, "raft_snapshot_sent_bytes_total")
    put(spare, "server.time_until_store_dead", "'10s'")
    eventually(lambda: total(live, "raft_snapshot_sent_bytes_total") > before, interval=0.2)
    began = time.monotonic()
    eventually(lambda: total([spare], "raft_snapshots_installed_total") > 0, interval=0.2)
    assert time.monotonic() - began > 3
