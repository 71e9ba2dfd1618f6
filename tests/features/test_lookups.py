"""Ordinary lookups read few rows, give PostgreSQL's answers, and show nothing that a policy hides."""

import psycopg
import pytest

from harness import psql
from harness.postgres import temporary_postgres

ROWS = 6000
SHOP = f"""
CREATE EXTENSION pg_trgm;
CREATE EXTENSION btree_gist;
CREATE TABLE people (id int PRIMARY KEY, mail text, team int, city int, tags int[], doc jsonb, joined int);
INSERT INTO people SELECT n, 'u' || n || '@x', n % 61, n % 59, ARRAY[n % 1500, -1], jsonb_build_object('k', 'v' || n % 2000), -n
    FROM generate_series(1, {ROWS}) n;
CREATE INDEX ON people USING gin (mail gin_trgm_ops);
CREATE INDEX ON people USING gin (tags);
CREATE INDEX ON people USING gin (doc jsonb_path_ops);
CREATE INDEX ON people (team);
CREATE INDEX ON people (city);
CREATE INDEX ON people (joined);
CREATE TABLE orders (id int PRIMARY KEY, person int, placed int, during int4range, ip inet, net cidr, note text);
INSERT INTO orders SELECT n, n, n, int4range(10 * n, 10 * n + n % 40), inet '10.0.0.0' + n, set_masklen((inet '10.0.0.0' + 8 * n)::cidr, 29), 'n' || n % 7
    FROM generate_series(1, {ROWS}) n;
INSERT INTO orders (id, during, ip, net) VALUES (-1, '(,25)', '::1', '10.0.0.0/8'), (-2, '[59990,)', '10.0.5.0/24', '::/0'),
    (-3, '(,)', '10.0.5.3/8', NULL), (-4, '[-2000000000,2000000000)', NULL, NULL), (-5, NULL, NULL, NULL);
CREATE INDEX ON orders (person);
CREATE INDEX ON orders (placed);
CREATE INDEX ON orders USING gist (during);
CREATE INDEX ON orders USING gist (ip inet_ops);
CREATE INDEX ON orders USING spgist (net);
CREATE TABLE stock (shelf int, id int, price int, host inet, PRIMARY KEY (shelf, id));
INSERT INTO stock SELECT n / 100, n, n, inet '10.0.0.0' + n FROM generate_series(1, 3000) n;
CREATE INDEX ON stock (price DESC);
CREATE INDEX ON stock (host);
CREATE TABLE stays (room int, nights int4range, EXCLUDE USING gist (room WITH =, nights WITH &&));
INSERT INTO stays SELECT n % 2, int4range(3 * n, 3 * n + 5) FROM generate_series(1, 2000) n;
CREATE FUNCTION all_orders() RETURNS SETOF orders STABLE LANGUAGE sql AS 'SELECT * FROM orders';
CREATE FUNCTION orders_since(since int) RETURNS TABLE (id int, buyer bigint) STABLE LANGUAGE sql
    AS 'SELECT id, person FROM all_orders() WHERE placed >= since';
CREATE FUNCTION is_near(a int, b int) RETURNS boolean IMMUTABLE LANGUAGE sql RETURN a BETWEEN b - 2 AND b + 2;
CREATE FUNCTION is_first(o orders) RETURNS boolean LANGUAGE sql AS 'SELECT o.placed < 4';
ANALYZE
"""
LOOKUPS = {
    "subqueries": """
        SELECT note FROM orders WHERE placed > (SELECT max(placed) - 10 FROM orders) ORDER BY id
        SELECT note FROM orders WHERE placed > (SELECT max(placed) FROM orders) - 10 ORDER BY id
        SELECT note FROM orders WHERE placed > (SELECT placed FROM orders WHERE id = 0)
        SELECT note FROM orders WHERE placed BETWEEN (SELECT min(price) FROM stock) AND (SELECT 5) ORDER BY id
        SELECT note FROM orders WHERE placed > (SELECT min(price) FROM stock) ORDER BY placed LIMIT 5
        SELECT note FROM orders, (SELECT max(placed) FROM orders) last WHERE placed > last.max - 3 ORDER BY id
        SELECT note FROM orders WHERE person = ANY (ARRAY(SELECT id FROM people WHERE joined > -4)) ORDER BY id
        SELECT note FROM orders WHERE person IN (SELECT id FROM people WHERE joined > -4) ORDER BY id
        SELECT id FROM people p WHERE team = 5 AND (city = 5 OR EXISTS (SELECT FROM orders WHERE person = p.id AND note = 'n3')) ORDER BY id""",
    "ctid": """
        SELECT id FROM orders WHERE ctid IN (SELECT ctid FROM orders WHERE placed < 900 ORDER BY placed LIMIT 5) ORDER BY id
        SELECT id FROM orders WHERE ctid = ANY (ARRAY(SELECT ctid FROM orders ORDER BY placed LIMIT 5)) ORDER BY id
        SELECT price FROM stock WHERE ctid = (SELECT ctid FROM stock WHERE price = 77)
        SELECT s.price FROM stock s JOIN (SELECT ctid AS t FROM stock ORDER BY price LIMIT 3) f ON s.ctid = f.t ORDER BY 1""",
    "negations": """
        SELECT mail FROM people WHERE NOT (id < 5 OR id > 10) ORDER BY id
        SELECT id FROM orders WHERE NOT (placed >= 3 AND placed <= 5998) ORDER BY id
        SELECT id FROM orders WHERE NOT (placed > 9 OR NOT (note = 'n1' OR note IS NULL)) ORDER BY id""",
    "several indexes": """
        SELECT id FROM people WHERE mail ILIKE '%U4777@%' OR joined = -5 ORDER BY id
        SELECT id FROM people WHERE tags @> ARRAY[7] OR doc @> '{"k": "v7"}' OR id = 7 ORDER BY id
        SELECT id FROM people WHERE (tags @> ARRAY[7] AND city = 7) OR (mail LIKE '%4777%' AND team <> 0) ORDER BY id
        SELECT mail FROM people WHERE team = 5 AND city = 7 ORDER BY id
        SELECT mail FROM people WHERE tags @> ARRAY[-1] AND team = 5 ORDER BY id""",
    "patterns and paths": r"""
        SELECT id FROM people WHERE mail ~ 'u4777@' ORDER BY id
        SELECT id FROM people WHERE mail ~* 'U(4777|4888)@[a-z]' ORDER BY id
        SELECT id FROM people WHERE mail ~ '\d?4777x*@' ORDER BY id
        SELECT id FROM people WHERE doc @? '$.k ? (@ == "v77")' ORDER BY id
        SELECT id FROM people WHERE doc @@ '$.k == "v77" || $.k == "v78"' ORDER BY id""",
    "ranges": """
        SELECT id FROM orders WHERE during && int4range(5000, 5010) ORDER BY id
        SELECT id FROM orders WHERE during && '(,45)' ORDER BY id
        SELECT id FROM orders WHERE during && 'empty'
        SELECT id FROM orders WHERE during @> 30005 ORDER BY id
        SELECT id FROM orders WHERE during @> int4range(30005, 30008) ORDER BY id
        SELECT id FROM orders WHERE during <@ int4range(5000, 5100) ORDER BY id
        SELECT id FROM orders WHERE during -|- int4range(5000, 5010) ORDER BY id
        SELECT s.id, o.id FROM stock s JOIN orders o ON during @> s.price WHERE s.shelf = 7 AND s.id < 703 ORDER BY 1, 2
        SELECT nights FROM stays WHERE room = 1 AND nights && '[3001,3020)' ORDER BY 1
        SELECT nights FROM stays WHERE room = 0 AND nights @> 3002""",
    "networks": """
        SELECT id FROM orders WHERE ip << '10.0.5.0/28' ORDER BY id
        SELECT id FROM orders WHERE ip <<= '10.0.5.0/24' ORDER BY id
        SELECT id FROM orders WHERE ip && '10.0.5.0/30' ORDER BY id
        SELECT id FROM orders WHERE net >> '10.0.5.9' ORDER BY id
        SELECT id FROM orders WHERE net >>= '::1' ORDER BY id
        SELECT price FROM stock WHERE host << '10.0.5.0/28' ORDER BY 1""",
    "windows": """
        SELECT id, row_number() OVER (ORDER BY placed) FROM orders ORDER BY placed LIMIT 20
        SELECT * FROM (SELECT id, row_number() OVER (ORDER BY placed) rn FROM orders) s WHERE rn <= 20 ORDER BY rn
        SELECT * FROM (SELECT id, rank() OVER (ORDER BY id DESC) r FROM orders) s WHERE r BETWEEN 11 AND 20 ORDER BY r
        SELECT sum(placed) OVER w, lag(note) OVER w, lead(note, 3) OVER w FROM orders WINDOW w AS (ORDER BY id) ORDER BY id LIMIT 20
        SELECT avg(placed) OVER (ORDER BY id ROWS BETWEEN 2 PRECEDING AND 2 FOLLOWING) FROM orders ORDER BY id LIMIT 20
        SELECT count(*) OVER (PARTITION BY shelf) FROM stock ORDER BY shelf LIMIT 5""",
    "functions": """
        SELECT note FROM all_orders() WHERE id = 7
        SELECT * FROM orders_since(5) WHERE buyer = 7
        SELECT p.id, o.id FROM people p, orders_since(p.id) o WHERE p.id < 4 AND o.id = 2 ORDER BY 1
        SELECT note FROM orders WHERE is_near(placed, 70) ORDER BY id
        SELECT note FROM orders o WHERE is_first(o) ORDER BY id""",
    "outer joins": """
        SELECT mail FROM people p FULL JOIN (SELECT * FROM orders WHERE id = 5) o ON o.person = p.id WHERE o.id = 5
        SELECT mail, note FROM people p FULL JOIN orders o ON o.person = p.id WHERE o.id < 2 ORDER BY o.id
        SELECT mail FROM people p LEFT JOIN orders o ON o.person = p.id JOIN stock s ON s.price = o.placed WHERE s.shelf = 0 AND s.id = 5""",
    "first rows": """
        SELECT id FROM people p WHERE EXISTS (SELECT FROM orders WHERE person = p.id AND placed > 5950) ORDER BY id LIMIT 10
        SELECT id FROM people WHERE tags && ARRAY[7, 8] ORDER BY joined DESC LIMIT 10
        SELECT id FROM people WHERE tags && ARRAY[-1] ORDER BY id LIMIT 10""",
}
# An index must not narrow these, or not as far as their form suggests.
TRAPS = r"""
    SELECT count(*) FROM people WHERE mail ~ '(4777)?@' AND mail !~ '4777'
    SELECT count(*) FROM people WHERE mail ~ '4777|x$'
    SELECT count(*) FROM people WHERE mail ~ 'u(?!4777)'
    SELECT count(*) FROM people WHERE doc @? '$.k == "v77"'
    SELECT count(*) FROM people WHERE doc @@ '!($.k == "v77")'
    SELECT count(*) FROM people WHERE tags @> ARRAY[7] OR id % 1000 = 1
    SELECT count(*) FROM orders WHERE during @> 'empty'::int4range
    SELECT count(*) FROM orders WHERE NOT (placed < 5 OR note = NULL)
    SELECT count(note) FROM orders WHERE placed > (SELECT min(placed) FROM orders)
    SELECT count(*) FROM orders WHERE (SELECT min(shelf) FROM stock) <> 0 AND placed > 5000 / (SELECT min(shelf) FROM stock)
    SELECT count(*) FROM orders WHERE (SELECT max(mail) FROM people) ~ '^\d+$' AND placed = (SELECT max(mail) FROM people)::int
    SELECT count(*) FROM people p FULL JOIN orders o ON o.person = p.id + 9 WHERE coalesce(o.id, 0) < 3
    SELECT count(*) FROM people p FULL JOIN orders o ON o.person = p.id + 9 WHERE o.id = 5 OR p.id = 5999
    SELECT count(*) OVER (), sum(id) OVER (ORDER BY shelf) FROM stock ORDER BY shelf LIMIT 2
    SELECT count(*) FROM (SELECT row_number() OVER (PARTITION BY shelf ORDER BY id) rn FROM stock) s WHERE rn <= 2"""
LATE = "SELECT id, note FROM orders WHERE placed > 5850 ORDER BY id LIMIT 3"


@pytest.fixture(scope="module")
def urls(node):
    psql(node.url(), "-c", "CREATE DATABASE lookups_shop")
    with temporary_postgres() as server:
        both = node.url("lookups_shop"), server.url()
        for url in both:
            with psycopg.connect(url, autocommit=True) as c:
                for statement in SHOP.split(";"):
                    c.execute(statement)
        yield both
    psql(node.url(), "-c", "DROP DATABASE lookups_shop")


@pytest.fixture
def shop(urls):
    with psycopg.connect(urls[0], autocommit=True) as c:
        yield c


@pytest.fixture
def reference(urls):
    with psycopg.connect(urls[1], autocommit=True) as c:
        yield c


def lines(text):
    return [line.strip() for line in text.strip().splitlines()]


def rows(c, sql):
    return c.execute(sql).fetchall()


def plan(c, sql, options="COSTS OFF"):
    return "\n".join(line for (line,) in rows(c, f"EXPLAIN ({options}) {sql}"))


def rows_read(c, sql):
    return rows(c, f"EXPLAIN (ANALYZE, FORMAT JSON) {sql}")[0][0][0]["Total Rows Read"]


@pytest.mark.long
@pytest.mark.parametrize("kind", LOOKUPS)
def test_a_lookup_reads_few_rows(shop, reference, kind):
    costly = []
    for sql in lines(LOOKUPS[kind]):
        assert rows(shop, sql) == rows(reference, sql), sql
        if (count := rows_read(shop, sql)) > ROWS / 5 or ("stays" in sql and count > 100):
            costly.append(f"{count} rows: {sql}\n{plan(shop, sql)}")
    assert not costly, "\n".join(costly)


@pytest.mark.long
def test_an_index_loses_no_row(shop, reference):
    for sql in lines(TRAPS):
        assert rows(shop, sql) == rows(reference, sql), sql


@pytest.mark.long
def test_lookups_see_the_writes_of_their_transaction(shop, reference):
    with shop.transaction(force_rollback=True), reference.transaction(force_rollback=True):
        for c in (shop, reference):
            c.execute("""UPDATE people SET mail = 'u4777@y', tags = '{7}', doc = '{"k": ["v77"]}' WHERE id IN (6, 4888)""")
            c.execute("UPDATE orders SET during = '[5005,31000)', ip = '10.0.5.1', net = '10.0.5.0/24' WHERE id = 9")
            c.execute("DELETE FROM orders WHERE ctid IN (SELECT ctid FROM orders WHERE placed > 0 ORDER BY placed LIMIT 2)")
            c.execute("DELETE FROM orders WHERE during && int4range(5000, 5001) AND id > 499 OR placed = 5999")
            c.execute("INSERT INTO stays VALUES (1, '[3002,3003)')")
        for sql in [line for text in LOOKUPS.values() for line in lines(text)]:
            assert rows(shop, sql) == rows(reference, sql), sql


@pytest.mark.long
def test_a_batch_that_is_named_by_ctid_is_deleted_by_key(shop):
    with shop.transaction(force_rollback=True):
        batch = "SELECT ctid FROM orders WHERE placed < 900 ORDER BY placed LIMIT 10"
        for condition in (f"ctid IN ({batch})", f"ctid = ANY (ARRAY({batch}))"):
            assert rows_read(shop, f"DELETE FROM orders WHERE {condition}") < 200
        assert rows(shop, "SELECT min(placed) FROM orders") == [(21,)]


@pytest.mark.long
def test_two_indexes_are_intersected_if_each_finds_many_rows(shop):
    assert "people_city_idx" in (shown := plan(shop, "SELECT mail FROM people WHERE team = 5 AND city = 7"))
    assert "people_team_idx" in shown
    assert "people_team_idx" not in plan(shop, "SELECT mail FROM people WHERE team = 5 AND joined = -5")


@pytest.mark.long
def test_a_row_that_a_search_has_not_found_still_conflicts(urls):
    with psycopg.connect(urls[0]) as first, psycopg.connect(urls[0]) as second:
        for key, c in ((-10, first), (-11, second)):
            c.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
            assert rows(c, "SELECT id FROM orders WHERE ip << '192.168.0.0/16' OR placed = -9") == []
            c.execute(f"INSERT INTO orders (id, ip) VALUES ({key}, '192.168.0.1')")
        first.commit()
        try:
            with pytest.raises(psycopg.errors.SerializationFailure):
                second.commit()
        finally:
            first.execute("DELETE FROM orders WHERE id <= -10")


@pytest.mark.long
def test_a_plan_takes_its_way_out_only_if_the_rows_do_not_come(shop, reference):
    for sql, is_taken in ((LATE, True), (LATE.replace("> 5850", "< 150"), False), (f"{LATE} OFFSET 1", True)):
        shown = plan(shop, sql, "ANALYZE")
        assert "Way Out" in shown and ("Otherwise" in shown) == is_taken, shown
        assert rows_read(shop, sql) < ROWS / 2
        assert rows(shop, sql) == rows(reference, sql)


@pytest.mark.long
def test_a_filtered_scan_wins_against_many_lookups_for_the_first_row(shop):
    shop.execute("CREATE TABLE sales (id int PRIMARY KEY, person int, total int)")
    try:
        shop.execute("INSERT INTO sales SELECT n, n / 5, n % 1000 FROM generate_series(1, 30000) n")
        shop.execute("CREATE INDEX ON sales (person)")
        shop.execute("ANALYZE sales")
        sql = "SELECT id FROM people p WHERE EXISTS (SELECT FROM sales WHERE person = p.id AND total = 5) ORDER BY id LIMIT 1"
        assert "Seq Scan on sales" in (shown := plan(shop, sql)) and "sales_person_idx" not in shown, shown
        assert rows(shop, sql) == [(1,)]
    finally:
        shop.execute("DROP TABLE sales")


@pytest.mark.long
def test_a_way_out_keeps_the_order_of_ties(shop):
    assert rows(shop, "SELECT id FROM stock WHERE price > 2900 ORDER BY shelf LIMIT 3") == [(2901,), (2902,), (2903,)]


@pytest.mark.long
def test_a_cursor_gets_each_row_of_a_way_out_once(shop):
    with shop.transaction():
        shop.execute("DECLARE c SCROLL CURSOR FOR " + LATE.replace("placed > 5850", "(placed > 5850 OR placed = 2)"))
        moves = ["NEXT", "NEXT", "PRIOR", "ALL"]
        assert [[row[0] for row in rows(shop, f"FETCH {move} c")] for move in moves] == [[2], [5851], [2], [5851, 5852]]


@pytest.mark.long
def test_locks_and_volatile_functions_get_no_way_out(shop):
    for sql in (f"{LATE} FOR UPDATE", LATE.replace("ORDER", "AND random() < 2 ORDER")):
        assert "Way Out" not in plan(shop, sql)
        assert [row[0] for row in rows(shop, sql)] == [5851, 5852, 5853]


@pytest.mark.long
@pytest.mark.parametrize(("setting", "sql", "gone"), [
    ("enable_seqscan", "SELECT note FROM orders WHERE placed < 5990", "Seq Scan"),
    ("enable_indexscan", "SELECT note FROM orders WHERE id = 5", "Index Scan"),
    ("enable_indexonlyscan", "SELECT placed FROM orders WHERE placed = 5", "Index Only Scan"),
    ("enable_bitmapscan", "SELECT id FROM people WHERE tags @> ARRAY[7]", "people_tags_idx"),
    ("enable_bitmapscan", "SELECT id FROM people WHERE tags @> ARRAY[7] OR joined = -5", "Bitmap"),
    ("enable_sort", "SELECT note FROM orders ORDER BY placed", "Sort"),
    ("enable_incremental_sort", "SELECT placed, note FROM orders ORDER BY placed, note LIMIT 3", "Incremental Sort"),
])
def test_a_setting_turns_a_kind_of_scan_off(shop, setting, sql, gone):
    found = sorted(rows(shop, sql), key=str)
    assert gone in plan(shop, sql)
    shop.execute(f"SET {setting} = off")
    assert gone not in plan(shop, sql)
    assert sorted(rows(shop, sql), key=str) == found


@pytest.mark.long
def test_a_function_behaves_as_if_it_were_called(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("""
            CREATE SCHEMA other; CREATE SEQUENCE numbers;
            CREATE TABLE t (n int); INSERT INTO t VALUES (1); CREATE TABLE other.t (n int); INSERT INTO other.t VALUES (2);
            CREATE FUNCTION twice(n bigint) RETURNS bigint LANGUAGE sql RETURN n + n;
            CREATE FUNCTION or_zero(n int) RETURNS int STRICT LANGUAGE sql RETURN coalesce(n, 0);
            CREATE FUNCTION factorial_of(n int) RETURNS int LANGUAGE sql
                AS 'SELECT CASE WHEN n < 2 THEN 1 ELSE n * factorial_of(n - 1) END';
            CREATE FUNCTION path() RETURNS text SET search_path = other LANGUAGE sql RETURN current_setting('search_path');
            CREATE FUNCTION by_path() RETURNS SETOF int STABLE LANGUAGE sql AS 'SELECT n FROM t';
            CREATE FUNCTION bound() RETURNS SETOF int STABLE LANGUAGE sql BEGIN ATOMIC SELECT n FROM t; END;
            CREATE FUNCTION none_for_null(n int) RETURNS SETOF int STABLE STRICT LANGUAGE sql AS 'SELECT 1'""")
        assert rows(c, "SELECT twice(nextval('numbers')), or_zero(NULL + n), factorial_of(n + 11), path() FROM t") == [
            (2, None, 479001600, "other")]
        assert rows(c, "SELECT x FROM t, none_for_null(NULL + n) x") == []
        c.execute("""
            CREATE FUNCTION required(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN ASSERT n IS NOT NULL; RETURN n; END';
            CREATE FUNCTION doubled(n int) RETURNS int IMMUTABLE STRICT LANGUAGE sql RETURN n + required(n)""")
        assert rows(c, "SELECT doubled(n), doubled(nullif(n, 1)) FROM t") == [(2, None)]
        c.execute("PREPARE q AS SELECT twice(n), a, b FROM public.t, by_path() a, bound() b")
        assert "twice" not in plan(c, "EXECUTE q", "VERBOSE") and "Function Scan" not in plan(c, "EXECUTE q")
        assert rows(c, "EXECUTE q") == [(2, 1, 1)]
        c.execute("CREATE OR REPLACE FUNCTION twice(n bigint) RETURNS bigint LANGUAGE sql RETURN n * 20")
        assert rows(c, "EXECUTE q") == [(20, 1, 1)]
        c.execute("SET search_path = other, public")
        assert rows(c, "EXECUTE q") == [(20, 2, 1)]


@pytest.mark.long
def test_nothing_shows_a_hidden_row(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE ROLE lookups_reader")
        try:
            c.execute("""
                CREATE TABLE notes (id int PRIMARY KEY, rank int, tags int[], body text);
                CREATE INDEX ON notes (rank); CREATE INDEX ON notes USING gin (tags);
                INSERT INTO notes SELECT n, n, ARRAY[n / 2], CASE WHEN n % 2 = 0 THEN n::text ELSE 'secret' END FROM generate_series(1, 2400) n;
                CREATE VIEW shown WITH (security_barrier) AS SELECT * FROM notes WHERE id % 2 = 0;
                ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY even ON notes USING (id % 2 = 0);
                CREATE FUNCTION as_number(body text) RETURNS int IMMUTABLE LANGUAGE sql RETURN body::int;
                CREATE FUNCTION own() RETURNS SETOF notes STABLE LANGUAGE sql AS 'SELECT * FROM notes';
                CREATE FUNCTION everything() RETURNS SETOF notes STABLE SECURITY DEFINER LANGUAGE sql AS 'SELECT * FROM notes';
                CREATE VIEW through_function AS SELECT * FROM own();
                GRANT SELECT ON notes, shown, through_function TO lookups_reader""")
            c.execute("ANALYZE notes")
            c.execute("SET ROLE lookups_reader")
            for source in ("notes", "shown", "own()", "through_function"):
                for rest, ids in [
                    ("WHERE as_number(body) < 5", [2, 4]),
                    ("WHERE NOT (body::int > 5 OR id > 9)", [2, 4]),
                    ("WHERE body::int > 0 AND rank < (SELECT 5)", [2, 4]),
                    ("WHERE rank + body::int < (SELECT 5) + 4", [2, 4]),
                    ("WHERE body::int > 0 AND (tags @> ARRAY[1] OR rank IN (4, 5))", [2, 4]),
                    ("JOIN (SELECT max(0) + 5 AS top) t ON rank < top AND body::int < top", [2, 4]),
                    ("WHERE body::int > 0 AND rank > 2300 ORDER BY id LIMIT 2", [2302, 2304]),
                ]:
                    sql = f"SELECT id FROM {source} s {rest}"
                    assert sorted(row[0] for row in rows(c, sql)) == ids, sql
                numbered = f"SELECT id, row_number() OVER (ORDER BY rank) rn FROM {source} s"
                assert rows(c, f"SELECT id FROM ({numbered}) n WHERE rn <= 2 ORDER BY rn") == [(2,), (4,)]
            assert rows(c, "SELECT body FROM everything() WHERE id = 1") == [("secret",)]
            c.execute("RESET ROLE; SET enforce_privileges = on; SET ROLE lookups_reader")
            for privilege, sql in [("EXECUTE ON FUNCTION as_number", "SELECT as_number(body) FROM shown"),
                                   ("SELECT ON notes", "SELECT id FROM own()")]:
                c.execute(f"PREPARE q AS {sql}")
                c.execute("EXECUTE q")
                c.execute(f"RESET ROLE; REVOKE {privilege} FROM PUBLIC, lookups_reader; SET ROLE lookups_reader")
                with pytest.raises(psycopg.errors.InsufficientPrivilege):
                    c.execute("EXECUTE q")
                c.execute("DEALLOCATE q")
        finally:
            c.execute("RESET ROLE; DROP OWNED BY lookups_reader; DROP ROLE lookups_reader")
