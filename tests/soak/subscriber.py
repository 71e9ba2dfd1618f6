"""A PostgreSQL that subscribes to the tables of TPC-C, the bank and the tokens."""

import secrets
import time

from harness.postgres import Postgres
from streams import bank
from streams.database import Database
from streams.subscription import await_copied

from . import expiry, migrations, tpcc
from .digests import COLUMNS, assert_equal, digests

MARK = "CREATE TABLE mark (id int PRIMARY KEY, number int NOT NULL)"


class Subscriber:
    def __init__(self, source: Database, server: Postgres) -> None:
        self.source, self.copy = source, Database([server], "postgres")
        self.binary = source.servers[0].binary
        source.run(f"{MARK}; INSERT INTO mark VALUES (1, 0)")
        tpcc.init(self.binary, server.url(), warehouses=1)
        self.copy.run(f"{MARK}; {bank.SCHEMA}; {expiry.TABLE}")
        self.columns = dict(self.copy.run(COLUMNS))
        tables = ", ".join(self.columns)
        self.copy.run(f"TRUNCATE {tables}; {migrations.AT_SUBSCRIBER}")
        password = secrets.token_hex()
        source.run(f"""
            CREATE PUBLICATION soak FOR TABLE {tables}; CREATE ROLE subscriber LOGIN REPLICATION PASSWORD '{password}';
            GRANT USAGE ON SCHEMA tpcc TO subscriber; GRANT SELECT ON {tables} TO subscriber""")
        # The node that is never killed comes last, so that the stream is broken now and then.
        hosts = ",".join(node.sql_addr for node in reversed(source.servers))
        url = f"postgres://subscriber:{password}@{hosts}/holdfast?sslmode=require"
        self.copy.run(f"CREATE SUBSCRIPTION soak CONNECTION '{url}' PUBLICATION soak")
        await_copied(self.copy, len(self.columns))

    def check_flow(self) -> None:
        """Waits until a new write has arrived."""
        number = self.source.value("UPDATE mark SET number = number + 1 RETURNING number")
        while self.copy.value("SELECT number FROM mark") < number:
            time.sleep(1)

    def check_snapshot(self) -> None:
        """A transaction that was torn, repeated or left out violates the conditions."""
        bank.check_books(self.copy)
        tpcc.check(self.binary, self.copy.url)

    def check_rows(self) -> None:
        """Nothing may write to the source any more."""
        self.check_flow()
        assert_equal(digests(self.source, columns=self.columns), digests(self.copy, columns=self.columns))
