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


def test_a_view_with_aliases_of_columns_can_be_written(session):
    session.execute("""CREATE TABLE t (a int, b int, c int DEFAULT 9);
        CREATE VIEW swapped AS SELECT a, x.b, c FROM t x (b, a) WHERE b > 0 WITH CHECK OPTION;
        CREATE VIEW outer_view AS SELECT first, b FROM swapped y (first) WHERE first < 100""")
    session.execute("INSERT INTO swapped (a, b) VALUES (-1, 2), (100, 3), (5, 4)")
    assert rows(session, "UPDATE outer_view SET first = b * 10 WHERE b < 4 RETURNING *") == [(20, 2)]
    session.execute("DELETE FROM swapped WHERE a = 5")
    assert rows(session, "TABLE t ORDER BY a") == [(2, 20, 9), (3, 100, 9)]
    with pytest.raises(psycopg.errors.WithCheckOptionViolation):
        session.execute("INSERT INTO swapped VALUES (1, -1)")


def test_a_label_inside_of_a_row_follows_its_rename(session):
    session.execute("""CREATE TYPE mood AS ENUM ('sad', 'glad');
        CREATE TYPE entry AS (note text, feeling mood);
        CREATE TYPE day AS (morning entry, evening entry);
        CREATE FUNCTION feeling_of(entry) RETURNS mood RETURN $1.feeling;
        CREATE FUNCTION usual() RETURNS text RETURN CAST(('sad', 'sad') AS entry)::text;
        CREATE VIEW v AS SELECT ROW(ROW('sad', 'sad'), ('x', 'glad'))::day::text, feeling_of(ROW('sad', 'sad'))::text""")
    session.execute("ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'")
    assert rows(session, "SELECT *, usual() FROM v") == [('("(sad,blue)","(x,glad)")', "blue", "(sad,blue)")]


def test_definitions_follow_an_index_into_another_schema(session):
    session.execute("""CREATE SCHEMA archive;
        CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE);
        CREATE VIEW names AS SELECT 't_pkey'::regclass::text AS a, 't_n_key'::regclass::text AS b, count(*) FROM t;
        CREATE VIEW alone AS SELECT 't_pkey'::regclass::text AS c;
        CREATE FUNCTION key_name() RETURNS text RETURN 't_pkey'::regclass::text""")
    session.execute("ALTER TABLE t SET SCHEMA archive; CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE)")
    key = "archive.t_pkey"
    assert rows(session, "SELECT *, key_name() FROM names, alone") == [(key, "archive.t_n_key", 0, key, key)]


@pytest.mark.parametrize("compatibility, quote", [("holdfast", ""), ("postgresql-18", '"')])
def test_names_are_quoted_as_by_the_reported_version(session, compatibility, quote):
    session.execute(f"SET compatibility = '{compatibility}'")
    session.execute("""CREATE TABLE json_table (system_user text CHECK (system_user <> ''), doc json);
        CREATE INDEX quoted ON json_table (quote_ident(system_user));
        INSERT INTO json_table VALUES ('merge_action');
        CREATE VIEW v AS SELECT system_user AS who, json_scalar(1) AS one""")
    table, column, word = (f"{quote}{name}{quote}" for name in ["json_table", "system_user", "merge_action"])
    names = """SELECT tableoid::regclass::text, quote_ident(system_user), format('%I', system_user), pg_typeof(doc)::text
        FROM json_table WHERE quote_ident(system_user) = quote_ident('merge_action')"""
    assert rows(session, names) == [(table, word, word, "json")]
    assert rows(session, "SELECT format('%I', VARIADIC '{merge_action}'::text[])") == [(word,)]
    check = "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'json_table'::regclass"
    assert rows(session, check) == [(f"CHECK (({column} <> ''::text))",)]
    index = f"CREATE INDEX quoted ON public.{table} USING btree (quote_ident({column}))"
    assert rows(session, "SELECT indexdef FROM pg_indexes WHERE indexname = 'quoted'") == [(index,)]
    assert rows(session, "SELECT pg_get_viewdef('v')") == [(" SELECT SYSTEM_USER AS who,\n    json_scalar(1) AS one;",)]
