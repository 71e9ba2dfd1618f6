"""Statements that scan a table and write finish beside its writers, and short statements never lock a table."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import psycopg
import pytest

from harness import eventually

ROWS = 3000
STRONG_LOCKS = "SELECT mode FROM pg_locks WHERE relation = 'items'::regclass AND mode IN ('ShareLock', 'ExclusiveLock') AND locktype = 'relation'"


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute(f"""
            CREATE TABLE items (id int PRIMARY KEY, n int, label text);
            INSERT INTO items SELECT i, 0, 'old' FROM generate_series(1, {ROWS}) i;
            CREATE TABLE report (n bigint);
            CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM items;
            SET schema_change_online_rows = -1;
            SET statement_timeout = '60s'""")
        yield c


@contextmanager
def writers(url):
    """Two clients insert rows and increment others without a pause. Afterwards no increment may be missing."""
    stop, done, ids = threading.Event(), [], itertools.count(1)

    def work():
        with psycopg.connect(url, autocommit=True) as c:
            while not stop.is_set():
                new = next(ids)
                c.execute("INSERT INTO items VALUES (%s, 0, 'new')", [-new])
                done.append(
                    c.execute(
                        "UPDATE items SET n = n + 1 WHERE id = %s",
                        [new * 37 % 1000 + 1],
                    ).rowcount
                )

    with ThreadPoolExecutor(2) as pool:
        running = [pool.submit(work) for _ in range(2)]
        try:
            eventually(lambda: len(done) > 4 or any(each.done() for each in running))
            yield
        finally:
            stop.set()
    for each in running:
        each.result()
    with psycopg.connect(url) as c:
        assert c.execute("SELECT sum(n) FROM items").fetchone() == (sum(done),)


STATEMENTS = {
    "update": ["UPDATE items SET label = 'seen'"],
    "delete": ["DELETE FROM items WHERE label = 'old' AND id + 0 > 1000"],
    "merge": [
        "MERGE INTO items USING generate_series(1, 2000) i ON id + 0 = i WHEN MATCHED THEN UPDATE SET label = 'm'"
    ],
    "insert": ["INSERT INTO report SELECT n FROM items"],
    "create": ["CREATE TABLE copied AS SELECT * FROM items"],
    "into": ["SELECT * INTO copied FROM items"],
    "refresh": ["REFRESH MATERIALIZED VIEW total"],
    "index": ["CREATE INDEX CONCURRENTLY ON items (n)"],
    "rewrite": ["ALTER TABLE items ALTER id TYPE bigint"],
    "validate": [
        "ALTER TABLE items ADD CONSTRAINT c CHECK (n >= 0) NOT VALID",
        "ALTER TABLE items VALIDATE CONSTRAINT c",
    ],
    "analyze": ["ANALYZE items"],
    "do": [
        "DO $$ DECLARE r record; BEGIN FOR r IN SELECT n FROM items LOOP INSERT INTO report VALUES (r.n); END LOOP; END $$"
    ],
    "commits": [
        "DO $$ BEGIN FOR i IN 1..2 LOOP INSERT INTO report SELECT n FROM items; COMMIT; END LOOP; END $$"
    ],
    "block": [
        "BEGIN",
        "CREATE TABLE copied AS SELECT * FROM items",
        "INSERT INTO report VALUES (1)",
        "COMMIT",
    ],
    "no_replay": [
        "SET transaction_replay = off",
        "BEGIN",
        "INSERT INTO report SELECT n FROM items",
        "COMMIT",
    ],
}


@pytest.mark.parametrize("level", ["serializable", "postgresql"])
@pytest.mark.parametrize("name", STATEMENTS)
def test_it_finishes_beside_writers(database, session, name, level):
    session.execute(f"SET isolation_levels = '{level}'")
    with writers(database):
        for statement in STATEMENTS[name]:
            session.execute(statement)


def test_a_replay_at_commit_keeps_writers_out_and_readers_in(database, session):
    with (
        psycopg.connect(database, autocommit=True) as other,
        ThreadPoolExecutor(1) as pool,
    ):
        session.execute("BEGIN")
        session.execute("INSERT INTO report SELECT sum(n) FROM items")
        session.execute("SELECT pg_advisory_xact_lock(1)")
        assert other.execute(STRONG_LOCKS).fetchall() == []
        other.execute("UPDATE items SET n = 5 WHERE id = 1")
        # After a later statement, it cannot commit before that change.
        session.execute("SELECT 1")
        with psycopg.connect(database) as open_writer:
            # The replay waits for this one only for a while.
            open_writer.execute("UPDATE items SET n = 7 WHERE id = 2")
            commit = pool.submit(session.execute, "COMMIT")
            eventually(
                lambda: (
                    other.execute(STRONG_LOCKS).fetchall() == [("ShareLock",)]
                    or commit.done()
                )
            )
            assert other.execute("SELECT n FROM items WHERE id = 1").fetchone() == (5,)
            commit.result()
        assert other.execute("SELECT n FROM report").fetchall() == [(5,)]
        assert other.execute(STRONG_LOCKS).fetchall() == []


def test_short_statements_lock_no_table(fresh_node):
    with psycopg.connect(fresh_node.url(), autocommit=True) as c:
        c.execute("""
            CREATE TABLE counter (n int); INSERT INTO counter VALUES (0);
            CREATE TABLE jobs (id int PRIMARY KEY, done bool);
            INSERT INTO jobs SELECT i, i <= 2000 FROM generate_series(1, 2060) i""")

    def work(_):
        with psycopg.connect(fresh_node.url(), autocommit=True) as c:
            for _ in range(10):
                c.execute("UPDATE counter SET n = n + 1")
                free = "SELECT id FROM jobs WHERE NOT done ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
                c.execute(f"UPDATE jobs SET done = true WHERE id = ({free})")

    with ThreadPoolExecutor(6) as pool:
        list(pool.map(work, range(6)))
    assert fresh_node.metrics()["holdfast_sql_locking_runs_total"] == 0


def test_ddl_without_the_privilege_does_not_queue(secure_node):
    with (
        psycopg.connect(secure_node.url()) as root,
        psycopg.connect(secure_node.url(), autocommit=True) as ann,
    ):
        root.execute("CREATE TABLE not_anns (id int)")
        root.commit()
        root.execute("SELECT * FROM not_anns")
        ann.execute("SET lock_timeout = '5s'; SET ROLE ann")
        for statement in [
            "ALTER TABLE not_anns ADD n int",
            "TRUNCATE not_anns",
            "DROP TABLE not_anns",
        ]:
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                ann.execute(statement)
        root.execute("DROP TABLE not_anns")
