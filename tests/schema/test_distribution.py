"""Tables with a distribution column: their options, their writes, and the cost of their commits."""

import subprocess

import psycopg
import pytest

from harness import eventually, psql
from schema.client import Session, check_indexes
from schema.load import load

# `#` is where the options go.
SHOP = """
    CREATE TABLE plan (id int PRIMARY KEY, price int);
    CREATE TABLE customer (tenant int, id int, email text UNIQUE, spent bigint NOT NULL DEFAULT 0, PRIMARY KEY (tenant, id)) #;
    CREATE TABLE orders (tenant bigint, id int, customer int, plan int REFERENCES plan ON DELETE SET NULL, PRIMARY KEY (id, tenant),
        FOREIGN KEY (tenant, customer) REFERENCES customer ON DELETE CASCADE ON UPDATE CASCADE) #;
    CREATE INDEX ON orders (plan, tenant DESC);
    CREATE TABLE log (note text, tenant numeric NOT NULL) #;
    INSERT INTO plan SELECT i, i FROM generate_series(1, 3) i;
    INSERT INTO customer SELECT t, i, i || '@' || t FROM generate_series(1, 20) t, generate_series(1, 3) i;
    INSERT INTO orders SELECT tenant, id, id, id FROM customer;
    INSERT INTO log SELECT email, tenant * 1.0 FROM customer"""
TABLES = ["customer", "orders", "log"]
BY_TENANT = "WITH (distribution_column = 'tenant')"
WRITES = """
    INSERT INTO customer VALUES (1, 1)
    INSERT INTO customer VALUES (2, 9, '1@1')
    INSERT INTO customer VALUES (NULL, 9)
    INSERT INTO orders VALUES (21, 1, 1)
    INSERT INTO customer VALUES (1, 1), (21, 1) ON CONFLICT (tenant, id) DO UPDATE SET spent = 5 RETURNING *
    INSERT INTO customer VALUES (22, 1, '1@2') ON CONFLICT (email) DO UPDATE SET tenant = excluded.tenant RETURNING *
    UPDATE customer SET tenant = tenant + 100 WHERE id = 2
    UPDATE customer SET tenant = 4 WHERE email = '1@3'
    UPDATE orders SET tenant = 77 WHERE tenant = 5 AND id = 1
    UPDATE log SET tenant = tenant + 0.5 WHERE note LIKE '1@%'
    DELETE FROM log WHERE tenant = 3 OR ctid = (SELECT ctid FROM log WHERE note = '2@9')
    INSERT INTO log VALUES ('twice', 1), ('twice', 1) ON CONFLICT DO NOTHING
    MERGE INTO log USING plan ON tenant = id WHEN MATCHED THEN UPDATE SET tenant = -id WHEN NOT MATCHED THEN INSERT VALUES ('new', id)
    DELETE FROM plan WHERE id = 3
    DELETE FROM customer WHERE tenant IN (6, 107)
    SELECT * FROM customer WHERE id = 1 ORDER BY tenant LIMIT 3 FOR UPDATE SKIP LOCKED
    ALTER TABLE customer ALTER spent SET (commutative = true)
    BEGIN; UPDATE customer SET spent = spent + 3 WHERE tenant = 8 AND id = 1; COMMIT
    ALTER TABLE orders ADD UNIQUE (customer, tenant) DEFERRABLE, ADD EXCLUDE (tenant WITH =, id WITH =)
    UPDATE orders SET customer = 4 - customer WHERE tenant = 9
    INSERT INTO orders VALUES (9, 9, 1)
    CREATE INDEX ON log (tenant, note) USING HASH; CREATE INDEX ON log USING gin ((ARRAY[note]))
    ALTER TABLE log ALTER tenant TYPE text
    ALTER TABLE log RENAME tenant TO owner
    DELETE FROM log WHERE ARRAY[note] @> '{twice}' OR owner = '4.0'
    ALTER TABLE log ADD PRIMARY KEY (note, owner)
    ALTER TABLE log DROP note
    REINDEX TABLE orders
    TRUNCATE customer CASCADE"""


@pytest.fixture
def session(connect):
    session = connect()
    session.run("RESET schema_change_online_rows")
    return session


def options(session, table):
    found = session.value(f"SELECT reloptions FROM pg_class WHERE oid = '{table}'::regclass")
    return " ".join(option.split("=")[1] for option in found or [])


def contents(session):
    return [sorted(session.run(f"TABLE {table}"), key=repr) for table in TABLES]


def outcome(session, statement):
    try:
        return session.run(statement), contents(session)
    except psycopg.IntegrityError as error:
        return error.sqlstate, error.diag.message_primary, error.diag.message_detail


def test_writes_and_ddl_have_the_same_results(node, connect, session):
    plain = connect()
    plain.run("RESET schema_change_online_rows; CREATE SCHEMA plain; SET search_path = plain")
    plain.run(SHOP.replace("#", ""))
    session.run(SHOP.replace("#", BY_TENANT))
    for statement in WRITES.strip().splitlines():
        if "TRUNCATE" in statement:
            check_indexes(node)
        assert outcome(session, statement) == outcome(plain, statement), statement


def test_options_choose_the_group(session):
    session.run("CREATE TABLE a (t int PRIMARY KEY); CREATE TABLE b (t bigint, u int); INSERT INTO b VALUES (1, 2)")
    for statement, table, expected in [
        ("SELECT create_distributed_table('a', 't')", "a", "t 64"),
        ("SELECT pg_catalog.create_distributed_table('a', 't', colocate_with => 'none', shard_count => 5)", "a", "t 5 1"),
        ("DO $$ BEGIN PERFORM create_distributed_table('b', 't', colocate_with := 'public.a'); END $$", "b", "t 5 1"),
        ("ALTER TABLE b SET (distribution_column = u, colocate_with = 'none')", "b", "u 5 2"),
        ("ALTER TABLE b RESET (shard_count, colocate_with)", "b", "u 64"),
        ("ALTER TABLE b RENAME u TO v", "b", "v 64"),
        ("BEGIN; SELECT undistribute_table('b'); ROLLBACK", "b", "v 64"),
        ("CREATE TABLE c (LIKE b INCLUDING ALL)", "c", ""),
        ("CREATE TABLE d WITH (distribution_column = t) AS TABLE b", "d", "t 64"),
        ("ALTER TABLE d ADD PRIMARY KEY (v), SET (distribution_column = v)", "d", "v 64"),
        ("SELECT undistribute_table(oid) FROM pg_class WHERE relname IN ('a', 'b')", "b", ""),
        ("CREATE TABLE p (t int PRIMARY KEY) PARTITION BY LIST (t) WITH (distribution_column = t)", "p", "t 64"),
        ("CREATE TABLE q PARTITION OF p DEFAULT; INSERT INTO p VALUES (1)", "q", "t 64"),
        ("ALTER TABLE p SET (shard_count = 2)", "q", "t 2"),
        ("ALTER TABLE ONLY p RESET (distribution_column)", "q", "t 2"),
    ]:
        session.run(statement)
        assert options(session, table) == expected, statement
    assert session.run("SELECT * FROM b JOIN d USING (t) JOIN p USING (t)") == [(1, 2, 2)]


def test_errors(session):
    session.run(SHOP.replace("#", BY_TENANT) + "; CREATE VIEW v AS TABLE plan; CREATE ROLE no_distributor")
    for code, statement in [
        ("42703", "SELECT create_distributed_table('plan', 'tenant')"),
        ("42P01", "SELECT create_distributed_table('missing', 'id')"),
        ("42P01", "ALTER TABLE log SET (colocate_with = missing)"),
        ("22004", "SELECT create_distributed_table('plan', NULL)"),
        ("0A000", "SELECT create_distributed_table('plan', 'id', 'append')"),
        ("42809", "SELECT create_distributed_table('v', 'id')"),
        ("42809", "SELECT create_distributed_table('plan_pkey', 'id')"),
        ("42809", f"CREATE MATERIALIZED VIEW m {BY_TENANT} AS TABLE log"),
        ("0A000", f"CREATE TEMP TABLE n (tenant int) {BY_TENANT}"),
        ("42704", f"CREATE TABLE n (tenant json) {BY_TENANT}"),
        ("23502", f"CREATE TABLE n {BY_TENANT} AS SELECT NULL::int AS tenant"),
        ("42P16", "SELECT create_distributed_table('plan', 'price')"),
        ("42P16", "ALTER TABLE log ADD PRIMARY KEY (note)"),
        ("42P16", "ALTER TABLE log DROP tenant"),
        ("42P16", "ALTER TABLE log ALTER tenant DROP NOT NULL"),
        ("22023", "ALTER TABLE plan SET (shard_count = 4)"),
        ("22023", "ALTER TABLE log SET (shard_count = 0)"),
        ("22023", "ALTER TABLE log SET (shard_count = 4097)"),
        ("22023", "ALTER TABLE log SET (colocate_with = plan)"),
        ("22023", "ALTER TABLE log SET (colocate_with = orders, shard_count = 3)"),
        ("42804", "ALTER TABLE log SET (distribution_column = note, colocate_with = orders)"),
        ("55006", "SELECT undistribute_table('log') FROM log"),
        ("42501", "SET enforce_privileges = on; SET ROLE no_distributor; SELECT undistribute_table('log')"),
        ("25006", "BEGIN READ ONLY; SELECT undistribute_table('log')"),
    ]:
        session.fails(code, statement)


@pytest.mark.parametrize(("column", "stored", "equal"), [
    ("text COLLATE folded", "Acme", "ACME"), ('text COLLATE "de-x-icu"', "ä", "ä"), ("citext", "Acme", "ACME"), ("char(5)", "a", "a "),
    ("numeric", "1.5", "1.500"), ("float8", "0", "-0"), ("interval", "1 day", "24 hours"), ("jsonb", "[1]", "[1.0]"), ("mood", "ok", "ok"),
])
def test_equal_values_meet_in_one_shard(session, column, stored, equal):
    session.run(f"""CREATE COLLATION folded (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
        CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('ok');
        CREATE TABLE t (tenant {column} PRIMARY KEY) {BY_TENANT}; INSERT INTO t VALUES ('{stored}')""")
    session.run("ALTER TYPE mood ADD VALUE 'sad' BEFORE 'ok'")
    assert session.value(f"SELECT count(*) FROM t WHERE tenant = '{equal}'") == 1
    session.fails("23505", f"INSERT INTO t VALUES ('{equal}')")


def test_pg_dump_keeps_the_groups(node, session):
    session.run(SHOP.replace("#", BY_TENANT))
    session.run("ALTER TABLE orders SET (colocate_with = 'none', shard_count = 7); ALTER TABLE customer SET (colocate_with = orders)")
    session.run("CREATE DATABASE dumped_shop")
    psql(node.url("dumped_shop"), stdin=subprocess.check_output(["pg_dump", session.url], text=True))
    with Session(node.url("dumped_shop")) as copy:
        assert [options(copy, table) for table in TABLES] == ["tenant 7 1", "tenant 7 1", "tenant 64"]
        assert contents(copy) == contents(session)


def test_a_waiting_update_follows_a_row_to_another_shard(connect, session):
    session.run(SHOP.replace("#", BY_TENANT))
    waiter = connect()
    waiter.run("SET isolation_levels = 'postgresql'; SET default_transaction_isolation = 'read committed'")
    update = "UPDATE log SET tenant = tenant + 1 WHERE note = '1@1' RETURNING tenant"
    assert waiter.start_beside(update, session, update).result() == [(3,)]


def order(session, tenant, number, plan):
    session.run("BEGIN")
    session.run(f"UPDATE customer SET spent = spent + 1 WHERE tenant = {tenant} AND id = 1")
    session.run(f"INSERT INTO orders VALUES ({tenant}, {number}, 1, {plan})")
    session.run(f"INSERT INTO log VALUES ('order', {tenant}.00)")
    session.run("COMMIT")


@pytest.mark.parametrize(("count", "bug"), [
    (1, ""), pytest.param(3, "", marks=pytest.mark.long),
    pytest.param(1, "HashDependsOnType", marks=[pytest.mark.long, pytest.mark.debug_build])])
def test_an_order_is_one_log_entry(cluster, count, bug):
    nodes = cluster(count, env={"HOLDFAST_TEST_PLANT": bug})
    nodes.await_replicas()
    numbers = iter(range(10, 10_000))

    def entries(session, plan):
        before = sum(node.metrics()["holdfast_raft_entry_total"] for node in nodes)
        for tenant in range(1, 11):
            order(session, tenant, next(numbers), plan)
        return sum(node.metrics()["holdfast_raft_entry_total"] for node in nodes) - before

    with Session(nodes[-1].url()) as session:
        session.run(SHOP.replace("#", "WITH (distribution_column = 'tenant', shard_count = 4)"))
        session.run("ALTER TABLE customer SPLIT AT VALUES " + ", ".join(f"({tenant})" for tenant in range(1, 11)))
        assert len(session.run("SHOW RANGES FROM INDEX customer_pkey")) == 4
        if bug:
            assert entries(session, "NULL") >= 20
            return
        # The table `plan` is in another range. Background work adds an entry now and then.
        for plan in ["NULL", "1", "(SELECT max(price) FROM plan)"]:
            eventually(lambda plan=plan: entries(session, plan) == 10)


@pytest.mark.long
def test_tables_are_distributed_beside_orders(node, connect):
    ddl, clients = connect(), [connect() for _ in range(3)]
    ddl.run(SHOP.replace("#", ""))
    with load(len(clients), lambda client, turn: order(clients[client], client * 5 + turn % 5 + 1, 10 + turn, 1)) as turns:
        for table in TABLES:
            ddl.run(f"SELECT create_distributed_table('{table}', 'tenant')")
        ddl.run("ALTER TABLE orders SET (shard_count = 8)")
        ddl.run("SELECT undistribute_table('customer')")
    assert ddl.outcomes() == ["succeeded"] * 5
    assert not ddl.blocked_tables()
    assert ddl.value("SELECT sum(spent) FROM customer") == ddl.value("SELECT count(*) FROM orders WHERE id >= 10") == sum(turns)
    check_indexes(node)
