"""Rows that are valid in PostgreSQL never stop a subscription, and the options of PostgreSQL 16 to 18 have their effect."""

import subprocess

import pytest

from harness import eventually, holdfast
from harness.postgres import postgres_18, program
from streams.database import Database, await_equal
from streams.subscription import await_copied
from streams.test_subscriptions import both, refusal, shown, subscribe

CHECKED = """
    CREATE FUNCTION is_seat(int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN $1 >= 0; END';
    CREATE TABLE seats (id int PRIMARY KEY, seat int UNIQUE CHECK (is_seat(seat)));
    CREATE TABLE offers (id int PRIMARY KEY);
    CREATE FUNCTION is_offered(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 IN (SELECT id FROM public.offers)';
    CREATE TABLE sales (id int PRIMARY KEY, offer int CHECK (is_offered(offer)));
"""
NAMES = """
    CREATE SCHEMA "Odd one"; CREATE TABLE "Odd one"."a,b" (); CREATE FUNCTION twice(int) RETURNS int RETURN 2 * $1;
    CREATE TYPE target AS (about regclass, note text); CREATE DOMAIN relation AS regclass;
    CREATE TABLE names (c regclass, t regtype, p regproc, s regprocedure, n regnamespace, r regrole, f regconfig,
                        o regoperator, l regcollation, d relation, many regclass[], pair target, pairs target[]);
    ALTER TABLE names REPLICA IDENTITY FULL;
"""
NAMED_ROWS = """
    INSERT INTO names VALUES ('"Odd one"."a,b"', 'target', 'twice', 'twice(int)', '"Odd one"', 'root', 'english',
                              '+(int,int)', '"C"', 'names', '{names,NULL,pg_class}', '(names,x)', '{"(names,y)"}');
    INSERT INTO names (c, t, p) VALUES (0, 'int[]', 0), (4000000000, 'timestamptz', 'now');
"""
NAMES_AS_TEXT = "(SELECT names::text, pair, many::text FROM names) shown"


@pytest.mark.parametrize("pin", ["default", pytest.param(1024, marks=pytest.mark.long)])
def test_checks_that_call_functions_do_not_stop_a_valid_transaction(start, postgres, pin):
    pins = {"HOLDFAST_TEST_THRESHOLDS": f"subscriptions.large_transaction_bytes={pin}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
    copy = Database([start(env=pins)], "holdfast")
    both(postgres, copy, CHECKED + "INSERT INTO seats VALUES (1, 1), (2, 2)")
    subscribe(postgres, copy, options="copy_data = false, disable_on_error")
    postgres.run("UPDATE seats SET seat = 0 WHERE id = 1; UPDATE seats SET seat = 1 WHERE id = 2; UPDATE seats SET seat = 2 WHERE id = 1")
    postgres.run("INSERT INTO offers VALUES (7); INSERT INTO sales SELECT generate_series(1, 20), 7; DELETE FROM offers")
    await_equal(postgres, copy, "seats", "sales", "offers")


def test_objects_keep_their_names_in_streams_dumps_and_imports(one_node, postgres, tmp_path):
    both(postgres, one_node, NAMES)
    postgres.run(NAMED_ROWS)
    subscribe(postgres, one_node, "TABLE names")
    await_copied(one_node, 1)
    postgres.run("UPDATE names SET d = 'pg_type';" + NAMED_ROWS)
    await_equal(postgres, one_node, NAMES_AS_TEXT)
    both(postgres, one_node, "ALTER TABLE names REPLICA IDENTITY DEFAULT")
    subprocess.run([program("pg_dump"), "--no-subscriptions", "-f", tmp_path / "dump.sql", one_node.url], check=True)
    one_node.run("CREATE DATABASE other")
    other = Database(one_node.servers, "other")
    status, output = holdfast("import", tmp_path / "dump.sql", "--url", other.url)
    assert status == 0, output
    both(postgres, other, NAMED_ROWS)
    assert other.rows(NAMES_AS_TEXT) == postgres.rows(NAMES_AS_TEXT)


@pytest.mark.parametrize("kind, value", [("text", "{}"), ("varchar", "({})::varchar"), ("bytea", "convert_to({}, 'UTF8')"), ("jsonb", "to_jsonb({})")])
def test_a_hash_index_takes_and_finds_long_values(node, database, kind, value):
    db = Database([node], database.rpartition("/")[2])

    def long(number):
        return value.format(f"repeat('x', 70000) || {number}")

    db.run(f"CREATE TABLE t (id int PRIMARY KEY, v {kind}); INSERT INTO t SELECT g, {long('g')} FROM generate_series(1, 3) g")
    db.run(f"CREATE INDEX hashes ON t USING hash (v); INSERT INTO t VALUES (4, NULL), (5, {long(2)}); UPDATE t SET v = {long(9)} WHERE id = 2")
    assert db.value("SELECT pg_get_indexdef('hashes'::regclass)") == "CREATE INDEX hashes ON public.t USING hash (v)"
    with db.connect() as session:
        session.execute("SET enable_seqscan = off")
        assert "hashes" in str(session.execute(f"EXPLAIN SELECT id FROM t WHERE v = {long(2)}").fetchall())
        for condition, ids in [(f"= {long(2)}", [5]), (f"IN ({long(1)}, {long(9)})", [1, 2]), (f"> {long(2)}", [2, 3]), ("IS NULL", [4])]:
            assert sorted(found for (found,) in session.execute(f"SELECT id FROM t WHERE v {condition}")) == ids


@pytest.mark.parametrize("kind", ["text", "numeric", "char(6)"])
def test_a_hash_index_serves_foreign_keys_and_joins(node, database, kind):
    db = Database([node], database.rpartition("/")[2])
    db.run(f"""CREATE TABLE parents (code {kind} PRIMARY KEY, id int UNIQUE); INSERT INTO parents SELECT g, g FROM generate_series(0, 500) g;
               CREATE TABLE children (code {kind} REFERENCES parents ON UPDATE CASCADE); CREATE INDEX hashes ON children USING hash (code);
               INSERT INTO children SELECT g % 500 FROM generate_series(1, 1000) g""")
    db.run("ANALYZE")
    assert refusal(db, "DELETE FROM parents WHERE id = 7").sqlstate == "23503"
    db.run("DELETE FROM parents WHERE id = 500; UPDATE parents SET code = '1.50' WHERE id = 7")
    eventually(lambda: db.value("SELECT idx_scan FROM pg_stat_user_indexes WHERE indexrelname = 'hashes'") >= 2, 10)
    join = "SELECT count(*) FROM parents JOIN children USING (code) WHERE id = 7"
    assert db.value(join) == 2 and (kind == "char(6)" or "hashes" in str(db.run(f"EXPLAIN {join}")))
    assert db.value("SELECT count(*) FROM children WHERE code = '1.5'") == (2 if kind == "numeric" else 0)


def test_the_first_copy_locks_only_the_table_that_it_reads(one_node, postgres):
    both(postgres, one_node, "CREATE TABLE early (id int PRIMARY KEY); CREATE TABLE late (id int PRIMARY KEY)")
    postgres.run("INSERT INTO early VALUES (1); INSERT INTO late VALUES (1)")
    with one_node.connect() as session, session.transaction():
        session.execute("LOCK TABLE late")
        subscribe(postgres, one_node)
        eventually(lambda: one_node.rows("early"))
        postgres.run("SET lock_timeout = '10s'; TRUNCATE early; INSERT INTO early VALUES (2); INSERT INTO late VALUES (2)")
    await_equal(postgres, one_node, "early", "late")


def test_a_slot_of_the_subscriber_gets_each_change(one_node, postgres):
    both(postgres, one_node, "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE outbox (id int PRIMARY KEY)")
    both(postgres, one_node, "SELECT pg_create_logical_replication_slot('onward', 'test_decoding')")
    subscribe(postgres, one_node, options="copy_data = false")
    postgres.run("INSERT INTO outbox VALUES (2), (1); INSERT INTO t VALUES (1, 0); DELETE FROM outbox; UPDATE t SET n = 1; UPDATE t SET n = 2")
    await_equal(postgres, one_node, "t")
    changes = "SELECT data FROM pg_logical_slot_get_changes('onward', NULL, NULL) WHERE data ~ '^table'"
    assert one_node.run(changes) == postgres.run(changes)


def test_unlogged_tables_are_not_published(one_node, postgres):
    both(postgres, one_node, """
        CREATE UNLOGGED TABLE a (n int) WITH (fillfactor = 50); CREATE UNLOGGED TABLE b AS SELECT 1 AS n; SELECT 1 AS n INTO UNLOGGED c;
        CREATE TABLE d (n int); ALTER TABLE d SET UNLOGGED; CREATE UNLOGGED TABLE e (n int); ALTER TABLE e SET LOGGED;
        CREATE TABLE f (LIKE a INCLUDING ALL); CREATE PUBLICATION p FOR ALL TABLES; CREATE PUBLICATION q FOR TABLES IN SCHEMA public;
        UPDATE b SET n = 2""")
    relations = "(SELECT relname, relpersistence, reloptions, pg_relation_is_publishable(oid) FROM pg_class WHERE relname ~ '^[a-f]$') r"
    for view in (relations, "pg_publication_tables"):
        assert one_node.rows(view) == postgres.rows(view)


@pytest.mark.long
@pytest.mark.parametrize("version", [15, 18])
def test_the_options_of_newer_versions(one_node, start_postgres, version):
    source = start_postgres(programs=postgres_18() if version == 18 else None)
    source.run("CREATE TABLE t (id int PRIMARY KEY); SELECT pg_replication_origin_create('elsewhere')")
    one_node.run("CREATE ROLE plain; CREATE TABLE t (id int PRIMARY KEY, writer name DEFAULT current_user); ALTER TABLE t OWNER TO plain")
    subscribe(source, one_node, options="copy_data = false, origin = NONE, failover, run_as_owner, password_required = false, streaming = parallel")
    assert shown(one_node, "origin, failover, run_as_owner") == ("none", True, True)
    with source.connect() as replicating:
        replicating.execute("SELECT pg_replication_origin_session_setup('elsewhere')")
        replicating.execute("INSERT INTO t VALUES (1)")
        source.run("INSERT INTO t VALUES (2)")
        eventually(lambda: one_node.rows("t") == [(2, "root")])
        assert refusal(one_node, "ALTER SUBSCRIPTION s SET (origin = some_other)").sqlstate == "22023"
        assert refusal(one_node, "ALTER SUBSCRIPTION s SET (failover = false)").sqlstate == "55000"
        assert version < 17 or source.value("SELECT failover FROM pg_replication_slots")
        for action in ("DISABLE", "SET (failover = false, origin = any, two_phase = false)", "ENABLE"):
            one_node.run(f"ALTER SUBSCRIPTION s {action}")
        assert version < 17 or not source.value("SELECT failover FROM pg_replication_slots")
        replicating.execute("INSERT INTO t VALUES (3)")
    eventually(lambda: one_node.rows("t") == [(2, "root"), (3, "root")])
