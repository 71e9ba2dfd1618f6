"""Round trips through a node that leads nothing. Its answers must be those of the node that leads all."""

import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import psql

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

SCHEMA = """
    CREATE TABLE author (id int PRIMARY KEY, email text UNIQUE, name text UNIQUE, born int);
    CREATE TABLE book (id int PRIMARY KEY, author int, price int, UNIQUE (author, id));
    CREATE TABLE review (book int, n int, stars int, PRIMARY KEY (book, n));
    CREATE TABLE sale (id int PRIMARY KEY, book int) PARTITION BY HASH (id);
    SELECT format('CREATE TABLE sale%s PARTITION OF sale FOR VALUES WITH (MODULUS 6, REMAINDER %s)', g, g)
        FROM generate_series(0, 5) g \\gexec
    CREATE SEQUENCE tickets;
    INSERT INTO author SELECT g, g || '@example.org', 'a' || g, 1900 + g % 90 FROM generate_series(1, 150) g;
    INSERT INTO book SELECT g, g % 140 + 1, 10 FROM generate_series(1, 420) g;
    INSERT INTO review SELECT g / 2 + 1, g % 2, g % 5 FROM generate_series(0, 599) g;
    INSERT INTO sale SELECT g, g FROM generate_series(1, 30) g;
    ALTER TABLE book SPLIT AT VALUES (200);
    ALTER TABLE review SPLIT AT VALUES (100, 0), (120, 0);
    ANALYZE;
"""
TWENTY = "FROM author a WHERE a.id BETWEEN 11 AND 30"
COUNT = "(SELECT count(*) FROM book b WHERE b.author = a.id)"
PRICES = "(SELECT sum(b.price) FROM book b WHERE b.author = a.id)"

# The name, the most round trips, and the query.
QUERIES = [
    ("by key", 1, "SELECT * FROM author WHERE id = 7"),
    ("unique index", 1, "SELECT * FROM author WHERE email = '7@example.org'"),
    ("index with rows in two ranges", 1, "SELECT * FROM book WHERE author = 7"),
    ("list on an index", 1, "SELECT * FROM book WHERE author IN (3, 50, 70, 90, 141)"),
    ("aggregate of a list", 1, "SELECT sum(stars) FROM review WHERE book IN (3, 50, 110, 200)"),
    ("scan of three ranges", 1, "SELECT * FROM review WHERE book BETWEEN 95 AND 125"),
    ("two indexes", 2, "SELECT * FROM author WHERE email = '7@example.org' OR name = 'a9'"),
    ("union", 1, "SELECT born FROM author WHERE id = 1 UNION ALL SELECT price FROM book WHERE author = 2 "
                 "UNION ALL SELECT stars FROM review WHERE book = 3"),
    ("partitions", 1, "SELECT * FROM sale WHERE book % 2 = 0"),
    ("uncorrelated subqueries", 1, "SELECT (SELECT name FROM author WHERE id = 1), (SELECT price FROM book WHERE id = 2), "
                                   "(SELECT max(stars) FROM review WHERE book = 3)"),
    ("join with rows", 2, "SELECT a.name, b.price FROM author a JOIN book b ON b.author = a.id WHERE a.id BETWEEN 11 AND 30"),
    ("join of three", 3, "SELECT a.name, b.price, r.stars FROM author a JOIN book b ON b.author = a.id "
                         "JOIN review r ON r.book = b.id WHERE a.id BETWEEN 11 AND 30"),
    ("join behind a list", 2, "SELECT b.id, r.stars FROM book b JOIN review r ON r.book = b.id WHERE b.author IN (3, 50, 70, 90)"),
    ("count", 2, f"SELECT a.id, {COUNT} {TWENTY}"),
    ("two subqueries", 2, f"SELECT a.id, {PRICES}, ARRAY(SELECT stars FROM review WHERE book = a.id ORDER BY n) {TWENTY}"),
    ("lateral", 2, "SELECT a.id, b.* FROM author a LEFT JOIN LATERAL (SELECT * FROM book WHERE author = a.id "
                   "ORDER BY id DESC LIMIT 1) b ON true WHERE a.id BETWEEN 125 AND 144"),
    ("nested", 3, "SELECT a.id, ARRAY(SELECT (SELECT max(stars) FROM review r WHERE r.book = b.id) FROM book b "
                  f"WHERE b.author = a.id ORDER BY b.id) {TWENTY}"),
    ("lists within lists", 3, "SELECT a.id, books::text FROM author a LEFT JOIN LATERAL (SELECT json_agg(b) books FROM ("
                              "SELECT id, stars FROM book LEFT JOIN LATERAL (SELECT json_agg(r.stars) stars FROM ("
                              "SELECT stars FROM review WHERE review.book = book.id ORDER BY n LIMIT 5) r) s ON true "
                              "WHERE author = a.id ORDER BY id LIMIT 2) b) l ON true WHERE a.id BETWEEN 11 AND 30"),
    ("star", 2, "SELECT a.name, c.name, o.price, r.stars FROM book b LEFT JOIN author a ON a.id = b.author "
                "LEFT JOIN author c ON c.id = b.price LEFT JOIN book o ON o.id = b.author "
                "LEFT JOIN review r ON (r.book, r.n) = (b.author, 0) WHERE b.id = 7"),
    ("snowflake", 3, "SELECT x.name, y.name FROM book b LEFT JOIN book l ON l.id = b.author LEFT JOIN author x ON x.id = l.author "
                     "LEFT JOIN book r ON r.id = b.price LEFT JOIN author y ON y.id = r.author WHERE b.id = 7"),
    ("all rows", 2, "SELECT a.id, ARRAY(SELECT id FROM book WHERE author = a.id ORDER BY id) FROM author a"),
    ("failing branch", 2, "SELECT CASE WHEN a.id <> 20 THEN (SELECT 100 / (b.id - 20) FROM book b WHERE b.id = a.id LIMIT 1) END "
                          f"{TWENTY}"),
]
# The name, the most round trips with the commit, and the statements.
BLOCKS = [
    ("a row twice", 1, ["SELECT name FROM author WHERE id = 7"] * 2),
    ("a scan twice", 1, ["SELECT * FROM review WHERE book = 7"] * 2),
    ("subqueries by key", 2, [f"SELECT (SELECT price FROM book WHERE id = a.born - 1900 LIMIT 1) {TWENTY}"]),
    ("two updates of a row", 2, ["UPDATE author SET born = born + 1 WHERE id = 149"] * 2),
]
LEVELS = ["RESET isolation_levels", "SET isolation_levels = 'postgresql'"]


@pytest.fixture(scope="module")
def library(trio):
    psql(trio[0].url(), "-c", "CREATE DATABASE library")
    psql(trio[0].url("library"), stdin=SCHEMA)
    yield [node.url("library") for node in trio]
    psql(trio[0].url(), "-c", "DROP DATABASE library", "-c", "DROP ROLE IF EXISTS reader")


@pytest.fixture
def near(library):
    with psycopg.connect(library[0], autocommit=True) as session:
        yield session


@pytest.fixture
def far(library):
    with psycopg.connect(library[1], autocommit=True) as session:
        yield session


def rows(session, query):
    return sorted(session.execute(query).fetchall(), key=repr)


def round_trips(session, statements, enough=0):
    """The least of a few runs. The first ones may have to find ranges, or to renew the lease on the catalog."""
    counts = []
    while len(counts) < 6 and (not counts or min(counts) > enough):
        (before,) = session.execute("SELECT holdfast_round_trips()").fetchone()
        for statement in statements:
            session.execute(statement)
        counts.append(session.execute("SELECT holdfast_round_trips()").fetchone()[0] - before)
    return min(counts)


@pytest.mark.parametrize("steering", ["RESET ALL", "SET enable_seqscan = off; SET enable_hashjoin = off"])
def test_queries_need_no_round_trip_for_each_row(near, far, steering):
    near.execute(steering)
    far.execute(steering)
    wrong = {}
    for name, most, query in QUERIES:
        assert rows(far, query) == rows(near, query) != [], name
        if not 1 <= (count := round_trips(far, [query], most)) <= most:
            wrong[name] = count
    assert wrong == {}
    assert round_trips(near, [query for _, _, query in QUERIES]) == 0


def test_a_transaction_does_not_ask_again(far):
    counts = {name: round_trips(far, ["BEGIN", *statements, "COMMIT"], most) for name, most, statements in BLOCKS}
    assert counts == {name: most for name, most, _ in BLOCKS}


@pytest.mark.parametrize("level", LEVELS)
def test_own_writes_are_merged_into_what_was_read_ahead(near, far, level):
    def answers(session):
        session.execute(level)
        session.execute("SET enable_seqscan = off")
        with session.transaction(force_rollback=True):
            found = [rows(session, f"SELECT a.id, {PRICES} {TWENTY}")]
            session.execute("INSERT INTO book SELECT 1000 + g, g, g FROM generate_series(1, 30, 2) g")
            session.execute("UPDATE book SET author = author + 1, price = 7 WHERE id BETWEEN 12 AND 18")
            with session.transaction(force_rollback=True):
                session.execute("DELETE FROM review WHERE book BETWEEN 10 AND 110 AND n = 1")
                found += [rows(session, query) for _, _, query in QUERIES]
            return found + [rows(session, query) for _, _, query in QUERIES if "review" in query]

    assert answers(far) == answers(near)


def test_dry_runs_have_no_effects_and_hide_no_errors(near, far):
    def each(value):
        return f"SELECT a.id, (SELECT {value} FROM book b WHERE b.id = a.id LIMIT 1) {TWENTY} ORDER BY 1"

    tickets = [ticket for _, ticket in far.execute(each("nextval('tickets')"))]
    assert tickets == list(range(tickets[0], tickets[0] + 20))
    for session in (near, far):
        session.execute("SELECT setseed(0.5), set_config('my.calls', '', false)")
    for value in ("random()", "set_config('my.calls', current_setting('my.calls') || 'x', false)"):
        assert rows(far, each(value)) == rows(near, each(value))
    with pytest.raises(psycopg.errors.DivisionByZero):
        far.execute(each("1 / (b.id - 20)"))
    with pytest.raises(psycopg.errors.CardinalityViolation):
        far.execute(f"SELECT (SELECT id FROM book WHERE author = a.id) {TWENTY}")


def test_a_repeated_attempt_is_counted_once(near, far):
    near.execute("CREATE TABLE counted (id int PRIMARY KEY, price int); INSERT INTO counted SELECT id, price FROM book")
    far.execute("SELECT count(*) FROM counted")
    # The far node does not know of the split, so a read ahead is refused, and rows run again in the ordinary way.
    near.execute("ALTER TABLE counted SPLIT AT VALUES (200)")
    parts = " UNION ALL ".join(f"SELECT price FROM counted WHERE id = a.id + {step}" for step in (0, 100, 200))
    for session in (far, near, far):
        with session.transaction():
            session.execute("SET LOCAL enable_seqscan = off")
            session.execute(f"SELECT (SELECT sum(price) FROM ({parts}) s) {TWENTY}")
            counts = session.execute("SELECT idx_scan, idx_tup_fetch FROM pg_stat_xact_user_tables WHERE relname = 'counted'")
            assert counts.fetchone() == (60, 60)


def test_policies_hold_for_reads_ahead(near, far):
    near.execute("""CREATE ROLE reader; GRANT SELECT ON author, book TO reader; ALTER TABLE book ENABLE ROW LEVEL SECURITY;
                    CREATE POLICY odd ON book USING (id % 2 = length(current_user) - 5)""")
    # The policy hides the book that would fail.
    query = f"SELECT a.id, ARRAY(SELECT id FROM book WHERE author = a.id AND 1 / (id - 20) < 5 ORDER BY id) {TWENTY}"
    for session in (near, far):
        session.execute("SET ROLE reader")
    assert rows(far, query) == rows(near, query)
    assert {book % 2 for _, books in rows(far, query) for book in books} == {1}
    assert round_trips(far, [query], 2) <= 2


@pytest.mark.parametrize("level", LEVELS)
def test_each_statement_reads_one_snapshot_beside_a_writer(near, far, level):
    stop = threading.Event()

    def write():
        step = 0
        while not stop.is_set():
            step += 1
            giver, taker = step * 7 % 30 + 1, step * 11 % 30 + 281
            near.execute(f"UPDATE book SET price = price + CASE id WHEN {giver} THEN -1 ELSE 1 END WHERE id IN ({giver}, {taker})")
        return step

    far.execute(level)
    far.execute("SET enable_seqscan = off; SET enable_hashjoin = off")
    sums = [f"SELECT sum({PRICES}) FROM author a WHERE a.id <= 31",
            "SELECT sum(b.price) FROM author a JOIN book b ON b.author = a.id WHERE a.id <= 31"]
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        try:
            found = {far.execute(query).fetchone()[0] for query in sums * 8}
        finally:
            stop.set()
        assert writing.result() > 0
    assert found == {930}


def test_explain_shows_the_counts(near, far):
    def plan(session, options, query):
        return [line for (line,) in session.execute(f"EXPLAIN (ANALYZE, {options}) {query}")]

    far.execute("SET enable_seqscan = off")
    query = f"SELECT a.id, ARRAY(SELECT stars FROM review WHERE book = a.id) {TWENTY}"
    best = min((plan(far, "FORMAT JSON", query)[0][0] for _ in range(4)), key=lambda run: run["Total Round Trips"])
    assert (best["Total Rows Read"], best["Total Round Trips"]) == (60, 2)
    outer, inner = best["Plan"], best["Plan"]["Plans"][0]
    assert [(node["Rows Read"], node["Round Trips"]) for node in (outer, inner)] == [(20, 1), (40, 1)]
    lines = plan(near, "COSTS OFF", "SELECT * FROM author WHERE id = 7")
    assert [line.strip() for line in lines[-5:-1]] == ["Rows Read: 1", "Total Rows Read: 1", "Total Local Reads: 1", "Total Round Trips: 0"]
    assert best["Total Remote Reads"] > 0 and "Total Local Reads" not in best
    assert not any("Read" in line or "Trips" in line for line in plan(far, "SUMMARY OFF", query))
    # Below a LIMIT the subquery runs for the first rows only.
    limited = "SELECT a.id FROM author a WHERE cardinality(ARRAY(SELECT n FROM review WHERE book = a.id)) > 1 LIMIT 1"
    assert plan(far, "FORMAT JSON", limited)[0][0]["Total Rows Read"] <= 150 + 2 * 32
