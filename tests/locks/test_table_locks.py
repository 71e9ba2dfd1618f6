"""Table locks across nodes: modes, the extended protocol, privileges, and nodes that stop or start."""

import signal
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

# For each mode, those that it keeps out.
CONFLICTS = {
    "ACCESS SHARE": ".......X",
    "ROW SHARE": "......XX",
    "ROW EXCLUSIVE": "....XXXX",
    "SHARE UPDATE EXCLUSIVE": "...XXXXX",
    "SHARE": "..XX.XXX",
    "SHARE ROW EXCLUSIVE": "..XXXXXX",
    "EXCLUSIVE": ".XXXXXXX",
    "ACCESS EXCLUSIVE": "XXXXXXXX",
}


def connect(url):
    return psycopg.connect(url, autocommit=True)


def is_free(session, mode):
    try:
        with session.transaction():
            session.execute(f"LOCK TABLE t IN {mode} MODE NOWAIT")
    except psycopg.errors.LockNotAvailable:
        return False
    return True


def await_blocked(watcher, waiter, holder):
    blockers = ("SELECT pg_blocking_pids(%s)", [waiter.info.backend_pid])
    eventually(lambda: watcher.execute(*blockers).fetchone() == ([holder.info.backend_pid],))


def test_modes_conflict_across_nodes(urls):
    with connect(urls[1]) as holder, connect(urls[2]) as other:
        holder.execute("CREATE TABLE t (id int)")
        for held, expected in CONFLICTS.items():
            with holder.transaction():
                holder.execute(f"LOCK TABLE t IN {held} MODE")
                assert "".join("." if is_free(other, mode) else "X" for mode in CONFLICTS) == expected, held


def test_each_node_shows_holders_and_waiters(urls):
    with connect(urls[1]) as holder, connect(urls[2]) as waiter, ThreadPoolExecutor() as pool:
        holder.execute("CREATE TABLE t (id int)")
        holder.execute("BEGIN; INSERT INTO t VALUES (1)")
        waiting = pool.submit(waiter.execute, "BEGIN; LOCK TABLE t IN SHARE MODE")
        shown = "SELECT pid, mode, granted, waitstart IS NULL FROM pg_locks WHERE locktype = 'relation' AND relation = 't'::regclass"
        for url in urls:
            with connect(url) as watcher:
                await_blocked(watcher, waiter, holder)
                assert watcher.execute(shown + " ORDER BY mode").fetchall() == [
                    (holder.info.backend_pid, "RowExclusiveLock", True, True),
                    (waiter.info.backend_pid, "ShareLock", False, False),
                ]
        waiter.cancel()
        with pytest.raises(psycopg.errors.QueryCanceled):
            waiting.result()
        with connect(urls[0]) as other:
            assert is_free(other, "ROW EXCLUSIVE")


def test_parse_waits_and_describes_the_new_columns(urls):
    with connect(urls[1]) as ddl, connect(urls[2]) as reader, ThreadPoolExecutor() as pool:
        ddl.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
        ddl.execute("BEGIN; LOCK TABLE t; ALTER TABLE t ADD v int DEFAULT 7")
        cancelled = pool.submit(reader.execute, "SELECT * FROM t WHERE id = %s", [1])
        await_blocked(ddl, reader, ddl)
        reader.cancel()
        with pytest.raises(psycopg.errors.QueryCanceled):
            cancelled.result()
        reading = pool.submit(reader.execute, "SELECT * FROM t WHERE id = %s", [1])
        await_blocked(ddl, reader, ddl)
        ddl.execute("COMMIT")
        assert reading.result().fetchall() == [(1, 7)]


def test_prepared_statements_and_copy_wait(urls):
    def copy():
        with other.cursor().copy("COPY t FROM STDIN") as rows:
            rows.write_row([2, 0])

    def read():
        other.execute("SELECT v FROM t WHERE id = %s", [1], prepare=True)

    def upsert():
        other.execute("INSERT INTO t VALUES (%s, 0) ON CONFLICT (id) DO UPDATE SET v = 1", [1], prepare=True)

    with connect(urls[1]) as holder, connect(urls[2]) as other:
        holder.execute("CREATE TABLE t (id int PRIMARY KEY, v int)")
        other.execute("SET lock_timeout = '20ms'")
        for statement in (copy, read, upsert):
            statement()
            with holder.transaction(), pytest.raises(psycopg.errors.LockNotAvailable):
                holder.execute("LOCK TABLE t")
                statement()


def test_a_prepared_write_after_a_wait_commits_at_read_committed(urls):
    with connect(urls[1]) as holder, connect(urls[2]) as writer, ThreadPoolExecutor() as pool:
        holder.execute("CREATE TABLE t (id int); CREATE TABLE seen (id int)")
        writer.execute("SET isolation_levels = 'postgresql'")
        writer.execute("INSERT INTO t VALUES (%s)", [1], prepare=True)
        writer.execute("BEGIN; SELECT count(*) FROM seen")
        holder.execute("INSERT INTO seen VALUES (1)")
        holder.execute("BEGIN; LOCK TABLE t")
        writing = pool.submit(writer.execute, "INSERT INTO t VALUES (%s)", [2], prepare=True)
        await_blocked(holder, writer, holder)
        holder.execute("COMMIT")
        writing.result()
        writer.execute("COMMIT")
        assert holder.execute("SELECT count(*) FROM t").fetchone() == (2,)


def test_skip_locked_maintenance_does_not_wait(urls):
    with connect(urls[1]) as holder, connect(urls[2]) as other:
        holder.execute("CREATE TABLE t (id int)")
        holder.execute("BEGIN; LOCK TABLE t")
        other.execute("SET lock_timeout = '20ms'")
        assert other.execute("VACUUM (SKIP_LOCKED, ANALYZE) t").statusmessage == "VACUUM"
        with pytest.raises(psycopg.errors.LockNotAvailable):
            other.execute("VACUUM t")


def test_a_view_locks_only_what_its_owner_may_lock(urls):
    with connect(urls[1]) as session:
        session.execute("CREATE TABLE t (id int); CREATE ROLE ann; GRANT SELECT ON t TO ann")
        session.execute("CREATE VIEW v AS SELECT * FROM t; ALTER VIEW v OWNER TO ann; SET ROLE ann")
        session.execute("BEGIN; LOCK TABLE v IN ACCESS SHARE MODE; COMMIT")
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="table t"), session.transaction():
            session.execute("LOCK TABLE v")


@pytest.fixture
def nodes(cluster):
    """Three nodes of the test's own, with a table t."""
    nodes = cluster(3)
    nodes[0].sql("CREATE TABLE t (id int)")
    return nodes


def test_a_lock_outlasts_a_restart_of_another_node_but_not_the_silence_of_its_own(nodes):
    with connect(nodes[2].url()) as holder:
        holder.execute("BEGIN; LOCK TABLE t")
        assert nodes[1].stop() == 0
        nodes[1].launch()
        nodes[1].await_ready()
        with connect(nodes[1].url()) as other:
            assert not is_free(other, "ROW EXCLUSIVE")
            nodes[2].process.send_signal(signal.SIGSTOP)
            other.execute("INSERT INTO t VALUES (1)")
            nodes[2].process.send_signal(signal.SIGCONT)
        with pytest.raises(psycopg.errors.SerializationFailure, match="lost a lock"):
            holder.execute("COMMIT")
