"""Streams and jobs that the old binary starts, and that go on at whichever node runs."""

import pathlib
from decimal import Decimal
from typing import Any, Protocol

from harness import holdfast
from harness.postgres import Postgres
from streams.database import Database, await_equal
from streams.mirror import Mirror
from streams.sinks import Webhook

from .member import Member, wait
from .transfers import SCHEMA, TABLES, check_books


class Activity(Protocol):
    def check(self, restarted: Member) -> None:
        """Waits for progress after a restart, and checks the result."""

    def finish(self) -> None:
        """The last check, when the clients have stopped."""


def now(database: Database) -> Decimal:
    return database.value("SELECT cluster_logical_timestamp()")


def rows_at(database: Database, table: str, moment: Decimal) -> list[Any]:
    return database.rows(f"{table} AS OF SYSTEM TIME {moment}")


class Replication:
    """PostgreSQL reads the transfers from a slot. Another database of the cluster subscribes to that copy."""

    def __init__(self, database: Database, postgres: Postgres) -> None:
        self.database = database
        self.postgres = postgres
        self.copies = [Database([postgres], "postgres"), Database(database.servers, "returned")]
        database.run("CREATE DATABASE returned")
        for source, copy in zip([database, *self.copies], self.copies):
            self._subscribe(source, copy)

    def check(self, restarted: Member) -> None:
        committed = check_books(self.database)
        for copy in self.copies:
            self._await_transfers(copy, committed)

    def finish(self) -> None:
        for copy in self.copies:
            await_equal(self.database, copy, *TABLES)
        assert "duplicate key" not in self.postgres.log.read_text(), "the slot has repeated a transaction"

    def _subscribe(self, source: Database, copy: Database) -> None:
        copy.run(SCHEMA)
        source.run(f"CREATE PUBLICATION bank FOR TABLE {', '.join(TABLES)}")
        copy.run(f"CREATE SUBSCRIPTION bank CONNECTION '{source.url}' PUBLICATION bank")
        wait("the first copy", lambda: copy.value("SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'") == len(TABLES))

    def _await_transfers(self, copy: Database, ids: set[int]) -> None:
        wait(f"the transfers in database {copy.name}", lambda: copy.value("SELECT count(*) FROM transfer") >= len(ids))
        wait(f"the same transfers in database {copy.name}", lambda: check_books(copy) >= ids)


class Changefeed:
    """At a resolved timestamp, the messages of a feed add up to the tables."""

    def __init__(self, database: Database, webhook: Webhook) -> None:
        self.database = database
        self.webhook = webhook
        self.mirror = Mirror()
        database.run(f"CREATE CHANGEFEED FOR TABLE {', '.join(TABLES)} INTO '{webhook.url}' WITH updated, diff, resolved = '1s'")

    def check(self, restarted: Member) -> None:
        self.finish()

    def finish(self) -> None:
        moment = now(self.database)
        wait("the changefeed", lambda: self._resolved() >= moment)
        self.mirror.check(self.database, TABLES)

    def _resolved(self) -> Decimal:
        for value in self.webhook.take_values():
            self.mirror.receive(value)
        return self.mirror.resolved


class Expiry:
    """Row TTL deletes the row that has expired since the last restart, and no other."""

    def __init__(self, database: Database) -> None:
        self.database = database
        database.run("""
            CREATE TABLE token (id int PRIMARY KEY, until timestamptz) WITH (ttl_expiration_expression = 'until', ttl_job_cron = '@every 5s');
            INSERT INTO token VALUES (1, now() + interval '1 year')""")

    def check(self, restarted: Member) -> None:
        self.finish()
        restarted.query("INSERT INTO token VALUES (2, now())")

    def finish(self) -> None:
        wait("row TTL", lambda: self.database.run("SELECT id FROM token") == [(1,)])


class Backups:
    """One chain has the full backup of the old binary, and increments of both. Each restarted node restores it."""

    def __init__(self, database: Database, external: pathlib.Path) -> None:
        self.database = database
        self.folder = external / "chain"
        self.url = f"nodelocal://{database.servers[1].id}/chain"
        self.moments: list[Decimal] = []
        database.run(f"""
            CREATE SCHEDULE chain FOR BACKUP DATABASE holdfast INTO '{self.url}' WITH revision_history
            RECURRING '@every 5s' FULL BACKUP '@yearly'""")
        wait("the full backup", self._restorable)

    def check(self, restarted: Member) -> None:
        self.moments.append(now(self.database))
        wait("an increment", lambda: self._restorable() >= self.moments[-1])
        self._restore(Database([restarted.node], "holdfast"), self.moments[-1])

    def finish(self) -> None:
        node = self.database.servers[0]
        assert len(node.sql(f"SHOW BACKUPS IN '{self.url}'")) == 1, "the schedule has begun another chain"
        self._restore(self.database, self.moments[1])
        status, said = holdfast("backup", "verify", self.folder, binary=node.binary)
        assert status == 0, said

    def _restorable(self) -> Decimal:
        [schedule] = self.database.servers[0].records("SHOW SCHEDULE chain")
        return schedule["moment"] or Decimal(0)

    def _restore(self, through: Database, moment: Decimal) -> None:
        through.run(f"RESTORE DATABASE holdfast FROM LATEST IN '{self.url}' AS OF SYSTEM TIME {moment} WITH new_db_name = 'restored'")
        for table in TABLES:
            assert Database(through.servers, "restored").rows(table) == rows_at(through, table, moment), f"{table} at {moment}"
        through.run("DROP DATABASE restored")
