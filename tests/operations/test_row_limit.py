"""The limit of a row follows the memory of the nodes."""

import pathlib
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

MIB = 1 << 20
SMALL = ["--process-bytes", str(512 * MIB)]
TABLE = "CREATE TABLE wide (id int PRIMARY KEY, a text, b text)"


def insert(node, key, mebibytes):
    half = f"repeat('x', {mebibytes * MIB // 2})"
    node.sql(f"INSERT INTO wide VALUES ({key}, {half}, {half})")


@pytest.mark.long
def test_the_node_with_the_least_memory_sets_the_limit_for_all(cluster):
    large, _, small = nodes = cluster(3, start=False)
    small.flags = [*small.flags, *SMALL]
    nodes.start()
    large.sql(TABLE)
    for node in (small, large):
        with pytest.raises(psycopg.errors.ProgramLimitExceeded, match=f"maximum size {16 * MIB}"):
            insert(node, 1, 18)
    insert(large, 1, 15)
    assert small.sql("SELECT length(a) + length(b) FROM wide") == [(15 * MIB,)]


@pytest.mark.long
def test_a_stored_row_above_the_limit_can_be_read_restored_shortened_and_deleted(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "backups")])
    node.sql(TABLE)
    insert(node, 1, 18)
    insert(node, 2, 18)
    node.stop()
    node.flags = [*node.flags, *SMALL]
    node.start()
    with pytest.raises(psycopg.errors.ProgramLimitExceeded):
        insert(node, 3, 18)
    node.sql("BACKUP TABLE wide INTO 'nodelocal://1/wide'")
    node.sql("DROP TABLE wide")
    node.sql("RESTORE TABLE wide FROM LATEST IN 'nodelocal://1/wide'")
    assert node.sql("SELECT length(a) + length(b) FROM wide") == [(18 * MIB,)] * 2
    node.sql("UPDATE wide SET b = '' WHERE id = 1")
    node.sql("DELETE FROM wide WHERE id = 2")
    assert node.sql("SELECT id, length(a) + length(b) FROM wide") == [(1, 9 * MIB)]


@pytest.mark.long
@pytest.mark.parametrize("gateways, writers, rows, mebibytes", [(1, 9, 9, 15), (3, 9, 18, 15), (3, 18, 36, 3)])
def test_many_writers_of_wide_rows_stay_within_the_memory(cluster, gateways, writers, rows, mebibytes):
    nodes = cluster(3, flags=SMALL)
    nodes.await_replicas()
    nodes[0].sql(TABLE)
    with ThreadPoolExecutor(writers) as pool:
        list(pool.map(lambda key: insert(nodes[key % gateways], key, mebibytes), range(rows)))
    assert nodes[0].sql("SELECT count(*) FROM wide") == [(rows,)]
    for node in nodes:
        status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        peak, of_files = (int(status.split(field)[1].split()[0]) << 10 for field in ("VmHWM:", "RssFile:"))
        print(f"node {node.number}: {peak // MIB} MiB, {of_files // MIB} of them for the program")
        assert peak - of_files < 512 * MIB


@pytest.mark.long
def test_a_wide_commit_that_waits_for_a_row_lock_does_not_keep_its_holder_from_committing(start):
    """The first commit had the turn and waited for the lock, whose holder waited for the turn."""
    node = start(flags=SMALL)
    node.sql(f"{TABLE}; CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0)")
    node.sql("ALTER TABLE counter ALTER n SET (commutative = true)")
    wide = f"repeat('x', {9 * MIB // 2})"
    with node.connect() as first, node.connect() as holder, ThreadPoolExecutor(1) as pool:
        first.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        first.execute(f"INSERT INTO wide VALUES (1, {wide}, {wide})")
        first.execute("UPDATE counter SET n = n + 1 WHERE id = 1")
        holder.execute(f"BEGIN; SET LOCAL lock_timeout = '1s'; INSERT INTO wide VALUES (2, {wide}, {wide})")
        holder.execute("SELECT FROM counter FOR UPDATE")
        conflicts = node.metrics()["holdfast_txn_conflict_total"]
        committing = pool.submit(first.execute, "COMMIT")
        eventually(lambda: node.sql("SELECT count(*) FROM pg_locks WHERE NOT granted") == [(1,)])
        holder.execute("COMMIT")
        committing.result()
    assert node.metrics()["holdfast_txn_conflict_total"] == conflicts
    assert node.sql("SELECT n, (SELECT count(*) FROM wide) FROM counter") == [(1, 2)]
