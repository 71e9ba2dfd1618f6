"""Loops of PL/pgSQL, the upserts of routines, and changes that a client's SELECT calls, through a node that leads nothing:
their round trips, their results, and the locks that they hold (W8 to W10 in docs/internals/invariants.md)."""

import random
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from compare import routines
from harness import eventually
from harness.far import LEVELS, await_waiter, database_of, session_at

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

SCHEMA = """
    CREATE TABLE item (id int PRIMARY KEY, price int);
    CREATE TABLE total (item int PRIMARY KEY, amount int);
    CREATE TABLE named (id serial PRIMARY KEY, item int UNIQUE, amount int);
    CREATE TABLE sale (id int PRIMARY KEY, item int, kind text);
    CREATE TABLE log (id serial PRIMARY KEY, item int);
    -- A value in order costs a round trip.
    ALTER SEQUENCE log_id_seq CACHE 32;
    ALTER SEQUENCE named_id_seq CACHE 32;
    CREATE TABLE done (id int PRIMARY KEY);
    INSERT INTO item SELECT g, g FROM generate_series(1, 100) g;
    INSERT INTO total SELECT g, g FROM generate_series(1, 100) g;
    INSERT INTO named (item, amount) SELECT g, g FROM generate_series(1, 100) g;
    CREATE FUNCTION add(i int) RETURNS int LANGUAGE sql AS
        'INSERT INTO total VALUES (i, 1) ON CONFLICT (item) DO UPDATE SET amount = total.amount + 1 RETURNING amount';
    CREATE FUNCTION take(i int) RETURNS int LANGUAGE plpgsql AS $$ DECLARE now int; BEGIN
        UPDATE item SET price = price - 1 WHERE id = i RETURNING price INTO now;
        INSERT INTO log (item) VALUES (i);
        RETURN now;
    END $$;
    CREATE FUNCTION note(i int) RETURNS int LANGUAGE sql AS 'INSERT INTO item VALUES (i, 0) RETURNING id';
    CREATE FUNCTION price_of(i int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT price FROM item WHERE id = i); END $$;
    CREATE FUNCTION count_sale() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        CASE NEW.kind
        WHEN 'update' THEN INSERT INTO total VALUES (NEW.item, 1) ON CONFLICT (item) DO UPDATE SET amount = total.amount + 1;
        WHEN 'nothing' THEN INSERT INTO total VALUES (NEW.item, 1) ON CONFLICT DO NOTHING;
        WHEN 'named' THEN INSERT INTO named (item, amount) VALUES (NEW.item, 1) ON CONFLICT (item) DO UPDATE SET amount = named.amount + 1;
        WHEN 'named once' THEN INSERT INTO named (item, amount) VALUES (NEW.item, 1) ON CONFLICT (item) DO NOTHING;
        END CASE;
        RETURN NULL;
    END $$;
    CREATE TRIGGER count_sale AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION count_sale();
"""
CONTENTS = """SELECT (SELECT sum(id * price) FROM item), (SELECT sum(item * amount) FROM total),
    (SELECT sum(item * amount) FROM named), (SELECT sum(item) FROM log)"""
SIXTY = "FROM generate_series(1, 60) g"
UPDATE = "UPDATE item SET price = price + 1 WHERE id = i;"
# Fifteen keys exist, ten are new, and each comes two or three times.
SALES = f"INSERT INTO sale SELECT 1000 + g, 86 + g % 25, '{{}}' {SIXTY}"


def block(body, over="FOR i IN 1..60"):
    return f"DO $$ DECLARE r record; i int; s int := 0; BEGIN {over} LOOP {body} END LOOP; INSERT INTO log (item) VALUES (s); END $$"


ROWS = "FOR r IN SELECT id, 101 - id AS other FROM item WHERE id <= 60 ORDER BY id"
ROUND_TRIPS_MAX = 8
STATEMENTS = [
    *(SALES.format(kind) for kind in ["update", "nothing", "named", "named once"]),
    block("s := s + (SELECT amount FROM total WHERE item = r.other);", ROWS),
    block("UPDATE total SET amount = amount + r.id WHERE item = r.other;", ROWS),
    block("DELETE FROM total WHERE item = r.other;", ROWS),
    block("s := s + add(r.other);", ROWS),
    block("INSERT INTO total VALUES (r.other + 30, 1) ON CONFLICT (item) DO UPDATE SET amount = 0;", ROWS),
    block(f"{UPDATE} INSERT INTO log (item) VALUES (i);"),
    block(f"INSERT INTO done VALUES (i); {UPDATE}"),
    block("INSERT INTO log (item) VALUES (i); PERFORM add(i);"),
    block(UPDATE, "FOREACH i IN ARRAY ARRAY(SELECT generate_series(1, 90, 2))"),
    block(f"{UPDATE} EXIT WHEN i = 40;"),
    block("INSERT INTO sale VALUES (i, i, 'update');"),
    f"SELECT take(g) {SIXTY}",
    "SELECT note(g) FROM generate_series(101, 160) g",
    f"SELECT add(86 + g % 25) {SIXTY}",
    f"SELECT g {SIXTY} WHERE price_of(100 - g) % 2 = 0",
]


@pytest.fixture(scope="module")
def shop(trio):
    with database_of(trio, "loops", SCHEMA + ";".join(routines.SET_UP)) as urls:
        yield urls


def run(session, *statements):
    """The round trips of the first statement, and the rows of all or the error."""
    try:
        with session.transaction(force_rollback=True):
            (before,) = session.execute("SELECT holdfast_round_trips()").fetchone()
            cursors = [session.execute(statements[0])]
            (after,) = session.execute("SELECT holdfast_round_trips()").fetchone()
            cursors += [session.execute(statement) for statement in statements[1:]]
            return after - before, [sorted(it.fetchall(), key=repr) for it in cursors if it.description]
    except psycopg.Error as error:
        return 0, error.sqlstate


@pytest.fixture(scope="module")
def results(shop):
    """Those of STATEMENTS at the node that leads."""
    with session_at(shop[0]) as near:
        return [run(near, statement, CONTENTS)[1] for statement in STATEMENTS]


@pytest.mark.parametrize("level", LEVELS)
def test_no_round_trip_is_needed_for_each_row(shop, results, level):
    wrong = {}
    with session_at(shop[1], level) as far:
        for statement, expected in zip(STATEMENTS, results, strict=True):
            # The first runs find the ranges, and some draw a block of a sequence.
            for _ in range(8):
                count, rows = run(far, statement, CONTENTS)
                assert isinstance(rows, list) and rows == expected, statement
                if count <= ROUND_TRIPS_MAX:
                    break
            else:
                wrong[statement] = count
    assert wrong == {}


@pytest.mark.parametrize("level", LEVELS)
def test_random_routines_give_the_results_of_the_node_that_leads(shop, level):
    with session_at(shop[0], level) as near, session_at(shop[1], level) as far:
        for seed in range(4):
            statements = [str(it) for it in routines.Routines(random.Random(f"{level}{seed}")).transaction()]
            assert run(far, *statements)[1] == run(near, *statements)[1], statements


def free_keys(url):
    """How many of the keys 91 to 110 another transaction can upsert without a wait. Half of them have rows."""
    with session_at(url) as other:
        other.execute("SET lock_timeout = 1")
        return sum(run(other, f"SELECT add({key})")[1] != "55P03" for key in range(91, 111))


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("statement", [
    block("PERFORM add(i); EXIT WHEN i = 103;", "FOR i IN 91..110"),
    "SELECT add(g) FROM generate_series(91, 110) g LIMIT 13",
], ids=["exit", "limit"])
def test_only_the_keys_that_were_reached_stay_locked(shop, level, statement):
    with session_at(shop[1], level) as far:
        eventually(lambda: run(far, statement)[0] < 10)
        with far.transaction(force_rollback=True):
            far.execute(statement)
            assert free_keys(shop[0]) == 7


def test_a_loop_that_waits_holds_no_keys_of_later_rounds_and_then_sees_the_commit(shop):
    loop = block("IF i = 95 THEN PERFORM pg_advisory_xact_lock(7); END IF; PERFORM add(i); s := s + price_of(i - 90);", "FOR i IN 91..110")
    with session_at(shop[0]) as near, session_at(shop[1]) as far, ThreadPoolExecutor(1) as pool:
        run(far, loop)
        with near.transaction():
            near.execute("SELECT pg_advisory_xact_lock(7); UPDATE item SET price = 0")
            waiting = pool.submit(run, far, loop, "SELECT item FROM log")
            await_waiter(shop[0])
            assert free_keys(shop[0]) == 16
        assert waiting.result()[1] == [[(1 + 2 + 3 + 4,)]]
        near.execute("UPDATE item SET price = id")


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("key", ["2 * i", "s"], ids=["guessed", "computed"])
def test_a_round_waits_for_its_key_before_it_locks_its_row(shop, level, key):
    loop = block(f"s := 2 * i; INSERT INTO done VALUES ({key}); PERFORM add(i);", "FOR i IN 91..110")
    with session_at(shop[0]) as near, session_at(shop[1], level) as far, ThreadPoolExecutor(1) as pool:
        run(far, loop)
        with near.transaction(force_rollback=True):
            near.execute("INSERT INTO done VALUES (2 * 92)")
            waiting = pool.submit(run, far, loop, "SELECT count(*) FROM done")
            await_waiter(shop[0])
            assert free_keys(shop[0]) == 19
        assert waiting.result()[1] == [[(20,)]]


def test_a_round_can_poll_for_a_transaction_that_needs_a_later_row(shop):
    poll = "IF i = 2 THEN PERFORM nextval('polls'); WHILE price_of(10) > 0 LOOP END LOOP; END IF;"
    with session_at(shop[0]) as near, session_at(shop[1]) as far, ThreadPoolExecutor(1) as pool:
        near.execute("CREATE SEQUENCE polls")
        far.execute(f"SET statement_timeout = '60s'; {CONTENTS}")
        waiting = pool.submit(run, far, block(f"{poll} {UPDATE}"), "SELECT price FROM item WHERE id = 10")
        eventually(lambda: near.execute("SELECT is_called FROM polls").fetchone()[0])
        near.execute("UPDATE item SET price = 0 WHERE id = 10")
        assert waiting.result()[1] == [[(1,)]]
        near.execute("UPDATE item SET price = id")


def test_an_upsert_waits_for_a_new_row_in_its_turn(shop):
    with session_at(shop[0]) as near, session_at(shop[1]) as far, ThreadPoolExecutor(1) as pool:
        with near.transaction():
            near.execute("INSERT INTO total VALUES (105, 50)")
            waiting = pool.submit(run, far, "SELECT add(g) FROM generate_series(101, 110) g")
            await_waiter(shop[0])
            # The waiter has not got to this key, so this is no deadlock.
            near.execute("INSERT INTO total VALUES (108, 80)")
        assert waiting.result()[1] == [[(1,)] * 8 + [(51,), (81,)]]
        near.execute("DELETE FROM total WHERE item > 100")


@pytest.mark.parametrize("level", LEVELS)
def test_a_loop_goes_on_after_commit_and_rollback(shop, level):
    ends = "IF i = 40 THEN ROLLBACK; ELSIF i % 20 = 0 THEN COMMIT; END IF;"
    with session_at(shop[1], level) as far:
        far.execute(CONTENTS)
        (before,) = far.execute("SELECT holdfast_round_trips()").fetchone()
        far.execute(f"DO $$ BEGIN FOR i IN 1..100 LOOP {UPDATE} {ends} END LOOP; END $$")
        assert far.execute("SELECT holdfast_round_trips()").fetchone()[0] - before < 70
        changed = far.execute("UPDATE item SET price = id WHERE price = id + 1 RETURNING id").fetchall()
        assert sorted(changed) == [(i,) for i in range(1, 101) if not 20 < i <= 40]


def test_a_cursor_changes_only_the_rows_that_it_has_fetched(shop):
    with session_at(shop[1]) as far, far.transaction(force_rollback=True):
        far.execute(CONTENTS)
        far.execute("DECLARE sums NO SCROLL CURSOR FOR SELECT add(g) FROM generate_series(91, 110) g")
        assert far.execute("FETCH 3 sums").fetchall() == [(92,), (93,), (94,)]
        assert free_keys(shop[0]) == 17
