"""pg_stat_progress_create_index shows the builds of all nodes."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

PROGRESS = """
    SELECT pid, datname, relid::regclass::text, command, phase, tuples_total, tuples_done * 1.0 / blocks_total < 1
    FROM pg_stat_progress_create_index"""


@pytest.mark.long
@pytest.mark.parametrize("command", ["CREATE INDEX", "REINDEX"])
def test_a_build_is_shown_at_each_node_until_it_ends(urls, command):
    with (
        ThreadPoolExecutor() as pool,
        psycopg.connect(urls[1], autocommit=True) as builder,
        psycopg.connect(urls[2], autocommit=True) as watcher,
    ):
        builder.execute("""
            CREATE ROLE stranger;
            CREATE TABLE t (id int PRIMARY KEY);
            INSERT INTO t SELECT generate_series(1, 50);
            CREATE FUNCTION gated(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN n; END'""")
        builder.execute("ANALYZE t")
        statement = "CREATE INDEX i ON t (gated(id))"
        if command == "REINDEX":
            builder.execute(statement)
            statement = "REINDEX INDEX i"
        pid = builder.info.backend_pid
        watcher.execute("SELECT pg_advisory_lock(1)")
        building = pool.submit(builder.execute, f"BEGIN; {statement}")
        shown = [(pid, "own", "t", command, "building index: scanning table", 50, True)]
        eventually(lambda: watcher.execute(PROGRESS).fetchall() == shown)

        watcher.execute("SET ROLE stranger")
        assert watcher.execute(PROGRESS).fetchall() == [
            (pid, "own", None, None, None, None, None)
        ]
        watcher.execute("RESET ROLE; SELECT pg_advisory_unlock(1)")
        building.result()
        assert watcher.execute(PROGRESS).fetchall() == []
