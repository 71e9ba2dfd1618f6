"""Hash joins and their key filters in the scans of large tables: the same answers as at the gateway, from fewer rows."""

from collections import Counter

import psycopg
import pytest

from harness import psql

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

TABLES = """
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE facts (id int PRIMARY KEY, k int, big bigint, tag varchar(9), code char(4), price numeric(9, 1), day date, v int);
CREATE TABLE dims (id int PRIMARY KEY, k bigint, small smallint, tag text, code char(6), price numeric(9, 3), day date, w int);
CREATE TABLE kinds (w int PRIMARY KEY, name text);
CREATE TABLE parted (id int PRIMARY KEY, k int) PARTITION BY RANGE (id);
CREATE TABLE parted_1 PARTITION OF parted FOR VALUES FROM (0) TO (3000);
CREATE TABLE parted_2 PARTITION OF parted FOR VALUES FROM (3000) TO (6000);
INSERT INTO facts SELECT n, nullif(n % 500, 7), n % 300, 'tag ' || n % 200, (n % 90)::text, n % 400 / 2.0,
    date '2020-01-01' + n % 365, n % 10 FROM generate_series(1, 6000) n;
INSERT INTO dims SELECT n, nullif(n / 2 * 7, 14), n * 3, CASE n % 2 WHEN 0 THEN 'tag ' ELSE 'TAG ' END || n, n::text, n * 1.25,
    date '2020-01-01' + n * 5, n % 5 FROM generate_series(1, 40) n;
INSERT INTO kinds SELECT n, 'kind ' || n FROM generate_series(0, 3) n;
INSERT INTO parted SELECT n, n % 500 FROM generate_series(0, 5999) n;
ANALYZE
"""
CONDITIONS = [
    "f.k = d.k",
    "f.big = d.small",
    "f.id = d.k",
    "f.tag = d.tag",
    "f.tag = d.tag COLLATE caseless",
    "f.code = d.code",
    "f.price = d.price",
    "f.k = d.price",
    "f.day = d.day",
    "f.k = d.k AND f.v = d.w",
    "f.k = d.k AND f.v < d.w",
    "f.k + 1 = d.k",
    "f.k = d.k AND d.w > 9",
]
SHAPES = [
    "SELECT f.id, d.id FROM facts f JOIN dims d ON {}",
    "SELECT d.w, count(*), sum(f.price), min(f.tag) FROM facts f LEFT JOIN dims d ON {} GROUP BY 1",
    "SELECT f.id, d.id FROM facts f RIGHT JOIN dims d ON {}",
    "SELECT f.id FROM facts f WHERE EXISTS (SELECT FROM dims d WHERE {})",
    "SELECT count(*), sum(f.id) FROM facts f WHERE NOT EXISTS (SELECT FROM dims d WHERE {})",
    "SELECT d.id FROM dims d WHERE EXISTS (SELECT FROM facts f WHERE {})",
    "SELECT d.id FROM dims d WHERE NOT EXISTS (SELECT FROM facts f WHERE {})",
]
STAR = """SELECT name, count(*), sum(f.price * d.w) FROM facts f JOIN dims d ON d.k = f.k JOIN kinds USING (w)
    WHERE f.v < 8 GROUP BY name"""
TREES = [
    STAR,
    "SELECT count(*), count(f.id), count(d.id) FROM facts f FULL JOIN dims d ON f.k = d.k",
    "SELECT count(*) FROM facts WHERE k NOT IN (SELECT k FROM dims)",
    "SELECT count(*) FROM facts WHERE k NOT IN (SELECT small FROM dims)",
    "SELECT f.id, name FROM facts f LEFT JOIN dims d ON d.k = f.k JOIN kinds ON kinds.w = coalesce(d.w, f.v + 3)",
    "SELECT count(*) FROM facts f LEFT JOIN dims d ON d.k = f.k WHERE d.w IS NULL OR d.w > f.v",
    "SELECT count(*), count(f.id) FROM facts f RIGHT JOIN dims d ON d.k = f.k LEFT JOIN kinds ON kinds.w = f.v",
    "SELECT d.id, s FROM dims d JOIN (SELECT k, sum(v) s FROM facts GROUP BY k) g USING (k)",
    "SELECT d.id, s FROM dims d JOIN (SELECT k, sum(v) s FROM facts GROUP BY ROLLUP (k)) g USING (k)",
    "SELECT d.id, f.id FROM dims d JOIN (SELECT * FROM facts ORDER BY id LIMIT 3000) f USING (k)",
    "SELECT d.id, f.n FROM dims d JOIN (SELECT k, row_number() OVER (ORDER BY id) n FROM facts) f USING (k)",
    "SELECT d.id, p.id FROM parted p JOIN dims d USING (k)",
    "SELECT a.v, count(*) FROM facts a JOIN facts b ON a.id = b.big JOIN dims d ON d.small = b.k GROUP BY 1",
    # Each key has 600 rows: too many for a leaseholder.
    "SELECT count(*) FROM facts a JOIN facts b ON a.k = b.v",
    "SELECT y, count(DISTINCT t) FROM (SELECT extract(month FROM f.day) y, f.tag || d.tag t FROM facts f JOIN dims d USING (k)) s GROUP BY y",
    "SELECT f.id, d.id FROM facts f JOIN dims d USING (k) ORDER BY f.id DESC, d.id LIMIT 9",
]
RIGHT = "facts f RIGHT JOIN dims d ON f.k = d.k AND f.v < d.w"
JOIN, BOTH = ["Hash Join"], ["Aggregate", "Hash Join"]
# Joins that return rows of the table after the scan, each with the nodes that run in the scan.
RIGHT_JOINS = {
    f"SELECT f.id, d.id, coalesce(f.v, -d.w) FROM {RIGHT}": JOIN,
    "SELECT f.id, d.id FROM facts f FULL JOIN dims d ON f.k = d.k": JOIN,
    f"SELECT d.tag, d.w + 1, count(*), count(f.id), avg(f.price), max(f.day) FROM {RIGHT} GROUP BY 1, 2": BOTH,
    f"SELECT count(*), count(DISTINCT d.w), sum(d.id) FILTER (WHERE f.id IS NULL) FROM {RIGHT}": BOTH,
    "SELECT d.w, count(*), count(f.id) FROM facts f FULL JOIN dims d ON f.k = d.k GROUP BY 1": BOTH,
    f"SELECT f.v, count(*) FROM {RIGHT} GROUP BY 1": JOIN,
    f"SELECT d.w, sum(f.price::float8 / 7), string_agg(f.tag, '') FROM {RIGHT} GROUP BY 1": JOIN,
    # A row that is dropped above the join has still matched.
    f"SELECT f.id, d.id FROM {RIGHT} WHERE coalesce(f.v, 0) <> 1": JOIN,
    f"SELECT f.id, d.id FROM {RIGHT} ORDER BY f.id DESC, d.id LIMIT 30": JOIN,
    f"SELECT d.id, name FROM {RIGHT} JOIN kinds ON kinds.w = coalesce(f.v, 3) + 0 * d.w": JOIN,
    "SELECT d.id FROM dims d WHERE EXISTS (SELECT FROM facts f WHERE f.k = d.k AND f.v < d.w)": JOIN,
    "SELECT count(*), sum(d.id) FROM dims d WHERE NOT EXISTS (SELECT FROM facts f WHERE f.k = d.k)": JOIN,
    # It would fail for rows behind the first match.
    "SELECT d.id FROM dims d WHERE EXISTS (SELECT FROM facts f WHERE f.k = d.k AND d.id / (f.id / 1000 - 5) < 99)": [],
    # The padding is NULL, and not the value of the expression for NULL.
    "SELECT d.id, f.c FROM (SELECT k, coalesce(v, 0) c FROM facts) f RIGHT JOIN dims d USING (k)": [],
}


def fill(url):
    with psycopg.connect(url, autocommit=True) as c:
        for statement in TABLES.split(";"):
            c.execute(statement)


def connect(url):
    c = psycopg.connect(url, autocommit=True, prepare_threshold=None)
    c.execute("SET enable_nestloop = off")
    return c


@pytest.fixture(scope="module")
def url(node):
    psql(node.url(), "-c", "CREATE DATABASE scan_joins")
    fill(node.url("scan_joins"))
    yield node.url("scan_joins")
    psql(node.url(), "-c", "DROP DATABASE scan_joins")


@pytest.fixture
def c(url):
    with connect(url) as connection:
        yield connection


def both_ways(c, run):
    """What `run` returns with joins at the gateway, and with joins in scans."""
    c.execute("SET enable_parallel_hash = off")
    plain = run()
    c.execute("RESET enable_parallel_hash")
    return plain, run()


def compare(c, sql):
    plain, pushed = both_ways(c, lambda: Counter(c.execute(sql).fetchall()))
    assert pushed == plain, sql


def analyzed(c, sql):
    """The nodes of the plan, from the top."""
    nodes = [c.execute(f"EXPLAIN (ANALYZE, FORMAT JSON) {sql}").fetchone()[0][0]["Plan"]]
    for node in nodes:
        nodes.extend(node.get("Plans", []))
    return nodes


def scan_of(table, nodes):
    return next(node for node in nodes if node.get("Relation Name") == table)


def in_scan(nodes):
    return [node["Node Type"] for node in nodes if node.get("Evaluated In") == "scan"]


@pytest.mark.long
@pytest.mark.parametrize("shape", SHAPES, ids=["inner", "left", "right", "semi", "anti", "right semi", "right anti"])
def test_each_kind_of_join_and_key(c, shape):
    for condition in CONDITIONS:
        compare(c, shape.format(condition))


@pytest.mark.long
@pytest.mark.parametrize("setting", ["work_mem = '4MB'", "work_mem = '64kB'", "max_parallel_workers_per_gather = 0"])
def test_trees_of_joins(c, setting):
    c.execute(f"SET {setting}")
    for sql in [*TREES, *RIGHT_JOINS]:
        compare(c, sql)


def test_a_star_runs_in_the_scan_and_shows_true_rows(c):
    plain, pushed = both_ways(c, lambda: analyzed(c, STAR))
    assert in_scan(plain) == []
    assert in_scan(pushed)[:2] == ["Aggregate", "Hash Join"]
    scan = scan_of("facts", pushed)
    assert scan["Actual Rows"] + scan["Rows Removed by Join Keys"] == scan_of("facts", plain)["Actual Rows"] == 4800
    assert scan["Actual Rows"] < 300 and scan["Rows Read"] == 6000
    assert [node["Actual Rows"] for node in pushed[:2]] == [node["Actual Rows"] for node in plain[:2]]


def test_a_row_with_several_matches_counts_as_read_once(c):
    nodes = analyzed(c, "SELECT f.id, d.id FROM facts f JOIN dims d ON f.id % 2 = d.id % 2 AND d.id < 9")
    assert in_scan(nodes) == JOIN and nodes[0]["Actual Rows"] > 6000
    assert scan_of("facts", nodes)["Rows Read"] == 6000


@pytest.mark.parametrize("sql", RIGHT_JOINS, ids=range(len(RIGHT_JOINS)))
def test_a_right_join_in_the_scan_gives_the_same_rows_in_the_same_order(c, sql):
    plain, pushed = both_ways(c, lambda: c.execute(sql).fetchall())
    assert plain and pushed == plain
    plain, pushed = both_ways(c, lambda: analyzed(c, sql))
    assert in_scan(pushed) == RIGHT_JOINS[sql]
    joined = [[node["Actual Rows"] for node in nodes if node["Node Type"] == "Hash Join"] for nodes in (plain, pushed)]
    assert joined[0] == joined[1]


@pytest.mark.long
def test_filters_reach_partitions_and_the_input_of_an_aggregate(c):
    nodes = analyzed(c, "SELECT d.id, p.id FROM parted p JOIN dims d USING (k)")
    assert all(scan_of(table, nodes)["Actual Rows"] < 200 for table in ("parted_1", "parted_2"))
    nodes = analyzed(c, "SELECT d.id, s FROM (SELECT id, sum(v) s FROM facts GROUP BY id, k) g JOIN dims d ON d.k = g.id")
    assert scan_of("facts", nodes)["Actual Rows"] < 50


@pytest.mark.long
def test_the_keys_bound_a_scan_of_their_index(c):
    scan = scan_of("facts", analyzed(c, "SELECT f.v FROM facts f JOIN dims d ON f.id = d.small"))
    assert scan["Rows Read"] == 120 - 3 + 1


@pytest.mark.long
def test_a_filter_that_drops_little_turns_itself_off(c):
    scan = scan_of("facts", analyzed(c, "SELECT count(*) FROM facts JOIN generate_series(0, 495) n ON n = k"))
    # 60 rows have no match.
    assert 0 < scan["Rows Removed by Join Keys"] < 60


@pytest.mark.long
def test_own_writes_are_joined(c):
    with c.transaction(force_rollback=True):
        c.execute("UPDATE facts SET k = 21 WHERE id % 100 = 0")
        c.execute("DELETE FROM facts WHERE k = 28")
        c.execute("INSERT INTO facts (id, k, v) VALUES (0, 35, 1), (9000, 35, 2)")
        c.execute("INSERT INTO dims (id, k, w) VALUES (99, 499, 1)")
        for sql in [STAR, *(shape.format("f.k = d.k") for shape in SHAPES)]:
            compare(c, sql)


@pytest.mark.long
def test_a_volatile_function_sees_all_rows(c):
    c.execute("CREATE TEMP SEQUENCE calls")
    c.execute("SELECT max(n) FROM (SELECT k, nextval('calls') n FROM facts) f JOIN dims USING (k)")
    assert c.execute("SELECT currval('calls')").fetchone() == (6000,)


@pytest.mark.long
def test_errors_are_those_of_the_gateway(c):
    with pytest.raises(psycopg.errors.DivisionByZero):
        c.execute("SELECT sum(1 / (f.v - d.w)) FROM facts f JOIN dims d USING (k)")
    with c.transaction(force_rollback=True):
        c.execute("CREATE VIEW odd WITH (security_barrier) AS SELECT * FROM facts WHERE v % 2 = 1")
        compare(c, "SELECT sum(100 / (f.v - 2 * d.w)) FROM odd f JOIN dims d ON d.k = f.k AND 100 / (f.v - 2 * d.w) > 0")


@pytest.mark.long
def test_a_limit_ends_the_scan_early(c):
    assert scan_of("facts", analyzed(c, "SELECT f.id FROM facts f JOIN kinds ON w = v LIMIT 3"))["Rows Read"] < 1000


@pytest.mark.long
def test_threads_keep_the_order_and_fill_several_pages(database):
    with connect(database) as c:
        c.execute("CREATE TABLE long AS SELECT n id, n % 1000 k FROM generate_series(1, 60000) n")
        c.execute("CREATE TABLE short AS SELECT n % 100 k, n FROM generate_series(1, 300) n")
        c.execute("ANALYZE")
        for sql in [
            "SELECT id, n FROM long JOIN short USING (k) WHERE n < 30",
            "SELECT id, n FROM long LEFT JOIN short USING (k)",
            "SELECT id, n FROM long RIGHT JOIN short ON long.k = short.k * 11",
            "SELECT n, count(id) FROM long RIGHT JOIN short ON long.k = short.k * 11 GROUP BY n",
            "SELECT n, count(*), sum(id) FROM long JOIN short USING (k) GROUP BY n ORDER BY n",
        ]:
            plain, pushed = both_ways(c, lambda sql=sql: c.execute(sql).fetchall())
            assert pushed == plain and "Hash Join" in in_scan(analyzed(c, sql)), sql


@pytest.mark.long
def test_the_spans_of_a_pipeline_at_this_node_are_not_read_in_batches(fresh_node):
    with connect(fresh_node.url()) as c:
        c.execute("CREATE TABLE long (part int, id int, k int, PRIMARY KEY (part, id))")
        c.execute("INSERT INTO long SELECT n % 8, n, n % 100 FROM generate_series(1, 16000) n")
        c.execute("CREATE TABLE short AS SELECT n k FROM generate_series(0, 99) n")
        c.execute("ANALYZE")
        before = fresh_node.metrics()["holdfast_txn_read_batch_total"]
        nodes = analyzed(c, "SELECT count(*) FROM long JOIN short USING (k) WHERE part IN (0, 2, 4, 6)")
        assert "Hash Join" in in_scan(nodes) and scan_of("long", nodes)["Rows Read"] == 8000
        assert fresh_node.metrics()["holdfast_txn_read_batch_total"] == before


@pytest.mark.long
def test_several_ranges_through_a_node_that_leads_nothing(urls):
    fill(urls[1])
    psql(urls[0], "-c", "ALTER TABLE facts SPLIT AT VALUES (1500), (3000), (4500)")
    with connect(urls[1]) as c:
        for sql in [*TREES, *RIGHT_JOINS, *(shape.format("f.tag = d.tag") for shape in SHAPES)]:
            compare(c, sql)
        nodes = analyzed(c, "SELECT count(*) FROM facts f JOIN dims d USING (k)")
        assert in_scan(nodes) == ["Aggregate", "Hash Join"]
        scan = scan_of("facts", nodes)
        assert scan["Actual Rows"] + scan["Rows Removed by Join Keys"] == 6000 and scan["Actual Rows"] < 400


@pytest.mark.long
def test_a_join_that_repeats_texts_through_nodes_that_have_not_read_its_ranges(urls):
    fill(urls[0])
    psql(urls[0], "-c", "ALTER TABLE facts SPLIT AT VALUES (1500), (3000), (4500)")
    sql = "SELECT f.id, f.tag, d.id FROM facts f JOIN dims d USING (k)"
    for url in reversed(urls):
        with connect(url) as c:
            first = Counter(c.execute(sql).fetchall())
            c.execute("SET enable_parallel_hash = off")
            assert first and first == Counter(c.execute(sql).fetchall())


def test_few_keys_that_lie_far_apart_are_read_one_by_one(c):
    sql = "SELECT count(*), sum(f.id) FROM facts f JOIN far d ON f.id = d.k"
    c.execute("CREATE TABLE far (k int); INSERT INTO far VALUES (2), (5990), (90000), (NULL); ANALYZE far")
    assert c.execute(sql).fetchone() == (2, 5992)
    assert ("Total Rows Read: 6",) in c.execute("EXPLAIN ANALYZE " + sql).fetchall()
