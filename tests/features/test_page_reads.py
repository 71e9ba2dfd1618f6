"""The pages of applications read about as many rows as they return, and have the rows of a plan without indexes."""

import re

import psycopg
import pytest

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

TABLES = """
CREATE TABLE orders (id int PRIMARY KEY, status text, shop int, placed int, note text);
CREATE INDEX ON orders (status, placed DESC);
CREATE INDEX ON orders (shop);
CREATE TABLE lines (shop int, number int, kind int, PRIMARY KEY (shop, number));
CREATE UNIQUE INDEX ON lines (kind, shop, number);
CREATE TABLE flagged (id bigint);
INSERT INTO orders SELECT n, (ARRAY['new', 'paid', 'sent', NULL])[n % 4 + 1], n % 15, nullif(n * 7 % 500, 3), 'n' || n % 9
    FROM generate_series(1, 1500) n;
INSERT INTO lines SELECT n % 4, n / 4, n % 3 FROM generate_series(1, 1200) n;
INSERT INTO flagged SELECT nullif(n * 11, 33) FROM generate_series(1, 20) n;
ANALYZE
"""
# Each order is complete, and the index gives at least its first key.
MERGED = [
    "SELECT id FROM orders WHERE status IN ('new', 'sent') ORDER BY placed DESC, id",
    "SELECT id, note FROM orders WHERE status IN ('sent', 'new', 'sent', 'lost') AND placed > 50 ORDER BY placed, id DESC",
    "SELECT id, note FROM orders WHERE (status = 'new' AND placed < 400) OR status = 'paid' ORDER BY placed, id",
    "SELECT id FROM orders WHERE shop IN (1, 2, 4) AND id <> 1499 ORDER BY id DESC",
    "SELECT * FROM lines WHERE shop IN (0, 3) ORDER BY number, shop DESC",
    "SELECT * FROM lines WHERE shop IN (0, 1, 3) ORDER BY number DESC, kind, shop",
]


def connect(url):
    c = psycopg.connect(url, autocommit=True)
    for statement in TABLES.split(";"):
        c.execute(statement)
    return c


def explain(c, sql):
    return "\n".join(line for line, in c.execute(f"EXPLAIN ANALYZE {sql}"))


def total(plan, name):
    return int(re.search(rf"Total {name}: (\d+)", plan)[1])


def check_merges(c):
    for sql in MERGED:
        assert "Merged Parts" in explain(c, f"{sql} LIMIT 12"), sql
        assert "Merged Parts" not in explain(c, sql), sql
        assert c.execute(f"{sql} LIMIT 12 OFFSET 7").fetchall() == c.execute(sql).fetchall()[7:19], sql


def test_the_parts_of_an_index_are_merged(database):
    with connect(database) as c, psycopg.connect(database, autocommit=True) as other:
        check_merges(c)
        plan = explain(c, f"{MERGED[0]} LIMIT 10")
        assert "Sort" not in plan and total(plan, "Rows Read") == 2 * 10, plan
        for_each = ("SELECT s, (SELECT array_agg(id) FROM (SELECT id FROM orders WHERE shop IN (s, 1) ORDER BY id {}) o) "
                    "FROM generate_series(0, 6) s")
        assert c.execute(for_each.format("LIMIT 3")).fetchall() == [(s, ids[:3]) for s, ids in c.execute(for_each.format(""))]
        with c.transaction(force_rollback=True):
            c.execute("DELETE FROM orders WHERE id % 3 = 0")
            c.execute("INSERT INTO orders VALUES (2000, 'new', 2, 499, 'own')")
            check_merges(c)
        # A new row at the start of any part conflicts with the page.
        with pytest.raises(psycopg.errors.SerializationFailure), c.transaction():
            c.execute(f"{MERGED[0]} LIMIT 10")
            other.execute("INSERT INTO orders SELECT 0, 'sent', 0, NULL, '' WHERE (SELECT count(*) FROM flagged) = 20")
            c.execute("INSERT INTO flagged VALUES (1)")


def test_far_parts_are_read_together(urls):
    with connect(urls[1]) as c:
        check_merges(c)
        assert total(explain(c, f"{MERGED[0]} LIMIT 10"), "Round Trips") <= 1


def test_a_generic_plan_reads_only_up_to_its_limit_and_offset(database):
    with connect(database) as c:
        c.execute("SET plan_cache_mode = force_generic_plan")
        c.execute("PREPARE page (bigint, bigint) AS SELECT id FROM orders ORDER BY id LIMIT $1 OFFSET $2")

        def ids(counts):
            return [key for key, in c.execute(f"EXECUTE page ({counts})")]

        def rows_read(counts):
            with c.transaction():
                query = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'orders'"
                before, = c.execute(query).fetchone()
                ids(counts)
                return c.execute(query).fetchone()[0] - before

        assert ids("3, 4") == [5, 6, 7] and rows_read("3, 4") == 7
        assert ids("2, NULL") == [1, 2]
        assert ids("NULL, 1498") == ids(f"{2**63 - 1}, 1498") == [1499, 1500]
        assert ids(f"{2**63 - 1}, {2**63 - 1}") == []
        with pytest.raises(psycopg.errors.InvalidRowCountInResultOffsetClause):
            ids("1, -5")


def test_a_small_subquery_below_or_bounds_the_scan(database):
    flagged = {n * 11 for n in range(1, 21)} - {33}
    with connect(database) as c:
        for condition, own, rows_read in [("id = 7", {7}, 20 + 20), ("id = 22", set(), 20 + 19), ("id > 1497", {1498, 1499, 1500}, 20 + 22)]:
            sql = f"SELECT id FROM orders WHERE {condition} OR id IN (SELECT id FROM flagged) ORDER BY id"
            assert [key for key, in c.execute(sql)] == sorted(flagged | own)
            assert total(explain(c, sql), "Rows Read") == rows_read, condition
        # The NULL of the subquery makes IN unknown for all other rows.
        assert c.execute("SELECT id FROM orders WHERE NOT (id = 7 OR id IN (SELECT id FROM flagged))").fetchall() == []
        # A subquery that can fail runs only if a row gets to it.
        assert c.execute("SELECT id FROM orders WHERE id > 0 OR id IN (SELECT 1 / (id - 11) FROM flagged)").rowcount == 1500
        assert c.execute("UPDATE orders SET note = 'x' WHERE id = 7 OR id IN (SELECT id FROM flagged)").rowcount == 20
