"""Writes through a node that leads nothing: their round trips, and that their errors and waits stay as they are."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors

from harness import psql
from harness.far import await_waiter

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

TABLES = ["shop", "customer", "item", "orders", "line", "note", "audit", "stock", "address", "mail"]
SCHEMA = """
    CREATE TABLE shop (id int PRIMARY KEY);
    CREATE TABLE customer (id int PRIMARY KEY, shop int REFERENCES shop, email text UNIQUE, visits int DEFAULT 0);
    CREATE TABLE item (id int PRIMARY KEY, price int);
    CREATE TABLE orders (id int PRIMARY KEY, customer int REFERENCES customer, shop int REFERENCES shop,
        code uuid UNIQUE DEFAULT gen_random_uuid());
    CREATE INDEX ON orders (customer);
    CREATE TABLE line (orders int REFERENCES orders ON DELETE CASCADE, n int, item int REFERENCES item, PRIMARY KEY (orders, n));
    CREATE TABLE note (id int PRIMARY KEY, item int, kind text);
    CREATE TABLE audit (id int PRIMARY KEY, price int);
    CREATE TABLE stock (id int PRIMARY KEY, n int, changes int DEFAULT 0);
    CREATE TABLE address (id int PRIMARY KEY, email text UNIQUE);
    CREATE TABLE mail (id int PRIMARY KEY, email text REFERENCES address (email));
    CREATE TABLE event (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), note int);
    CREATE FUNCTION log_note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF NEW.kind = 'random' THEN
            INSERT INTO event (note) VALUES (NEW.id);
        ELSIF NEW.kind = 'lookup' THEN
            PERFORM price FROM item WHERE id = NEW.item;
        ELSE
            RAISE NOTICE 'note %', NEW.id;
            INSERT INTO audit VALUES (NEW.id, 0);
            IF NEW.kind = 'fails' AND NEW.id = 58 THEN RAISE 'too late'; END IF;
        END IF;
        RETURN NEW;
    END $$;
    CREATE FUNCTION count_change() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changes := OLD.changes + 1; RETURN NEW; END $$;
    CREATE FUNCTION add_lines(o int, items int[]) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        FOR i IN 1..cardinality(items) LOOP INSERT INTO line VALUES (o, 10 + i, items[i]); END LOOP;
    END $$;
    CREATE FUNCTION price_of(i int) RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN
        RETURN (SELECT price FROM item WHERE id = i);
    END $$;
    INSERT INTO shop SELECT generate_series(1, 5);
    INSERT INTO customer SELECT g, g % 5 + 1, g || '@example.org' FROM generate_series(1, 100) g;
    INSERT INTO address SELECT id, email FROM customer;
    INSERT INTO item SELECT g, g FROM generate_series(1, 100) g;
    INSERT INTO orders SELECT g, g, 1 FROM generate_series(1, 40) g;
    INSERT INTO line SELECT o, n, o + n FROM generate_series(1, 40) o, generate_series(1, 2) n;
    INSERT INTO note SELECT g, 101 - g FROM generate_series(1, 60) g;
    INSERT INTO audit VALUES (55, 0);
    INSERT INTO stock SELECT g, 0 FROM generate_series(1, 40) g;
    CREATE TRIGGER log_note AFTER UPDATE ON note FOR EACH ROW EXECUTE FUNCTION log_note();
    CREATE TRIGGER count_change BEFORE UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION count_change();
    ALTER TABLE event SPLIT AT VALUES ('00000000-0000-0000-0000-000000000000');
""" + "".join(f"ALTER TABLE {table} SPLIT AT VALUES (-1);" for table in TABLES)
NOTES = "UPDATE note SET kind = '{}' WHERE id BETWEEN 1 AND 20"
CUSTOMERS = "INSERT INTO customer SELECT 1000 + g, g % 5 + 1, g || '@example.org' FROM generate_series(91, 110) g"

# The name, the most round trips before the commit under SERIALIZABLE and under READ COMMITTED, and the statements.
WRITES = [
    ("two foreign keys and a unique key", 1, 1, ["INSERT INTO orders VALUES (500, 7, 2)"]),
    ("20 rows with foreign keys", 1, 1, ["INSERT INTO orders SELECT 500 + g, g, g % 5 + 1 FROM generate_series(1, 20) g"]),
    ("a foreign key to a unique column", 2, 2, ["INSERT INTO mail VALUES (1, '7@example.org')"]),
    ("a loop with such keys", 2, 2, ["DO $$ BEGIN FOR i IN 1..20 LOOP INSERT INTO mail VALUES (i, i || '@example.org'); END LOOP; END $$"]),
    ("a random key", 0, 0, ["INSERT INTO event (note) VALUES (1)"]),
    ("order with three lines", 4, 4, ["INSERT INTO orders VALUES (500, 7, 2)",
                                      *(f"INSERT INTO line VALUES (500, {n}, {n})" for n in (1, 2, 3))]),
    ("a parent is asked for once", 2, 3, ["INSERT INTO orders VALUES (500, 7, 2)", "UPDATE orders SET customer = 7 WHERE id = 1"]),
    ("upsert", 1, 1, ["INSERT INTO item SELECT g, 1 FROM generate_series(91, 110) g ON CONFLICT (id) DO UPDATE SET price = 0"]),
    ("the same key twice", 1, 1, ["INSERT INTO item SELECT g / 2, g FROM generate_series(190, 210) g ON CONFLICT DO NOTHING"]),
    ("upsert by an index", 3, 3, [f"{CUSTOMERS} ON CONFLICT (email) DO UPDATE SET visits = customer.visits + 1"]),
    ("do nothing with two arbiters", 3, 3, [f"{CUSTOMERS} ON CONFLICT DO NOTHING"]),
    ("upsert with a trigger", 1, 1, ["INSERT INTO stock SELECT g, 1 FROM generate_series(31, 50) g ON CONFLICT (id) DO UPDATE SET n = 2"]),
    ("merge with a trigger", 3, 3, ["MERGE INTO stock USING generate_series(31, 50) g ON id = g "
                                    "WHEN MATCHED THEN UPDATE SET n = 2 WHEN NOT MATCHED THEN INSERT VALUES (g, 1)"]),
    ("trigger with a random key", 1, 2, [NOTES.format("random")]),
    ("trigger with another key", 2, 3, [NOTES.format("audit")]),
    ("trigger with a lookup", 3, 4, [NOTES.format("lookup")]),
    ("loop", 1, 1, ["SELECT add_lines(7, ARRAY(SELECT generate_series(1, 20)))"]),
    ("cascade", 2, 3, ["DELETE FROM orders WHERE id = 7"]),
    ("20 cascades", 2, 4, ["DELETE FROM orders WHERE id BETWEEN 1 AND 20"]),
    ("20 rows without references", 2, 3, ["DELETE FROM customer WHERE id BETWEEN 61 AND 80"]),
]
FAILURES = [
    "INSERT INTO orders VALUES (7, 999, 999)",
    "INSERT INTO orders VALUES (500, 1, 999), (501, 999, 1)",
    "INSERT INTO orders VALUES (500, 1, 1), (500, 2, 1), (7, 3, 1)",
    "INSERT INTO orders VALUES (7, 1, 1) RETURNING 1 / (id - 7)",
    "INSERT INTO item VALUES (1, 1), (200, 1), (1, 2) ON CONFLICT (id) DO UPDATE SET price = 0",
    "INSERT INTO item VALUES (200, 1), (1, 1), (200, 2) ON CONFLICT (id) DO UPDATE SET price = 0",
    "INSERT INTO customer VALUES (500, 1, 'a'), (501, 9, 'b'), (502, 1, '7@example.org') ON CONFLICT (id) DO NOTHING",
    "UPDATE customer SET email = '7@example.org', shop = 9 WHERE id = 8",
    "UPDATE note SET kind = 'audit' WHERE id > 50",
    "UPDATE note SET kind = 'fails' WHERE id > 50",
    "UPDATE note SET kind = 'fails' WHERE id > 55",
    "SELECT add_lines(7, '{1, 2, 999, 998, 3}')",
    "INSERT INTO mail VALUES (1, '7@example.org'), (2, 'nobody'), (3, '8@example.org')",
    "DELETE FROM customer WHERE id BETWEEN 38 AND 50",
    "DO $$ BEGIN INSERT INTO line VALUES (1, 9, 300); INSERT INTO item VALUES (300, 1); END $$",
    "DO $$ BEGIN INSERT INTO item VALUES (1, 1); DELETE FROM item WHERE id = 1; END $$",
    "DO $$ BEGIN INSERT INTO item VALUES (1, 1); BEGIN PERFORM 1; EXCEPTION WHEN OTHERS THEN NULL; END; END $$",
    "DO $$ BEGIN INSERT INTO item VALUES (1, 1); PERFORM pg_advisory_lock(7); END $$",
    "DO $$ BEGIN INSERT INTO item VALUES (1, 1); COMMIT; END $$",
    "DO $$ BEGIN INSERT INTO item VALUES (1, 1); ROLLBACK; END $$",
    """DO $$ DECLARE n int := 0; BEGIN
        FOR i IN 53..57 LOOP INSERT INTO audit VALUES (i, 0); n := n + 1; END LOOP;
    EXCEPTION WHEN unique_violation THEN RAISE 'after % rows', n; END $$""",
]
LEVELS = ["RESET isolation_levels", "SET isolation_levels = 'postgresql'"]


@pytest.fixture(scope="module")
def store(trio):
    psql(trio[0].url(), "-c", "CREATE DATABASE store")
    psql(trio[0].url("store"), stdin=SCHEMA)
    # The second node learns who leads the ranges.
    psql(trio[1].url("store"), stdin="".join(f"SELECT count(*) FROM {table};" for table in [*TABLES, "event"]))
    yield [node.url("store") for node in trio]
    psql(trio[0].url(), "-c", "DROP DATABASE store")


@pytest.fixture(params=LEVELS, ids=["serializable", "read_committed"])
def level(request):
    return request.param


def session_at(url, level):
    session = psycopg.connect(url, autocommit=True)
    session.execute(level)
    return session


@pytest.fixture
def near(store, level):
    with session_at(store[0], level) as session:
        yield session


@pytest.fixture
def far(store, level):
    with session_at(store[1], level) as session:
        yield session


def counted(session, statements):
    (before,) = session.execute("SELECT holdfast_round_trips()").fetchone()
    for statement in statements:
        session.execute(statement)
    return session.execute("SELECT holdfast_round_trips()").fetchone()[0] - before


def least(count, enough):
    """The least of a few counts. The first runs may have to renew the lease on the catalog."""
    counts = [count()]
    while len(counts) < 6 and min(counts) > enough:
        counts.append(count())
    return min(counts)


def test_writes_need_no_round_trip_for_each_row(far, level):
    def count(statements):
        with far.transaction(force_rollback=True):
            return counted(far, statements)

    wrong = {}
    for name, *limits, statements in WRITES:
        most = limits[LEVELS.index(level)]
        if (found := least(lambda statements=statements: count(statements), most)) > most:
            wrong[name] = found
    assert wrong == {}


def test_large_rows_are_not_kept_for_their_checks(far):
    loop = "DO $$ BEGIN FOR i IN 1..10 LOOP INSERT INTO note VALUES (1000 + i, 0, repeat('x', 100000)); END LOOP; END $$"
    with far.transaction(force_rollback=True):
        assert counted(far, [loop]) >= 10


def test_a_commit_with_reads_in_other_ranges_is_one_call(near, far):
    def count(statements):
        found = counted(far, ["BEGIN", *statements, "COMMIT"])
        assert near.execute("DELETE FROM orders WHERE id = 600").rowcount == 1
        return found

    order = "INSERT INTO orders VALUES (600, 7, 2)"
    assert least(lambda: count([order]), 2) == 2
    assert least(lambda: count([order, "INSERT INTO line VALUES (600, 1, 1)"]), 3) == 3


def test_the_rows_are_those_of_the_leading_node(near, far):
    columns = {"orders": "id, customer, shop", "event": "note"}
    tables = [f"ARRAY(SELECT ({columns.get(table, 't')})::text FROM {table} t ORDER BY 1)" for table in [*TABLES, "event"]]

    def rows(session):
        with session.transaction(force_rollback=True):
            changed = []
            # The others insert the same keys as one of these.
            for name, *_, statements in WRITES[3:]:
                if name != "a parent is asked for once":
                    changed += [session.execute(statement).rowcount for statement in statements]
            return changed, session.execute(f"SELECT {', '.join(tables)}").fetchone()

    assert rows(far) == rows(near)


def test_errors_and_notices_are_those_of_the_leading_node(near, far):
    def failure(session, statement):
        notices = []

        def note(notice):
            notices.append(notice.message_primary)

        session.add_notice_handler(note)
        with pytest.raises(psycopg.Error) as raised:
            session.execute(statement)
        session.remove_notice_handler(note)
        found = raised.value.diag
        return found.sqlstate, found.message_primary, found.message_detail, found.context, notices

    for statement in FAILURES:
        assert failure(far, statement) == failure(near, statement), statement
    assert far.execute("SELECT pg_advisory_unlock(7), (SELECT count(*) FROM audit)").fetchone() == (False, 1)


def test_a_failed_check_is_an_error_of_its_own_statement(far):
    with far.transaction(force_rollback=True):
        far.execute("INSERT INTO orders VALUES (500, 1, 1)")
        with pytest.raises(errors.UniqueViolation), far.transaction():
            far.execute("UPDATE note SET kind = 'audit' WHERE id > 50")
        with far.transaction(force_rollback=True):
            far.execute("INSERT INTO item VALUES (300, 1)")
            far.execute("INSERT INTO line VALUES (500, 1, 300)")
        with pytest.raises(errors.ForeignKeyViolation), far.transaction():
            far.execute("INSERT INTO line VALUES (500, 1, 300)")
        assert far.execute("SELECT count(*) FROM audit").fetchone() == (1,)


def test_a_waiting_upsert_holds_no_later_row(store, near, far):
    upsert = "INSERT INTO stock SELECT g, 0 FROM generate_series(20, 1, -1) g ON CONFLICT (id) DO UPDATE SET n = stock.n + 1"
    with ThreadPoolExecutor(1) as pool:
        with near.transaction():
            near.execute("UPDATE stock SET n = 10 WHERE id = 12")
            waiting = pool.submit(far.execute, upsert)
            await_waiter(store[0])
            assert near.execute("SELECT id FROM stock WHERE id IN (1, 11) FOR UPDATE NOWAIT").rowcount == 2
        assert waiting.result().rowcount == 20
    assert near.execute("SELECT sum(n) FROM stock").fetchone() == (30,)
    near.execute("UPDATE stock SET n = 0 WHERE n > 0")


def test_postponed_checks_wait_for_other_writers(store, near, far):
    near.execute("INSERT INTO item VALUES (400, 1)")
    for first, second, error in [
        ("INSERT INTO audit VALUES (9, 0)", NOTES.format("audit"), errors.UniqueViolation),
        ("DELETE FROM item WHERE id = 400", "SELECT add_lines(7, '{1, 2, 400, 3}')", errors.ForeignKeyViolation),
    ]:
        with ThreadPoolExecutor(1) as pool:
            with near.transaction():
                near.execute(first)
                waiting = pool.submit(far.execute, second)
                await_waiter(store[0])
            assert isinstance(waiting.exception(), error)
    assert near.execute("DELETE FROM audit WHERE id <> 55").rowcount == 1


@pytest.mark.parametrize("read", ["SELECT price INTO p FROM item WHERE id = 1", "p := price_of(1)"])
def test_a_key_serves_as_a_mutex_for_the_reads_after_its_insert(store, near, far, read):
    increment = f"""DO $$ DECLARE p int; BEGIN
        INSERT INTO audit VALUES (7, 0);
        {read};
        UPDATE item SET price = p + 1 WHERE id = 1;
        DELETE FROM audit WHERE id = 7;
    END $$"""
    with ThreadPoolExecutor(1) as pool:
        with near.transaction():
            near.execute(increment)
            waiting = pool.submit(far.execute, increment)
            await_waiter(store[0])
        waiting.result()
    (price,) = near.execute("SELECT price FROM item WHERE id = 1").fetchone()
    near.execute("UPDATE item SET price = 1 WHERE id = 1")
    assert price == 3


def test_concurrent_upserts_lose_nothing(store, level, near):
    upsert = "INSERT INTO audit SELECT g, 1 FROM generate_series(%s::int, 119) g ON CONFLICT (id) DO UPDATE SET price = audit.price + 1"

    def write(url, first):
        with session_at(url, level) as session:
            for _ in range(5):
                session.execute(upsert, (first,))

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(write, [store[1], store[2], store[1]], [100, 105, 110]))
    prices = [price for (price,) in near.execute("DELETE FROM audit WHERE id >= 100 RETURNING price")]
    assert sorted(prices) == [5] * 5 + [10] * 5 + [15] * 10
