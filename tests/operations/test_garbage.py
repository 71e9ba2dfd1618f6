"""Garbage collection reads only ranges with enough garbage, and a large commit logs its rows once."""

from harness import eventually

ROWS = 5_000
# About 100 bytes that have nothing in common with those of the next row.
NOTE = "md5(id || '{0}a') || md5(id || '{0}b') || md5(id || '{0}c')".format


def metric(node, name: str) -> float:
    return node.metrics().get(f"holdfast_{name}", 0)


def test_a_few_deleted_rows_wait_until_the_operator_asks(start):
    node = start(flags=["--gc-ttl", "10s"])
    node.sql("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false")
    for table in "loaded", "touched", "emptied":
        node.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, note text)")
        node.sql(f"ALTER TABLE {table} SPLIT AT VALUES (0)")
        node.sql(f"INSERT INTO {table} SELECT id, {NOTE(0)} FROM generate_series(1, {ROWS}) id")
    node.sql("DELETE FROM touched WHERE id <= 100")
    node.sql("DELETE FROM emptied")
    # The estimates survive a restart, after which the ten minutes that are always kept have passed.
    node.stop()
    node.flags += ["--clock-lead", "1h"]
    node.start()
    eventually(lambda: metric(node, "gc_versions_total") >= 2 * ROWS, interval=0.2)
    # The range of the catalog may have had one too.
    assert metric(node, "gc_passes_total") <= 2
    assert metric(node, "gc_versions_total") < 2 * ROWS + 200
    assert metric(node, "gc_oldest_garbage_seconds") >= 3600

    node.sql("SET CLUSTER SETTING kv.gc.max_delay = '1min'")
    eventually(lambda: metric(node, "gc_oldest_garbage_seconds") < 600, interval=0.2)
    assert metric(node, "gc_versions_total") >= 2 * ROWS + 200
    assert node.sql("SELECT (SELECT count(*) FROM loaded), (SELECT count(*) FROM touched)") == [(ROWS, ROWS - 100)]


def test_a_large_commit_logs_its_rows_once_and_a_replay_finds_them(fresh_node):
    node, rows = fresh_node, 4 * ROWS
    node.sql("CREATE TABLE t (id int PRIMARY KEY, note text)")
    # An empty table would be loaded in blocks.
    node.sql(f"INSERT INTO t SELECT id, {NOTE(0)} FROM generate_series(0, 0) id")
    for statement in f"INSERT INTO t SELECT id, {NOTE(0)} FROM generate_series(1, {rows}) id", f"UPDATE t SET note = {NOTE(1)}":
        sizes = [metric(node, "raft_log_bytes_total")]
        node.sql(statement)

        def has_resolved(sizes: list[float] = sizes) -> bool:
            sizes.append(metric(node, "raft_log_bytes_total"))
            return sizes[-1] == sizes[-2]

        eventually(has_resolved, interval=0.5)
        print(f"{(sizes[-1] - sizes[0]) / rows:.0f} bytes for each row: {statement}")
        assert 96 < (sizes[-1] - sizes[0]) / rows < 150
    node.kill()
    node.start()
    assert node.sql(f"SELECT count(*) FROM t WHERE note = {NOTE(1)}") == [(rows + 1,)]
