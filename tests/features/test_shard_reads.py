"""Tables with a distribution column give the answers of ordinary tables, and a query asks each node once."""

import re

import psycopg
import pytest

from harness import eventually, psql

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

# `#` is where the options go.
SCHEMA = """
    CREATE TABLE customer (tenant int, id int, code int, name text COLLATE "sv-x-icu", PRIMARY KEY (tenant, id)) #;
    CREATE TABLE orders (id int, tenant bigint, code int, price numeric, note text, PRIMARY KEY (id, tenant)) #;
    CREATE TABLE line (tenant smallint, id int, code int, PRIMARY KEY (tenant, id)) #;
    CREATE INDEX ON customer (name, tenant);
    CREATE UNIQUE INDEX ON orders (price DESC, tenant, id);
    CREATE INDEX ON orders (lower(note), tenant);
    INSERT INTO customer SELECT g % 40, g, nullif(g, 77), translate(g::text, '1234', 'äZaö') FROM generate_series(1, 1100) g;
    INSERT INTO orders SELECT g, g % 40, g % 1000 + 160, nullif(g % 97, 5) * 1.50, 'N' || g FROM generate_series(1, 1400) g;
    INSERT INTO line SELECT g % 40, g, g FROM generate_series(1, 1200) g;
    ANALYZE customer, orders, line;
"""
SCANS = [
    "SELECT * FROM customer WHERE tenant = 7::bigint ORDER BY id DESC",
    "SELECT * FROM customer WHERE tenant = 7.0 OR tenant = 5000000000 ORDER BY id",
    "SELECT * FROM customer WHERE tenant IN (9, 3, 30, 99) ORDER BY tenant DESC, id DESC LIMIT 40",
    "SELECT * FROM customer WHERE tenant = ANY ('{4,1,2,3}') AND id IN (1, 2, 3, 44) ORDER BY tenant, id",
    "SELECT * FROM customer WHERE tenant IN (4, 1, 2, 3) AND id IN (1, 2, 3, 44) ORDER BY tenant, id FOR UPDATE",
    "SELECT * FROM customer WHERE (tenant, id) > (7, 900) ORDER BY tenant, id LIMIT 50 OFFSET 3",
    "SELECT * FROM customer ORDER BY tenant, id",
    "SELECT * FROM customer ORDER BY name DESC LIMIT 30",
    "SELECT * FROM orders WHERE tenant = 7 ORDER BY id LIMIT 5",
    "SELECT * FROM orders WHERE tenant IN (7, 8, NULL) ORDER BY id DESC",
    "SELECT * FROM orders WHERE id IN (900, 5, 77) ORDER BY id DESC",
    "SELECT * FROM orders WHERE code % 400 = 0 ORDER BY id LIMIT 2",
    "SELECT * FROM orders WHERE id > 20 ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED",
    "SELECT price::text, note FROM orders ORDER BY orders.price DESC, tenant, id LIMIT 40",
    "SELECT * FROM orders WHERE lower(note) < 'n5' ORDER BY lower(note) DESC LIMIT 9",
    "SELECT * FROM orders WHERE lower(note) = 'n5' OR price = 3 ORDER BY id",
    "SELECT min(id), max(id), max(price) FROM orders",
    "SELECT tenant, count(*), sum(price) FROM orders GROUP BY tenant ORDER BY tenant",
    "SELECT DISTINCT ON (tenant) tenant, id FROM customer ORDER BY tenant, id LIMIT 7",
    "SELECT id FROM orders WHERE ctid = (SELECT ctid FROM orders WHERE id = 9) AND tableoid = 'orders'::regclass",
    "SELECT c.id, o.note FROM customer c JOIN orders o USING (id) WHERE c.tenant = 3 AND c.id < 99 ORDER BY 1",
    "SELECT o.id, l.id FROM orders o JOIN line l USING (tenant) WHERE o.id = 3 ORDER BY 2",
    "SELECT count(*), sum(price) FROM customer c JOIN orders o ON o.code = c.code + 1",
    "SELECT count(*), sum(price) FROM customer FULL JOIN orders USING (tenant, code)",
]
MATCH = "o.tenant = c.tenant AND o.code = c.code"
JOINS = [
    f"SELECT c.tenant, count(*), sum(price) FROM customer c JOIN orders o ON {MATCH} GROUP BY 1 ORDER BY 1",
    f"SELECT name, note FROM customer c LEFT JOIN orders o ON {MATCH} AND o.id > c.id ORDER BY 1, 2",
    f"SELECT name, note FROM customer c RIGHT JOIN orders o ON {MATCH} AND o.id < c.id ORDER BY 1, 2",
    f"SELECT code FROM customer c WHERE EXISTS (SELECT FROM orders o WHERE {MATCH} AND o.id > c.id) ORDER BY 1",
    f"SELECT sum(id) FROM customer c WHERE NOT EXISTS (SELECT FROM orders o WHERE {MATCH})",
    f"SELECT sum(l.id + price), max(c.id) FROM customer c JOIN orders o ON {MATCH} JOIN line l ON l.tenant = o.tenant AND l.code = o.code",
]
CHANGES = [
    "UPDATE orders SET price = price + 1 WHERE code = 207",
    "UPDATE customer SET tenant = 8, code = 208 WHERE code = 7",
    "DELETE FROM orders WHERE id = 1400",
]


@pytest.fixture(scope="module")
def shop(trio):
    """The URL at a node that leads nothing."""
    psql(trio[0].url(), "-c", "CREATE DATABASE shop")
    for schema, options in [("plain", ""), ("sharded", "WITH (distribution_column = 'tenant', shard_count = 16)")]:
        psql(trio[0].url("shop"), stdin=f"CREATE SCHEMA {schema}; SET search_path = {schema}; {SCHEMA.replace('#', options)}")
    # The last split cuts a shard in two.
    psql(trio[0].url("shop"), "-c", "ALTER TABLE sharded.customer SPLIT AT VALUES (1), (2)",
         "-c", "ALTER TABLE sharded.customer SPLIT AT VALUES (3, 500)")
    yield trio[1].url("shop")
    psql(trio[0].url(), "-c", "DROP DATABASE shop")


@pytest.fixture
def session(shop):
    with psycopg.connect(shop, autocommit=True, options="-c search_path=sharded") as session:
        yield session


def explained(session, query, options="COSTS OFF"):
    return "\n".join(line for (line,) in session.execute(f"EXPLAIN ({options}) {query}"))


@pytest.mark.parametrize("before", [[], ["SET LOCAL enable_sort = off", *CHANGES]], ids=["stored", "own_writes"])
def test_answers_are_those_of_ordinary_tables(session, before):
    def answers(schema):
        session.execute(f"SET search_path = {schema}")
        with session.transaction(force_rollback=True):
            for statement in before:
                session.execute(statement)
            return {query: session.execute(query).fetchall() for query in SCANS + JOINS}

    expected = answers("plain")
    for query, rows in answers("sharded").items():
        assert rows == expected[query] != [], query


def test_a_scan_reads_only_the_shards_that_can_have_its_rows(session):
    for query, shards, rows_max in [
        ("SELECT * FROM customer WHERE tenant = 7 ORDER BY id DESC LIMIT 3", "1 of 16", 3),
        ("SELECT * FROM customer WHERE tenant IN (7, 8) ORDER BY tenant, id LIMIT 3", "up to 2 of 16, merged", 3),
        ("SELECT * FROM orders WHERE tenant = 7", "1 of 16", 350),
        ("SELECT * FROM orders ORDER BY id DESC LIMIT 3", "16 of 16, merged", 48),
    ]:
        plan = explained(session, query, "ANALYZE, BUFFERS")
        assert f"Shards: {shards}\n" in plan and "Sort" not in plan, plan
        assert int(re.search(r"Rows Read: (\d+)", plan)[1]) <= rows_max, plan
    assert session.execute("SELECT count(*) FROM orders WHERE tenant = %s", [7], prepare=True).fetchone() == (35,)
    assert "Shards" not in explained(session, "SELECT * FROM plain.orders")


FIRST_TWO = "SELECT tenant, id FROM (SELECT *, rank() OVER (PARTITION BY tenant ORDER BY id) n FROM visit) v WHERE n <= 2 ORDER BY 1, 2"
FIRST_ONE = "SELECT DISTINCT ON (tenant) tenant, id FROM visit ORDER BY tenant, id"


def create_visits(session):
    session.execute("""CREATE TABLE IF NOT EXISTS visit (tenant int, id int, PRIMARY KEY (tenant, id))
            WITH (distribution_column = 'tenant', shard_count = 4);
        INSERT INTO visit SELECT g % 30, g / 30 FROM generate_series(0, 2999) g ON CONFLICT DO NOTHING""")
    session.execute("ANALYZE visit")


@pytest.mark.parametrize("query, each", [(FIRST_TWO, 2), (FIRST_ONE, 1)], ids=["window", "distinct_on"])
def test_shards_return_only_the_first_rows_of_their_tenants(session, query, each):
    create_visits(session)
    assert session.execute(query).fetchall() == [(tenant, id) for tenant in range(30) for id in range(each)]
    assert f"Rows Removed by Top-N: {3000 - 30 * each}" in explained(session, query, "ANALYZE")


def test_the_scan_stays_ordered_if_shards_cannot_pick_the_first_rows(start):
    node = start(env={"HOLDFAST_TEST_THRESHOLDS": "*=default,pushdown.top_rows=1", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})
    with psycopg.connect(node.url(), autocommit=True) as session:
        create_visits(session)
        # So that no estimate decides between a merge and a sort.
        session.execute("SET enable_sort = off")
        for query, each in [(FIRST_TWO, 2), (FIRST_ONE, 1)]:
            assert session.execute(query).fetchall() == [(tenant, id) for tenant in range(30) for id in range(each)]
            plan = explained(session, query)
            assert ("merged" in plan) == (query == FIRST_TWO), plan


def test_joins_run_in_all_shards_but_the_one_that_is_cut(session):
    session.execute("SET enable_nestloop = off")

    def all_join_in_shards():
        plans = [explained(session, query, "ANALYZE, BUFFERS") for query in JOINS]
        return all(plan.count("Joined In Shards: 15") == plan.count("Hash Cond") > 0 for plan in plans)

    # A gateway that does not know the ranges has more shards refused: at first, and whenever their Raft groups have joined.
    eventually(all_join_in_shards, what="each join runs in 15 shards")


@pytest.mark.parametrize("query, most", [
    ("SELECT * FROM orders WHERE code = 207", 1),
    ("SELECT * FROM orders ORDER BY id DESC LIMIT 3", 1),
    ("SELECT tenant, sum(price) FROM orders GROUP BY tenant", 1),
    ("SELECT sum(price) FROM orders o JOIN line l ON l.tenant = o.tenant AND l.code = o.code", 1),
    ("SELECT * FROM orders WHERE code = 207 FOR UPDATE", 2),
])
def test_round_trips_do_not_grow_with_the_shards(session, query, most):
    def round_trips():
        with session.transaction(force_rollback=True):
            (before,) = session.execute("SELECT holdfast_round_trips()").fetchone()
            session.execute(query)
            return session.execute("SELECT holdfast_round_trips()").fetchone()[0] - before

    assert 1 <= min(round_trips() for _ in range(4)) <= most


@pytest.mark.parametrize("query", [
    "SELECT count(*) FROM orders o JOIN line l ON l.tenant = o.tenant AND l.code = o.code",
    "SELECT * FROM line WHERE id = 0 FOR UPDATE",
    "SELECT * FROM line WHERE tenant > 6 ORDER BY tenant, id LIMIT 1",
], ids=["join", "empty_locking_scan", "merge"])
def test_a_new_row_in_any_shard_fails_a_transaction_that_has_missed_it(shop, session, query):
    with psycopg.connect(shop, autocommit=True, options="-c search_path=sharded") as other:
        try:
            with pytest.raises(psycopg.errors.SerializationFailure), session.transaction():
                session.execute(query)
                other.execute("INSERT INTO line SELECT 7, 0, 207 FROM customer WHERE tenant = 1 AND id = 1")
                session.execute("DELETE FROM customer WHERE tenant = 1 AND id = 1")
        finally:
            other.execute("DELETE FROM line WHERE tenant = 7 AND id = 0")
