"""Idempotency keys at several nodes, their scope and expiry, and the handle of 40003."""

import contextlib
import re
import signal
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from test_exactly_once import COMMITTED, ONCE, PAY, READ_COMMITTED, TABLE, TOO_OLD, code, outcome, pay, uuid7, value, waits_and_then

from harness import eventually, psql

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

STATUS = "SELECT holdfast_commit_status(%s)"


def connect(url):
    return psycopg.connect(url, autocommit=True)


@pytest.fixture
def sessions(urls):
    """One at each node."""
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(connect(url)) for url in urls]
        sessions[0].execute(TABLE)
        yield sessions


@pytest.mark.long
@pytest.mark.parametrize("setting", ["RESET ALL", READ_COMMITTED], ids=["serializable", "read committed"])
def test_the_same_key_at_two_nodes(sessions, setting):
    for session in sessions:
        session.execute(setting)
    assert waits_and_then(sessions[1], sessions[2], "COMMIT") == COMMITTED
    with ThreadPoolExecutor() as pool:
        codes = list(pool.map(lambda session: [pay(session, str(key)) for key in range(30)], sessions))
    assert [sorted(of_key, key=bool) for of_key in zip(*codes)] == [[None, COMMITTED, COMMITTED]] * 30
    assert value(sessions[0], "SELECT n FROM t") == 31


@pytest.mark.long
def test_a_key_costs_one_round_trip(sessions):
    def trips(first):
        before = value(sessions[1], "SELECT holdfast_round_trips()")
        for statement in ("BEGIN", first, PAY, "COMMIT"):
            sessions[1].execute(statement)
        return value(sessions[1], "SELECT holdfast_round_trips()") - before

    without, with_key = (min(trips(first) for _ in range(5)) for first in ("SELECT 1", "SELECT holdfast_once(gen_random_uuid())"))
    assert with_key - without <= 1


@pytest.mark.long
def test_keys_belong_to_a_role(sessions):
    root, other = sessions[:2]
    root.execute(f"""CREATE ROLE ann; GRANT ALL ON t TO PUBLIC;
                     CREATE FUNCTION as_owner() RETURNS void SECURITY DEFINER LANGUAGE sql AS $$ {ONCE} $$""")
    assert pay(root) is None
    other.execute("SET ROLE ann")
    assert [code(other, "SELECT as_owner()"), pay(other)] == [None, COMMITTED]
    root.execute("ALTER ROLE ann RENAME TO anna")
    other.execute("SET ROLE anna")
    assert [pay(other), outcome(other, "closed"), pay(root, "closed")] == [COMMITTED, "not committed", None]
    other.execute("RESET ROLE; DROP ROLE anna; CREATE ROLE anna; SET ROLE anna")
    assert pay(other) is None
    root.execute("REVOKE EXECUTE ON FUNCTION holdfast_once(text), holdfast_outcome(text) FROM PUBLIC")
    assert [pay(other, "new"), pay(other, uuid7(0)), code(other, "SELECT holdfast_outcome('k')")] == ["42501"] * 3


@pytest.mark.long
def test_keys_expire_and_belong_to_their_database(start):
    node = start()

    def schedules():
        return psql(node.url(), "-c", "SHOW SCHEDULES").count("row-level-ttl: idempotency keys of shop")

    psql(node.url(), "-c", "CREATE DATABASE shop", "-c", "ALTER DATABASE shop SET idempotency_key_ttl = '1s'")
    with connect(node.url("shop")) as brief, connect(node.url("shop")) as patient:
        brief.execute(TABLE)
        patient.execute("SET idempotency_key_ttl = '1h'")
        assert schedules() == 0
        # A key with a time is kept for a minute after it.
        timed = uuid7(52)
        assert [pay(brief, timed), pay(brief), pay(patient, "kept"), schedules()] == [None, None, None, 1]
        eventually(lambda: pay(brief) is None)
        eventually(lambda: outcome(patient, timed) != "committed")
        assert [outcome(patient, timed), pay(patient, timed), pay(brief, "kept")] == ["unknown", TOO_OLD, COMMITTED]
    psql(node.url(), "-c", "SELECT holdfast_once('kept')", "-c", "DROP DATABASE shop", "-c", "CREATE DATABASE shop")
    assert schedules() == 0
    psql(node.url("shop"), "-c", "SELECT holdfast_once('kept')")


@pytest.mark.long
def test_each_unknown_commit_is_settled_at_another_node(cluster, start):
    nodes = cluster(3)
    nodes.await_replicas()
    psql(nodes[0].url(), "-c", TABLE, "-c", "ALTER TABLE t SPLIT AT VALUES (100)")
    # What runs before two nodes stand still, what runs then, and a query that tells whether it has committed.
    forms = [
        ("SELECT n FROM t", PAY, "SELECT n = 1 FROM t WHERE id = 1"),
        (f"BEGIN; {ONCE}; INSERT INTO t VALUES (2)", "COMMIT", "SELECT holdfast_outcome('k') = 'committed'"),
        ("BEGIN; INSERT INTO t VALUES (3), (103)", "COMMIT", "SELECT count(*) > 0 FROM t WHERE id IN (3, 103)"),
        ("BEGIN; INSERT INTO t SELECT generate_series(1000, 40000)", "COMMIT", "SELECT count(*) > 0 FROM t WHERE id >= 1000"),
        ("BEGIN; CREATE TABLE u ()", "COMMIT", "SELECT to_regclass('u') IS NOT NULL"),
    ]

    def fail(session, statement):
        with pytest.raises(psycopg.Error) as caught:
            session.execute(statement)
        return caught.value

    with contextlib.ExitStack() as stack, ThreadPoolExecutor(len(forms)) as pool:
        sessions = [stack.enter_context(connect(nodes[0].url())) for _ in forms]
        for session, (before, _, _) in zip(sessions, forms):
            session.execute(before)
        for node in nodes[1:]:
            node.process.send_signal(signal.SIGSTOP)
        errors = list(pool.map(fail, sessions, [then for _, then, _ in forms]))
    for node in nodes[1:]:
        node.process.send_signal(signal.SIGCONT)
    assert {"40003"} <= {error.sqlstate for error in errors} <= {"40003", "57P03"}

    eventually(lambda: all(psql(node.url(), "-c", "SELECT min(id) FROM t", check=False) == "1\n" for node in nodes))
    with connect(nodes[1].url()) as session, connect(start().url()) as stranger:
        for error, (_, _, has_committed) in zip(errors, forms):
            status = "not committed"
            if error.sqlstate == "40003":
                detail = error.diag.message_detail
                [handle] = re.findall(r"\nHandle: ([0-9a-f]+)$", detail)
                assert error.diag.message_primary == "the outcome of the commit is unknown" and handle in error.diag.message_hint
                eventually(lambda handle=handle: code(session, STATUS, handle) is None)
                status = value(session, STATUS, detail)
                changed = handle[:-1] + "01"[handle.endswith("0")]
                assert [code(session, STATUS, changed), code(session, STATUS, handle[:-2]), code(stranger, STATUS, handle)] == ["22023"] * 3
            assert status == ("committed" if value(session, has_committed) else "not committed"), has_committed
