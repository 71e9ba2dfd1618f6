"""Sessions of several nodes want the same advisory lock: each gets it in its turn."""

import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

SECONDS = 30
SHARED, EXCLUSIVE = "pg_advisory_xact_lock_shared(1)", "pg_advisory_xact_lock(1)"
TRY_SHARED, TRY = "pg_try_advisory_xact_lock_shared(1)", "pg_try_advisory_xact_lock(1)"


class Sessions:
    """Sessions at the nodes, whose statements may wait or repeat."""

    def __init__(self, urls):
        self.urls, self.all, self.loops = urls, [], []
        self.pool, self.ending = ThreadPoolExecutor(16), threading.Event()

    def open(self, node):
        self.all.append(psycopg.connect(self.urls[node], autocommit=True))
        self.all[-1].execute("SET lock_timeout = '5s'")
        return self.all[-1]

    def begin(self, node, *calls):
        session = self.open(node)
        session.execute("BEGIN")
        for call in calls:
            value(session, call)
        return session

    def blocked(self, session, call):
        """Starts a call, and returns when it waits for a session."""
        watcher, running = self.open(0), self.pool.submit(value, session, call)
        eventually(lambda: running.done() or blockers(watcher, session))
        assert not running.done(), running.result()
        return running

    def repeat(self, node, step):
        """Repeats `step(session)` until the test ends. Returns the list of its results."""
        session, results = self.open(node), []

        def loop():
            while not self.ending.is_set():
                results.append(step(session))

        self.loops.append(self.pool.submit(loop))
        self.until(lambda: results)
        return results

    def until(self, condition):
        eventually(lambda: [loop.result() for loop in self.loops if loop.done()] or condition(), SECONDS)

    def close(self):
        self.ending.set()
        try:
            for loop in self.loops:
                loop.result(SECONDS)
        finally:
            self.pool.shutdown()
            for session in self.all:
                session.close()


def value(session, call):
    return session.execute(f"SELECT {call}").fetchone()[0]


def blockers(watcher, session):
    return value(watcher, f"pg_blocking_pids({session.info.backend_pid})")


def await_announcement(session):
    """Waits until the node of this session knows of an exclusive request at another one."""
    eventually(lambda: not value(session, TRY_SHARED), 5)


@pytest.fixture
def sessions(urls):
    with contextlib.closing(Sessions(urls)) as sessions:
        yield sessions


@pytest.mark.parametrize(
    ("busy", "wanted"),
    [(EXCLUSIVE, EXCLUSIVE), (EXCLUSIVE, SHARED), (SHARED, EXCLUSIVE), (TRY, EXCLUSIVE), (TRY_SHARED, EXCLUSIVE)],
    ids=["exclusive", "shared behind exclusive", "exclusive behind shared", "tries", "shared tries"],
)
def test_a_busy_node_lets_a_waiter_of_another_in(sessions, busy, wanted):
    for _ in range(3):
        sessions.repeat(1, lambda session: value(session, f"{busy}, pg_sleep(0.01)"))
    for node in (0, 2):
        value(sessions.open(node), wanted)


def test_all_nodes_get_a_busy_lock_and_never_together(sessions):
    inside = threading.Lock()

    def step(session):
        value(session, "pg_advisory_lock(1)")
        assert inside.acquire(blocking=False), "two sessions hold the lock"
        time.sleep(0.002)
        inside.release()
        assert value(session, "pg_advisory_unlock(1)")

    grants = [sessions.repeat(node, step) for node in (0, 0, 1, 1, 2, 2)]
    before = [len(each) for each in grants]
    sessions.until(lambda: all(len(each) >= was + 20 for each, was in zip(grants, before)))


def test_a_later_request_waits_behind_one_at_another_node_until_that_is_cancelled(sessions):
    holder, first, second = sessions.begin(0, SHARED), sessions.begin(1), sessions.begin(2)
    first_waits = sessions.blocked(first, EXCLUSIVE)
    await_announcement(sessions.open(2))
    second_waits = sessions.blocked(second, SHARED)
    for watcher in map(sessions.open, range(3)):
        assert blockers(watcher, first) == [holder.info.backend_pid]
        assert blockers(watcher, second) == [first.info.backend_pid]
    first.cancel()
    with pytest.raises(psycopg.errors.QueryCanceled):
        first_waits.result(SECONDS)
    second_waits.result(SECONDS)


def test_a_holder_goes_before_those_that_wait_for_it(sessions):
    holder = sessions.begin(0, SHARED)
    waiting = sessions.blocked(sessions.begin(1), EXCLUSIVE)
    await_announcement(sessions.open(0))
    value(holder, SHARED)
    assert value(holder, TRY_SHARED)
    value(holder, EXCLUSIVE)
    assert not waiting.done()
    holder.execute("COMMIT")
    waiting.result(SECONDS)


def test_a_cycle_through_the_queue_of_another_node_needs_no_victim(sessions):
    other = "pg_advisory_xact_lock(2)"
    a, b, c = sessions.begin(0, SHARED), sessions.begin(1), sessions.begin(2, other)
    b_waits = sessions.blocked(b, EXCLUSIVE)
    await_announcement(sessions.open(2))
    c_waits = sessions.blocked(c, SHARED)
    a_waits = sessions.pool.submit(value, a, other)
    for session, call in [(c, c_waits), (a, a_waits), (b, b_waits)]:
        call.result(SECONDS)
        session.execute("COMMIT")


def test_two_nodes_give_up_their_shared_claims_for_exclusive_waiters(sessions):
    holders = [sessions.begin(node, SHARED) for node in (1, 2)]
    waiting = [sessions.blocked(sessions.open(node), EXCLUSIVE) for node in (1, 2)]
    for holder in holders:
        holder.execute("COMMIT")
    for call in waiting:
        call.result(SECONDS)


def test_a_try_gets_a_lock_that_another_node_uses_with_short_pauses(sessions):
    def step(session):
        value(session, EXCLUSIVE)
        time.sleep(0.005)

    sessions.repeat(1, step)
    trying = sessions.open(2)
    eventually(lambda: value(trying, TRY), 5)


def test_a_try_fails_only_for_a_holder_or_a_waiter(sessions):
    holder, waiter, trying = sessions.begin(0, EXCLUSIVE), sessions.open(1), sessions.open(2)
    assert not value(trying, TRY)
    waiting = sessions.blocked(waiter, EXCLUSIVE)
    holder.execute("COMMIT")
    waiting.result(SECONDS)
    assert value(trying, TRY)
    # Calls that fail at one node are in nobody's way at the others.
    sessions.begin(0, SHARED)
    failed = sessions.repeat(1, lambda session: value(session, TRY))
    assert all(value(trying, TRY_SHARED) for _ in range(20))
    assert not any(failed)


def test_the_request_of_a_node_that_has_died_lapses(cluster):
    nodes = cluster(3)
    with contextlib.closing(Sessions([node.url() for node in nodes])) as sessions:
        sessions.begin(0, SHARED)
        sessions.blocked(sessions.begin(1), EXCLUSIVE)
        await_announcement(sessions.open(0))
        waiting = sessions.blocked(sessions.begin(0), SHARED)
        nodes[1].kill()
        waiting.result(SECONDS)
