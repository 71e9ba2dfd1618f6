"""The memory of a node follows its caches and its present work, and not the work that it has done."""

import pathlib
from collections.abc import Callable

import pytest

from harness import Node, eventually

MIB = 1 << 20
HEAP = "holdfast_memory_heap_bytes"
CACHE = 'holdfast_storage_block_cache_bytes{engine="data"}'


def anonymous_bytes(node: Node) -> int:
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("RssAnon:")[1].split()[0]) << 10


@pytest.mark.long
def test_scans_that_evict_each_other_take_the_memory_of_one_cache(start: Callable[..., Node]) -> None:
    """glibc kept the evicted blocks of each thread in an arena of its own, so the cache took three times its size."""
    cache = 128 * MIB
    node = start(flags=["--cache-bytes", str(cache), "--process-bytes", str(4096 * MIB)])
    node.sql("CREATE TABLE t (id int PRIMARY KEY, note text)")
    node.sql("INSERT INTO t SELECT g, repeat(md5(g::text), 40 + g % 47) FROM generate_series(1, 120000) g")
    before = anonymous_bytes(node)
    for _ in range(12):
        node.sql("SELECT sum(octet_length(note)) FROM t")
    assert node.metrics()[CACHE] > 0.9 * cache
    assert anonymous_bytes(node) - before < 1.5 * cache


def test_the_gauges_of_the_heap_and_of_tasks_follow_open_sessions(fresh_node: Node) -> None:
    before = fresh_node.metrics()

    def growth(name: str) -> float:
        return fresh_node.metrics()[name] - before[name]

    sessions = [fresh_node.connect() for _ in range(40)]
    for session in sessions:
        session.execute("SELECT length(set_config('my.value', repeat('x', 1 << 20), false))")
    eventually(lambda: growth(HEAP) > 35 * MIB and growth("holdfast_tasks") > 30)
    for session in sessions:
        session.close()
    eventually(lambda: growth(HEAP) < 10 * MIB and growth("holdfast_tasks") < 15)


@pytest.mark.long
def test_a_dropped_table_costs_no_more_than_the_ones_before(fresh_node: Node) -> None:
    """Each DROP made the node read the records of all earlier ones, and keep that page until `--gc-ttl` had passed."""
    with fresh_node.connect() as session:
        session.execute("DO $$ BEGIN FOR i IN 1..1000 LOOP CREATE TABLE t (id serial); DROP TABLE t; COMMIT; END LOOP; END $$")
        before = fresh_node.metrics()
        for _ in range(200):
            session.execute("CREATE TABLE t (id int)")
            session.execute("DROP TABLE t")
    after = fresh_node.metrics()
    assert after["holdfast_scan_keys_total"] - before["holdfast_scan_keys_total"] < 2000 * 200 / 4
    assert after[HEAP] - before[HEAP] < 8 * MIB
