"""Waits and deadlocks whose sessions and locks are at different nodes."""

import contextlib
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import psycopg
import pytest

from harness import eventually, psql

SECONDS = 30


@pytest.fixture(scope="module")
def apart(trio):
    """The URLs of a database whose tables t0, t1 and t2 are led by three different nodes."""
    psql(trio[0].url(), "-c", "CREATE DATABASE apart")
    urls = [node.url("apart") for node in trio]
    for i in range(3):
        psql(
            urls[0],
            "-c",
            f"CREATE TABLE t{i} (id int PRIMARY KEY, n int); INSERT INTO t{i} VALUES (1, 0)",
        )
        psql(
            urls[0],
            "-c",
            f"ALTER TABLE t{i} CONFIGURE ZONE USING lease_preferences = '[[+zone=z{i}]]'",
        )

    def leaders():
        return {
            psql(urls[0], "-c", f"SHOW RANGES FROM TABLE t{i}").split("|")[4]
            for i in range(3)
        }

    eventually(lambda: len(leaders()) == 3)
    yield urls
    psql(trio[0].url(), "-c", "DROP DATABASE apart")


class Sessions:
    """Transactions at the nodes, whose statements may wait."""

    def __init__(self, urls, stack):
        self.urls, self.stack = urls, stack
        self.watchers = [
            stack.enter_context(psycopg.connect(url, autocommit=True)) for url in urls
        ]
        self.pool = stack.enter_context(ThreadPoolExecutor())

    def begin(self, node, *statements):
        session = psycopg.connect(self.urls[node], autocommit=True)
        self.stack.callback(session.close)
        self.stack.callback(session.cancel)
        for statement in ("SET transaction_replay = off", "BEGIN", *statements):
            session.execute(statement)
        return session

    def start(self, session, statement):
        return self.pool.submit(session.execute, statement)

    def blocked(self, session, statement):
        """Starts a statement, and returns when it waits."""
        pid = session.info.backend_pid
        running = self.start(session, statement)
        eventually(
            lambda: (
                self.watchers[0]
                .execute("SELECT pg_blocking_pids(%s)", [pid])
                .fetchone()
                != ([],)
            )
        )
        return running


@pytest.fixture
def sessions(apart):
    with contextlib.ExitStack() as stack:
        yield Sessions(apart, stack)


def row(table, strength="UPDATE"):
    return f"SELECT FROM t{table} WHERE id = 1 FOR {strength}"


def test_a_cycle_of_rows_at_two_nodes_ends_at_once(sessions):
    took = []
    for _ in range(5):
        a, b = sessions.begin(0, row(1)), sessions.begin(1, row(2))
        waiting = sessions.blocked(a, row(2))
        began = time.monotonic()
        with pytest.raises(psycopg.errors.DeadlockDetected) as failed:
            sessions.start(b, row(1)).result(SECONDS)
        took.append(time.monotonic() - began)
        first, second = b.info.backend_pid, a.info.backend_pid
        assert failed.value.diag.message_detail.splitlines() == [
            f"Process {first} waits for AccessExclusiveLock on a row; blocked by process {second}.",
            f"Process {second} waits for AccessExclusiveLock on a row; blocked by process {first}.",
            'Key (id)=(1) of table "t1" is locked by a transaction that waits for this one.',
        ]
        waiting.result(SECONDS)
        a.execute("COMMIT")
    # A search that looks twice a second needs at least half a second each time.
    assert min(took) < 0.4


@pytest.mark.parametrize("youngest", range(3))
def test_a_cycle_of_a_row_a_table_and_an_advisory_lock_has_one_victim(
    sessions, youngest
):
    locks = [row(1), "LOCK TABLE t2", "SELECT pg_advisory_xact_lock(7)"]
    order = [(youngest + 1) % 3, (youngest + 2) % 3, youngest]
    members = {i: sessions.begin(i, locks[i]) for i in order}
    running = {sessions.start(members[i], locks[(i + 1) % 3]): i for i in order}
    failures = {}
    while running:
        done, _ = wait(running, SECONDS, FIRST_COMPLETED)
        assert done, "the cycle was not found"
        for statement in done:
            i = running.pop(statement)
            if statement.exception():
                failures[i] = statement.exception()
            members[i].execute("ROLLBACK")
    assert {i: error.sqlstate for i, error in failures.items()} == {youngest: "40P01"}
    detail = failures[youngest].diag.message_detail
    assert all(
        f"Process {member.info.backend_pid} waits for" in detail
        for member in members.values()
    ), detail


def outlast(sessions, first_holder, waiter, shared):
    """Requests pass the waiter for a row until its first holder has ended, and eight have done so."""
    for _ in range(8 if "FOR SHARE" in shared else 0):
        sessions.watchers[0].execute(shared)
    first_holder.execute("COMMIT")
    query = f"SELECT {first_holder.info.backend_pid} <> ALL (pg_blocking_pids({waiter.info.backend_pid}))"
    eventually(lambda: sessions.watchers[0].execute(query).fetchone()[0])


@pytest.mark.parametrize(
    ("shared", "exclusive"),
    [
        (row(1, "SHARE"), row(1)),
        ("SELECT pg_advisory_xact_lock_shared(7)", "SELECT pg_advisory_xact_lock(7)"),
        ("SELECT FROM t1", "LOCK TABLE t1"),
    ],
    ids=["row", "advisory", "table"],
)
def test_a_wait_that_is_only_behind_a_request_overtakes_it(sessions, shared, exclusive):
    first_holder = sessions.begin(0, shared)
    a, b, c = (
        sessions.begin(0, shared),
        sessions.begin(0, "SELECT FROM t0"),
        sessions.begin(0, row(2)),
    )
    b_waits = sessions.blocked(b, exclusive)
    outlast(sessions, first_holder, b, shared)
    c_waits = sessions.blocked(c, shared)
    a_waits = sessions.start(a, row(2))
    for session, statement in [(c, c_waits), (a, a_waits), (b, b_waits)]:
        statement.result(SECONDS)
        session.execute("COMMIT")


@pytest.mark.parametrize(
    ("shared", "exclusive", "event"),
    [
        (row(1, "SHARE"), row(1), "tuple"),
        (
            "SELECT pg_advisory_xact_lock_shared(7)",
            "SELECT pg_advisory_xact_lock(7)",
            "advisory",
        ),
        ("SELECT FROM t1", "LOCK TABLE t1", "relation"),
    ],
    ids=["row", "advisory", "table"],
)
def test_each_node_knows_the_holder_and_the_queue(sessions, shared, exclusive, event):
    first_holder = sessions.begin(0, shared)
    members = [
        sessions.begin(0, shared),
        sessions.begin(2, "SELECT FROM t0"),
        sessions.begin(2, "SELECT FROM t0"),
    ]
    holder, first, second = (member.info.backend_pid for member in members)
    sessions.blocked(members[1], exclusive)
    outlast(sessions, first_holder, members[1], shared)
    sessions.blocked(members[2], shared)
    query = """
        SELECT pg_blocking_pids(pid), wait_event_type, wait_event, pg_isolation_test_session_is_blocked(pid, %s::int[])
        FROM pg_stat_activity WHERE pid = %s"""
    for watcher in sessions.watchers:
        assert [
            watcher.execute(query, [[holder], pid]).fetchone()
            for pid in (holder, first, second)
        ] == [
            ([], "Client", "ClientRead", False),
            ([holder], "Lock", event, True),
            ([first], "Lock", event, False),
        ]


def test_a_waiter_gets_a_row_without_meeting_its_intent(trio, sessions):
    def pushes():
        return trio[1].metrics()["holdfast_txn_push_total"]

    before = pushes()
    for _ in range(10):
        writer = sessions.begin(
            0, *(f"UPDATE t{i} SET n = n + 1 WHERE id = 1" for i in range(3))
        )
        reader = sessions.begin(1)
        waiting = sessions.blocked(reader, row(2))
        writer.execute("COMMIT")
        waiting.result(SECONDS)
        reader.execute("COMMIT")
    assert pushes() - before < 5
