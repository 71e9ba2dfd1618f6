"""Transactions beside changes of the catalog: they are replayed, or follow the catalog, unless their client could tell."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors

from harness import eventually

PRICES = """
    CREATE TABLE price (id int PRIMARY KEY, n int);
    INSERT INTO price VALUES (1, 10), (2, 5);
    CREATE TABLE report (n int)
"""
REPORT = "INSERT INTO report SELECT max(n) FROM price"
# It invalidates the read of REPORT, and leaves its result as it is.
DISTURB = "UPDATE price SET n = n + 1 WHERE id = 2"
JOINED = "SELECT attname FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE relname = '{}'"


@pytest.fixture
def a(database):
    with psycopg.connect(database) as session:
        yield session


@pytest.fixture
def b(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(PRICES)
        yield session


def without_replay(session):
    session.execute("SET transaction_replay = off")
    session.commit()


def at_once(database, count, work):
    def client(who):
        with psycopg.connect(database, autocommit=True) as session:
            work(session, who)

    with ThreadPoolExecutor(count) as pool:
        list(pool.map(client, range(count)))


@pytest.mark.parametrize("own", [
    "SELECT 1",
    "CREATE TEMP TABLE scratch (id serial) ON COMMIT DROP",
    "CREATE TABLE own (id int PRIMARY KEY)",
    "ANALYZE report",
    "SELECT pg_advisory_lock(1), pg_advisory_xact_lock(2)",
])
def test_a_transaction_is_replayed_across_ddl(a, b, own):
    a.execute(own)
    a.execute(REPORT, prepare=True)
    b.execute(DISTURB)
    b.execute("CREATE TEMP TABLE elsewhere (); CREATE TABLE later ()")
    a.commit()
    assert b.execute("TABLE report").fetchall() == [(10,)]


def test_a_replayed_listen_takes_effect(a, b):
    a.execute("LISTEN news")
    a.execute(REPORT)
    b.execute(DISTURB)
    a.commit()
    b.execute("NOTIFY news, 'one'")
    assert [it.payload for it in a.notifies(timeout=30, stop_after=1)] == ["one"]


def test_a_replay_keeps_the_ids_and_sequence_values_that_were_shown(a, b):
    a.execute("CREATE TABLE own (id serial PRIMARY KEY); ALTER SEQUENCE own_id_seq RESTART 50")
    oid = a.execute("SELECT 'own'::regclass::oid").fetchone()
    assert a.execute("INSERT INTO own DEFAULT VALUES RETURNING id").fetchone() == (50,)
    a.execute(REPORT)
    b.execute(DISTURB)
    a.commit()
    assert b.execute("SELECT 'own'::regclass::oid").fetchone() == oid
    assert b.execute("INSERT INTO own DEFAULT VALUES RETURNING id").fetchone()[0] > 50


def test_a_replay_calls_the_new_routine(a, b):
    define = "CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN {}; END'"
    b.execute(define.format(1))
    a.execute("INSERT INTO report VALUES (f())", prepare=True)
    b.execute(define.format(2))
    a.commit()
    assert b.execute("TABLE report").fetchall() == [(2,)]


def test_a_replay_does_not_hide_a_new_label(a, b):
    b.execute("CREATE TYPE mood AS ENUM ('glad')")
    assert a.execute("SELECT enum_first(NULL::mood)").fetchone() == ("glad",)
    a.execute(REPORT)
    b.execute(f"{DISTURB}; ALTER TYPE mood RENAME VALUE 'glad' TO 'sad'")
    with pytest.raises(errors.SerializationFailure):
        a.commit()


def test_a_replay_checks_privileges_again(secure_node):
    with psycopg.connect(secure_node.url(), autocommit=True) as root:
        root.execute("CREATE ROLE clerks ROLE ann; CREATE TABLE ledger (n int); GRANT INSERT ON ledger TO clerks")
        with psycopg.connect(secure_node.url(user="ann", password="pencil")) as ann:
            ann.execute("INSERT INTO ledger VALUES (1)")
            root.execute("REVOKE clerks FROM ann")
            with pytest.raises(errors.SerializationFailure):
                ann.commit()
        assert root.execute("TABLE ledger").fetchall() == []
        root.execute("DROP TABLE ledger; DROP ROLE clerks")


def test_any_number_of_commits_may_pass(a, b):
    without_replay(a)
    a.execute("CREATE TABLE own (n int); SAVEPOINT one; CREATE TABLE undone ()")
    for n in range(270):
        b.execute(f"COMMENT ON TABLE report IS '{n}'")
    b.execute("CREATE TABLE later AS SELECT 7 AS n")
    a.execute("INSERT INTO own TABLE later; ROLLBACK TO one; INSERT INTO own TABLE later")
    a.commit()
    assert b.execute("SELECT n, to_regclass('undone') FROM own").fetchall() == [(7, None)]


@pytest.mark.parametrize(("second", "code"), [
    ("CREATE TABLE twin ()", "42P07"),
    ("CREATE TABLE IF NOT EXISTS twin ()", None),
    ("CREATE SCHEMA twin", "42P06"),
])
def test_the_second_creator_of_a_name_waits(database, a, b, second, code):
    a.execute("CREATE TABLE twin (); CREATE SCHEMA twin")
    with psycopg.connect(database) as loser, ThreadPoolExecutor(1) as pool:
        loser.execute(REPORT)
        pid = loser.info.backend_pid
        waiting = pool.submit(loser.execute, second)
        eventually(lambda: b.execute("SELECT pg_blocking_pids(%s)", [pid]).fetchone()[0])
        a.commit()
        assert getattr(waiting.exception(), "sqlstate", None) == code


@pytest.mark.parametrize(("query", "concurrent", "conflicts"), [
    ("SELECT column_name FROM information_schema.columns WHERE table_name = 'price'", "CREATE TABLE x (n int)", False),
    ("SELECT count(*) FROM pg_class", "CREATE TEMP TABLE x (); ANALYZE price", False),
    (JOINED.format("price"), "CREATE TABLE x (n int)", False),
    (JOINED.format("x"), "CREATE TABLE x (n int)", True),
    (JOINED.format("report"), "ALTER TABLE report ADD more int", True),
    ("SELECT to_regclass('y')", "CREATE TABLE x ()", False),
    ("SELECT to_regclass('x')", "CREATE TABLE x ()", True),
    ("SELECT count(*) FROM pg_class WHERE relname = 'x'", "CREATE TABLE x ()", True),
])
def test_a_query_of_the_catalog_conflicts_only_if_its_result_changes(a, b, query, concurrent, conflicts):
    without_replay(a)
    a.execute(query)
    a.execute("CREATE TABLE own ()")
    b.execute(concurrent)
    if conflicts:
        with pytest.raises(errors.SerializationFailure):
            a.commit()
    else:
        a.commit()


def test_tenants_with_equal_tables_migrate_at_once(database):
    def work(session, who):
        session.execute(f"CREATE SCHEMA tenant{who}; SET search_path = tenant{who}; SET transaction_replay = off")
        for step in (
            "CREATE TYPE state AS ENUM ('new'); CREATE TABLE orders (id serial PRIMARY KEY, s state DEFAULT 'new')",
            "CREATE VIEW open AS SELECT id FROM orders WHERE s = 'new'; CREATE INDEX ON orders (s)",
            "ALTER TABLE orders ADD note text; ALTER TYPE state ADD VALUE 'paid'",
            "ALTER TABLE orders RENAME TO sales; ANALYZE sales",
            "DROP TABLE sales CASCADE; DROP TYPE state",
        ):
            with session.transaction():
                session.execute(step)

    at_once(database, 6, work)


def test_many_sessions_change_one_object(database, b):
    b.execute("CREATE SCHEMA common")

    def work(session, who):
        for n in range(3):
            session.execute(f"CREATE TABLE child{who}_{n} (price int REFERENCES price)")
            session.execute(f"COMMENT ON SCHEMA common IS '{who}'")
            session.execute(f"{'REVOKE USAGE ON SCHEMA common FROM' if (who + n) % 2 else 'GRANT USAGE ON SCHEMA common TO'} PUBLIC")

    at_once(database, 8, work)
    assert b.execute("SELECT count(*) FROM pg_constraint WHERE confrelid = 'price'::regclass").fetchone() == (24,)
    for who in range(8):
        b.execute(f"INSERT INTO child{who}_2 VALUES (1)")
        with pytest.raises(errors.ForeignKeyViolation):
            b.execute("DELETE FROM price")
        b.execute(f"DELETE FROM child{who}_2")
