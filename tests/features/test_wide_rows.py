"""Rows that are too wide for the usual batches, up to the limit on one row."""

import hashlib

import psycopg
import pytest

ROWS, WIDTH = 90, 800_000
KEYS = tuple(range(1, ROWS + 1))


def create_documents(c):
    """The rows of owner 1 exceed one answer of a range."""
    c.execute("CREATE TABLE doc (id int PRIMARY KEY, owner int, body text); CREATE INDEX ON doc (owner)")
    c.execute("INSERT INTO doc SELECT -n, -n, '' FROM generate_series(1, 5000) n; ANALYZE doc")
    c.execute(f"INSERT INTO doc SELECT n, 1, repeat(md5(n::text), {WIDTH // 32}) FROM generate_series(1, {ROWS}) n")


def test_wide_rows_are_read_by_key(database):
    expected = [(n, hashlib.md5(str(n).encode()).hexdigest()) for n in KEYS]
    with psycopg.connect(database, autocommit=True) as c:
        create_documents(c)
        for source in ("doc WHERE owner = 1", f"doc WHERE id IN {KEYS}", f"generate_series(1, {ROWS}) n JOIN doc ON id = n"):
            assert sorted(c.execute(f"SELECT id, left(body, 32) FROM {source}")) == expected, source


@pytest.mark.long
@pytest.mark.parametrize("level", ["SERIALIZABLE", "READ COMMITTED"])
def test_wide_rows_are_locked_and_changed_through_a_far_node(urls, level):
    with psycopg.connect(urls[1], autocommit=True, options="-c isolation_levels=postgresql") as c:
        create_documents(c)
        c.execute("CREATE TABLE link (doc int REFERENCES doc ON DELETE CASCADE)")
        c.execute(f"SET default_transaction_isolation = '{level}'")
        for statement in (
            "SELECT id FROM doc WHERE owner = 1 FOR UPDATE",
            "SELECT id FROM doc WHERE owner = 1 ORDER BY -id FOR SHARE",
            f"SELECT id FROM doc WHERE owner = 1 LIMIT {ROWS} FOR UPDATE SKIP LOCKED",
            f"INSERT INTO link SELECT generate_series(1, {ROWS})",
            "UPDATE doc SET owner = 2 WHERE owner = 1",
            f"INSERT INTO doc SELECT generate_series(1, {ROWS}) ON CONFLICT (id) DO UPDATE SET owner = doc.owner + 1",
            f"DELETE FROM doc WHERE owner = 3 AND octet_length(body) = {WIDTH}",
        ):
            assert c.execute(statement).rowcount == ROWS, statement
        assert c.execute("SELECT count(*), (SELECT count(*) FROM link) FROM doc").fetchone() == (5000, 0)


def test_a_row_above_the_limit_is_refused_by_its_statement(database):
    def text(mebibytes):
        return f"repeat(repeat('x', 1 << 20), {mebibytes})"

    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE TABLE t (k int PRIMARY KEY, a text, b text)")
        c.execute(f"INSERT INTO t VALUES (1, {text(17)})")
        for statement in (f"UPDATE t SET b = {text(83)} WHERE k = 1", f"BEGIN; INSERT INTO t VALUES (2, {text(100)})"):
            with pytest.raises(psycopg.errors.ProgramLimitExceeded, match=r"row is too big: .* maximum size 104857600"):
                c.execute(statement)
        c.execute("ROLLBACK")
        assert c.execute("SELECT k, octet_length(a), b FROM t").fetchall() == [(1, 17 << 20, None)]
