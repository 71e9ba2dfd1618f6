"""Queries that once took quadratic time give PostgreSQL's answers, and read and pair each row only a few times."""

from collections import Counter

import psycopg
import pytest

from harness import psql
from harness.postgres import temporary_postgres

DEVICES, SAMPLES = 120, 2400
# `device` has an index, and `owner` has none. The clocks of Havana skip the midnight of 8 March 2020.
TABLES = f"""
SET timezone = 'America/Havana';
CREATE TABLE d (id int PRIMARY KEY, label name, code varchar, day date, local timestamp, f real);
CREATE TABLE s (id int PRIMARY KEY, device int, owner int, site int, at int, v int, tag text, day date, tz timestamptz, f float8);
CREATE INDEX ON s (device);
INSERT INTO d SELECT n, 't' || n, nullif('t' || n, 't9'), date '2020-01-01' + n, date '2020-01-01' + n, n / 10.0 FROM generate_series(1, {DEVICES}) n;
INSERT INTO d (id, day, local) VALUES (-1, 'infinity', 'infinity'), (-2, '999999-01-01', '2020-03-08 01:00'), (0, NULL, NULL);
INSERT INTO s SELECT n, n % 800, nullif(n % 400, 7), n % 2, nullif(n / 6, 9), n % 97, 't' || n % 300 * 2, date '2020-01-01' + n % 500,
    date '2020-01-01' + n % 500, n / 10.0 FROM generate_series(1, {SAMPLES}) n;
INSERT INTO s (id, day, tz) VALUES (-1, 'infinity', 'infinity'), (-2, '999999-01-01', NULL);
CREATE TABLE sites AS SELECT n FROM generate_series(0, 5) n;
CREATE TABLE timed AS SELECT id, id % 5 AS site, at FROM s;
CREATE INDEX ON timed (site, at);
ANALYZE d, s, sites, timed
"""
QUERIES = [
    # Equations between different types
    *(f"SELECT d.id, s.id FROM d LEFT JOIN s ON {on}"
      for on in ("s.day = d.local", "s.tz = d.day", "s.tz = d.local", "s.f = d.f", "s.tag = d.label")),
    "SELECT id FROM s WHERE tz IN (SELECT local FROM d)",
    "SELECT id FROM d WHERE local NOT IN (SELECT day FROM s WHERE v > 90)",
    "SELECT id, local IN (SELECT day FROM s WHERE v > 90), code IN (SELECT tag::varchar FROM s), (id, code) IN (SELECT owner, tag FROM s WHERE id > 0) FROM d",
    # LATERAL and other correlated subqueries without an index
    "SELECT d.id, x.* FROM d, LATERAL (SELECT v + d.id FROM s WHERE owner = d.id) x",
    "SELECT d.id, x.* FROM d LEFT JOIN LATERAL (SELECT v, 1, d.id, 9 / (d.id - 7) FROM s WHERE owner = d.id AND v > 60) x ON true",
    "SELECT d.id, x.v FROM d LEFT JOIN LATERAL (SELECT * FROM s WHERE v <> d.id) x ON x.owner = d.id",
    "SELECT d.id, x.* FROM d, LATERAL (SELECT v FROM s WHERE owner = d.id AND 1000 / (owner - 500) < 0) x",
    "SELECT d.id, x.* FROM d, LATERAL (SELECT count(*), max(v) FROM s WHERE owner = d.id) x",
    "SELECT id, EXISTS (SELECT FROM s WHERE owner = d.id AND v > 90) FROM d",
    "SELECT id, ARRAY(SELECT id FROM s WHERE tz = d.day ORDER BY id) FROM d",
    "SELECT d.id, s.id FROM d LEFT JOIN s ON owner = d.id AND NOT EXISTS (SELECT FROM s n WHERE n.device = d.id AND n.at > s.at)",
    # Uncorrelated parts of a correlated subquery
    *(f"SELECT d.id, x.id FROM d, LATERAL (SELECT id FROM s WHERE device = d.id AND {test} ORDER BY id DESC LIMIT 1) x" for test in (
        "v > (SELECT avg(v) FROM s)", "v IN (SELECT owner FROM s WHERE v > 50)", "v NOT IN (SELECT at FROM s WHERE v = 3)",
        "(v = 1 OR at IN (SELECT v FROM s))", "NOT EXISTS (SELECT FROM s o WHERE o.at = s.v * 7)")),
    "SELECT id, (SELECT max(id) FROM s, (SELECT avg(v) FROM s) a WHERE device = d.id AND v + d.id > a.avg) FROM d",
    "WITH RECURSIVE r (n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM r WHERE n < (SELECT max(v) FROM s)) TABLE r",
    # The latest row of each group
    "SELECT d.id, s.v FROM d JOIN s ON s.id = (SELECT id FROM s WHERE device = d.id ORDER BY at DESC LIMIT 1)",
    "SELECT d.id, e.code FROM d CROSS JOIN s LEFT JOIN d e ON e.id = s.v WHERE s.id = (SELECT id FROM s WHERE device = d.id ORDER BY at LIMIT 1)",
    "SELECT d.id, x.v FROM d LEFT JOIN LATERAL (SELECT v FROM s WHERE owner = d.id ORDER BY at DESC LIMIT 2) x ON true",
    "SELECT id, (SELECT v FROM s WHERE owner = d.id ORDER BY id DESC LIMIT 1) FROM d",
]
# Each of the two sites has half of the rows.
WITHIN_GROUPS = [
    "SELECT id FROM s WHERE NOT EXISTS (SELECT FROM s n WHERE n.site = s.site AND n.at > s.at)",
    "SELECT id FROM s WHERE NOT EXISTS (SELECT FROM s n WHERE n.site = s.site AND (n.at, n.v) > (s.at, s.v))",
    "SELECT id FROM s WHERE EXISTS (SELECT FROM s n WHERE s.at - 390 >= n.at)",
    "SELECT s.id, n.v FROM s LEFT JOIN s n ON n.site = s.site AND (s.at < n.at OR s.at = n.at AND s.id > n.id) WHERE n.id IS NULL",
]


@pytest.fixture(scope="module")
def sessions(node):
    psql(node.url(), "-c", "CREATE DATABASE linear_plans")
    with (temporary_postgres(jit="off") as postgres, psycopg.connect(node.url("linear_plans"), autocommit=True) as ours,
          psycopg.connect(postgres.url(), autocommit=True) as theirs):
        for statement in TABLES.split(";"):
            ours.execute(statement)
            theirs.execute(statement)
        yield ours, theirs


def checked_plan(sessions, sql):
    """Compares the answers, and returns the result of EXPLAIN ANALYZE."""
    ours, theirs = (Counter(map(repr, session.execute(sql))) for session in sessions)
    assert ours == theirs
    return sessions[0].execute(f"EXPLAIN (ANALYZE, FORMAT JSON) {sql}").fetchone()[0][0]


def joins(node):
    """For each join of a plan: its kind, and the rows of its two inputs in one run."""
    inputs = node.get("Plans", [])
    if node["Node Type"].startswith(("Nested Loop", "Hash")) and len(inputs) > 1:
        yield node["Node Type"], inputs[0]["Actual Rows"], inputs[1]["Actual Rows"]
    for below in inputs:
        yield from joins(below)


@pytest.mark.parametrize("sql", QUERIES)
def test_the_work_is_linear(sessions, sql):
    plan = checked_plan(sessions, sql)
    assert plan["Total Rows Read"] < 10 * SAMPLES, plan
    assert all(left * right < 10 * SAMPLES for kind, left, right in joins(plan["Plan"]) if kind.startswith("Nested")), plan


@pytest.mark.parametrize("sql", WITHIN_GROUPS)
def test_a_row_is_compared_with_one_row_of_its_group(sessions, sql):
    [(_, left, right)] = joins(checked_plan(sessions, sql)["Plan"])
    assert min(left, right) <= 3


@pytest.mark.parametrize("sql", [
    "SELECT s.id FROM sites JOIN timed s ON site = n AND at = (SELECT max(at) FROM timed WHERE site = n)",
    "SELECT s.id FROM sites, timed s WHERE site = n AND at = (SELECT min(at) FROM timed WHERE site = n)",
    "SELECT s.id FROM sites LEFT JOIN timed s ON site = n AND at = (SELECT max(at) FROM timed WHERE site = n)",
    "SELECT n, (SELECT max(at) FROM timed WHERE site = n) FROM sites",
])
def test_an_index_has_the_extremes_of_a_few_groups(sessions, sql):
    plan = checked_plan(sessions, sql)
    assert plan["Total Rows Read"] < 100, plan


def test_a_condition_does_not_fail_for_rows_that_no_outer_row_selects(sessions):
    sql = "SELECT count(*) FROM d, LATERAL (SELECT v FROM s WHERE owner = d.id AND 1000 / (owner - 300) < 0) x"
    assert sessions[0].execute(sql).fetchone() == (720,)


@pytest.mark.parametrize("sql", [
    "SELECT id FROM d WHERE id = 3 OR EXISTS (SELECT FROM c WHERE owner = d.id AND v > 90)",
    "SELECT id, NOT EXISTS (SELECT FROM c WHERE d.id = owner AND tag = d.code) FROM d",
    "SELECT id, CASE WHEN id < 50 THEN EXISTS (SELECT FROM c WHERE c.day = d.local) END FROM d",
])
def test_exists_reads_a_with_query_once(sessions, sql):
    def loops(node):
        return max([node["Actual Loops"], *map(loops, node.get("Plans", []))])

    plan = checked_plan(sessions, f"WITH c AS MATERIALIZED (TABLE s) {sql}")
    assert loops(plan["Plan"]) == 1, plan
