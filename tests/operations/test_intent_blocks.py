"""The intents of a mass change are stored in blocks (docs/internals/intent-blocks.md)."""

import contextlib
import threading

import psycopg
from harness import eventually, holdfast

ROWS = 12_000
IN_BLOCKS, MEMORY = "holdfast_storage_block_intents_total", "holdfast_storage_intent_blocks_bytes"


def fill(node):
    node.sql("CREATE TABLE t (id int PRIMARY KEY, code text UNIQUE, n int)")
    node.sql(f"INSERT INTO t SELECT id, md5(id::text), 0 FROM generate_series(1, {ROWS}) id")


def contents(node):
    status, said = holdfast("debug", "check", "--rpc-addr", node.rpc_addr)
    assert status == 0, said
    return node.sql("SELECT count(*), min(id), sum(n) FROM t")[0]


def test_each_replica_stores_a_mass_change_in_blocks_and_frees_them(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    fill(nodes[0])
    for statement, keys in [("UPDATE t SET n = 1", ROWS), (f"DELETE FROM t WHERE id <= {ROWS // 2}", ROWS)]:
        assert nodes[0].sql("SELECT count(code) FROM t") == [(ROWS,)]
        eventually(lambda: not any(node.metrics()[MEMORY] for node in nodes))
        least = [node.metrics()[IN_BLOCKS] + 0.8 * keys for node in nodes]
        nodes[1].sql(statement)
        eventually(lambda least=least: all(node.metrics()[IN_BLOCKS] >= count for node, count in zip(nodes, least, strict=True)))
    eventually(lambda: not any(node.metrics()[MEMORY] for node in nodes))
    assert contents(nodes[2]) == (ROWS // 2, ROWS // 2 + 1, ROWS // 2)


def test_a_node_that_is_killed_with_blocks_has_all_of_the_change_or_none(start):
    node = start(flags=["--memtable-bytes", "1MB"])
    fill(node)
    eventually(lambda: not node.metrics()[MEMORY])
    before = node.metrics()[IN_BLOCKS]
    answered = threading.Event()

    def change():
        with contextlib.suppress(psycopg.OperationalError):
            node.sql("UPDATE t SET n = 1, code = code || repeat('x', 200)")
            answered.set()

    client = threading.Thread(target=change)
    client.start()
    eventually(lambda: node.metrics()[IN_BLOCKS] > before + ROWS)
    node.kill()
    client.join()
    node.start()
    assert contents(node) in [(ROWS, 1, ROWS), (ROWS, 1, ROWS if answered.is_set() else 0)]
    node.sql("UPDATE t SET n = 2")
    assert contents(node) == (ROWS, 1, 2 * ROWS)
