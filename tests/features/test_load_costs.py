"""Loads and rewrites make no needless pass over their rows. The tests count files and keys."""

import pytest

import harness

ROWS = 20_000
PINS = "load.private_bytes=20000,load.block_bytes=600000,node.ingest_memory_bytes=4096"
FILL = f"CREATE TABLE t AS SELECT i AS id, md5(i::text) || md5('a' || i) AS note FROM generate_series(1, {ROWS}) i"


@pytest.fixture
def node():
    with harness.cluster(env={"HOLDFAST_TEST_THRESHOLDS": f"*=default,{PINS}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}) as [node]:
        node.sql("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false")
        yield node


def test_the_file_of_a_block_is_written_once(node):
    node.sql(FILL)
    node.sql("ALTER TABLE t ADD PRIMARY KEY (id)")
    assert node.sql("SELECT count(*) FROM t") == [(ROWS,)]
    assert node.stop() == 0
    files = [path.read_bytes() for path in (node.directory / "engine/data").glob("*.sst")]
    # The file of a compaction lacks this property.
    ingested = [b"external_sst_file" in file for file in files if len(file) > 100_000]
    assert len(ingested) >= 4 and all(ingested), ingested


def test_create_table_as_reads_an_unchanged_table_once(node):
    node.sql(FILL)
    before = node.metrics()["holdfast_scan_keys_total"]
    node.sql("CREATE TABLE twin AS TABLE t")
    assert ROWS <= node.metrics()["holdfast_scan_keys_total"] - before < 1.6 * ROWS
