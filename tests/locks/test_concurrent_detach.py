"""DETACH PARTITION CONCURRENTLY waits outside of the queue. In it, all queries of the parent waited too."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

SCHEMA = """
    CREATE TABLE visit (year int, n int) PARTITION BY LIST (year);
    CREATE TABLE past PARTITION OF visit FOR VALUES IN (1);
    CREATE TABLE present PARTITION OF visit FOR VALUES IN (2);
    INSERT INTO visit VALUES (1, 0), (2, 0);
"""
DETACH = "ALTER TABLE visit DETACH PARTITION past CONCURRENTLY"
COUNT = "SELECT count(*) FROM visit"


@pytest.fixture
def connect(database):
    with contextlib.ExitStack() as stack:

        def connect():
            return stack.enter_context(psycopg.connect(database, autocommit=True))

        connect().execute(SCHEMA)
        yield connect


def await_wait(observer, waiter, holder):
    blockers = "SELECT pg_blocking_pids(%s)", [waiter.info.backend_pid]
    eventually(lambda: observer.execute(*blockers).fetchone() == ([holder.info.backend_pid],))


def test_queries_go_on_while_it_waits_for_one_reader_after_the_other(connect):
    admin, app, first, second = (connect() for _ in range(4))
    for session in (app, second):
        session.execute("SET lock_timeout = '2s'")
    with ThreadPoolExecutor(1) as pool, first, second:
        first.execute(f"BEGIN; {COUNT}")
        detached = pool.submit(admin.execute, DETACH)
        await_wait(app, admin, first)
        second.execute(f"BEGIN; {COUNT}")
        first.execute("COMMIT")
        await_wait(app, admin, second)
        assert app.execute("UPDATE visit SET n = n + 1").rowcount == 2
        assert second.execute(COUNT).fetchone() == (2,)
        assert not detached.done()
        second.execute("COMMIT")
        detached.result()
    assert app.execute(COUNT).fetchone() == (1,)


def test_its_wait_obeys_lock_timeout(connect):
    admin, reader = connect(), connect()
    reader.execute(f"BEGIN; {COUNT}")
    admin.execute("SET lock_timeout = '20ms'")
    with pytest.raises(psycopg.errors.LockNotAvailable):
        admin.execute(DETACH)
    reader.execute("COMMIT")
    assert admin.execute(COUNT).fetchone() == (2,)


def test_a_reader_that_it_waits_for_can_truncate_the_partition(connect):
    admin, observer, reader = connect(), connect(), connect()
    with ThreadPoolExecutor(1) as pool, reader:
        reader.execute(f"BEGIN; {COUNT}")
        detached = pool.submit(admin.execute, DETACH)
        await_wait(observer, admin, reader)
        reader.execute("TRUNCATE past; COMMIT")
        detached.result()
    assert observer.execute("SELECT count(*) FROM past").fetchone() == (0,)
