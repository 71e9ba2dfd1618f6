"""Transactions with thousands of row locks, which the leaseholder packs. They block their own rows and no others."""

import concurrent.futures

import psycopg
import pytest

from harness import eventually

FREE_ROWS = "SELECT count(*) FROM (SELECT id FROM t FOR {} SKIP LOCKED) free"


@pytest.fixture
def sessions(database):
    options = {"autocommit": True, "options": "-c isolation_levels=postgresql -c transaction_replay=off"}
    with psycopg.connect(database, **options) as a, psycopg.connect(database, **options) as b:
        a.execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 6000), 0")
        yield a, b


@pytest.mark.parametrize("level", ["READ COMMITTED", "SERIALIZABLE"])
def test_strengths_and_savepoints(sessions, level):
    a, b = sessions
    a.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT FROM t WHERE id % 2 = 0 FOR SHARE")
    a.execute("SAVEPOINT s; SELECT FROM t WHERE id <= 5000 FOR UPDATE; DELETE FROM t WHERE id <= 4000")
    assert b.execute(FREE_ROWS.format("SHARE")).fetchone() == (1000,)
    a.execute("ROLLBACK TO s")
    assert b.execute(FREE_ROWS.format("SHARE")).fetchone() == (6000,)
    assert b.execute(FREE_ROWS.format("UPDATE")).fetchone() == (3000,)
    with pytest.raises(psycopg.errors.LockNotAvailable):
        b.execute("SELECT FROM t WHERE id = 6000 FOR UPDATE NOWAIT")
    a.execute("COMMIT")
    assert b.execute("UPDATE t SET n = 1 WHERE id = 6000").rowcount == 1


def test_a_join_rechecks_changed_rows_of_many_batches(sessions):
    a, b = sessions
    waiter = b.info.backend_pid
    a.execute("BEGIN; UPDATE t SET n = 10 WHERE id % 2 = 0; INSERT INTO t VALUES (6001, 0)")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        update = pool.submit(b.execute, "UPDATE t SET n = n + 1 FROM generate_series(1, 13000) g WHERE id = g / 2")
        eventually(lambda: a.execute("SELECT pg_blocking_pids(%s)", [waiter]).fetchone()[0])
        a.execute("COMMIT")
        assert update.result().rowcount == 6000
    assert a.execute("SELECT n, count(*) FROM t GROUP BY n ORDER BY n").fetchall() == [(0, 1), (1, 3000), (11, 3000)]
