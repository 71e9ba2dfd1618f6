"""Temporal keys, exclusion constraints and deferrable keys through a node that leads nothing: the checks of many rows go
out together (W3, W8 in docs/internals/invariants.md)."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness.far import LEVELS, await_waiter, database_of, session_at, start_trio

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

SCHEMA = """
    CREATE EXTENSION btree_gist;
    CREATE TABLE room (id int, open int4range, PRIMARY KEY (id, open WITHOUT OVERLAPS));
    CREATE TABLE stay (id int PRIMARY KEY, room int, nights int4range, FOREIGN KEY (room, PERIOD nights) REFERENCES room (id, PERIOD open));
    CREATE INDEX ON stay (room, nights);
    CREATE TABLE seat (id int PRIMARY KEY, place int UNIQUE DEFERRABLE);
    INSERT INTO room SELECT g, int4range(h, h + 10) FROM generate_series(1, 60) g, generate_series(0, 20, 10) h;
    INSERT INTO stay SELECT g, g, '[2,4)' FROM generate_series(1, 60) g;
    INSERT INTO seat SELECT g, g FROM generate_series(1, 60) g;
    ANALYZE;
"""
SIXTY = "FROM generate_series(1, 60) g"
NEW_ROOMS = f"INSERT INTO room SELECT g, '[40,50)' {SIXTY}"
NEW_STAYS = f"INSERT INTO stay SELECT 100 + g, g, '[5,15)' {SIXTY}"
# The most round trips, and the statement.
STATEMENTS = [
    (4, NEW_ROOMS),
    (4, NEW_STAYS),
    (5, "DELETE FROM room WHERE lower(open) = 20"),
    (8, "UPDATE room SET open = '[0,8)' WHERE lower(open) = 0"),
    (5, "UPDATE seat SET place = 61 - place"),
]
FAILURES = [
    ("23P01", f"INSERT INTO room SELECT g, int4range(89 - g, 90) {SIXTY}"),
    ("23P01", f"INSERT INTO room SELECT least(g, 59), '[40,50)' {SIXTY}"),
    ("23514", f"INSERT INTO room SELECT g, int4range(40 + g, 100) {SIXTY}"),
    ("23503", f"INSERT INTO stay SELECT 100 + g, g, int4range(5, 6 + g) {SIXTY}"),
    ("23503", "DELETE FROM room WHERE lower(open) = 20 OR id = 50"),
    ("23505", "UPDATE seat SET place = least(place + 1, 60)"),
]


@pytest.fixture(scope="module")
def hotel(trio):
    with database_of(trio, "hotel", SCHEMA) as urls:
        yield urls


def outcome(session, statement):
    """The round trips, and the number of rows or the error."""
    try:
        with session.transaction(force_rollback=True):
            (before,) = session.execute("SELECT holdfast_round_trips()").fetchone()
            rows = session.execute(statement).rowcount
            return session.execute("SELECT holdfast_round_trips()").fetchone()[0] - before, rows
    except psycopg.Error as error:
        return 0, (error.sqlstate, error.diag.message_detail)


@pytest.mark.parametrize("level", LEVELS)
def test_checks_need_no_round_trip_for_each_row(hotel, level):
    with session_at(hotel[1], level) as far:
        # The first runs find the ranges.
        found = [(min(outcome(far, statement) for _ in range(3)), most, statement) for most, statement in STATEMENTS]
    assert [it for it in found if it[0][0] > it[1] or it[0][1] != 60] == []


@pytest.mark.parametrize("level", LEVELS)
def test_errors_are_those_of_the_node_that_leads(hotel, level):
    with session_at(hotel[0], level) as near, session_at(hotel[1], level) as far:
        for code, statement in FAILURES:
            expected = outcome(near, statement)[1]
            assert expected[0] == code and outcome(far, statement)[1] == expected, statement


def test_checks_in_several_batches_have_the_same_outcomes(cluster):
    # Sixty rows are eight full batches and a short one.
    urls = start_trio(cluster, SCHEMA, pin="sql.scanning_checks=7")
    for level in LEVELS:
        with session_at(urls[0], level) as near, session_at(urls[1], level) as far:
            for _, statement in STATEMENTS:
                # The first run finds the ranges.
                assert [outcome(far, statement)[1] for _ in range(2)] == [60, 60], (level, statement)
            for code, statement in FAILURES:
                expected = outcome(near, statement)[1]
                assert expected[0] == code and outcome(far, statement)[1] == expected, (level, statement)


@pytest.mark.parametrize("holder, waiter, code, undo", [
    ("INSERT INTO room VALUES (30, '[45,55)')", NEW_ROOMS, "23P01", "DELETE FROM room WHERE lower(open) = 45"),
    ("DELETE FROM room WHERE id = 30 AND lower(open) = 10", NEW_STAYS, "23503", "INSERT INTO room VALUES (30, '[10,20)')"),
    ("INSERT INTO stay VALUES (99, 30, '[21,22)')", STATEMENTS[2][1], "23503", "DELETE FROM stay WHERE id = 99"),
])
def test_a_batch_waits_for_a_rival_and_sees_its_commit(hotel, holder, waiter, code, undo):
    with session_at(hotel[0]) as near, session_at(hotel[1]) as far, ThreadPoolExecutor(1) as pool:
        outcome(far, waiter)
        with near.transaction():
            near.execute(holder)
            waiting = pool.submit(outcome, far, waiter)
            await_waiter(hotel[0])
            if waiter == NEW_ROOMS:
                # The waiter has not got to this room, so this is no deadlock.
                near.execute("INSERT INTO room VALUES (50, '[45,55)')")
        assert waiting.result()[1][0] == code
        near.execute(undo)
