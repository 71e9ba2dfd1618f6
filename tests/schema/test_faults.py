"""The leader of three nodes is killed during a build, while clients of the others write."""

import contextlib

import psycopg
import pytest

from harness import eventually, holdfast
from schema.client import TABLE, Session
from schema.load import load

ROWS = 200
CHANGE = "ALTER TABLE t ALTER id TYPE bigint USING slow(id), ALTER a TYPE bigint USING 2 * a, ADD UNIQUE (a, n)"
# It changes no value that exists, so its job finishes it.
REPEATABLE = "ALTER TABLE t ALTER id TYPE bigint, ADD twice bigint GENERATED ALWAYS AS (2 * slow(a)) STORED, ADD UNIQUE (a, n)"


def is_consistent(node):
    """Replicas that are still catching up cannot be checked."""
    status, said = holdfast("debug", "check", "--rpc-addr", node.rpc_addr)
    assert status in (0, 1), said
    return status == 0


def leader_first(nodes):
    """Waits until the only range has its replicas."""
    with Session(nodes[0].url()) as session:
        eventually(lambda: all(row[5] == "target" and row[3].count(",") == 2 for row in session.run("SHOW RANGES")))
        leader = str(session.run("SHOW RANGES")[0][4])
    listed = holdfast("node", "ls", "--rpc-addr", nodes[0].rpc_addr)[1].splitlines()
    [address] = [words[-1] for words in map(str.split, listed) if words[0] == leader]
    return sorted(nodes, key=lambda node: node.rpc_addr != address)


@pytest.mark.long
@pytest.mark.parametrize(("whose", "way"), [("other", "alone"), ("other", "block"), ("own", "alone"), ("own", "block"), ("own", "repeatable")])
def test_a_node_is_killed(three, whose, way):
    victim, *survivors = leader_first(three())
    with contextlib.ExitStack() as stack:
        ddl = stack.enter_context(Session((victim if whose == "own" else survivors[0]).url()))
        ddl.run(f"{TABLE}; INSERT INTO t SELECT i, i FROM generate_series(41, {ROWS}) i; CREATE INDEX ON t (n)")
        ddl.run("ALTER TABLE t SPLIT AT VALUES (70), (140)")
        ddl.run("SET test.delay = 0.4")
        watcher, *clients = (stack.enter_context(Session(node.url())) for node in [survivors[1], *survivors])
        acknowledged, unknown = [], []

        def transact(client, turn):
            # None of these rows is slow.
            row = turn * 10 % ROWS + client + 1
            try:
                acknowledged.append(clients[client].run(f"UPDATE t SET n = n + 1 WHERE id = {row}"))
            except psycopg.Error as error:
                assert victim.process.poll() is not None and error.sqlstate in ("40001", "40003", "57P03"), error
                unknown.append(error.sqlstate == "40003")

        with load(len(clients), transact):
            running = ddl.start({"alone": CHANGE, "block": f"BEGIN; {CHANGE}; COMMIT", "repeatable": REPEATABLE}[way])
            watcher.job_that("copying rows", running)
            victim.kill()
            if whose == "own":
                assert isinstance(running.exception(), psycopg.OperationalError)
            else:
                running.result()
            is_lost = whose == "own" and way != "repeatable"
            eventually(lambda: watcher.jobs()[0].finished, 120)
            assert watcher.outcomes() == ["failed" if is_lost else "succeeded"]

        doubled = "twice" if way == "repeatable" else "a"
        [(rows, total, increments, kind)] = watcher.run(f"SELECT count(*), sum({doubled}), sum(n), pg_typeof(min(id))::text FROM t")
        once = ROWS * (ROWS + 1) // 2
        assert (rows, total, kind) == ((ROWS, once, "integer") if is_lost else (ROWS, 2 * once, "bigint"))
        assert sum(acknowledged) <= increments <= sum(acknowledged) + sum(unknown)
    victim.launch()
    victim.await_ready()
    eventually(lambda: is_consistent(victim))
