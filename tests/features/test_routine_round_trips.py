"""Functions and triggers that run for each row, through a node that leads nothing: their round trips, and what they see
of other transactions (W8, W9 in docs/internals/invariants.md)."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import asyncpg
import pytest

from harness import eventually, psql
from harness.far import await_waiter, database_of, session_at, start_trio

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

SCHEMA = """
    CREATE TABLE item (id int PRIMARY KEY, price int);
    CREATE TABLE offer (id int PRIMARY KEY, item int, price int);
    CREATE INDEX ON offer (item);
    CREATE TABLE basket (id int PRIMARY KEY, is_closed bool DEFAULT false);
    CREATE TABLE line (id int PRIMARY KEY, item int, price int);
    CREATE TABLE entry (id int PRIMARY KEY, basket int REFERENCES basket);
    CREATE TABLE gate (id int PRIMARY KEY);
    INSERT INTO item SELECT g, g FROM generate_series(1, 100) g;
    INSERT INTO offer SELECT g, g % 100 + 1, g FROM generate_series(1, 3000) g;
    INSERT INTO basket SELECT generate_series(1, 100);
    INSERT INTO gate VALUES (1);
    CREATE FUNCTION price_of(i int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT price FROM item WHERE id = i); END $$;
    CREATE FUNCTION best_offer(i int) RETURNS int STABLE LANGUAGE plpgsql AS $$ DECLARE best int; BEGIN
        SELECT min(price) INTO best FROM offer WHERE item = i;
        RETURN best;
    END $$;
    CREATE FUNCTION saving(i int) RETURNS int LANGUAGE sql AS
        'SELECT i.price - o.price FROM item i JOIN offer o ON o.id = i.price WHERE i.id = $1';
    CREATE FUNCTION price_after(i int, waits text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
        IF i = 10 AND waits = 'row' THEN PERFORM FROM gate FOR UPDATE;
        ELSIF i = 10 AND waits = 'advisory' THEN PERFORM pg_advisory_xact_lock(7);
        ELSIF i = 10 AND waits = 'table' THEN LOCK TABLE gate;
        ELSIF i = 10 AND waits = 'weak' THEN PERFORM FROM gate;
        ELSIF i = 10 AND waits = 'key' THEN INSERT INTO gate VALUES (2); DELETE FROM gate WHERE id = 2;
        END IF;
        RETURN price_of(i);
    END $$;
    CREATE SEQUENCE ticket;
    CREATE FUNCTION snapshot_after(i int, looks text) RETURNS numeric LANGUAGE plpgsql AS $$ BEGIN
        IF looks = 'clock' THEN PERFORM clock_timestamp();
        ELSIF looks = 'uuid' THEN PERFORM uuidv7();
        ELSIF looks = 'sequence' THEN PERFORM nextval('ticket');
        ELSIF looks = 'name' THEN PERFORM set_config('application_name', i::text, true);
        ELSIF looks = 'queue' THEN PERFORM pg_notification_queue_usage();
        ELSIF looks = 'history' THEN PERFORM FROM holdfast_event_history WHERE recorded_at > now();
        ELSIF looks = 'sessions' THEN PERFORM FROM pg_stat_activity WHERE state = 'active';
        END IF;
        RETURN (SELECT cluster_logical_timestamp() FROM item WHERE id = i AND price > 0);
    END $$;
    CREATE FUNCTION take_timed(i int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
        UPDATE item SET price = price - 1 WHERE id = i;
        INSERT INTO gate SELECT -i WHERE clock_timestamp() >= now();
        RETURN i;
    END $$;
    CREATE FUNCTION set_price() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        SELECT price INTO NEW.price FROM item WHERE id = NEW.item;
        RETURN NEW;
    END $$;
    CREATE TRIGGER set_price BEFORE INSERT ON line FOR EACH ROW EXECUTE FUNCTION set_price();
    CREATE FUNCTION is_open() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF (SELECT is_closed FROM basket WHERE id = NEW.basket) THEN RAISE 'basket % is closed', NEW.basket; END IF;
        RETURN NULL;
    END $$;
    CREATE TRIGGER is_open AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION is_open();
    CREATE TABLE sale (id int PRIMARY KEY, item int, basket int REFERENCES basket, amount int);
    CREATE TABLE sale_log (id serial PRIMARY KEY, item int);
    -- A value in order costs a round trip.
    ALTER SEQUENCE sale_log_id_seq CACHE 32;
    CREATE FUNCTION count_sale() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        IF NEW.amount = -1 THEN PERFORM pg_advisory_xact_lock(7);
        ELSIF NEW.amount = -2 THEN PERFORM FROM gate FOR UPDATE;
        ELSIF NEW.amount = -3 THEN PERFORM FROM gate;
        ELSIF NEW.amount > 0 THEN
            UPDATE item SET price = price + NEW.amount WHERE id = NEW.item;
            INSERT INTO sale_log (item) VALUES (NEW.item);
        END IF;
        RETURN NULL;
    END $$;
    CREATE TRIGGER count_sale AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION count_sale();
    CREATE FUNCTION hold_odd(i int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        IF i % 2 = 1 THEN PERFORM FROM item WHERE id = i FOR UPDATE; END IF;
    END $$;
    CREATE FUNCTION take(i int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE old int; BEGIN
        SELECT price INTO old FROM item WHERE id = i FOR UPDATE;
        UPDATE item SET price = old - 1 WHERE id = i;
        DELETE FROM offer WHERE id = i;
        RETURN old;
    END $$;
    ANALYZE;
"""
SIXTY = "FROM generate_series(1, 60) g"
LEVELS = ["default", "REPEATABLE READ", "READ COMMITTED"]
PRICES = "SELECT sum(id * price) FROM item"
# The name, the most round trips, and the statement.
STATEMENTS = [
    ("volatile function", 2, f"SELECT price_of(g) {SIXTY}"),
    ("stable function with an index", 2, f"SELECT best_offer(g) {SIXTY}"),
    ("join in a function", 4, f"SELECT saving(g) {SIXTY}"),
    ("condition", 2, f"SELECT g {SIXTY} WHERE price_of(g) % 2 = 0"),
    ("rows for INSERT", 4, f"INSERT INTO offer SELECT 5000 + g, 1, price_of(g) {SIXTY}"),
    ("values for UPDATE", 4, "UPDATE offer SET price = price_of(item) WHERE id < 60"),
    ("BEFORE trigger", 4, f"INSERT INTO line SELECT 1000 + g, g {SIXTY} RETURNING price"),
    ("AFTER trigger beside a foreign key", 5, f"INSERT INTO entry SELECT 1000 + g, g {SIXTY} RETURNING id"),
    ("updates in a trigger", 7, f"INSERT INTO sale SELECT 1000 + g, 1 + g % 25, 30 + g, 500 {SIXTY}; {PRICES}"),
    ("updates for some rows", 10, f"INSERT INTO sale SELECT 1000 + g, g, NULL, g % 2 * 500 {SIXTY}; {PRICES}"),
    ("changes in a function", 9, f"DO $$ BEGIN PERFORM take(g) {SIXTY}; END $$; {PRICES}"),
    ("changes beside the clock", 9, f"DO $$ BEGIN PERFORM take_timed(g) {SIXTY}; END $$; {PRICES}"),
]
HOLDS = {
    "row": "SELECT FROM gate FOR UPDATE",
    "advisory": "SELECT pg_advisory_xact_lock(7)",
    "table": "LOCK TABLE gate",
    "weak": "LOCK TABLE gate",
    "key": "INSERT INTO gate VALUES (2); DELETE FROM gate WHERE id = 2",
}


@pytest.fixture(scope="module")
def shop(trio):
    with database_of(trio, "routines", SCHEMA) as urls:
        yield urls


def after_a_wait(urls, holder, waiter):
    """The future of a statement at the second node that has waited for a transaction at the first."""
    with session_at(urls[0]) as near, session_at(urls[1]) as far, ThreadPoolExecutor(1) as pool:
        far.execute(f"SELECT price_of(g) {SIXTY}")
        with near.transaction():
            near.execute(holder)
            waiting = pool.submit(lambda: far.execute(waiter).fetchall())
            await_waiter(urls[0])
        return waiting


def run(session, statement):
    """The round trips, and the rows or their number."""
    with session.transaction(force_rollback=True):
        (before,) = session.execute("SELECT holdfast_round_trips()").fetchone()
        cursor = session.execute(statement)
        cursor.nextset()
        rows = cursor.fetchall() if cursor.description else cursor.rowcount
        return session.execute("SELECT holdfast_round_trips()").fetchone()[0] - before, rows


def stale_prices(urls, waits):
    holder = f"{HOLDS[waits]}; UPDATE item SET price = -id"
    rows = after_a_wait(urls, holder, f"SELECT price_after(g, '{waits}') {SIXTY}").result()
    psql(urls[0], "-c", "UPDATE item SET price = id")
    return sum(price > 0 for (price,) in rows)


@pytest.mark.parametrize("level", LEVELS)
def test_routines_need_no_round_trip_for_each_row(shop, level):
    wrong = {}
    with session_at(shop[0], level) as near, session_at(shop[1], level) as far:
        for name, most, statement in STATEMENTS:
            # The first runs find the ranges, and some draw a block of a sequence.
            for _ in range(8):
                count, rows = run(far, statement)
                if count <= most:
                    break
            assert rows == run(near, statement)[1], name
            if count > most:
                wrong[name] = count
    assert wrong == {}


# Sixty calls need more than seven keys, and one call of `take` locks two rows.
@pytest.mark.parametrize("pin", ["read_ahead.locked_keys=7", "read_ahead.locks_of_row=1"])
def test_routines_with_too_many_locks_to_take_ahead_give_the_same_results(cluster, pin):
    urls = start_trio(cluster, SCHEMA, pin=pin)
    for level in ["default", "READ COMMITTED"]:
        with session_at(urls[0], level) as near, session_at(urls[1], level) as far:
            for name, _, statement in STATEMENTS:
                # The first run finds the ranges.
                assert [run(far, statement)[1] for _ in range(2)] == [run(near, statement)[1]] * 2, (level, name)
    # The locks of the earlier transactions are freed in the background.
    eventually(lambda: left_free(urls) == 70)


@pytest.mark.parametrize("waits", HOLDS)
def test_calls_after_a_wait_see_what_the_holder_has_committed(shop, waits):
    assert stale_prices(shop, waits) == 9


@pytest.mark.debug_build
@pytest.mark.parametrize("bug, shows", [
    # A wait that takes a second ends the snapshot too.
    ("SharedSnapshotOutlivesLock", lambda urls: stale_prices(urls, "row") > 9),
    ("UnusedLockAheadStays", lambda urls: left_free(urls) < 70),
], ids=["snapshot", "lock"])
def test_a_planted_bug_is_found(cluster, bug, shows):
    urls = start_trio(cluster, SCHEMA, bug=bug)
    eventually(lambda: shows(urls))


def free_items(url):
    return int(psql(url, "-c", "SELECT count(*) FROM (SELECT FROM item FOR UPDATE SKIP LOCKED) free"))


@pytest.mark.parametrize("amount, holder", [(-1, HOLDS["advisory"]), (-2, HOLDS["row"]), (-3, HOLDS["table"])])
def test_a_trigger_that_waits_holds_no_rows_of_later_calls(shop, amount, holder):
    with session_at(shop[0]) as near, session_at(shop[1]) as far, ThreadPoolExecutor(1) as pool, far.transaction(force_rollback=True):
        far.execute(PRICES)
        with near.transaction():
            near.execute(holder)
            waiting = pool.submit(far.execute, f"INSERT INTO sale SELECT -g, g, NULL, CASE g WHEN 10 THEN {amount} ELSE 500 END {SIXTY}")
            await_waiter(shop[0])
            assert free_items(shop[0]) == 100 - 9
        assert waiting.result().rowcount == 60


def test_a_trigger_waits_for_a_held_row_in_its_turn(shop):
    holder = "UPDATE item SET price = price + 1 WHERE id = 30"
    after_a_wait(shop, holder, f"INSERT INTO sale SELECT -g, g, NULL, 500 {SIXTY} RETURNING id").result()
    assert psql(shop[0], "-c", "SELECT sum(price - id) FROM item").strip() == "30001"
    psql(shop[0], "-c", "UPDATE item SET price = id; DELETE FROM sale")


@pytest.mark.parametrize("level", LEVELS)
def test_a_function_that_only_locks_some_rows_commits(shop, level):
    with session_at(shop[1], level) as far, far.transaction():
        far.execute(PRICES)
        far.execute(f"DO $$ BEGIN PERFORM hold_odd(g) {SIXTY}; END $$")
        assert free_items(shop[0]) == 70


@pytest.mark.parametrize("level", LEVELS)
def test_a_trigger_locks_its_row_after_the_parent(shop, level):
    with session_at(shop[0]) as near, session_at(shop[1], level) as far, ThreadPoolExecutor(1) as pool, far.transaction(force_rollback=True):
        far.execute(PRICES)
        with near.transaction():
            near.execute("SELECT FROM basket WHERE id = 60 FOR UPDATE")
            waiting = pool.submit(far.execute, f"INSERT INTO sale SELECT -g, g, 30 + g, 500 {SIXTY}")
            await_waiter(shop[0])
            assert free_items(shop[0]) == 100 - 29
        assert waiting.result().rowcount == 60


def left_free(urls):
    with session_at(urls[1]) as far, far.transaction(force_rollback=True):
        far.execute(PRICES)
        far.execute(f"INSERT INTO sale SELECT -g, g, NULL, g % 2 * 500 {SIXTY}")
        return free_items(urls[0])


def test_rows_that_no_trigger_has_changed_stay_free(shop):
    assert left_free(shop) == 70


def test_a_trigger_sees_what_the_check_of_its_row_has_waited_for(shop):
    holder = "SELECT FROM basket WHERE id = 70 FOR UPDATE; UPDATE basket SET is_closed = true WHERE id = 70"
    waiting = after_a_wait(shop, holder, f"INSERT INTO entry SELECT g, g + 20 {SIXTY} RETURNING id")
    assert "basket 70 is closed" in str(waiting.exception())
    psql(shop[0], "-c", "UPDATE basket SET is_closed = false")


def test_a_query_after_the_calls_takes_its_own_snapshot(shop):
    with session_at(shop[1]) as far:
        far.execute(f"""DO $$ DECLARE first text; BEGIN
            PERFORM price_of(g) {SIXTY};
            SELECT cluster_logical_timestamp() INTO first FROM gate;
            ASSERT first <> (SELECT cluster_logical_timestamp()::text FROM gate);
        END $$""")


@pytest.mark.parametrize("looks", ["clock", "uuid", "sequence", "name", "sessions", "queue", "history"])
def test_a_call_that_has_seen_the_present_shares_no_snapshot(shop, looks):
    """Such a call could tell that its query had missed an earlier commit."""
    with session_at(shop[1]) as far:
        far.execute("SET compatibility = 'postgresql-18'")

        def snapshots(looks):
            return far.execute(f"SELECT count(DISTINCT at) FROM (SELECT snapshot_after(g, '{looks}') at {SIXTY} OFFSET 0) s").fetchone()[0]

        eventually(lambda: snapshots("nothing") < 10)
        assert snapshots(looks) == 60


def test_each_fetch_of_a_cursor_calls_with_a_new_snapshot(shop):
    with session_at(shop[0]) as near, session_at(shop[1]) as far, far.transaction():
        far.execute(f"DECLARE prices CURSOR FOR SELECT price_of(g) {SIXTY}")
        assert far.execute("FETCH 3 prices").fetchall() == [(1,), (2,), (3,)]
        near.execute("UPDATE item SET price = 0 WHERE id = 4")
        assert far.execute("FETCH prices").fetchall() == [(0,)]
        near.execute("UPDATE item SET price = 4 WHERE id = 4")


def test_each_execute_of_a_portal_calls_with_a_new_snapshot(shop):
    async def prices(near):
        far = await asyncpg.connect(shop[1])
        await far.execute("SET isolation_levels = 'postgresql'")
        async with far.transaction():
            portal = await far.cursor(f"SELECT price_of(g) {SIXTY}")
            rows = await portal.fetch(3)
            near.execute("UPDATE item SET price = 0 WHERE id = 4")
            rows += await portal.fetch(1)
        await far.close()
        return [price for (price,) in rows]

    with session_at(shop[0]) as near:
        assert asyncio.run(prices(near)) == [1, 2, 3, 0]
        near.execute("UPDATE item SET price = 4 WHERE id = 4")
