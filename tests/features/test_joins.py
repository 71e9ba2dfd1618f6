"""Joins: their answers beside PostgreSQL's, their estimates, their order, and the settings that steer them.

`JOIN_SEEDS=50` runs more random queries.
"""

import os
import random

import psycopg
import pytest

from harness import psql
from harness.postgres import temporary_postgres

SHOP = """
CREATE TABLE regions (id int PRIMARY KEY, name text);
CREATE TABLE sellers (id int PRIMARY KEY, region int, name text);
CREATE TABLE parts (id int PRIMARY KEY, name text, size int);
CREATE TABLE offers (part int, seller int, price int, PRIMARY KEY (part, seller));
CREATE TABLE days (id int PRIMARY KEY, month int);
CREATE TABLE sales (id int PRIMARY KEY, part int, seller int, day int, amount int, note int);
CREATE INDEX ON sales (part);
CREATE TABLE visits (id int PRIMARY KEY, seller int) PARTITION BY RANGE (id);
CREATE TABLE visits_1 PARTITION OF visits FOR VALUES FROM (0) TO (300);
CREATE TABLE visits_2 PARTITION OF visits FOR VALUES FROM (300) TO (900);
INSERT INTO regions SELECT n, 'region ' || n FROM generate_series(1, 10) n;
INSERT INTO sellers SELECT n, n % 10 + 1, 'seller ' || n FROM generate_series(1, 100) n;
INSERT INTO parts SELECT n, md5(n::text) || CASE WHEN md5(n::text) ~ '^..[01]' THEN ' green' ELSE ' red' END, n % 50
    FROM generate_series(1, 500) n;
INSERT INTO offers SELECT p, (p + s * 25) % 100 + 1, p + s FROM generate_series(1, 500) p, generate_series(0, 3) s;
INSERT INTO days SELECT n, n / 30 FROM generate_series(1, 3000) n;
INSERT INTO sales SELECT n, n % 500 + 1, (n % 500 + 1 + n / 500 % 4 * 25) % 100 + 1, 1500 + n % 300, n % 47, nullif(n % 900, 7)
    FROM generate_series(1, 12000) n;
INSERT INTO visits SELECT n, n % 100 + 1 FROM generate_series(1, 600) n;
ANALYZE
"""
OFFERED = "sales s JOIN offers o ON (o.part, o.seller) = (s.part, s.seller)"


@pytest.fixture(scope="module")
def shop_url(node):
    psql(node.url(), "-c", "CREATE DATABASE joins_shop")
    with psycopg.connect(node.url("joins_shop"), autocommit=True) as c:
        for statement in SHOP.split(";"):
            c.execute(statement)
    yield node.url("joins_shop")
    psql(node.url(), "-c", "DROP DATABASE joins_shop")


@pytest.fixture
def shop(shop_url):
    with psycopg.connect(shop_url, autocommit=True) as c:
        yield c


@pytest.fixture(scope="module")
def postgres():
    with temporary_postgres() as server:
        yield server


def plan(c, sql, options="COSTS OFF"):
    return "\n".join(line for (line,) in c.execute(f"EXPLAIN ({options}) {sql}"))


def root(c, sql, options=""):
    return c.execute(f"EXPLAIN ({options}FORMAT JSON) {sql}").fetchone()[0][0]["Plan"]


def nodes(top):
    return [top, *(node for child in top.get("Plans", []) for node in nodes(child))]


@pytest.mark.long
def test_estimates_are_near_the_real_rows(shop):
    wrong = []
    for sql in [
        f"SELECT 1 FROM {OFFERED}",
        f"SELECT 1 FROM {OFFERED} JOIN parts p ON p.id = o.part AND p.id = s.part WHERE p.size < 5",
        "SELECT 1 FROM sales s JOIN days d ON d.id = s.day WHERE d.month = 55",
        "SELECT 1 FROM parts WHERE name LIKE '%green'",
        "SELECT 1 FROM parts WHERE name NOT LIKE '%green'",
        "SELECT 1 FROM parts WHERE name ~ '^[0-7]'",
        "SELECT 1 FROM parts WHERE size > 24 AND size > 25 AND size >= 26",
        "SELECT 1 FROM parts p WHERE EXISTS (SELECT FROM sales WHERE part = p.id)",
        "SELECT 1 FROM days d WHERE EXISTS (SELECT FROM sales WHERE day = d.id)",
        "SELECT 1 FROM days d LEFT JOIN sales s ON s.day = d.id WHERE s.id IS NULL",
        "SELECT 1 FROM sales s JOIN parts p ON p.id = s.part WHERE p.size = 3 GROUP BY p.id, p.name, s.part",
        "SELECT 1 FROM sellers a, sellers b WHERE a.region = 1 AND b.region = 2 OR a.region = 2 AND b.region = 1",
        "SELECT 1 FROM visits a JOIN visits b USING (seller)",
        "WITH t AS MATERIALIZED (SELECT part, 'a' AS kind FROM offers UNION ALL SELECT id, 'b' FROM days) SELECT 1 FROM t WHERE kind = 'b'",
    ]:
        estimate, (real,) = root(shop, sql)["Plan Rows"], shop.execute(f"SELECT count(*) FROM ({sql}) s").fetchone()
        if not 0.33 < estimate / real < 3:
            wrong.append((sql, estimate, real))
    assert not wrong


@pytest.mark.long
@pytest.mark.parametrize("sql", [
    f"SELECT sum(price * amount) FROM {OFFERED}, sellers e, parts p WHERE e.id = s.seller AND p.id = s.part AND p.name LIKE '%green'",
    "SELECT sum(amount) FROM sales s JOIN sellers e ON e.id = s.seller JOIN parts p ON p.id = s.part "
    "WHERE p.id IN (SELECT part FROM offers WHERE price < 20)",
    "SELECT count(o.price) FROM sales s LEFT JOIN offers o ON (o.part, o.seller) = (s.part, s.seller) JOIN days d ON d.id = s.day WHERE d.month = 55",
    "SELECT sum(amount) FROM sales s, parts p WHERE (p.id = s.part AND size = 1 AND amount < 9) OR (s.part = p.id AND size = 2 AND amount > 40)",
], ids=["pattern", "semi", "left", "or"])
def test_the_selective_table_is_joined_first(shop, sql):
    # Key filters would hide a bad order.
    shop.execute("SET enable_parallel_hash = off")
    joins = [node for node in nodes(root(shop, sql, "ANALYZE, ")) if "Join Type" in node]
    assert joins and max(node["Actual Rows"] * node["Actual Loops"] for node in joins) < 3000, plan(shop, sql)


@pytest.mark.long
def test_an_implied_equality_joins_two_small_tables_first(shop):
    sql = "SELECT 1 FROM sellers e, sales s, regions r WHERE e.id = s.seller AND s.seller = r.id AND e.region = 3"
    scanned = [{node.get("Relation Name") for node in nodes(join)} - {None} for join in nodes(root(shop, sql))]
    assert {"sellers", "regions"} in scanned, plan(shop, sql)


@pytest.mark.long
@pytest.mark.parametrize("work_mem", ["4MB", "64kB"])
def test_the_small_side_of_any_join_is_kept_in_memory(shop, work_mem):
    for title, sql in [
        ("Hash Right Semi Join", "SELECT id FROM days d WHERE EXISTS (SELECT FROM sales WHERE note = d.id)"),
        ("Hash Right Semi Join", "SELECT id FROM days d WHERE EXISTS (SELECT FROM sales WHERE note = d.id AND amount < d.month)"),
        ("Hash Right Anti Join", "SELECT id FROM days d WHERE NOT EXISTS (SELECT FROM sales WHERE note = nullif(d.month, 3))"),
        ("Hash Right Join", "SELECT d.id * 20000 + coalesce(s.id, 0) FROM days d LEFT JOIN sales s ON note = nullif(d.id, 3)"),
    ]:
        shop.execute(f"SET work_mem = '{work_mem}'")
        assert title in plan(shop, sql)
        found = sorted(shop.execute(sql))
        # A statement that writes or locks keeps its sides.
        locking = f"WITH l AS (SELECT FROM regions FOR SHARE) {sql}"
        assert "Right" not in plan(shop, locking)
        assert found and found == sorted(shop.execute(locking))


@pytest.mark.long
def test_a_join_with_an_empty_side_does_not_read_the_other(shop):
    top = root(shop, "SELECT 1 FROM sales s JOIN sellers e ON e.id = s.seller WHERE e.region % 20 = 15", "ANALYZE, ")
    assert [node["Actual Loops"] for node in nodes(top) if node.get("Relation Name") == "sales"] == [0]


@pytest.mark.long
def test_a_correlated_aggregate_is_joined_or_looked_up(shop):
    sql = "SELECT id, (SELECT sum(amount) FROM sales WHERE part = p.id AND amount > 3) FROM parts p"
    assert "SubPlan" not in plan(shop, sql) and "Seq Scan on sales" in plan(shop, sql)
    assert "Seq Scan" not in plan(shop, f"{sql} WHERE id = 7")


@pytest.mark.long
def test_a_long_chain_of_joins_is_looked_up_from_its_one_row(shop):
    tables = ", ".join(f"days d{n}" for n in reversed(range(20)))
    sql = f"SELECT d19.id FROM {tables} WHERE d0.id = 2999 AND " + " AND ".join(f"d{n + 1}.id = d{n}.month + 1" for n in range(19))
    assert plan(shop, sql).count("Lookup Join") == 19
    assert shop.execute(sql).fetchall() == [(1,)]


BY_KEY = "SELECT s.id, p.name FROM sales s JOIN parts p ON p.id = s.part WHERE s.id < 4"
WHOLE = "SELECT e.id, r.name FROM sellers e JOIN regions r ON r.id = e.region"


@pytest.mark.long
@pytest.mark.parametrize(("setting", "sql", "gone"), [
    ("enable_nestloop", BY_KEY, "Lookup Join"),
    ("enable_nestloop", f"{BY_KEY} ORDER BY s.id LIMIT 2", "Lookup Join"),
    ("enable_hashjoin", WHOLE, "Hash Join"),
    ("enable_hashagg", "SELECT region, count(*) FROM sellers GROUP BY region", "HashAggregate"),
    ("enable_hashagg", "SELECT DISTINCT region FROM sellers", "HashAggregate"),
])
def test_a_setting_steers_a_prepared_statement(shop, setting, sql, gone):
    shop.execute(f"PREPARE q AS {sql}")
    rows = sorted(shop.execute("EXECUTE q"))
    assert gone in plan(shop, "EXECUTE q")
    with shop.transaction():
        shop.execute(f"SET LOCAL {setting} = off")
        assert gone not in plan(shop, "EXECUTE q")
        assert sorted(shop.execute("EXECUTE q")) == rows
    assert gone in plan(shop, "EXECUTE q")


@pytest.mark.long
def test_pruning_can_be_turned_off(shop):
    sql = "SELECT seller FROM visits WHERE id = 5"
    assert "visits_2" not in plan(shop, sql)
    shop.execute("SET enable_partition_pruning = off")
    assert "visits_2" in plan(shop, sql) and shop.execute(sql).fetchall() == [(6,)]


@pytest.mark.long
@pytest.mark.parametrize(("setting", "first"), [
    ("join_collapse_limit", "sales s JOIN sellers e ON e.id = s.seller"),
    ("from_collapse_limit", "(SELECT day FROM sales JOIN sellers e ON e.id = seller) s"),
])
def test_a_collapse_limit_of_one_keeps_the_order_of_the_text(shop, setting, first):
    def most_rows():
        top = root(shop, f"SELECT 1 FROM {first} JOIN days d ON d.id = s.day WHERE d.month = 55", "ANALYZE, ")
        return max(node["Actual Rows"] for node in nodes(top) if "Join Type" in node)

    shop.execute("SET enable_parallel_hash = off")
    assert most_rows() == 1200
    shop.execute(f"SET {setting} = 1")
    assert most_rows() == 12000


@pytest.mark.long
def test_a_pattern_is_not_tried_on_hidden_values_and_a_failure_does_not_fail_the_plan(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE TABLE notes AS SELECT n AS id, CASE WHEN n > 10 THEN 'hidden' ELSE n::text END AS body FROM generate_series(1, 200) n")
        c.execute("CREATE VIEW shown WITH (security_barrier) AS SELECT * FROM notes WHERE id <= 10 OR id % 2 = 2")
        c.execute("ANALYZE notes")

        def estimates(relation):
            return {root(c, f"SELECT * FROM {relation} WHERE body LIKE '%{text}%'")["Plan Rows"] for text in ("idd", "xyz")}

        assert len(estimates("notes")) == 2 and len(estimates("shown")) == 1
        assert c.execute("SELECT id FROM notes WHERE id < 5 AND body::int = 3").fetchall() == [(3,)]


@pytest.mark.long
def test_guards_stay_before_what_they_guard(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE TABLE t (id int PRIMARY KEY, kind int, v text); CREATE TABLE good (id int PRIMARY KEY)")
        c.execute("INSERT INTO t VALUES (1, 1, '1'), (2, 2, '2'), (3, 3, 'x'); INSERT INTO good VALUES (1), (2)")
        for sql in [
            "SELECT count(*) FROM t WHERE (kind = 1 AND v::int > 0) OR (kind = 2 AND v::int > 0)",
            "SELECT count(*) FROM t, good g WHERE (g.id = t.id AND v::int = 1) OR (g.id = t.id AND v::int = 2)",
            "SELECT count(b.id) FROM t JOIN good g ON g.id = t.kind LEFT JOIN good b ON b.id = t.v::int",
            "SELECT sum((SELECT count(*) FROM t WHERE kind = g.id AND v::int > 0)) FROM good g",
        ]:
            assert c.execute(sql).fetchone() == (2,), sql


SIZES = {"a": 6, "b": 30, "c": 120, "d": 400}
SETTINGS = ["RESET ALL"] * 4 + [f"SET {setting}" for setting in (
    "enable_hashjoin = off", "enable_nestloop = off", "enable_hashagg = off", "join_collapse_limit = 1", "from_collapse_limit = 1")]


def random_join(chance):
    pick = chance.choice

    def relation():
        table = pick(list(SIZES))
        return pick([table] * 6 + [
            f"(SELECT x AS id, max(id) AS x, count(*) AS y FROM {table} GROUP BY x)",
            f"(SELECT l.id, r.x, l.y FROM {table} l {pick(['', 'LEFT'])} JOIN b r ON r.id = l.x)",
        ])

    def test(table):
        return f"{table}.{pick(['id', 'x', 'y'])} {pick(['= 3', '< 4', '> 2', '< 20', 'IN (1, 2, 5)', 'IS NULL', 'IS NOT NULL'])}"

    def on(new, earlier):
        key = f"{new}.id = {pick(earlier)}.{pick(['id', 'x', 'x', 'y'])}"
        return pick([key] * 5 + [
            f"{key} AND {test(pick([new, *earlier]))}",
            f"{key} AND {new}.{pick('xy')} {pick(['=', '<>', '<'])} {pick(earlier)}.{pick('xy')}",
            f"({key} AND {test(new)} OR {key} AND {test(new)} AND {test(pick(earlier))})",
            f"{key} + 1",
        ])

    tables = [f"t{number}" for number in range(pick([3, 3, 4, 4, 5, 6, 12]))]
    source = f"{relation()} t0"
    for at, table in enumerate(tables[1:], 1):
        kind = pick(["JOIN"] * 5 + ["LEFT JOIN"] * 5 + ["RIGHT JOIN"])
        source += f" {kind} {relation()} {table} ON {on(table, tables[:at])}"
    conditions = [pick([
        lambda: test(pick(tables)),
        lambda: f"{pick(tables)}.x = {pick(tables)}.{pick(['id', 'x'])}",
        lambda: f"({test(pick(tables))} AND {test(pick(tables))} OR {test(pick(tables))} AND {test(pick(tables))})",
        lambda: f"{pick(['', 'NOT'])} EXISTS (SELECT FROM {relation()} s WHERE {on('s', tables)})",
        lambda: f"{pick(tables)}.x {pick(['', 'NOT'])} IN (SELECT {pick(['id', 'x'])} FROM {relation()} s WHERE {test('s')})",
        lambda: f"{pick(tables)}.y <= (SELECT {pick(['count(*)', 'max(y)'])} FROM c s WHERE s.x = {pick(tables)}.x AND {test('s')})",
    ])() for _ in range(pick([0, 1, 1, 2]))]
    source += f" WHERE {' AND '.join(conditions)}" if conditions else ""
    ids = ", ".join(f"{table}.id" for table in chance.sample(tables, 3))
    return pick([
        f"SELECT {ids} FROM {source} ORDER BY {ids}",
        f"SELECT {ids} FROM {source} ORDER BY {ids} LIMIT 3",
        f"SELECT t1.y, count(*), sum(t2.id) FROM {source} GROUP BY 1 ORDER BY 1",
    ])


@pytest.mark.long
@pytest.mark.parametrize("seed", range(int(os.environ.get("JOIN_SEEDS", "2"))))
def test_random_joins_give_the_answers_of_postgres(database, postgres, seed):
    chance = random.Random(seed)

    def value(limit):
        return "NULL" if chance.random() < 0.1 else chance.randint(1, limit)

    with psycopg.connect(database, autocommit=True) as ours, psycopg.connect(postgres.url(), autocommit=True) as theirs:
        theirs.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public; SET jit = off")
        for table, size in SIZES.items():
            rows = ", ".join(f"({key}, {value(min(size, 40))}, {value(6)})" for key in range(1, size + 1))
            for session in (ours, theirs):
                session.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, x bigint, y int); CREATE INDEX ON {table} (x)")
                session.execute(f"INSERT INTO {table} VALUES {rows}")
        for before in ("SELECT", "ANALYZE"):
            ours.execute(before)
            for _ in range(80):
                setting, sql = chance.choice(SETTINGS), random_join(chance)
                ours.execute("RESET ALL"), ours.execute(setting)
                assert ours.execute(sql).fetchall() == theirs.execute(sql).fetchall(), f"{setting}; {sql}"
