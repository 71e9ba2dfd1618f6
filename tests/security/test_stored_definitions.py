"""No later function, setting or search path changes a view, a policy or a standard body, also not in a dump.

The golden session `stored_definitions` of `exec` compares more kinds with PostgreSQL.
"""

import subprocess

import psycopg
import pytest

from harness import psql
from harness.postgres import program

CONTESTED = """
    CREATE TABLE staff (id int, name varchar(20), hired timestamptz);
    INSERT INTO staff VALUES (1, 'Ada', '2031-03-04 12:00+00'), (2, 'Ben', '2031-03-04 18:00+00');
    CREATE FUNCTION grade(n bigint, s text DEFAULT '') RETURNS text RETURN 'first';
    CREATE FUNCTION close_to(bigint, bigint) RETURNS text RETURN 'first';
    CREATE OPERATOR <~> (leftarg = bigint, rightarg = bigint, function = close_to);
    SET timezone = 'Asia/Tokyo';
    SET datestyle = 'ISO, DMY';
    CREATE VIEW report AS SELECT grade(id + 1), grade(s => 'x', n => id) AS named, concat(name, id), id + 1 <~> id AS near
        FROM staff WHERE hired < '05/03/2031';
    CREATE FUNCTION body() RETURNS text RETURN grade(1 + 1) || date '01/02/2031';
    CREATE POLICY first ON staff USING (id IN (SELECT 1 WHERE grade(1 + 1) = 'first'));
    ALTER TABLE staff ENABLE ROW LEVEL SECURITY;
    GRANT SELECT ON staff TO PUBLIC;
    CREATE FUNCTION grade(n int, s text DEFAULT '') RETURNS text RETURN 'later';
    CREATE FUNCTION concat(varchar, int) RETURNS text RETURN 'later';
    CREATE FUNCTION close_to(int, int) RETURNS text RETURN 'later';
    CREATE OPERATOR <~> (leftarg = int, rightarg = int, function = close_to);
    CREATE ROLE reader"""
MEANING = "first|first|Ada1|first\nfirst2031-02-01\n1\n"


def meaning(url):
    return psql(url, "-c", "TABLE report", "-c", "SELECT body()", "-c", "SET ROLE reader", "-c", "SELECT id FROM staff")


def test_a_dump_a_copy_and_a_shown_view_have_the_same_meaning(fresh_node):
    fresh_node.sql("CREATE DATABASE source")
    fresh_node.sql("CREATE DATABASE dumped")
    source = fresh_node.url("source")
    psql(source, "-c", CONTESTED)
    assert meaning(source) == MEANING
    dump = subprocess.run([program("pg_dump"), source], capture_output=True, text=True, check=True).stdout
    assert "/* 8:" not in dump and "/* 9:" not in dump
    script = fresh_node.directory.parent / "dump.sql"
    script.write_text(dump)
    psql(fresh_node.url("dumped"), "-f", script)
    assert meaning(fresh_node.url("dumped")) == MEANING
    psql(source, "-c", "CREATE OR REPLACE VIEW report AS " + psql(source, "-c", "SELECT pg_get_viewdef('report')"))
    assert meaning(source) == MEANING
    fresh_node.sql("CREATE DATABASE copied TEMPLATE source")
    assert meaning(fresh_node.url("copied")) == MEANING
    assert psql(fresh_node.url("copied"), "-c", "TABLE holdfast_definitions_to_review") == ""


@pytest.mark.parametrize(
    "definition, use",
    [
        ("CREATE VIEW v AS SELECT concat(a, a) FROM t", "TABLE v"),
        ("ALTER TABLE t ADD CHECK (concat(a, a) <> '')", "INSERT INTO t VALUES ('y')"),
        ("ALTER TABLE t ADD b text DEFAULT concat('a'::text, 'b'::text)", "INSERT INTO t VALUES ('y')"),
        ("CREATE DOMAIN d AS text CHECK (concat(VALUE, VALUE) <> '')", "SELECT 'y'::d"),
        (
            "CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW WHEN (concat(new.a, old.a) = '')"
            " EXECUTE FUNCTION suppress_redundant_updates_trigger()",
            "UPDATE t SET a = 'y'",
        ),
        ("CREATE FUNCTION f(s text DEFAULT concat('a'::text, 'b'::text)) RETURNS text RETURN s", "SELECT f()"),
        ("CREATE FUNCTION f(s text) RETURNS text SECURITY DEFINER RETURN concat(s, s)", "SELECT f('y')"),
    ],
)
def test_a_later_overload_does_not_run(database, definition, use):
    """It ran with the rights of whoever used the older definition."""
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE TABLE t AS SELECT 'x'::text AS a")
        c.execute(definition)
        c.execute("CREATE FUNCTION concat(text, text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RAISE 'it ran'; END $$")
        c.execute(use)
        with pytest.raises(psycopg.errors.RaiseException):
            c.execute("SELECT concat(a, a) FROM t")


def test_a_later_table_does_not_replace_a_system_table(database):
    path = "SET search_path = public, pg_catalog"
    psql(database, "-c", path, "-c", "CREATE VIEW v AS SELECT amname FROM pg_am WHERE amname = 'btree'")
    psql(database, "-c", "CREATE TABLE public.pg_am (amname name)")
    assert psql(database, "-c", "TABLE v") == "btree\n"


def test_a_later_object_does_not_replace_a_collation_or_an_oid(database):
    view = """SET search_path = public, pg_catalog;
        CREATE VIEW v AS SELECT 'a' < 'B' COLLATE "C" AS is_less, '1259'::regclass::oid AS class"""
    later = """CREATE COLLATION public."C" (provider = icu, locale = 'en'); CREATE TABLE "1259" ()"""
    assert psql(database, "-c", view, "-c", later, "-c", "TABLE v") == "f|1259\n"


def test_indexes_types_and_routines_in_literals_keep_their_schemas(database):
    objects = """CREATE TABLE t (id int PRIMARY KEY); CREATE TYPE mood AS ENUM (); CREATE FUNCTION f() RETURNS int RETURN 1"""
    psql(database, "-c", f"CREATE SCHEMA shop; SET search_path = shop; {objects}", "-c", """
        CREATE FUNCTION public.key() RETURNS regclass RETURN 't_pkey'::regclass;
        CREATE POLICY p ON t USING ('mood[]'::regtype::oid > 0 AND 'f()'::regprocedure::oid > 0)""")
    psql(database, "-c", objects)
    assert psql(database, "-c", "SELECT key()") == "shop.t_pkey\n"
    condition = psql(database, "-c", "SELECT qual FROM pg_policies")
    assert "'shop.mood[]'" in condition and "'shop.f()'" in condition


def test_the_expression_of_row_ttl_is_read_with_the_settings_of_its_author(database):
    table = "CREATE TABLE t (at timestamptz) WITH (ttl_expiration_expression = $$greatest(at, '01/02/2031')$$)"
    psql(database, "-c", "SET timezone = 'Asia/Tokyo'; SET datestyle = 'ISO, DMY'", "-c", table)
    assert "2031-01-31 15:00:00+00" in psql(database, "-c", "SELECT reloptions FROM pg_class WHERE relname = 't'")


def test_a_later_cast_does_not_convert_the_result_of_a_standard_body(database):
    psql(
        database,
        "-c",
        """CREATE TYPE mood AS ENUM ('calm');
        CREATE FUNCTION older(m mood) RETURNS text SECURITY DEFINER RETURN m;
        CREATE FUNCTION mood_text(mood) RETURNS text RETURN 'later';
        CREATE CAST (mood AS text) WITH FUNCTION mood_text(mood) AS ASSIGNMENT;
        CREATE FUNCTION newer(m mood) RETURNS text SECURITY DEFINER RETURN m""",
    )
    assert psql(database, "-c", "SELECT older('calm'), newer('calm')") == "calm|later\n"
