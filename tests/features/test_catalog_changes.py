"""What one node creates, replaces or drops holds on another node for the next statement."""

from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import psycopg
import pytest

from harness import eventually


class Case(NamedTuple):
    """After each change, `statement` gives a value or an error code."""

    setup: str
    statement: str
    first: object
    changes: list


def function(value):
    return f"CREATE OR REPLACE FUNCTION f(a int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN a + {value}; END'"


def trigger_function(value):
    return f"CREATE OR REPLACE FUNCTION tf() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.v := {value}; RETURN NEW; END'"


# Without other indexes, a write of one row may run at the leaseholder.
TABLE = "CREATE TABLE t (id serial PRIMARY KEY, v int)"
DOMAIN = "CREATE DOMAIN d AS int; CREATE TABLE t (id serial PRIMARY KEY, v d); INSERT INTO t (v) VALUES (1)"
INSERT = "INSERT INTO t (v) VALUES (1) RETURNING v"
UPDATE = "UPDATE t SET v = 1 WHERE id = 1 RETURNING v"
TRIGGER = [
    ("CREATE TRIGGER g BEFORE INSERT OR UPDATE ON t FOR EACH ROW EXECUTE FUNCTION tf()", 2),
    (trigger_function(3), 3),
    ("ALTER TABLE t DISABLE TRIGGER g", 1),
    ("ALTER TABLE t ENABLE TRIGGER g", 3),
    ("DROP FUNCTION tf CASCADE", 1),
]
DOMAIN_CHECK = [
    ("UPDATE t SET v = 2; ALTER DOMAIN d ADD CONSTRAINT big CHECK (VALUE > 1)", "23514"),
    ("ALTER DOMAIN d DROP CONSTRAINT big", 1),
    ("ALTER DOMAIN d ADD CHECK (VALUE > 1) NOT VALID", "23514"),
]
CASES = {
    "function": Case(function(1), "SELECT f(1)", 2, [(function(2), 3), ("DROP FUNCTION f", "42883"), (function(3), 4)]),
    "inner_function": Case(
        f"{function(1)}; CREATE FUNCTION g() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN f(1); END'",
        "SELECT g()", 2, [(function(2), 3), ("ALTER FUNCTION f RENAME TO h", "42883")]),
    "overload": Case(
        "CREATE FUNCTION f(a bigint) RETURNS int RETURN 0", "SELECT f(1)", 0, [(function(1), 2), ("DROP FUNCTION f(int)", 0)]),
    "function_in_check": Case(
        f"{function(1)}; {TABLE}; ALTER TABLE t ADD CHECK (f(v) < 3)", INSERT, 1, [(function(2), "23514"), (function(0), 1)]),
    "trigger_on_insert": Case(f"{TABLE}; {trigger_function(2)}", INSERT, 1, TRIGGER),
    "trigger_on_update": Case(f"{TABLE}; {INSERT}; {trigger_function(2)}", UPDATE, 1, TRIGGER),
    "domain_on_insert": Case(DOMAIN, INSERT, 1, DOMAIN_CHECK),
    "domain_on_update": Case(DOMAIN, UPDATE, 1, DOMAIN_CHECK),
    "domain_in_cast": Case(DOMAIN, "SELECT 1::d", 1, DOMAIN_CHECK),
    "domain_default": Case(DOMAIN, "INSERT INTO t DEFAULT VALUES RETURNING v", None, [("ALTER DOMAIN d SET DEFAULT 5", 5)]),
    "composite": Case(
        "CREATE TYPE c AS (a int); CREATE TABLE t (v c); INSERT INTO t VALUES (ROW(1))", "SELECT v::text FROM t", "(1)",
        [("ALTER TYPE c ADD ATTRIBUTE b int", "(1,)"), ("ALTER TYPE c DROP ATTRIBUTE a", "()")]),
    "partition_for_writes": Case(
        "CREATE TABLE t (v int) PARTITION BY LIST (v)", "INSERT INTO t VALUES (1) RETURNING tableoid::regclass::text", "23514",
        [("CREATE TABLE rest PARTITION OF t DEFAULT", "rest"),
         ("DELETE FROM t; CREATE TABLE one PARTITION OF t FOR VALUES IN (1)", "one"),
         ("ALTER TABLE t DETACH PARTITION one", "rest"),
         ("DROP TABLE rest", "23514")]),
    "default_partition": Case(
        "CREATE TABLE p (v int) PARTITION BY LIST (v); CREATE TABLE t PARTITION OF p DEFAULT", INSERT, 1,
        [("DELETE FROM p; CREATE TABLE one PARTITION OF p FOR VALUES IN (1)", "23514"), ("DROP TABLE one", 1)]),
    "partition_for_reads": Case(
        "CREATE TABLE t (v int) PARTITION BY RANGE (v); CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (9) PARTITION BY LIST (v)",
        "SELECT count(*) FROM t WHERE v = 1", 0,
        [("CREATE TABLE one AS SELECT 1 AS v; ALTER TABLE low ATTACH PARTITION one FOR VALUES IN (1)", 1),
         ("ALTER TABLE low DETACH PARTITION one", 0)]),
    "child": Case(
        "CREATE TABLE t (v int); CREATE TABLE c AS SELECT 1 AS v", "SELECT count(*) FROM t", 0,
        [("ALTER TABLE c INHERIT t", 1), ("ALTER TABLE c NO INHERIT t", 0)]),
    "materialized_view": Case(
        f"{TABLE}; CREATE MATERIALIZED VIEW m AS SELECT count(*) FROM t", "TABLE m", 0,
        [(INSERT, 0), ("REFRESH MATERIALIZED VIEW m", 1), ("REFRESH MATERIALIZED VIEW m WITH NO DATA", "55000")]),
    "check_option": Case(
        f"{TABLE}; CREATE VIEW w AS SELECT * FROM t WHERE v > 1", "INSERT INTO w (v) VALUES (1) RETURNING v", 1,
        [("ALTER VIEW w SET (check_option = local)", "44000")]),
    "extension": Case(
        "CREATE EXTENSION unaccent", "SELECT unaccent('é')", "e", [("DROP EXTENSION unaccent", "42883"), ("CREATE EXTENSION unaccent", "e")]),
}


def answer(connection, statement, prepare=False):
    try:
        return connection.execute(statement, prepare=prepare).fetchone()[0]
    except psycopg.Error as error:
        return error.sqlstate


@pytest.mark.long
@pytest.mark.parametrize("name", CASES)
def test_a_change_holds_for_the_next_statement(urls, name):
    case = CASES[name]
    leader, changer, user, prepared = (psycopg.connect(urls[at], autocommit=True) for at in (0, 1, 2, 2))
    with leader, changer, user, prepared:
        for change, expected in [(case.setup, case.first), *case.changes]:
            changer.execute(change)
            answers = [answer(prepared, case.statement, True), answer(user, case.statement), answer(leader, case.statement, True)]
            assert answers == [expected] * 3, change


# What an open transaction has written; a change that the row would violate; the number of rows that violate it.
RACES = {
    "domain_check": (DOMAIN, "INSERT INTO t (v) VALUES (-1)", "ALTER DOMAIN d ADD CHECK (VALUE > 0)", "SELECT count(*) FROM t WHERE v < 0"),
    "domain_in_array": (
        "CREATE DOMAIN d AS int; CREATE TYPE c AS (a d); CREATE TABLE t (v c[])", "INSERT INTO t VALUES (ARRAY[ROW(-1)::c])",
        "ALTER DOMAIN d ADD CHECK (VALUE > 0)", "SELECT count(*) FROM t"),
    "trigger": (f"{TABLE}; {trigger_function(2)}", INSERT, TRIGGER[0][0], "SELECT count(*) FROM t WHERE v = 1"),
    "trigger_function": (f"{TABLE}; {trigger_function(1)}; {TRIGGER[0][0]}", INSERT, trigger_function(2), "SELECT count(*) FROM t WHERE v = 1"),
    "function": (f"{TABLE}; {function(0)}", "INSERT INTO t (v) VALUES (f(1))", function(1), "SELECT count(*) FROM t WHERE v = 1"),
    "exclusion": (
        "CREATE TABLE t (r int4range); INSERT INTO t VALUES ('[1,5)')", "INSERT INTO t VALUES ('[2,3)')",
        "ALTER TABLE t ADD EXCLUDE USING gist (r WITH &&)", "SELECT count(*) - 1 FROM t"),
    "new_partition": (
        "CREATE TABLE p (v int) PARTITION BY LIST (v); CREATE TABLE t PARTITION OF p DEFAULT", INSERT,
        "CREATE TABLE one PARTITION OF p FOR VALUES IN (1)", "SELECT count(*) FROM t"),
    "attach": (
        "CREATE TABLE p (v int) PARTITION BY LIST (v); CREATE TABLE t (v int)", INSERT,
        "ALTER TABLE p ATTACH PARTITION t FOR VALUES IN (2)", "SELECT count(*) FROM t"),
    "attach_above": (
        "CREATE TABLE p (v int) PARTITION BY LIST (v); CREATE TABLE m (v int) PARTITION BY LIST (v); CREATE TABLE t PARTITION OF m DEFAULT",
        INSERT, "ALTER TABLE p ATTACH PARTITION m FOR VALUES IN (2)", "SELECT count(*) FROM t"),
    "index_of_partition": (
        "CREATE TABLE p (v int) PARTITION BY LIST (v); CREATE TABLE t PARTITION OF p DEFAULT; INSERT INTO p VALUES (1)",
        "INSERT INTO p VALUES (1)", "CREATE UNIQUE INDEX ON t (v)", "SELECT count(*) - 1 FROM t"),
}


def race(url, first, second, statement):
    """Runs a statement in `second`, and commits `first` when that has ended or waits.

    Returns whether it has waited, its error, and the error of the commit.
    """
    is_blocked = f"SELECT pg_blocking_pids({second.info.backend_pid}) <> '{{}}'"
    with psycopg.connect(url, autocommit=True) as watcher, ThreadPoolExecutor(2) as pool:
        running = pool.submit(second.execute, statement)
        eventually(lambda: running.done() or answer(watcher, is_blocked))
        waited = not running.done()
        refusal = pool.submit(first.commit).exception()
        return waited, running.exception(), refusal


@pytest.mark.long
@pytest.mark.parametrize("name", RACES)
def test_an_open_transaction_does_not_commit_past_a_change(urls, name):
    setup, write, change, violations = RACES[name]
    with psycopg.connect(urls[1], autocommit=True) as changer, psycopg.connect(urls[2]) as writer:
        changer.execute(setup)
        writer.execute(write)
        waited, error, refusal = race(urls[0], writer, changer, change)
        if waited:
            # The row comes first. A new trigger does not concern it.
            assert refusal is None and (isinstance(error, psycopg.IntegrityError) or name == "trigger")
        else:
            # The write is retried with the new function, or refused.
            assert error is None and (refusal is None or refusal.sqlstate == "40001")
            assert answer(changer, violations) == 0


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in RACES if "trigger" not in name and name != "function"])
def test_an_open_change_does_not_commit_past_a_write(urls, name):
    setup, write, change, violations = RACES[name]
    with psycopg.connect(urls[1]) as changer, psycopg.connect(urls[2], autocommit=True) as writer:
        writer.execute(setup)
        changer.execute(change)
        waited, error, refusal = race(urls[0], changer, writer, write)
        if waited:
            assert refusal is None and isinstance(error, psycopg.IntegrityError)
        else:
            assert error is None and isinstance(refusal, psycopg.errors.SerializationFailure)
        assert answer(writer, violations) == (0 if waited else 1)
