"""LIMIT, DISTINCT ON and bounds on ranks: the ranges of a large scan return only their first rows, and the answer stays the same."""

import re

import psycopg
import pytest

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")


ROWS, RANGES = 3000, 3
TABLES = f"""
CREATE EXTENSION vector;
CREATE TABLE items (id int PRIMARY KEY, kind int, name text, code char(4), v vector(3));
CREATE TABLE kinds (kind int, weight int);
INSERT INTO items SELECT n, nullif(n % 13, 5), CASE n % 2 WHEN 0 THEN 'a' ELSE 'B' END || n * 7 % 1000, (n % 90)::text,
    ARRAY[n % 17, n % 101, n % 29] FROM generate_series(1, {ROWS}) n;
INSERT INTO kinds SELECT n, n * 5 % 7 FROM generate_series(0, 12) n;
ALTER TABLE items SPLIT AT VALUES (1000), (2000);
ANALYZE
"""
QUERIES = [
    "SELECT id, v FROM items ORDER BY v <-> '[3,40,7]'",
    "SELECT id, upper(name), v <=> '[1,2,3]' AS distance FROM items WHERE id % 100 <> 7 ORDER BY distance",
    "SELECT id FROM items ORDER BY v <#> (SELECT v FROM items WHERE id = 77)",
    "SELECT id FROM items ORDER BY kind",
    "SELECT id FROM items ORDER BY kind DESC, code",
    "SELECT name FROM items WHERE name <> '' ORDER BY kind DESC NULLS LAST, lower(name), -id",
    'SELECT id FROM items ORDER BY name COLLATE "und-x-icu" DESC',
    "SELECT id, weight FROM items LEFT JOIN kinds USING (kind) ORDER BY weight, name",
]


def connect(url):
    c = psycopg.connect(url, autocommit=True)
    for statement in TABLES.split(";"):
        c.execute(statement)
    return c


def removed_rows(c, sql):
    plan = "\n".join(line for line, in c.execute(f"EXPLAIN ANALYZE {sql}"))
    return sum(map(int, re.findall(r"Rows Removed by Top-N: (\d+)", plan)))


def check_answers(c):
    for sql in QUERIES:
        assert c.execute(f"{sql} LIMIT 7 OFFSET 3").fetchall() == c.execute(sql).fetchall()[3:10], sql


def test_far_ranges_return_only_their_first_rows(urls):
    with connect(urls[1]) as c:
        check_answers(c)
        for sql in QUERIES:
            assert removed_rows(c, f"{sql} LIMIT 7 OFFSET 3") == c.execute(sql).rowcount - 10 * RANGES, sql


@pytest.mark.parametrize("rank", ["row_number", "rank", "dense_rank"])
def test_far_ranges_return_only_the_first_ranks_of_each_partition(urls, rank):
    with connect(urls[1]) as c:
        for window in ["PARTITION BY kind ORDER BY code DESC", "PARTITION BY kind, kind % 2 ORDER BY name", "ORDER BY kind"]:
            ranked = f"SELECT * FROM (SELECT id, {rank}() OVER w AS n, row_number() OVER w FROM items WINDOW w AS ({window})) r"
            assert c.execute(f"{ranked} WHERE n <= 3").fetchall() == [row for row in c.execute(ranked) if row[1] <= 3], window
            assert removed_rows(c, f"{ranked} WHERE n <= 3") > ROWS // 2, window
        counted = "SELECT * FROM (SELECT rank() OVER w AS n, lead(id, 9) OVER w FROM items WINDOW w AS (PARTITION BY kind ORDER BY -id)) r"
        assert c.execute(f"{counted} WHERE n = 1").fetchall() == [row for row in c.execute(counted) if row[0] == 1]
        latest = "SELECT DISTINCT ON (kind) kind, id FROM items ORDER BY kind, name DESC"
        assert c.execute(latest).fetchall() == c.execute(latest.replace("items", "(TABLE items OFFSET 0 LIMIT 9999) i")).fetchall()
        assert removed_rows(c, latest) == ROWS - 13 * RANGES


def test_own_writes_full_pages_and_conflicts(database):
    with connect(database) as c, psycopg.connect(database, autocommit=True) as other:
        c.execute("SET work_mem = '64kB'")
        wide = "SELECT id FROM items ORDER BY repeat(name, 100) DESC"
        assert c.execute(f"{wide} LIMIT 200").fetchall() == c.execute(wide).fetchall()[:200]
        with c.transaction(force_rollback=True):
            c.execute("DELETE FROM items WHERE id IN (13, 26)")
            c.execute("INSERT INTO items VALUES (0, 0, 'z', 'z', '[3,40,7]')")
            check_answers(c)
        # A row that its range has left out was read all the same.
        with pytest.raises(psycopg.errors.SerializationFailure), c.transaction():
            c.execute(f"{QUERIES[0]} LIMIT 1")
            other.execute("UPDATE items SET v = '[3,40,7]' WHERE id = 100 AND (SELECT count(*) FROM kinds) = 13")
            c.execute("INSERT INTO kinds VALUES (13, 1)")
