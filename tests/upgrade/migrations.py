"""Online rewrites of the tables that the clients write and the streams follow."""

import contextlib
import itertools
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg

from streams.database import Database

from .member import Member, wait
from .transfers import SPLIT

# A job has the settings of its statement. With `test.gated` it stops at one row while a session holds advisory lock 1.
GATE = """
    CREATE FUNCTION gated(id int8) RETURNS int8 IMMUTABLE LANGUAGE plpgsql AS $$
    BEGIN
        IF id = 50 AND current_setting('test.gated', true) = 'on' THEN
            WHILE NOT pg_try_advisory_lock(1) LOOP PERFORM pg_sleep(0.5); END LOOP;
            PERFORM pg_advisory_unlock(1);
        END IF;
        RETURN id;
    END $$;
    CREATE INDEX ON account (gated(id), n)"""
ONLINE = "-c schema_change_online_rows=0"


class Migrations:
    """A node that is alone with its binary rewrites `transfer`. The rewrite of `account` lasts for several restarts."""

    def __init__(self, database: Database, members: list[Member]) -> None:
        self.database = database
        self.members = members
        self.types = {table: itertools.cycle(["bigint", "integer"]) for table in ("account", "transfer")}
        self.statement_count = 0
        # The sessions that keep the gate closed. Each node has one, so that any node may stop.
        self.gatekeepers: list[psycopg.Connection[Any]] = []
        database.run(GATE)

    @contextlib.contextmanager
    def under_way(self, member: Member) -> Iterator[None]:
        """During the block, the rows are copied and their index is not. If the session's node stops, the job must finish alone."""
        for other in self.members:
            self._close_gate(other)
        starts = member.starts
        new_type = next(self.types["account"])
        self.statement_count += 1
        statement = f"ALTER TABLE account ALTER id TYPE {new_type}"
        running = ThreadPoolExecutor(1).submit(member.node.sql, statement, options=f"{ONLINE} -c test.gated=on")
        wait("the copy of the rows", lambda: running.done() or any(job["fraction_completed"] > 0.45 for job in self._running()))
        assert not running.done(), running.result()
        [before] = self._running()
        yield
        assert [job["job_id"] for job in self._running()] == [before["job_id"]], self._jobs()
        while self.gatekeepers:
            self.gatekeepers.pop().close()
        wait("the end of the schema change", lambda: not self._running())
        if member.starts == starts:
            running.result()
        assert self.database.value("SELECT pg_typeof(min(id))::text FROM account") == new_type, self._jobs()
        self.database.run(SPLIT)

    def check(self, restarted: Member) -> None:
        if self.gatekeepers:
            self._close_gate(restarted)
        if sum(member.node.binary == restarted.node.binary for member in self.members) == 1:
            self.statement_count += 1
            restarted.node.sql(f"ALTER TABLE transfer ALTER source TYPE {next(self.types['transfer'])}", options=ONLINE)

    def finish(self) -> None:
        """Each statement has had one job: none has begun anew at the other binary."""
        assert [job["status"] for job in self._jobs()] == ["succeeded"] * self.statement_count, self._jobs()

    def _close_gate(self, member: Member) -> None:
        self.gatekeepers.append(member.connect())
        self.gatekeepers[-1].execute("SELECT pg_advisory_lock_shared(1)")

    def _jobs(self) -> list[Any]:
        return [job for job in self.members[0].query("SHOW JOBS") if job["job_type"] == "SCHEMA CHANGE"]

    def _running(self) -> list[Any]:
        return [job for job in self._jobs() if job["status"] == "running" and "account" in job["description"]]
