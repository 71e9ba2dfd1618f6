"""The load. Unlike that of `streams.bank`, it tolerates no error of a node that runs."""

import random
import threading
import time
from typing import Any

import psycopg

from streams.database import Database

from .member import Member

ACCOUNTS = 100
TABLES = ("account", "transfer")
SCHEMA = """
    CREATE TABLE account (id int PRIMARY KEY, n int NOT NULL);
    CREATE TABLE transfer (id int8 PRIMARY KEY, source int, target int)"""
SPLIT = "ALTER TABLE account SPLIT AT VALUES (20), (40), (60), (80)"


def check_books(database: Database) -> set[int]:
    """In one snapshot, the transfers explain each balance. Returns their ids."""
    # The sort reads all rows before it sends one. A query that has sent rows may be unable to move its snapshot, and get 40001.
    rows = database.run("SELECT id::int8, n::int8, NULL::int8 FROM account UNION ALL SELECT id, source, target FROM transfer ORDER BY 2")
    transfers = [row for row in rows if row[2] is not None]
    explained = dict.fromkeys(range(ACCOUNTS), 0)
    for _, source, target in transfers:
        explained[source] -= 1
        explained[target] += 1
    assert {id: n for id, n, target in rows if target is None} == explained, f"the balances in {database.name} are wrong"
    return {id for id, _, _ in transfers}


class Client(threading.Thread):
    """Transfers money through one node, and checks the sum."""

    database = "holdfast"
    # It leaves CPU time for jobs, which yield to clients.
    pause_seconds = 0.1

    def __init__(self, node: Member, number: int) -> None:
        super().__init__(daemon=True)
        self.node, self.chance, self.next_id = node, random.Random(number), number * 10**9
        self.acknowledged: list[int] = []
        self.errors: list[str] = []
        self.longest = 0.0
        self.over = threading.Event()

    def successor(self) -> "Client":
        """A client that goes on where this one has ended."""
        other = Client(self.node, 0)
        other.chance, other.next_id, other.acknowledged = self.chance, self.next_id, self.acknowledged
        return other

    def run(self) -> None:
        while not self.over.is_set():
            starts, was_stopping = self.node.starts, self.node.stopping
            try:
                with self.node.connect(self.database) as connection:
                    while not self.over.wait(self.pause_seconds):
                        self.transact(connection)
            except psycopg.Error as error:
                restarts = was_stopping or self.node.stopping or self.node.starts != starts
                if not (restarts and error.sqlstate in (None, "57P01")):
                    self.errors.append(f"{error.sqlstate}: {error}")
                self.over.wait(0.1)

    def transact(self, connection: psycopg.Connection[Any]) -> None:
        begun = time.monotonic()
        self.next_id += 1
        # In the order of the keys, so that clients do not deadlock.
        source, target = sorted(self.chance.sample(range(ACCOUNTS), 2))
        connection.execute("BEGIN")
        connection.execute("UPDATE account SET n = n - 1 WHERE id = %s", [source])
        connection.execute("UPDATE account SET n = n + 1 WHERE id = %s", [target])
        connection.execute("INSERT INTO transfer VALUES (%s, %s, %s)", [self.next_id, source, target])
        connection.execute("COMMIT")
        self.acknowledged.append(self.next_id)
        self.longest = max(self.longest, time.monotonic() - begun)
        if self.next_id % 10 == 0 and (total := connection.execute("SELECT sum(n) FROM account").fetchall()) != [(0,)]:
            self.errors.append(f"the sum is {total}")
