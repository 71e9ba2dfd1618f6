"""A lookup join that meets many rows finds them by one scan: with the rows, the order and the reads of the lookups (CC7)."""

import re
import threading

import psycopg
import pytest

from harness import psql

TABLES = """
CREATE TABLE items (id int PRIMARY KEY, box int, rank int, tag text, v int);
CREATE INDEX ON items (box, rank DESC);
CREATE UNIQUE INDEX ON items (tag);
CREATE TABLE lines (doc int, n int, v int, PRIMARY KEY (doc, n));
CREATE TABLE notes (v int);
INSERT INTO items SELECT n, n % 1500, nullif(n * 7 % 11, 3), 'tag ' || n, n % 10 + 1 FROM generate_series(1, 4500) n;
INSERT INTO lines SELECT n / 3, n % 3, n % 10 FROM generate_series(0, 4499) n WHERE n % 50 > 3;
ANALYZE
"""
# The optimiser expects a few rows of this. Some keys come twice, are NULL or have no row, and they are not in order.
KEYS = "(SELECT nullif(n * 37 % 4001, 74) AS k FROM generate_series(1, 4200) n WHERE n + 0 = n AND n - 0 = n) o"
BY_TABLE = f"SELECT k, i.id, i.v FROM {KEYS} JOIN items i ON i.box = k"
JOINS = {
    "primary key": f"SELECT k, i.v FROM {KEYS} LEFT JOIN items i ON i.id = k AND i.v > 2",
    "prefix": f"SELECT k, l.n, l.v FROM {KEYS} JOIN lines l ON l.doc = k WHERE l.v <> 4",
    "two columns": f"SELECT k, l.v FROM {KEYS} JOIN lines l ON l.doc = k / 3 AND l.n = k % 3",
    "index": f"SELECT k, i.id, i.rank FROM {KEYS} JOIN items i ON i.box = k",
    "index and table": BY_TABLE,
    "filter on the table": f"SELECT k, i.id FROM {KEYS} LEFT JOIN items i ON i.box = k AND i.rank > 1 AND i.v < 8",
    "text": f"SELECT k, i.v FROM {KEYS} JOIN items i ON i.tag = 'tag ' || k",
    "semi": f"SELECT k FROM {KEYS} WHERE EXISTS (SELECT FROM items i WHERE i.box = k AND i.v > 7)",
    "anti": f"SELECT k FROM {KEYS} WHERE NOT EXISTS (SELECT FROM lines l WHERE l.doc = k AND l.v > k % 9)",
}
# The rows from 3501 to 4499 lie between its keys.
SPARSE = """SELECT sum(i.v) FROM (SELECT CASE n WHEN 3501 THEN 4500 ELSE n END AS k FROM generate_series(1, 3501) n
    WHERE n + 0 = n AND n - 0 = n) o JOIN items i ON i.id = k"""


def connect(url):
    return psycopg.connect(url, autocommit=True, prepare_threshold=None)


def fill(url):
    with connect(url) as c:
        for statement in TABLES.split(";"):
            c.execute(statement)
    return url


@pytest.fixture(scope="module")
def url(node):
    psql(node.url(), "-c", "CREATE DATABASE key_scans")
    yield fill(node.url("key_scans"))
    psql(node.url(), "-c", "DROP DATABASE key_scans")


@pytest.fixture
def c(url):
    with connect(url) as connection:
        yield connection


def scanned_keys(c, sql):
    plan = "\n".join(line for (line,) in c.execute("EXPLAIN ANALYZE " + sql))
    assert "Lookup" in plan, plan
    return sum(int(keys) for keys in re.findall(r"Keys Found by Scan: (\d+)", plan))


def by_lookups(c, sql):
    c.execute("SET enable_parallel_hash = off")
    try:
        return c.execute(sql).fetchall()
    finally:
        c.execute("RESET enable_parallel_hash")


def conflicts(url, changed_id):
    """Whether a transaction that has run SPARSE fails because another one changes this row."""
    with connect(url) as c, connect(url) as other:
        c.execute("SET transaction_replay = off")
        c.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        assert scanned_keys(c, SPARSE) > 1000
        other.execute("UPDATE items SET v = v WHERE id = %s", [changed_id])
        try:
            c.execute("INSERT INTO notes VALUES (1)")
            c.execute("COMMIT")
        except psycopg.errors.SerializationFailure:
            return True
        return False


@pytest.mark.parametrize("name", JOINS)
def test_a_scan_gives_the_rows_of_the_lookups_in_their_order(c, name):
    assert scanned_keys(c, JOINS[name]) > 1000
    assert c.execute(JOINS[name]).fetchall() == by_lookups(c, JOINS[name])


def test_few_keys_a_limit_a_volatile_call_and_own_writes_keep_their_lookups(c):
    assert scanned_keys(c, BY_TABLE.replace("4200", "300")) == 0
    assert scanned_keys(c, BY_TABLE + " LIMIT 100000") == 0
    assert scanned_keys(c, BY_TABLE.replace("n + 0 = n", "random() < 2 AND n + 0 = n")) == 0
    with c.transaction(force_rollback=True):
        c.execute("UPDATE items SET v = 77 WHERE id = 3000")
        assert scanned_keys(c, SPARSE) == 0


def test_only_a_row_that_is_looked_up_causes_a_conflict(url):
    assert not conflicts(url, 4000)
    assert conflicts(url, 3400)


def test_only_a_row_that_is_looked_up_causes_an_error(c):
    assert c.execute(SPARSE + " WHERE 1 / (i.id - 4000) < 2").fetchall() == by_lookups(c, SPARSE)
    with pytest.raises(psycopg.errors.DivisionByZero):
        c.execute(SPARSE + " WHERE i.rank / (i.id - 3400) < 100 OR 1 / (i.id - 3400) < 2")


def test_a_sum_stays_the_same_beside_transfers(url, c):
    expected, is_done = by_lookups(c, SPARSE), threading.Event()

    def transfer():
        with connect(url) as writer:
            amount = 1
            while amount < 0 or not is_done.is_set():
                writer.execute("UPDATE items SET v = v + %s * sign(id - 2000) WHERE id IN (10, 3400)", [amount])
                amount = -amount

    writer = threading.Thread(target=transfer)
    writer.start()
    try:
        for level in ["SERIALIZABLE", "READ COMMITTED"] * 4:
            with c.transaction():
                c.execute(f"SET TRANSACTION ISOLATION LEVEL {level}")
                assert c.execute(SPARSE).fetchall() == expected
    finally:
        is_done.set()
        writer.join()


def test_a_scan_that_meets_an_intent_gives_way_to_the_lookups(start, monkeypatch):
    monkeypatch.setenv("HOLDFAST_TEST_THRESHOLDS", "*=default,commit.cleanup_delay=60000,cache.decided_transactions=2")
    monkeypatch.setenv("HOLDFAST_TEST_DISPOSABLE_NODE", "1")
    with connect(fill(start().url())) as c:
        c.execute("SET CLUSTER SETTING kv.raft_groups.enabled = off")
        c.execute("ALTER TABLE items SPLIT AT VALUES (3700)")
        c.execute("ALTER TABLE lines SPLIT AT VALUES (700)")
        # This resolves the intents of the load.
        c.execute("SELECT sum(v) FROM items")
        [(before,)] = by_lookups(c, SPARSE)
        assert scanned_keys(c, SPARSE) > 1000
        # A commit in two ranges leaves intents. No lookup reaches that of row 4000.
        c.execute("UPDATE items SET v = v + 5 WHERE id IN (3400, 4000)")
        # A scan reads through them while the node remembers the decision. Other commits take its place.
        for doc in range(20):
            c.execute("UPDATE lines SET v = v + 1 WHERE doc IN (%s, %s)", [20 + doc, 720 + doc])
        assert scanned_keys(c, SPARSE) == 0
        assert c.execute(SPARSE).fetchall() == [(before + 5,)]


def test_a_join_learns_that_its_keys_have_more_rows_than_estimated(start, monkeypatch):
    monkeypatch.setenv("HOLDFAST_TEST_THRESHOLDS", "*=default,sql.key_scan_lookups_cost=0")
    monkeypatch.setenv("HOLDFAST_TEST_DISPOSABLE_NODE", "1")
    with connect(start().url()) as c:
        c.execute("CREATE TABLE pairs (id int PRIMARY KEY, a int, b int, v int)")
        c.execute("CREATE INDEX ON pairs (a, b)")
        c.execute("INSERT INTO pairs SELECT n, n / 20, n / 20, n FROM generate_series(0, 2999) n")
        c.execute("ANALYZE pairs")
        sql = "SELECT sum(v) FROM generate_series(1, 6) k JOIN pairs ON a = k AND b = k WHERE k + 0 = k AND k - 0 = k"
        assert [scanned_keys(c, sql) for _ in range(4)] == [0, 6, 6, 6]


@pytest.mark.debug_build
def test_the_planted_bugs_are_found(start, monkeypatch):
    monkeypatch.setenv("HOLDFAST_TEST_PLANT", "KeyScanInTableOrder,KeyScanNotRead")
    url = fill(start().url())
    with connect(url) as c:
        assert c.execute(BY_TABLE).fetchall() != by_lookups(c, BY_TABLE)
    assert not conflicts(url, 3400)
