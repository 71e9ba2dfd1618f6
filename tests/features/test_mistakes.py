"""Misplaced parts of statements are refused, with the SQLSTATE of PostgreSQL 18."""

import psycopg
import pytest

OBJECTS = """CREATE TABLE t (a int PRIMARY KEY, b text); CREATE INDEX i ON t (b); CREATE VIEW v AS TABLE t;
    CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
    CREATE FUNCTION f(int) RETURNS SETOF record LANGUAGE sql AS 'SELECT 1'; CREATE PROCEDURE p(int) LANGUAGE sql AS 'SELECT 1';
    CREATE AGGREGATE total(int) (SFUNC = int4pl, STYPE = int); CREATE TYPE e AS ENUM (); CREATE DOMAIN d int;
    CREATE SCHEMA tools; CREATE EXTENSION pg_trgm SCHEMA tools; CREATE EXTENSION unaccent SCHEMA tools;
    CREATE EXTENSION citext SCHEMA tools; CREATE EXTENSION btree_gist SCHEMA tools; CREATE TABLE names (name tools.citext)"""

STATEMENTS = {
    "42601": [
        "CREATE TEMP FUNCTION g() RETURNS int RETURN 1",
        "CREATE TEMP MATERIALIZED VIEW m AS SELECT 1",
        "CREATE UNLOGGED VIEW m AS SELECT 1",
        "CREATE UNLOGGED INDEX ON t (a)",
        "CREATE TABLE c (a int PRIMARY KEY NOT VALID)",
        "CREATE TABLE c (a int UNIQUE DEFERRABLE NO INHERIT)",
        "CREATE DATABASE x colour = 1",
        "CREATE DATABASE x ENCODING 'UTF8' ENCODING 'UTF8'",
        "ALTER DATABASE template1 ENCODING 'UTF8'",
        "ALTER DATABASE template1 LC_COLLATE 'C'",
        "VACUUM (analize) t",
        "VACUUM (ANALYZE maybe) t",
        "VACUUM (PARALLEL) t",
        "ANALYZE (FULL) t",
        "ALTER ROLE CURRENT_USER IN DATABASE template1 CREATEDB",
        "GRANT SELECT ON t TO PUBLIC CASCADE",
        "GRANT SELECT ON t TO CURRENT_USER WITH INHERIT TRUE",
        "GRANT SELECT ON t TO CURRENT_USER WITH ADMIN OPTION",
        "REVOKE ADMIN OPTION FOR SELECT ON t FROM CURRENT_USER",
        "GRANT pg_monitor TO pg_checkpoint WITH GRANT OPTION",
        "SELECT percentile_cont(DISTINCT 0.5) WITHIN GROUP (ORDER BY a) FROM t",
        "SELECT * FROM ROWS FROM (f(1) AS (a int)) AS x (b int)",
    ],
    "0A000": [
        "VACUUM t (a)",
        "VACUUM (ANALYZE false) t, t (a)",
        "CREATE UNLOGGED MATERIALIZED VIEW m AS SELECT 1",
        "ALTER TABLE t ADD CHECK (a > 0) DEFERRABLE",
        "ALTER TABLE t ADD UNIQUE (b) NOT VALID",
        "CREATE TABLE c (a int, PRIMARY KEY (a) NO INHERIT)",
        "CREATE TABLE c (a int, FOREIGN KEY (a) REFERENCES t NO INHERIT)",
        "CREATE CONSTRAINT TRIGGER x AFTER INSERT ON t NOT VALID FOR EACH ROW EXECUTE FUNCTION fire()",
        "CREATE CONSTRAINT TRIGGER x AFTER INSERT ON t NO INHERIT FOR EACH ROW EXECUTE FUNCTION fire()",
        "DROP INDEX CONCURRENTLY i CASCADE",
    ],
    "22023": [
        "CREATE VIEW w WITH (security_invoke = true) AS TABLE t",
        "CREATE VIEW w WITH (security.invoker) AS TABLE t",
        "CREATE VIEW w WITH (security_invoker = off, security_invoker) AS TABLE t",
        "CREATE VIEW w WITH (check_option = local) AS TABLE t WITH CHECK OPTION",
        "CREATE OR REPLACE VIEW v WITH (fillfactor = 50) AS TABLE t",
        "ALTER VIEW v SET (security_barier)",
        "ALTER TABLE v SET (security_barier)",
    ],
    "42P17": ["CREATE DOMAIN positive int CHECK (VALUE > 0) NO INHERIT"],
    "42P10": ["INSERT INTO t VALUES (1) ON CONFLICT (a ASC) DO NOTHING", "INSERT INTO t VALUES (1) ON CONFLICT (a NULLS LAST) DO NOTHING"],
    "3F000": ["CREATE INDEX ON t (b nowhere.text_pattern_ops)", "SELECT * FROM t ORDER BY a USING OPERATOR(nowhere.<)"],
    "42704": [
        "CREATE INDEX ON t (b public.text_pattern_ops)",
        "CREATE INDEX ON t USING gin (b public.gin_trgm_ops)",
        "CREATE TEXT SEARCH DICTIONARY x (TEMPLATE = public.simple)",
    ],
    "42809": [
        "GRANT EXECUTE ON FUNCTION p(int) TO PUBLIC",
        "REVOKE EXECUTE ON PROCEDURE f(int) FROM PUBLIC",
        "GRANT EXECUTE ON PROCEDURE lower(text) TO PUBLIC",
        "GRANT USAGE ON DOMAIN e TO PUBLIC",
        "SELECT generate_series(1, 2) FILTER (WHERE false)",
        "SELECT generate_series(1, 2) OVER ()",
        "SELECT * FROM t ORDER BY a USING >=",
        "SELECT array_agg(a ORDER BY a USING =) FROM t",
        "SELECT rank() OVER (ORDER BY a USING <>) FROM t",
    ],
    "42883": ["SELECT * FROM t ORDER BY a USING ~<~", "SELECT * FROM t ORDER BY a USING OPERATOR(public.<)"],
    "00000": [
        "ALTER VIEW v RESET (anything)",
        "ALTER TABLE t ADD CHECK (a > 0) NO INHERIT NOT VALID NOT DEFERRABLE",
        "CREATE INDEX ON t USING gin (b tools.gin_trgm_ops)",
        "CREATE INDEX ON t USING gist (a tools.gist_int4_ops)",
        "CREATE INDEX ON names (name tools.citext_pattern_ops)",
        "CREATE INDEX ON names (name pg_catalog.text_pattern_ops)",
        "CREATE TEXT SEARCH DICTIONARY plain (TEMPLATE = tools.unaccent, RULES = 'unaccent')",
        "GRANT EXECUTE ON FUNCTION total(int) TO PUBLIC",
        "GRANT EXECUTE ON ROUTINE p(int), f(int) TO PUBLIC",
        "GRANT USAGE ON DOMAIN d TO PUBLIC",
        "GRANT USAGE ON TYPE d TO PUBLIC",
        "VACUUM (INDEX_CLEANUP auto, PARALLEL 0, TRUNCATE false, BUFFER_USAGE_LIMIT '1MB') t",
        "SELECT * FROM t ORDER BY a USING OPERATOR(pg_catalog.>), b USING ~<~",
    ],
}


def sqlstate(db, statement):
    try:
        db.execute(statement)
    except psycopg.Error as error:
        return error.sqlstate
    return "00000"


def test_each_mistake_has_its_error(database):
    expected = {statement: code for code, statements in STATEMENTS.items() for statement in statements}
    with psycopg.connect(database, autocommit=True) as db:
        db.execute(OBJECTS)
        assert {statement: sqlstate(db, statement) for statement in expected} == expected


@pytest.mark.parametrize("definition, use", [
    ("CREATE VIEW old AS SELECT generate_series(1, 1) FILTER (WHERE false) FROM t ORDER BY a USING <=", "TABLE old"),
    ("CREATE MATERIALIZED VIEW old AS SELECT generate_series(1, 1) FILTER (WHERE false) FROM t", "REFRESH MATERIALIZED VIEW old; TABLE old"),
    ("CREATE VIEW old AS SELECT percentile_disc(DISTINCT 0.5) WITHIN GROUP (ORDER BY a) FROM t", "TABLE old"),
    ("""CREATE FUNCTION old() RETURNS int BEGIN ATOMIC INSERT INTO t VALUES (1) ON CONFLICT (a DESC) DO NOTHING;
        SELECT generate_series(1, 1) FILTER (WHERE false); END""", "SELECT old()"),
], ids=["view", "materialized", "aggregate", "body"])
def test_a_definition_of_a_release_loads_from_its_dump_and_runs(database, definition, use):
    with psycopg.connect(database, autocommit=True) as db:
        db.execute("CREATE TABLE t (a int PRIMARY KEY); INSERT INTO t VALUES (1)")
        assert sqlstate(db, definition).startswith("42")
        db.execute(f"SET check_function_bodies = false; {definition}; RESET check_function_bodies")
        db.execute("ALTER TABLE t RENAME a TO renamed")
        assert db.execute(use).set_result(-1).fetchall() == [(1,)]
