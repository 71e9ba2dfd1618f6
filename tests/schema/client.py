"""A session that changes even small tables online, and what the tests ask it."""

import contextlib
import os
import socket
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg.rows import namedtuple_row

from harness import eventually, holdfast

ROWS = 40
# A job has the settings of its statement. So `SET test.delay` slows down a build, and nobody else.
SLOW = """
    CREATE FUNCTION slow(id bigint) RETURNS bigint IMMUTABLE LANGUAGE plpgsql AS $$
    DECLARE
        seconds float := nullif(current_setting('test.delay', true), '');
    BEGIN
        IF id % 10 = 0 AND seconds > 0 THEN PERFORM pg_sleep(seconds); END IF;
        RETURN id;
    END $$"""
TABLE = f"""{SLOW};
    CREATE TABLE t (id int PRIMARY KEY, a int, n int NOT NULL DEFAULT 0);
    INSERT INTO t SELECT i, i FROM generate_series(1, {ROWS}) i"""
ENDED = ("succeeded", "failed", "canceled")


class Session:
    """A connection in autocommit mode that keeps its notices."""

    def __init__(self, url):
        # A prepared statement fails if its result gets other columns, as on PostgreSQL.
        self.connection = psycopg.connect(url, autocommit=True, prepare_threshold=None)
        self.pid, self.notices, self.thread = self.connection.info.backend_pid, [], ThreadPoolExecutor(1)
        self.connection.add_notice_handler(lambda it: self.notices.append((it.message_primary, it.message_detail)))
        self.run("SET schema_change_online_rows = 0; SET statement_timeout = '120s'")
        self.url = url
        self.earlier_jobs = set()
        self.forget_jobs()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.cut_off()
        self.thread.shutdown()
        self.connection.close()

    def run(self, statement):
        """The rows of the first statement of a text, or else their number."""
        cursor = self.connection.execute(statement)
        return cursor.fetchall() if cursor.description else cursor.rowcount

    def value(self, query):
        [(value,)] = self.run(query)
        return value

    def start(self, statement):
        """Runs it in the background."""
        return self.thread.submit(self.run, statement)

    def fails(self, code, statement):
        return failure(code, self.start(statement))

    def cut_off(self):
        """Breaks the connection without a word to the node."""
        with contextlib.suppress(OSError, psycopg.OperationalError), socket.socket(fileno=os.dup(self.connection.fileno())) as own:
            own.shutdown(socket.SHUT_RDWR)

    def is_kept_from(self, statement):
        """Whether a statement would wait for a lock. It has no effect."""
        error = self.start(f"BEGIN; SET LOCAL lock_timeout = '50ms'; {statement}").exception()
        self.run("ROLLBACK")
        assert error is None or error.sqlstate == "55P03", error
        return error is not None

    def is_waiting(self, waiter, holder):
        return holder.pid in self.value(f"SELECT pg_blocking_pids({waiter.pid})")

    def sees_waiting(self, waiter, holder, running):
        """Waits until the statement that one session runs in the background waits for another session."""
        eventually(lambda: running.done() or self.is_waiting(waiter, holder))
        assert not running.done(), f"the statement has ended: {running.result()}"

    def start_beside(self, statement, writer, write):
        """Starts a build, and commits a write between its copy and its last round."""
        writing = writer.start(f"BEGIN; {write}")
        with Session(self.url) as watcher:
            eventually(lambda: writing.done() or watcher.is_waiting(writer, self))
            running = self.start(statement)
            writing.result()
            watcher.sees_waiting(self, writer, running)
        writer.run("COMMIT")
        return running

    def was_told(self, text):
        return any(text in message for message, _ in self.notices)

    def blocked_tables(self):
        """The tables whose writers were said to wait, each with the reason."""
        return {message.split('"')[1]: why for message, why in self.notices if message.endswith("wait until this transaction ends")}

    def indexes(self, table="t"):
        """The names of those beside the primary key."""
        return [name for (name,) in self.run(f"""
            SELECT indexrelid::regclass::text FROM pg_index WHERE indrelid = '{table}'::regclass AND NOT indisprimary ORDER BY 1""")]

    def jobs(self):
        """The schema changes since the session began, the oldest first. SHOW JOBS keeps a transaction from a replay."""
        shown = self.connection.cursor(row_factory=namedtuple_row).execute("SHOW JOBS")
        own = [job for job in shown if job.job_type == "SCHEMA CHANGE" and job.job_id not in self.earlier_jobs]
        return sorted(own, key=lambda job: job.created)

    def forget_jobs(self):
        self.earlier_jobs |= {job.job_id for job in self.jobs()}

    def outcomes(self):
        """Waits until these jobs have ended. Returns their statuses."""
        eventually(lambda: all(job.status in ENDED for job in self.jobs()))
        return [job.status for job in self.jobs()]

    def job_that(self, does, running):
        """Waits until the job of a statement in the background says that it does this."""
        found = []

        def look():
            assert not running.done(), f"the statement has ended: {running.result()}"
            found.extend(job for job in self.jobs() if job.status == "running" and does in (job.running_status or ""))
            return found

        eventually(look)
        return found[0]


def failure(code, running):
    """The error of a statement in the background, which must have this SQLSTATE."""
    with pytest.raises(psycopg.Error) as caught:
        running.result()
    assert caught.value.sqlstate == code, f"{caught.value.sqlstate} {caught.value}"
    return caught.value.diag


def waiting_for(writer):
    return f"waiting for the transaction of process {writer.pid}"


def check_indexes(node):
    status, said = holdfast("debug", "check", "--only", "indexes", "--rpc-addr", node.rpc_addr)
    assert status == 0, said
