"""docs/cookbook: each page runs at both isolation levels, and keeps its promise with concurrent clients whose connections break."""

import itertools
import json
import threading

import psycopg
import pytest
from recipe import CLIENTS, LEVELS, Recipe, choose_level, rows, together

from harness import eventually


@pytest.fixture(params=LEVELS)
def follow(request, database, monkeypatch):
    choose_level(database, request.param)
    monkeypatch.setenv("DATABASE_URL", database)
    yield lambda page: Recipe(page, database)
    rows(database, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()")


@pytest.fixture(params=LEVELS)
def follow_in_shop(request, start, monkeypatch):
    """For a page that makes databases and roles: it gets a node of its own, and a database that has a session."""
    node = start()
    node.sql("CREATE DATABASE shop")
    choose_level(node.url("shop"), request.param)
    monkeypatch.setenv("DATABASE_URL", node.url("shop"))
    with node.connect(dbname="shop"):
        yield lambda page: (Recipe(page, node.url("shop")), node)


def test_masked_copy(follow_in_shop):
    page, node = follow_in_shop("masked-copy")
    page.rows("INSERT INTO customers SELECT i, 'Real Name', 'real' || i || '@example.org', 'DE' FROM generate_series(3, 300) i")
    page.rows("ANALYZE")
    page.refresh_staging()

    def as_developer(database):
        return psycopg.connect(node.url(database, "developer"), options="-c enforce_privileges=on", autocommit=True)

    with as_developer("staging") as developer:
        assert developer.execute("SELECT count(DISTINCT email) FROM customers").fetchall() == [(300,)]
        for view in "customers", "pg_stats":
            assert "real" not in str(developer.execute(f"TABLE {view}").fetchall()).lower()
        [(copied,)] = node.sql("SELECT max(ended) FROM holdfast_jobs WHERE kind = 'copy database'")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            developer.execute(f"SELECT * FROM customers AS OF SYSTEM TIME '{copied}'")
    with pytest.raises(psycopg.OperationalError, match="permission denied"):
        as_developer("shop")
    assert page.rows("SELECT count(*) FROM customers WHERE name = 'Real Name'") == [(298,)]


def test_rehearsal(follow_in_shop):
    page, node = follow_in_shop("rehearsal")
    before = page.rows("TABLE orders")
    assert page.rehearse("DROP TABLE orders") == "passed"
    assert page.rehearse("ALTER TABLE orders ALTER code TYPE int USING code::int") == "failed with 22P02"
    assert page.rows("TABLE orders") == before
    assert node.sql("SELECT FROM pg_database WHERE datname = 'rehearsal'") == []


def test_payment(follow):
    page = follow("payment")
    # In both directions, so that whether the money is enough depends on the order. The last one is always too much.
    payments = [(f"key {n}", 1 + n % 2, 2 - n % 2, amount) for n, amount in enumerate([40, 20, 60, 30, 10, 150, 25, 5, 201])]
    sent = [payment for payment in payments for _ in range(3)]
    with page.breaking_connections():
        answers = together(lambda payment: page.pay(*payment), sent)
    paid = page.rows("SELECT * FROM payments WHERE key LIKE 'key%' ORDER BY key")
    assert 0 < len(set(paid)) == len(paid) < len(payments)
    assert answers == ["committed" if payment in paid else "not committed" for payment in sent]
    first = 30 + sum(amount if payee == 1 else -amount for _, _, payee, amount in paid)
    assert page.rows("SELECT balance FROM wallets ORDER BY id") == [(first,), (200 - first,)]

    page.rows("UPDATE wallets SET balance = 1000")
    assert page.pay(*payments[-1]) == "not committed"


def test_outbox(follow):
    page, published = follow("outbox"), []

    def client(first):
        for order in range(first, first + 4):
            page.place_order(order, "tea")
            if order == first + 1:
                page.relay(published.append)

    def broker_is_down(message):
        raise TimeoutError

    with page.breaking_connections():
        together(client, [10, 20, 30, 30])
    with pytest.raises(ZeroDivisionError), page.connect() as db:
        db.execute("SELECT pg_logical_emit_message(true, 'outbox', '{\"id\": \"rolled back\"}')")
        raise ZeroDivisionError
    page.place_order(40, "tea")
    with pytest.raises(TimeoutError):
        page.relay(broker_is_down)
    page.relay(published.append)

    ids = list(dict.fromkeys(json.loads(message)["id"] for message in published))
    assert sorted(ids) == [f"placed {order}" for (order,) in page.rows("SELECT id FROM orders WHERE id >= 10 ORDER BY id")]
    # Each client has placed its orders one after the other.
    assert sorted(ids, key=lambda name: name[:-1]) == sorted(ids) and len(ids) == 13

    position = "SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots WHERE slot_name = 'outbox'"
    before = page.rows(position)
    page.relay(broker_is_down)
    eventually(lambda: page.rows(position) > before)


def test_saga(follow):
    page = follow("saga")
    # By the step that is refused.
    courses = {
        None: ["reserve", "charge", "ship"],
        "reserve": ["reserve"],
        "charge": ["reserve", "charge", "release"],
        "ship": ["reserve", "charge", "ship", "refund", "release"],
    }
    refused = dict(enumerate(courses, 10))
    calls = {saga: [] for saga in refused}

    def call(saga, step):
        calls[saga].append(step)
        if step in ("charge", "refund") and calls[saga].count(step) == 1:
            return None
        return step != refused[saga]

    def worker(_):
        while page.advance(call):
            pass

    with page.breaking_connections():
        together(page.begin, [*refused, 10])
        # In place of the minute after a call without an answer.
        while page.rows("UPDATE sagas SET due = now() - interval '1 s' WHERE due IS NOT NULL RETURNING id"):
            together(worker, range(CLIENTS))
    for saga, step in page.rows("SELECT id, step FROM sagas WHERE id >= 10"):
        assert [name for name, _ in itertools.groupby(calls.pop(saga))] == courses[refused[saga]]
        assert step == ("failed" if refused[saga] else "done")
    assert not calls


def test_event_store(follow):
    page = follow("event-store")
    assert page.book("bob", "salary", 50)
    sent = [f"purchase {n}" for n in range(7) for _ in range(2)]
    with page.breaking_connections():
        answers = together(lambda event: page.book("bob", event, -10), sent)
    events = page.history("bob")
    assert answers == [event in events for event in sent]
    assert [data["amount"] for data in events.values()] == [50] + 5 * [-10]
    assert page.rows("SELECT version FROM events WHERE stream = 'bob' ORDER BY 1") == [(n,) for n in range(1, 7)]


def test_job_queue(follow):
    page, photos = follow("job-queue"), list(range(10, 16))

    def claim_all():
        return [job for jobs in together(lambda _: list(iter(page.claim, None)), range(CLIENTS)) for job in jobs]

    def end_leases():
        page.rows("UPDATE jobs SET due = now() - interval '1 s'")

    with page.breaking_connections():
        together(page.upload, sorted(photos + photos[:3]))
        slow = claim_all()
    assert 0 < len({job.photo for job in slow}) == len(slow)
    end_leases()
    second = claim_all()
    assert sorted((job.photo, job.attempt) for job in second) == [(photo, 2) for photo in photos]
    with page.breaking_connections():
        together(lambda job: page.finish(job, f"attempt {job.attempt}"), sorted(slow + second))
    assert page.rows("SELECT id, thumbnail FROM photos WHERE id >= 10 ORDER BY id") == [(photo, "attempt 2") for photo in photos]
    assert page.rows("SELECT * FROM jobs") == []

    page.upload(20)
    page.rows("UPDATE jobs SET attempt = 4")
    assert page.claim().attempt == 5
    end_leases()
    assert page.claim() is None


def test_logins(follow):
    page = follow("logins")
    used, expired, *ended = together(page.log_in, range(6))
    page.rows("UPDATE logins SET expires_at = now() + CASE member WHEN 1 THEN interval '-1 s' ELSE interval '10 min' END")
    assert page.member_of(expired) is None
    page.rows("ALTER TABLE logins SET (ttl_job_cron = '@every 1s')")

    def request(arguments):
        token, logs_out = arguments
        if logs_out:
            page.log_out(token)
            assert page.member_of(token) is None
        else:
            page.member_of(token)
            assert page.member_of(used) == 0

    with page.breaking_connections():
        together(request, itertools.product(ended, [False, True, False]))
    eventually(lambda: page.rows("SELECT member, expires_at > now() + interval '20 min' FROM logins") == [(0, True)])


def test_likes(follow):
    page = follow("likes")
    counts = "SELECT likes, (SELECT count(*) FROM likes) FROM posts"

    def click(member):
        page.like(1, member)
        if member % 3 == 0:
            page.unlike(1, member)
            [(counter, counted)] = page.rows(counts)
            assert counter == counted

    with page.breaking_connections():
        together(click, sorted(2 * list(range(9))))
    assert page.rows(counts) == [(8, 8)]

    # No client commits before all have changed the counter. With a lock they would never get there.
    sound, all_counted = page.connect, threading.Barrier(CLIENTS, timeout=30)

    def connect():
        db = sound()
        commit = db.commit
        db.commit = lambda: (all_counted.wait(), commit())
        return db

    page.connect = connect
    together(lambda member: page.like(1, member), range(100, 100 + CLIENTS))
    assert page.rows(counts) == [(8 + CLIENTS, 8 + CLIENTS)]
