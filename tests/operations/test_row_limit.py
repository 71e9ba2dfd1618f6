"""The limit of a row follows the memory of the nodes."""

import pathlib
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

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
def test_many_writers_of_wide_rows_at_one_gateway_stay_within_the_memory(cluster):
    nodes = cluster(3, flags=SMALL)
    nodes.await_replicas()
    nodes[0].sql(TABLE)
    with ThreadPoolExecutor(9) as pool:
        list(pool.map(lambda key: insert(nodes[0], key, 15), range(9)))
    assert nodes[0].sql("SELECT count(*) FROM wide") == [(9,)]
    for node in nodes:
        status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        peak, of_files = (int(status.split(field)[1].split()[0]) << 10 for field in ("VmHWM:", "RssFile:"))
        print(f"node {node.number}: {peak // MIB} MiB, {of_files // MIB} of them for the program")
        assert peak - of_files < 512 * MIB
