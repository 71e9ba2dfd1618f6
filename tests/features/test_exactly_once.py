"""Idempotency keys on one node. `test_exactly_once_in_a_cluster.py` has what takes several nodes or seconds."""

import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

COMMITTED, CLOSED, TOO_OLD = "23H01", "55H01", "55H02"
ONCE, PAY = "SELECT holdfast_once('k')", "UPDATE t SET n = n + 1 WHERE id = 1"
TABLE = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)"
READ_COMMITTED = "SET isolation_levels = 'postgresql'; SET default_transaction_isolation = 'read committed'"


@pytest.fixture
def a(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(TABLE)
        yield session


@pytest.fixture
def b(database):
    with psycopg.connect(database, autocommit=True) as session:
        yield session


def value(session, query, *parameters):
    [(found,)] = session.execute(query, parameters or None).fetchall()
    return found


def outcome(session, key="k"):
    return value(session, "SELECT holdfast_outcome(%s)", key)


def code(session, query, *parameters):
    """The SQLSTATE, or None after success."""
    try:
        session.execute(query, parameters or None)
    except psycopg.Error as error:
        return error.sqlstate
    return None


def pay(session, key="k"):
    try:
        with session.transaction():
            session.execute("SELECT holdfast_once(%s)", [key])
            session.execute(PAY)
    except psycopg.Error as error:
        return error.sqlstate
    return None


def uuid7(age):
    """A key that was made so many seconds ago."""
    return uuid.UUID(f"{int((time.time() - age) * 1000):012x}7{uuid.uuid4().hex[13:]}")


def waits_and_then(holder, waiter, end):
    """The SQLSTATE of a payment that waits for the key until the holder ends in this way."""
    holder.execute(f"BEGIN; {ONCE}; {PAY}")
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(pay, waiter)
        eventually(lambda: value(holder, "SELECT pg_blocking_pids(%s)", waiter.info.backend_pid))
        holder.execute(end)
        return waiting.result()


def test_a_key_commits_once(a, b):
    a.execute(f"BEGIN; {ONCE}; {PAY}; ROLLBACK")
    assert [pay(a), pay(a), pay(b), pay(b, "K")] == [None, COMMITTED, COMMITTED, None]
    assert (value(a, "SELECT n FROM t"), outcome(b)) == (2, "committed")
    with pytest.raises(psycopg.IntegrityError, match="a transaction with this idempotency key has already committed") as caught:
        a.execute(ONCE)
    assert caught.value.diag.message_detail == 'The key is "k".'


def test_a_uuid_is_the_same_key_as_its_text(a):
    key = uuid.uuid4()
    assert [pay(a, key), pay(a, str(key)), outcome(a, key)] == [None, COMMITTED, "committed"]


def test_one_statement_can_have_a_key(a):
    insert = "WITH once AS (SELECT holdfast_once('insert')) INSERT INTO t SELECT %s, 0 FROM once"
    upsert = "INSERT INTO t VALUES (%s, (holdfast_once('upsert') IS NULL)::int) ON CONFLICT (id) DO UPDATE SET n = 1"
    assert [code(a, insert, 2), code(a, insert, 3), code(a, upsert, 4), code(a, upsert, 5)] == [None, COMMITTED, None, COMMITTED]
    assert value(a, "SELECT array_agg(id ORDER BY id) FROM t") == [1, 2, 4]


def test_the_outcome_closes_a_key_although_its_caller_rolls_back(a, b):
    b.execute("BEGIN READ ONLY")
    assert outcome(b) == "not committed"
    b.execute("ROLLBACK")
    assert [pay(a), outcome(a), value(a, "SELECT n FROM t")] == [CLOSED, "not committed", 0]


def test_the_outcome_is_about_the_present(a, b):
    b.execute(f"BEGIN AS OF SYSTEM TIME {value(b, 'SELECT cluster_logical_timestamp()')}")
    assert [pay(a), outcome(b), code(b, "SELECT holdfast_once('other')")] == [None, "committed", "25006"]
    b.execute("ROLLBACK")


def test_the_outcome_waits_for_the_holder(a, b):
    a.execute(f"BEGIN; {ONCE}; SAVEPOINT s")
    assert code(a, "SELECT holdfast_outcome('k')") == "55006"
    a.execute("ROLLBACK TO s")
    b.execute("SET lock_timeout = '50ms'")
    assert [code(b, "SELECT holdfast_outcome('k')"), pay(b)] == ["55P03", "55P03"]
    b.execute("RESET lock_timeout")
    with ThreadPoolExecutor() as pool:
        asking = pool.submit(outcome, b)
        a.execute("COMMIT")
        assert asking.result() == "committed"


@pytest.mark.parametrize("end, then", [("COMMIT", COMMITTED), ("ROLLBACK", None)])
def test_a_second_attempt_waits_for_the_first(a, b, end, then):
    assert (waits_and_then(a, b, end), value(a, "SELECT n FROM t")) == (then, 1)


@pytest.mark.parametrize("setting", ["RESET ALL", "SET transaction_replay = off", "SET default_transaction_isolation = serializable",
                                     READ_COMMITTED], ids=["replay", "no replay", "serializable", "read committed"])
def test_an_attempt_that_has_read_the_earlier_rows_is_told_of_the_key(a, b, setting):
    b.execute(setting)
    b.execute("BEGIN")
    assert [value(b, "SELECT n FROM t"), pay(a), code(b, ONCE)] == [0, None, COMMITTED]
    b.execute("ROLLBACK")


def test_a_replay_keeps_the_key(a, b):
    notices = []
    b.add_notice_handler(notices.append)
    b.execute("BEGIN")
    b.execute(ONCE)
    assert value(b, "SELECT sum(n) >= 0 FROM t")
    a.execute(PAY)
    b.execute(PAY)
    b.execute("COMMIT")
    assert [pay(a), value(a, "SELECT n FROM t"), notices] == [COMMITTED, 2, []]


def test_several_keys_and_savepoints(a, b):
    notices = []
    a.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    b.execute("SELECT holdfast_once('used')")
    a.execute("BEGIN; SELECT holdfast_once(key) FROM unnest(ARRAY['x', 'y', 'x']) key; SAVEPOINT s; SELECT holdfast_once('undone')")
    assert code(a, "SELECT holdfast_once('used')") == COMMITTED
    a.execute("ROLLBACK TO s")
    a.execute("SELECT holdfast_once('z'); COMMIT")
    assert pay(b, "undone") is None
    assert [outcome(b, key) for key in "xyz"] == ["committed"] * 3
    assert notices == ["the transaction already has this idempotency key"]


def test_exception_blocks(a):
    a.execute(f"""
        CREATE FUNCTION pay(key text, fails bool) RETURNS text LANGUAGE plpgsql AS $$
        BEGIN
            PERFORM holdfast_once(key);
            {PAY};
            IF fails THEN RAISE 'no'; END IF;
            RETURN 'paid';
        EXCEPTION
            WHEN idempotency_key_committed THEN RETURN 'repeated';
            WHEN idempotency_key_closed THEN RETURN 'closed';
            WHEN raise_exception THEN RETURN 'failed';
        END $$""")
    outcome(a, "closed")
    calls = [("k", True), ("k", False), ("k", False), ("closed", False)]
    assert [value(a, "SELECT pay(%s, %s)", *call) for call in calls] == ["failed", "paid", "repeated", "closed"]
    assert value(a, "SELECT n FROM t") == 1


def test_bad_arguments(a):
    assert [pay(a, key) for key in (None, "", "é" * 257, "é" * 256)] == ["22004", "22023", "54000", None]
    assert [code(a, "SELECT holdfast_outcome(%s)", key) for key in ("", "x" * 513)] == ["22023", "54000"]
    assert a.execute("SELECT holdfast_outcome(NULL), holdfast_commit_status(NULL)").fetchall() == [(None, None)]
    for handle in ("", "x", "é" * 40, "00" * 16, "ab" * 100, "Handle: 00", "f" * 100_001):
        assert code(a, "SELECT holdfast_commit_status(%s)", handle) == "22023"
    assert code(a, "SET idempotency_key_ttl = 0") == "22023"
    a.execute("SET default_transaction_read_only = on")
    assert pay(a) == "25006"


def test_a_uuid_of_version_7_that_is_older_than_the_ttl_is_refused(a):
    old, recent = uuid7(2 * 86_400), uuid7(3600)
    assert [pay(a, old), outcome(a, old), pay(a, old)] == [TOO_OLD, "unknown", TOO_OLD]
    assert [pay(a, recent), pay(a, recent), outcome(a, uuid7(0))] == [None, COMMITTED, "not committed"]
    a.execute("SET idempotency_key_ttl = '3d'")
    assert pay(a, old) is None
    a.execute("RESET idempotency_key_ttl")
    assert [pay(a, old), outcome(a, old)] == [COMMITTED, "committed"]


def test_change_streams_have_no_keys(a):
    a.execute("SELECT pg_create_logical_replication_slot('keys', 'test_decoding')")
    try:
        assert [pay(a), outcome(a, "other")] == [None, "not committed"]
        changes = "SELECT array_agg(data) FROM pg_logical_slot_get_changes('keys', NULL, NULL, 'include-xids', '0')"
        assert value(a, changes) == ["BEGIN", "table public.t: UPDATE: id[integer]:1 n[integer]:1", "COMMIT"]
    finally:
        a.execute("SELECT pg_drop_replication_slot('keys')")
