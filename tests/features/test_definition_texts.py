"""Stored definitions are texts. They keep their meaning when they are shown, and when names in them are replaced."""

import psycopg
import pytest


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True) as connection:
        yield connection


def rows(session, query):
    return session.execute(query).fetchall()


@pytest.mark.parametrize("query", [
    "SELECT'a'in(word)AS found FROM t",
    "SELECT n FROM t WHERE'a'like word or word='b'or(n)=2",
    "SELECT*FROM t",
    'SELECT"n"FROM"t"WHERE"word"in(\'a\')',
])
def test_inserted_text_joins_no_word(session, query):
    """`'a'in(word)` was shown as `'a'::textin(word)`."""
    session.execute("CREATE TABLE t AS SELECT 'a' AS word, 1 AS n")
    expected = rows(session, query)
    session.execute(f"CREATE VIEW v AS {query}")
    session.execute("ALTER TABLE t RENAME word TO term; ALTER TABLE t RENAME n TO m; ALTER TABLE t RENAME TO u")
    [(shown,)] = rows(session, "SELECT pg_get_viewdef('v')")
    assert rows(session, "TABLE v") == rows(session, shown) == expected
