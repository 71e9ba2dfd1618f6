"""Windows, groups and joins by the distribution column run in the shards, so that few rows travel."""

import re

import psycopg
import pytest

from harness import eventually, psql

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

# `#` is where the options go. `visit` has no primary key.
SCHEMA = """
    CREATE TABLE account (tenant int PRIMARY KEY, country int, plan int) #;
    CREATE TABLE sale (tenant int, id int, price int, item int, at timestamptz, name text COLLATE "sv-x-icu",
        PRIMARY KEY (tenant, id)) #;
    CREATE INDEX ON sale (item);
    CREATE TABLE visit (tenant int, n int) #;
    CREATE TABLE country (id int PRIMARY KEY, name text);
    INSERT INTO account SELECT g, g % 50, g % 3 FROM generate_series(0, 1599) g;
    INSERT INTO sale SELECT g % 1500, g, nullif(g * 7919 % 1009, 3), g % 7, '2024-03-01'::timestamptz + g * interval '24 s' * 40,
        translate((g * 31 % 97)::text, '1234', 'äZaö') FROM generate_series(1, 6000) g;
    INSERT INTO visit SELECT g % 9, g FROM generate_series(1, 2000) g;
    INSERT INTO country SELECT g, 'c' || g % 4 FROM generate_series(0, 44) g;
    ANALYZE account, sale, visit, country;
"""
SHARDS = "WITH (distribution_column = 'tenant', shard_count = 4)"
BY_ID = "OVER (PARTITION BY tenant ORDER BY id)"
CALLS = [
    "row_number() OVER w", "rank() OVER p", "dense_rank() OVER p", "lag(price) OVER w", "lead(price, 2, -1) OVER w",
    "first_value(price) OVER w", "last_value(item) OVER p", "ntile(3) OVER w", "count(*) OVER (PARTITION BY tenant)",
    "sum(price) OVER w", "avg(price) OVER (w ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING)",
    "min(price) OVER (p GROUPS 1 PRECEDING EXCLUDE CURRENT ROW)", "max(id) FILTER (WHERE price > 500) OVER (p RANGE 2 PRECEDING)",
]
ALL_CALLS = f"""SELECT {", ".join(f"sum(c{at} * id)" for at in range(len(CALLS)))}
    FROM (SELECT id, {", ".join(f"{call} c{at}" for at, call in enumerate(CALLS))} FROM sale
          WINDOW w AS (PARTITION BY tenant ORDER BY id), p AS (PARTITION BY tenant ORDER BY item DESC)) s"""
JUMPS = f"SELECT tenant, id FROM (SELECT *, price - lag(price) {BY_ID} jump FROM sale) s WHERE jump + item * 1000 < 0 AND id % 9 = 0 ORDER BY 1, 2"
HAVING = "SELECT tenant, sum(price), avg(price) FROM sale GROUP BY tenant HAVING sum(price) % 100 = 0 ORDER BY 1"
STAR = """SELECT c.name, sum(price), max(plan) FROM account a JOIN country c ON c.id = a.country
    JOIN sale s ON s.tenant = a.tenant GROUP BY 1 ORDER BY 1"""
# The shards return few rows for these.
IN_SHARDS = [
    ALL_CALLS,
    JUMPS,
    HAVING,
    STAR,
    f"SELECT max(gap), avg(gap) FROM (SELECT at - lag(at) {BY_ID} gap FROM sale) s",
    f"SELECT id, total FROM (SELECT id, sum(price) {BY_ID} total FROM sale) s ORDER BY total DESC NULLS LAST, id LIMIT 5",
    "SELECT sum(id * n) FROM (SELECT id, rank() OVER (PARTITION BY tenant ORDER BY name) n FROM sale) s",
    "SELECT sum(n) FROM (SELECT count(*) OVER (PARTITION BY tenant ORDER BY at RANGE '500 hours' PRECEDING) n FROM sale) s",
    "SELECT tenant FROM sale GROUP BY tenant HAVING count(DISTINCT price % 5) = 2 AND sum(id) % 100 = 0 ORDER BY 1",
    "SELECT n, count(*) FROM (SELECT count(DISTINCT price % 5) n FROM sale GROUP BY tenant) s GROUP BY 1 ORDER BY 1",
    "SELECT tenant, string_agg(name, '' ORDER BY name), min(name) FROM sale GROUP BY 1 ORDER BY sum(id) DESC LIMIT 3",
    "SELECT count(*) FROM (SELECT DISTINCT tenant, item FROM sale) s",
    "SELECT tenant, count(DISTINCT n % 300) FROM visit GROUP BY 1 ORDER BY 1",
    "SELECT sum(n * total) FROM (SELECT sum(price) total, rank() OVER (PARTITION BY tenant ORDER BY sum(price)) n FROM sale GROUP BY tenant, item) s",
    "SELECT tenant, max(plan) FROM account LEFT JOIN sale USING (tenant) GROUP BY 1 HAVING sum(price) % 100 = 0 ORDER BY 1",
]
# The rows of a partition or a group lie in several shards, or a result depends on the session.
ELSEWHERE = [
    "SELECT s.tenant, count(DISTINCT a.tenant) FROM account a LEFT JOIN sale s USING (tenant) GROUP BY 1 HAVING count(*) > 4",
    "SELECT max(n) FROM (SELECT count(*) OVER (PARTITION BY s.tenant) n FROM sale s RIGHT JOIN account a ON a.tenant = s.tenant) s",
    "SELECT tenant, count(DISTINCT item) FROM sale GROUP BY ROLLUP (tenant) HAVING count(*) > 4",
    "SELECT max(n) FROM (SELECT count(*) OVER (PARTITION BY tenant / 2) n FROM sale) s",
    "SELECT sum(n) FROM (SELECT count(*) OVER (PARTITION BY tenant ORDER BY at RANGE '16 days 16 hours' PRECEDING) n FROM sale) s",
    "SELECT json_agg(at ORDER BY id)::text FROM sale GROUP BY tenant HAVING sum(price) % 100 = 0 ORDER BY 1",
]
OTHERS = [
    f"SELECT tenant, id, lag(price) {BY_ID} FROM sale ORDER BY tenant, id",
    f"SELECT id FROM (SELECT *, lag(price) {BY_ID} before FROM sale) s WHERE before > price ORDER BY tenant, id LIMIT 4",
    "SELECT count(*), sum(n) FROM sale JOIN (SELECT tenant, count(DISTINCT price % 5) n FROM sale GROUP BY 1) s USING (tenant)",
    "SELECT c.name, count(*) FROM account a JOIN sale USING (tenant) LEFT JOIN country c ON c.id = price GROUP BY 1 ORDER BY 1",
]
CHANGES = ["UPDATE sale SET price = price + 100 WHERE tenant = 7", "INSERT INTO visit VALUES (9, 299)", "DELETE FROM country WHERE id = 3"]


def create(url):
    for schema, options in [("plain", ""), ("sharded", SHARDS)]:
        psql(url, stdin=f"CREATE SCHEMA {schema}; SET search_path = {schema}; {SCHEMA.replace('#', options)}")


def connect(url):
    return psycopg.connect(url, autocommit=True, options="-c search_path=sharded -c timezone=America/New_York")


@pytest.fixture(scope="module")
def sales(trio):
    """The URL at a node that leads nothing."""
    psql(trio[0].url(), "-c", "CREATE DATABASE sales")
    create(trio[0].url("sales"))
    yield trio[1].url("sales")
    psql(trio[0].url(), "-c", "DROP DATABASE sales")


@pytest.fixture
def session(sales):
    with connect(sales) as session:
        yield session


def explained(session, query):
    return "\n".join(line for (line,) in session.execute(f"EXPLAIN (ANALYZE, COSTS OFF) {query}"))


def shards_used(session, query):
    """The numbers of shards that have run the nodes of a plan."""
    return {int(count) for count in re.findall(r"(?:Computed|Joined) In Shards: (\d+)", explained(session, query))}


def assert_plain_answers(session, queries, before=()):
    answers = {}
    for schema in ["plain", "sharded"]:
        session.execute(f"SET search_path = {schema}")
        with session.transaction(force_rollback=True):
            for statement in before:
                session.execute(statement)
            answers[schema] = [session.execute(query).fetchall() for query in queries]
    for query, expected, rows in zip(queries, answers["plain"], answers["sharded"], strict=True):
        assert rows == expected != [], query


@pytest.mark.parametrize("before", [[], CHANGES], ids=["stored", "own_writes"])
def test_answers_are_those_of_ordinary_tables(session, before):
    assert_plain_answers(session, IN_SHARDS if before else IN_SHARDS + ELSEWHERE + OTHERS, before)
    with session.transaction(force_rollback=True):
        for statement in before:
            session.execute(statement)
        assert shards_used(session, HAVING) == {3 if before else 4}


@pytest.mark.parametrize("query", IN_SHARDS, ids=range(len(IN_SHARDS)))
def test_few_bytes_travel_in_one_round_trip(trio, session, query):
    def cost():
        with session.transaction(force_rollback=True):
            (before,) = session.execute("SELECT holdfast_round_trips()").fetchone()
            received = trio[1].metrics()["holdfast_rpc_received_bytes_total"]
            session.execute(query)
            received = trio[1].metrics()["holdfast_rpc_received_bytes_total"] - received
            return session.execute("SELECT holdfast_round_trips()").fetchone()[0] - before, received

    def is_cheap():
        round_trips, received = cost()
        return round_trips == (2 if query == STAR else 1) and received < 4000

    # The node also receives the log and the heartbeats of its replicas.
    assert any(is_cheap() for _ in range(20)), (cost(), explained(session, query))


def test_a_cut_shard_is_computed_at_the_gateway(session):
    session.execute("""CREATE TABLE cut (tenant int, id int, PRIMARY KEY (tenant, id))
            WITH (distribution_column = 'tenant', shard_count = 3);
        INSERT INTO cut SELECT g % 30, g / 30 FROM generate_series(0, 2999) g""")
    session.execute("ANALYZE cut")
    session.execute("ALTER TABLE cut SPLIT AT VALUES (3, 50)")
    query = f"SELECT count(*), sum(n) FROM (SELECT count(*) {BY_ID} n FROM cut) s"
    assert session.execute(query).fetchall() == [(3000, 30 * 5050)]
    eventually(lambda: shards_used(session, query) == {2})


def test_an_error_comes_only_from_a_row_that_is_reached(session):
    rows = f"SELECT tenant, 1 / (tenant - 1499 + 0 * row_number() {BY_ID}) n FROM sale"
    assert session.execute(f"{rows} ORDER BY tenant, id LIMIT 1").fetchall() == [(0, 0)]
    with pytest.raises(psycopg.errors.DivisionByZero):
        session.execute(f"SELECT sum(n) FROM ({rows}) s")
    guarded = "SELECT tenant FROM sale GROUP BY 1 HAVING sum(id) <> 15000 AND 1000 / (sum(id) - 15000) = -250"
    assert session.execute(guarded).fetchall() == [(1499,)]
    assert shards_used(session, guarded) == {4}


def test_a_new_row_fails_a_transaction_whose_window_has_missed_it(sales, session):
    with connect(sales) as other:
        try:
            with pytest.raises(psycopg.errors.SerializationFailure), session.transaction():
                assert shards_used(session, JUMPS) == {4}
                other.execute("INSERT INTO sale SELECT 7, 0 FROM account WHERE tenant = 1")
                session.execute("DELETE FROM account WHERE tenant = 1")
        finally:
            other.execute("DELETE FROM sale WHERE tenant = 7 AND id = 0")


def test_colocated_tables_are_joined_before_other_rows(session):
    session.execute("CREATE TABLE plain.page AS SELECT g AS country, g AS n FROM generate_series(1, 10) g")
    session.execute("ANALYZE plain.page")
    session.execute("SET enable_nestloop = off")
    # The subquery drops most accounts, and cannot be sent to the shards.
    query = """SELECT sum(price + n) FROM account a JOIN (SELECT country, max(n) n FROM plain.page GROUP BY 1) p USING (country)
        JOIN sale s ON s.tenant = a.tenant AND s.item < a.plan"""
    assert shards_used(session, query) == {4}, explained(session, query)


def test_a_plain_scan_keeps_a_narrow_index_outside_of_shards(session):
    assert "sale_item_idx" in explained(session, "SELECT tenant, id FROM sale WHERE item % 5 = 0")


def test_a_huge_tenant_is_left_to_the_gateway(session):
    session.execute(f"""CREATE TABLE skewed (tenant int, id int, PRIMARY KEY (tenant, id)) {SHARDS};
        INSERT INTO skewed SELECT CASE WHEN g <= 3000 THEN 0 ELSE g END, g FROM generate_series(1, 3100) g""")
    session.execute("ANALYZE skewed")
    query = f"SELECT max(n), count(*) FROM (SELECT row_number() {BY_ID} n FROM skewed) s"
    for work_mem, shards in [("4MB", 4), ("64kB", 3)]:
        session.execute(f"SET work_mem = '{work_mem}'")
        assert session.execute(query).fetchall() == [(3000, 3100)]
        assert shards_used(session, query) == {shards}


def test_the_gateway_takes_all_shards_after_batches_without_an_answer(start):
    query = f"SELECT count(*), sum(n) FROM (SELECT count(*) {BY_ID} n FROM t) s"

    def answering_shards(futile_batches):
        """Their number after own writes to more and more tenants. A batch has about ten of the shards."""
        pins = f"*=default,pushdown.colocated_read_rows=256,pushdown.colocated_futile_batches={futile_batches}"
        node = start(env={"HOLDFAST_TEST_THRESHOLDS": pins, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})
        eventually(lambda: node.metrics()["holdfast_cluster_version"] >= 8)
        node.sql("""CREATE TABLE t (tenant int, id int, PRIMARY KEY (tenant, id))
                WITH (distribution_column = 'tenant', shard_count = 128);
            INSERT INTO t SELECT g % 800, g / 800 FROM generate_series(0, 3199) g""")
        node.sql("ANALYZE t")
        counts = []
        with psycopg.connect(node.url(), autocommit=True) as session:
            eventually(lambda: shards_used(session, query) == {128})
            for tenants in [300, 400, 500]:
                with session.transaction(force_rollback=True):
                    session.execute(f"INSERT INTO t SELECT g, 4 FROM generate_series(0, {tenants - 1}) g")
                    assert session.execute(query).fetchall() == [(3200 + tenants, 8000 + 5 * tenants)]
                    counts.append(max(shards_used(session, query), default=0))
        return counts

    giving_up, asking_all = answering_shards("default"), answering_shards(1024)
    assert sum(giving_up) < sum(asking_all), (giving_up, asking_all)


def test_a_table_that_cannot_be_sent_is_tried_once(session):
    plan = explained(session, STAR.replace("GROUP BY", "WHERE c.name || '' <> c.name GROUP BY"))
    assert re.search(r"Scan on country .*loops=2\)", plan), plan


def test_groups_take_the_key_filter_of_a_small_join(session):
    session.execute("SET enable_nestloop = off")
    query = """SELECT sum(n) FROM (SELECT tenant, count(DISTINCT item) n FROM sale GROUP BY 1) s
        JOIN country c ON c.id = s.tenant"""
    assert session.execute(query).fetchall() == [(45 * 4,)]
    plan = explained(session, query)
    assert int(re.search(r"Rows Read: (\d+)", plan)[1]) < 1000, plan
