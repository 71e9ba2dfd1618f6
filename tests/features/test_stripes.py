"""Long scans read the cache of columns, and give what the engine gives."""

import psycopg
import pytest

from harness import eventually

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

ROWS = 2_000
FILL = f"INSERT INTO t SELECT id, id % 10, 'note ' || id % 3 FROM generate_series(1, {ROWS}) id"
REPORT = "SELECT count(*), sum(n), max(note) FROM t"


def connect(url):
    return psycopg.connect(url, autocommit=True)


def cached_rows(session, query=REPORT):
    return session.execute(f"EXPLAIN (ANALYZE, FORMAT JSON) {query}").fetchone()[0][0].get("Total Cached Rows", 0)


def warm(session, query=REPORT, rows=ROWS):
    """A stripe is not filled while the intents of its last commit are left."""
    eventually(lambda: cached_rows(session, query) == rows)


def report(session):
    return session.execute(REPORT).fetchone()


def test_a_report_follows_writes_schema_changes_and_its_snapshot(urls):
    with connect(urls[0]) as session, connect(urls[1]) as old:
        session.execute("CREATE TABLE t (id int PRIMARY KEY, n int, note text)")
        session.execute(FILL)
        warm(session)
        warm(old)
        old.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert report(old) == report(session) == (ROWS, 9_000, "note 2")

        session.execute("UPDATE t SET n = n + 5, note = 'z' WHERE id = 1000")
        assert ROWS - 512 <= cached_rows(session) < ROWS
        warm(session)
        assert report(session) == (ROWS, 9_005, "z")
        assert old.execute("SELECT sum(n), max(note) FROM t").fetchone() == (9_000, "note 2")
        old.execute("COMMIT")

        with pytest.raises(psycopg.errors.DivisionByZero):
            session.execute("SELECT sum(1 / n) FROM t")
        session.execute("ALTER TABLE t ADD COLUMN added int DEFAULT 3")
        warm(session, "SELECT sum(added) FROM t")
        assert session.execute("SELECT sum(added) FROM t").fetchone() == (3 * ROWS,)
        session.execute("DELETE FROM t WHERE id > 10")
        assert report(session) == (10, 45, "note 2")
        session.execute("TRUNCATE t")
        assert report(session) == (0, None, None)


@pytest.mark.parametrize("definitions, query", [
    (["CREATE TABLE t (id int PRIMARY KEY, n int, note text) PARTITION BY RANGE (id)",
      "CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (1000)", "CREATE TABLE high PARTITION OF t DEFAULT"], REPORT),
    (["CREATE TABLE t (id int PRIMARY KEY, n int, note text) WITH (distribution_column = 'id', shard_count = 2)"], REPORT),
    (["CREATE TABLE t (id int PRIMARY KEY, n int, note text)", "CREATE INDEX ON t (n)", "SET enable_seqscan = off"],
     "SELECT sum(n) FROM t WHERE n >= 0"),
    (["CREATE TABLE t (id int PRIMARY KEY, n int, note text)"], "SELECT id, note FROM t WHERE ARRAY[n] = '{3}'"),
], ids=["partitions", "shards", "index", "without_kernels"])
def test_other_scans_are_cached_too(urls, definitions, query):
    with connect(urls[0]) as session:
        for statement in *definitions, FILL:
            session.execute(statement)
        cold = sorted(session.execute(query).fetchall())
        warm(session, query)
        assert sorted(session.execute(query).fetchall()) == cold


def test_only_a_monitor_sees_the_cached_rows(urls):
    with connect(urls[0]) as session:
        session.execute("CREATE TABLE t (id int PRIMARY KEY, n int, note text)")
        session.execute(FILL)
        warm(session)
        session.execute("CREATE ROLE analyst; GRANT SELECT ON t TO analyst; SET ROLE analyst")
        assert cached_rows(session) == 0
