"""A restore writes sorted blocks, which each replica ingests (docs/internals/ingestion.md)."""

import os
import random
import re

import pytest

from backup.client import one, run
from harness import eventually, holdfast

URL = "nodelocal://1/backups"
# Each block becomes a file.
SMALL_BLOCKS = {
    "HOLDFAST_TEST_DISPOSABLE_NODE": "1",
    "HOLDFAST_TEST_THRESHOLDS": "load.block_bytes=100000,node.ingest_memory_bytes=1000",
}


def back_up(node, count, hashes, options=""):
    """Makes the table t, whose values have so many hashes of 32 bytes, and backs it up."""
    value = f"(SELECT string_agg(md5(i || '.' || j), '') FROM generate_series(1, {hashes}) j)"
    run(node, f"CREATE TABLE t (id int PRIMARY KEY, v text) {options}")
    run(node, f"INSERT INTO t SELECT i, {value} FROM generate_series(1, {count}) i")
    run(node, f"BACKUP TABLE t INTO '{URL}'")


def digest(node, table):
    return one(node, f"SELECT count(*), md5(string_agg(id || v, '' ORDER BY id)) FROM {table}")


def starts(node, table):
    return [row.start_key for row in run(node, f"SHOW RANGES FROM TABLE {table}")]


def test_a_restore_logs_each_row_once(single):
    node = single()
    back_up(node, 10_000, 3)
    before = node.metrics()
    run(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'")
    cost = {name: value - before.get(name, 0) for name, value in node.metrics().items()}
    assert cost["holdfast_load_blocks_total"] == 1
    assert cost["holdfast_raft_log_bytes_total"] < 130 * 10_000
    assert digest(node, "u") == digest(node, "t")


@pytest.mark.long
def test_a_restore_keeps_the_manual_splits_of_its_group(single):
    """It made each of its splits mergeable, also one that SPLIT AT had made before."""
    node = single("--range-max-bytes=1048576")
    back_up(node, 1_000, 40, "WITH (distribution_column = 'id', shard_count = 4)")
    manual = {one(node, f"ALTER TABLE t SPLIT AT VALUES ({tenant})").pretty for tenant in range(20)}
    assert len(manual) == 4
    run(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'")
    run(node, "SET CLUSTER SETTING kv.range_split.max_bytes = '1GB'")
    run(node, "SET CLUSTER SETTING kv.range_merge.quiet_period = '1s'")
    # These merges show that the planner has had its chance.
    run(node, "CREATE TABLE witness (id int PRIMARY KEY)")
    for _ in range(3):
        run(node, "ALTER TABLE witness SPLIT AT VALUES (1), (2)")
        run(node, "ALTER TABLE witness UNSPLIT ALL")
        eventually(lambda: len(starts(node, "witness")) == 1, interval=0.2)
    assert set(starts(node, "u")) == manual
    assert digest(node, "u") == digest(node, "t")


@pytest.mark.long
def test_new_ranges_are_spread_before_they_get_rows(cluster, folder):
    flags = ["--external-io-dir", str(folder), "--range-max-bytes=1048576"]
    nodes = cluster(4, flags=flags, env=SMALL_BLOCKS)
    nodes.await_replicas()
    back_up(nodes[0], 3_000, 40)
    # The new ranges are split off the last one. A node that a move replaces can take no range with the same keys until it
    # has deleted its replica, which may be after this short restore. So only the other node is sure to get blocks.
    first_nodes = re.findall(r"\d+", nodes.ranges()[-1]["replicas"])
    (spare,) = (node for node in nodes if str(node.id) not in first_nodes)
    before = spare.metrics()["holdfast_load_blocks_total"]
    run(nodes[1], f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'")
    ranges = run(nodes[0], "SHOW RANGES FROM TABLE u")
    assert len(ranges) >= 6 and len({row.leaseholder for row in ranges} - {None}) >= 2
    eventually(lambda: spare.metrics()["holdfast_load_blocks_total"] > before)
    assert digest(nodes[2], "u") == digest(nodes[0], "t")
    assert holdfast("debug", "check", "--rpc-addr", nodes[0].rpc_addr)[0] == 0


@pytest.mark.long
@pytest.mark.parametrize("is_encrypted", [False, True])
def test_power_fails_before_each_sync_of_an_ingestion(single, tmp_path, is_encrypted):
    """IN4. The syncs are those of the new file, its directory and the manifest, and those of the log beside them."""
    key = tmp_path / "key"
    key.write_text(os.urandom(32).hex())
    node = single(*[f"--encryption-key-file={key}"] * is_encrypted, disks=True, env=SMALL_BLOCKS)
    back_up(node, 400, 40)
    for sync in range(1, 10):
        node.disk.crash_at_sync(sync, first="/incoming/")
        job_id = one(node, f"RESTORE TABLE t AS u{sync} FROM LATEST IN '{URL}' WITH detached").job_id
        assert node.await_exit() == -9
        node.disk.heal()
        node.disk.lose_power(random.Random(sync))
        node.start()
        assert one(node, f"SHOW JOB WHEN COMPLETE {job_id}").status == "succeeded"
        for earlier in range(1, sync + 1):
            assert digest(node, f"u{earlier}") == digest(node, "t")
    assert holdfast("debug", "check", "--rpc-addr", node.rpc_addr)[0] == 0
    text = one(node, "SELECT left(v, 16) AS text FROM t WHERE id = 1").text.encode()
    assert node.stop() == 0
    assert any(text in path.read_bytes() for path in node.directory.rglob("*.sst")) != is_encrypted
