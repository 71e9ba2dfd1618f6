"""The subqueries of reports read their rows once, and a join with a range tests few pairs. The answers are PostgreSQL's."""

import re

import psycopg
import pytest

from harness import psql

TABLES = """
CREATE TABLE users (id int PRIMARY KEY, name text);
CREATE TABLE events (id int PRIMARY KEY, who int, kind text, at timestamp, amount int);
CREATE INDEX ON events (who, at);
INSERT INTO users SELECT n, 'user ' || n FROM generate_series(1, 130) n;
INSERT INTO events SELECT n, nullif(n * 7 % 120, 5), (ARRAY['view', 'cart', 'buy'])[1 + n / 11 % 3],
    timestamp '2025-01-01' + nullif(n * n % 9973, 4) * interval '1 minute', n * 37 % 6007 FROM generate_series(1, 6000) n;
ANALYZE
"""
OWN = "FROM events e WHERE e.who = u.id"
NEAR = "b.at >= a.at - interval '90 minutes' AND b.at < a.at"
# Each has the query, the parts of its plan, and how often it reads `events`.
REPORTS = {
    "first row": (
        f"SELECT count(*), sum(e.id * u.id) FROM users u, LATERAL (SELECT * {OWN} ORDER BY amount DESC LIMIT 1) e",
        ["Hash Join", "Unique"], 1),
    "first row, left": (
        f"""SELECT count(*), count(e.id), sum(e.id) FROM users u
            LEFT JOIN LATERAL (SELECT id {OWN} AND kind = 'buy' ORDER BY amount LIMIT 1) e ON e.id % 4 > 0""",
        ["Hash Left Join", "Unique"], 1),
    "first rows": (
        f"""SELECT count(*), sum(e.id * u.id) FROM users u, LATERAL (SELECT id {OWN} ORDER BY amount LIMIT 3) e
            WHERE e.id > 900""",
        ["Hash Join", "WindowAgg"], 1),
    "first value": (
        f"SELECT count(v), sum(v) FROM (SELECT (SELECT id {OWN} ORDER BY amount LIMIT 1) v FROM users u) s",
        ["Hash Left Join", "Unique"], 1),
    "scalar aggregates": (
        f"""SELECT sum(a), sum(b), count(b), sum(c * id), max(d) FROM (SELECT id, (SELECT count(*) {OWN}) a,
            (SELECT sum(amount) {OWN} AND kind = 'buy') b, (SELECT count(*) {OWN} AND kind = 'cart' AND amount > 5900) c,
            (SELECT max(amount) {OWN}) d FROM users u) s""",
        ["HashAggregate"], 1),
    "lateral aggregates": (
        f"""SELECT count(*), sum(n), sum(total) FROM users u, LATERAL (SELECT count(*) n, sum(amount) total {OWN}) e
            WHERE n = 0 OR total > 150000""",
        ["HashAggregate"], 1),
    "range of each key": (
        f"SELECT count(*), sum(id) FROM events a WHERE NOT EXISTS (SELECT FROM events b WHERE b.who = a.who AND {NEAR})",
        ["Hash Anti Join"], 2),
    "range of few keys": (
        f"""SELECT count(*), sum(id) FROM events a WHERE amount < 600
            AND EXISTS (SELECT FROM events b WHERE b.kind = a.kind AND b.amount > 5800 - a.amount * 9 AND {NEAR})""",
        ["Hash Semi Join"], 2),
    "range without a key": (
        """SELECT count(*), sum(id) FROM events a WHERE NOT EXISTS
            (SELECT FROM events b WHERE b.at > a.at AND b.at <= a.at + interval '2 minutes')""",
        ["Nested Loop Anti Join"], 2),
    "pairs in a range": (
        """SELECT count(*), count(b.id), sum(a.id - b.id) FROM events a
            LEFT JOIN events b ON b.kind = a.kind AND b.amount BETWEEN a.amount + 1 AND a.amount + 3""",
        ["Hash Left Join"], 2),
}
ANSWERS = {
    "first row": (118, 32880205),
    "first row, left": (130, 89, 225205),
    "first rows": (270, 49503597),
    "first value": (118, 153025),
    "scalar aggregates": (5900, 5868746, 118, 2212, 6006),
    "lateral aggregates": (72, 3000, 9199305),
    "range of each key": (3854, 11568544),
    "range of few keys": (571, 1679783),
    "range without a key": (1528, 4653098),
    "pairs in a range": (6000, 5197, -525098),
}

BEFORE = "FROM events b WHERE b.who = a.who AND b.at < a.at"
# Some outer rows have no match or a NULL key, and some come twice.
OUTER = "(SELECT id, who, at, kind, amount FROM events WHERE id <= 600 UNION ALL SELECT 7, 49, '2025-01-03', 'buy', 1 FROM users WHERE id < 3) a"
BY_ROW = {
    "siblings": f"SELECT id, kind, (SELECT count(*) {BEFORE}), (SELECT sum(amount) {BEFORE} AND kind = 'buy') FROM {OUTER}",
    "computed bound": f"""SELECT id, (SELECT count(*) {BEFORE} + interval '1 day'), (SELECT max(amount) {BEFORE} + interval '1 day')
        FROM {OUTER}""",
    "outer values": f"SELECT id, (SELECT count(DISTINCT b.kind) + a.amount + count(coalesce(b.amount, a.id)) {BEFORE}) FROM {OUTER}",
    "condition": f"SELECT id FROM {OUTER} WHERE amount >= (SELECT coalesce(avg(amount), 0) {BEFORE})",
    "groups": f"SELECT id, n FROM {OUTER}, LATERAL (SELECT count(*) n {BEFORE} GROUP BY b.who HAVING sum(amount) > 9000) e",
    "groups, left": f"SELECT id, n, one FROM {OUTER} LEFT JOIN LATERAL (SELECT count(*) n, 1 one {BEFORE} GROUP BY b.who) e ON true",
    "lateral": f"SELECT id, n, total FROM {OUTER}, LATERAL (SELECT count(*) n, sum(amount) total {BEFORE}) e WHERE n < 3",
}


@pytest.fixture(scope="module")
def url(node):
    psql(node.url(), "-c", "CREATE DATABASE report_subqueries")
    with psycopg.connect(node.url("report_subqueries"), autocommit=True) as c:
        for statement in TABLES.split(";"):
            c.execute(statement)
    yield node.url("report_subqueries")
    psql(node.url(), "-c", "DROP DATABASE report_subqueries")


@pytest.fixture
def c(url):
    with psycopg.connect(url, autocommit=True, prepare_threshold=None) as connection:
        yield connection


def plan_of(c, sql):
    return "\n".join(line for (line,) in c.execute("EXPLAIN ANALYZE " + sql))


def rows_read(plan):
    return int(re.search(r"Total Rows Read: (\d+)", plan)[1])


@pytest.mark.parametrize("name", REPORTS)
def test_a_report_reads_its_table_once_for_each_side(c, name):
    sql, parts, scans = REPORTS[name]
    assert c.execute(sql).fetchone() == ANSWERS[name]
    plan = plan_of(c, sql)
    assert all(part in plan for part in parts) and "SubPlan" not in plan, plan
    assert rows_read(plan) < scans * 6000 + 1000, plan


@pytest.mark.parametrize("name", BY_ROW)
def test_aggregates_with_an_inequality_become_one_join_that_keeps_the_order(c, name):
    plan = plan_of(c, BY_ROW[name])
    assert plan.count("WindowAgg") == 1 and "SubPlan" not in plan and rows_read(plan) < 7000, plan
    joined = c.execute(BY_ROW[name]).fetchall()
    c.execute("SET enable_hashjoin = off")
    assert "WindowAgg" not in plan_of(c, BY_ROW[name])
    assert c.execute(BY_ROW[name]).fetchall() == joined


def test_an_aggregate_that_can_fail_runs_for_each_row(c):
    assert "WindowAgg" not in plan_of(c, f"SELECT (SELECT sum(100 / (b.id - 9999)) {BEFORE}) FROM {OUTER}")


def test_a_range_without_a_key_keeps_no_indexed_table_in_memory(c):
    sql = "SELECT count(*) FROM events a LEFT JOIN events b ON b.id BETWEEN a.amount AND a.amount + 1"
    plan = plan_of(c, sql)
    assert re.search(r"Index Scan using events_pkey on events .*loops=6000", plan), plan


def test_a_page_and_a_fitting_index_keep_their_subqueries(c):
    for sql, rows_max in [
        (f"SELECT * FROM users u, LATERAL (SELECT * {OWN} ORDER BY amount LIMIT 1) e ORDER BY u.id LIMIT 3", 1000),
        (f"SELECT * FROM users u, LATERAL (SELECT count(*), sum(amount) {OWN}) e ORDER BY u.id LIMIT 3", 1000),
        (f"SELECT * FROM users u, LATERAL (SELECT at {OWN} ORDER BY at DESC LIMIT 1) e WHERE u.id <= 50", 200),
        (f"SELECT (SELECT count(*) {OWN}), (SELECT sum(amount) {OWN}) FROM users u ORDER BY name LIMIT 3", 1000),
    ]:
        plan = plan_of(c, sql)
        assert "Hash Cond" not in plan and rows_read(plan) < rows_max, plan


@pytest.mark.parametrize("work_mem", ["64kB", "64MB"])
def test_a_subquery_that_becomes_a_join_keeps_the_order_for_a_limit(c, work_mem):
    c.execute(f"SET work_mem = '{work_mem}'")
    few = "SELECT id, (SELECT count(*) FROM events e WHERE e.amount = u.id) FROM users u ORDER BY id % 50, id LIMIT 3"
    assert c.execute(few).fetchall() == [(50, 1), (100, 1), (1, 1)]
    many = "SELECT id, (SELECT count(*) FROM events e WHERE e.amount = a.id) FROM events a ORDER BY id % 50, id LIMIT 3"
    assert c.execute(many).fetchall() == [(50, 1), (100, 1), (150, 1)]
    assert plan_of(c, many).count("Sort Key") == 1


def test_plans_follow_the_memory_of_hash_tables(c):
    sql = "SELECT sum(a.who + b.who) FROM events a JOIN events b ON b.id = a.amount WHERE a.who < 60"
    assert "Hash Join" in plan_of(c, sql)
    c.execute("SET work_mem = '64kB'")
    assert "Lookup Join" in plan_of(c, sql)
