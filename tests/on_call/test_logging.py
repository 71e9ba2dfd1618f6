"""What the log of a node says about failed statements, timeouts, deadlocks and waits for locks."""

import json
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors

import harness
from harness import eventually


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    """The log does not depend on the history."""
    with harness.cluster(1, flags=["--log-json", "--history-bytes", "0"], folder=tmp_path_factory.mktemp("alone")) as nodes:
        yield nodes[0]


def connect(node, *names, **settings):
    return psycopg.connect(node.url(*names, **settings), autocommit=True)


def logged(node, message, pid=None):
    """The fields of the lines with this message, of one session or of none."""
    lines = [json.loads(line)["fields"] for line in node.log.read_text().splitlines() if line.endswith("}")]
    return [line for line in lines if line.get("message") == message and line.get("session") == pid]


def wait_for(node, message, pid=None):
    eventually(lambda: logged(node, message, pid), what=f"the line {message!r}")
    return logged(node, message, pid)[-1]


def fails(c, statement, *values):
    with pytest.raises(psycopg.Error):
        c.execute(statement, values or None)


def test_failed_statements_are_logged_without_secrets(alone):
    with connect(alone, application_name="shop") as c:
        fails(c, "SELECT 1 / 0")
        fails(c, "SELEC 'hush'")
        fails(c, "SELECT missing, %s::text", "hush")
        fails(c, "SELECT %s::int", "hush")
        fails(c, "ALTER ROLE root PASSWORD hush")
        c.execute("SET log_min_error_statement = log")
        fails(c, "SELECT 'hush', 1 / 0")
        c.execute("SET statement_timeout = 100")
        fails(c, "SELECT 'hush', pg_sleep(60)")
        timeout = wait_for(alone, "statement timeout", c.info.backend_pid)
        lines = logged(alone, "statement failed", c.info.backend_pid)
    assert [(line["sqlstate"], line["statement"]) for line in lines] == [
        ("22012", "SELECT 1 / 0"), ("42601", "SELEC '<redacted>'"), ("42703", "SELECT missing, $1::text"),
        ("22P02", "SELECT $1::int"), ("42601", "ALTER ROLE root PASSWORD <redacted>")]
    assert (timeout["user"], timeout["database"], timeout["application"]) == ("root", "holdfast", "shop")
    assert "hush" not in alone.log.read_text()


@pytest.mark.parametrize("setting, message, last", [
    ("idle_in_transaction_session_timeout", "idle-in-transaction timeout", "SELECT 'last'"),
    ("transaction_timeout", "transaction timeout", "SELECT pg_sleep(60)"),
])
def test_a_limit_that_ends_a_session_is_logged_once(alone, setting, message, last):
    with connect(alone) as c:
        pid = c.info.backend_pid
        c.execute(f"SET {setting} = 500")
        try:
            c.execute(f"BEGIN; {last}")
        except psycopg.Error:
            assert setting == "transaction_timeout"
        assert last in wait_for(alone, message, pid)["statement"]
        fails(c, "SELECT 1")
    assert len(logged(alone, message, pid)) == 1


WAITS = [
    ("SELECT * FROM {t} FOR UPDATE", "DELETE FROM {t}", "a row of table {t}"),
    ("INSERT INTO {t} VALUES (2)", "ALTER TABLE {t} ALTER k TYPE bigint", "Lock on table {t}"),
    ("INSERT INTO {t} VALUES (2)", "CREATE INDEX CONCURRENTLY ON {t} (k)", "Lock on table {t}"),
    ("SELECT pg_advisory_xact_lock(7)", "SELECT pg_advisory_lock(7)", "advisory lock"),
]


def check_a_wait(holding, waiting, table, wait):
    hold, statement, lock = (text.format(t=table) for text in wait)
    with ThreadPoolExecutor() as pool, connect(waiting) as c, connect(holding, application_name="forgotten") as holder:
        pid = c.info.backend_pid
        holder.execute(f"CREATE TABLE {table} (k int PRIMARY KEY); INSERT INTO {table} VALUES (1)")
        c.execute("SET deadlock_timeout = 200")
        with holder.transaction():
            holder.execute(hold)
            done = pool.submit(c.execute, statement)
            line = wait_for(waiting, "still waiting for a lock", pid)
        done.result()
        assert wait_for(waiting, "no longer waiting for a lock", pid)["lock_wait_ms"] >= 200
        assert line["statement"] == statement and lock in line["lock"], line
        blocker = [line[f"blocker{field}"] for field in ("", "_user", "_application", "_state", "_statement")]
        assert blocker == [holder.info.backend_pid, "root", "forgotten", "idle in transaction", hold]
        assert line["blocker_transaction_ms"] >= 200


@pytest.mark.parametrize("number", range(len(WAITS)))
def test_a_long_wait_is_logged_with_its_blocker(alone, number):
    check_a_wait(alone, alone, f"waited_{number}", WAITS[number])


@pytest.mark.long
def test_the_lock_and_the_blocker_may_be_at_other_nodes(cluster):
    nodes = cluster(3, flags=["--log-json"])
    # At least two of the three gateways do not lead the table.
    for at in range(3):
        for number, wait in enumerate(WAITS):
            check_a_wait(nodes[(at + 1) % 3], nodes[at], f"t_{at}_{number}", wait)


def test_a_lock_timeout_names_its_blocker_although_log_lock_waits_is_off(alone):
    with connect(alone) as c, connect(alone) as holder:
        holder.execute("SELECT pg_advisory_lock(8)")
        c.execute("SET log_lock_waits = off; SET deadlock_timeout = 1; SET lock_timeout = '1s'")
        with pytest.raises(errors.LockNotAvailable):
            c.execute("SELECT pg_advisory_lock(8)")
        line = wait_for(alone, "lock timeout", c.info.backend_pid)
        assert (line["blocker"], line["blocker_state"]) == (holder.info.backend_pid, "idle")
        assert logged(alone, "still waiting for a lock", c.info.backend_pid) == []


@pytest.mark.parametrize("lock", ["SELECT * FROM crossed WHERE k = {} FOR UPDATE", "SELECT pg_advisory_xact_lock(9, {})"])
def test_a_deadlock_is_logged_with_both_statements(alone, lock):
    def finish(c, statement):
        try:
            c.execute(statement)
        except (errors.DeadlockDetected, errors.SerializationFailure):
            pass
        c.execute("ROLLBACK")

    with ThreadPoolExecutor() as pool, connect(alone) as a, connect(alone) as b:
        a.execute("CREATE TABLE IF NOT EXISTS crossed (k int PRIMARY KEY); INSERT INTO crossed VALUES (1), (2) ON CONFLICT DO NOTHING")
        for c, first in ((a, 1), (b, 2)):
            c.execute("BEGIN")
            c.execute(lock.format(first))
        second = {a.info.backend_pid: lock.format(2), b.info.backend_pid: lock.format(1)}
        list(pool.map(finish, (a, b), second.values()))
    eventually(lambda: any(logged(alone, "deadlock detected", pid) for pid in second))
    line = next(line for pid in second for line in logged(alone, "deadlock detected", pid))
    assert {line["session"]: line["statement"], line["blocker"]: line["blocker_statement"]} == second
    assert line["cycle"].count("blocked by process") == 2


@pytest.mark.long
@pytest.mark.parametrize("lock", ["LOCK TABLE t{}", "SELECT pg_advisory_xact_lock({})"])
def test_a_victim_names_its_blocker_if_another_node_finds_the_deadlock(cluster, lock):
    nodes = cluster(2, flags=["--log-json"])
    nodes[0].sql("CREATE TABLE t1 (); CREATE TABLE t2 ()")
    with ThreadPoolExecutor() as pool, connect(nodes[0]) as victim, connect(nodes[1]) as other:
        pid = victim.info.backend_pid
        victim.execute("SET deadlock_timeout = 100")
        for c, first in ((victim, 1), (other, 2)):
            c.execute("BEGIN")
            c.execute(lock.format(first))
        waiting = pool.submit(fails, victim, lock.format(2))
        wait_for(nodes[0], "still waiting for a lock", pid)
        # The node of the wait that closes the cycle searches first.
        other.execute(lock.format(1))
        waiting.result()
        assert wait_for(nodes[0], "deadlock detected", pid)["blocker"] == other.info.backend_pid


def test_a_flood_of_errors_is_counted_and_hides_no_timeout(start):
    node = start(flags=["--log-json"])
    with connect(node) as c:
        pid = c.info.backend_pid
        for _ in range(300):
            fails(c, "SELECT 1 / 0")
        c.execute("SET statement_timeout = 100")
        fails(c, "SELECT pg_sleep(60)")
    assert wait_for(node, "statement timeout", pid)["statement"] == "SELECT pg_sleep(60)"
    written = len(logged(node, "statement failed", pid))
    assert 100 <= written < 300
    eventually(lambda: sum(line["lines"] for line in logged(node, "lines were left out")) == 300 - written)


def test_an_ordinary_role_cannot_hide_and_gets_no_error(alone):
    with connect(alone) as root:
        root.execute("CREATE ROLE ann LOGIN")
    options = "-c enforce_privileges=on -c log_lock_waits=off"
    with connect(alone, user="ann", options=options) as c:
        warnings = []
        c.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
        c.execute("SET log_min_error_statement = panic")
        c.execute("ALTER ROLE ann SET log_min_error_statement = panic")
        assert len(warnings) == 2 and "only a superuser" in warnings[0]
        with pytest.raises(errors.InvalidParameterValue):
            c.execute("SET log_lock_waits = perhaps")
        shown = "SELECT current_setting('log_lock_waits'), current_setting('log_min_error_statement')"
        assert c.execute(shown).fetchone() == ("on", "error")
        assert c.execute("SELECT count(*) FROM pg_db_role_setting").fetchone() == (0,)
