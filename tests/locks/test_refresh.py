"""REFRESH MATERIALIZED VIEW CONCURRENTLY beside the writers of a large source."""

from concurrent.futures import ThreadPoolExecutor

import psycopg

from harness import eventually

# Enough for an online schema change.
ROWS = 100_000
REFRESH = "REFRESH MATERIALIZED VIEW CONCURRENTLY total"
WAITS = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
SOURCE_LOCKS = "SELECT mode FROM pg_locks WHERE locktype = 'relation' AND relation = 'items'::regclass"
INCREMENT = "UPDATE items SET n = n + 1 WHERE id = 1 RETURNING n"


def test_it_reads_one_snapshot_unless_it_needs_its_own_transaction(database):
    with (
        ThreadPoolExecutor(1) as pool,
        psycopg.connect(database, autocommit=True) as session,
        psycopg.connect(database, autocommit=True) as writer,
    ):
        session.execute(f"""
            CREATE TABLE items (id int PRIMARY KEY, n int);
            INSERT INTO items SELECT i, 0 FROM generate_series(1, {ROWS}) i;
            CREATE FUNCTION gated(n bigint) RETURNS bigint STABLE LANGUAGE plpgsql
                AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN n; END';
            CREATE MATERIALIZED VIEW total AS SELECT gated(sum(n)) AS n FROM items;
            CREATE UNIQUE INDEX ON total (n)""")

        def missed(statement):
            """The view lacks this many increments, of one before the statement and one after its scan."""
            writer.execute("SELECT pg_advisory_lock(1)")
            writer.execute(INCREMENT)
            refreshing = pool.submit(session.execute, statement)
            eventually(
                lambda: writer.execute(WAITS).fetchone() == (1,) or refreshing.done()
            )
            assert writer.execute(SOURCE_LOCKS).fetchall() == [("AccessShareLock",)]
            [last] = writer.execute(INCREMENT).fetchone()
            writer.execute("SELECT pg_advisory_unlock(1)")
            refreshing.result()
            return last - writer.execute("SELECT n FROM total").fetchone()[0]

        assert missed(REFRESH) == 1
        # With one attempt, other statements lock their sources first.
        session.execute("SET transaction_replay = off")
        assert missed(f"BEGIN; {REFRESH}; COMMIT") == 1
        session.execute("RESET transaction_replay")

        session.execute(f"UPDATE items SET n = 100 WHERE id = 1; {REFRESH}")
        assert writer.execute("SELECT n FROM total").fetchone() == (100,)
        session.execute("ALTER FUNCTION gated VOLATILE")
        assert missed(REFRESH) == 0
