"""Clients that write through the Service, and count what they notice."""

import dataclasses
import threading
import time
import uuid

import psycopg

PAUSE = 0.02
SETUP = "CREATE TABLE writes (client text, n int, PRIMARY KEY (client, n))"
BULK_SETUP = "CREATE TABLE bulk (id int PRIMARY KEY, filler text)"
# A megabyte for the log.
BULK_WRITE = """INSERT INTO bulk SELECT id, repeat(md5(random()::text), 128) FROM generate_series(%s::int, %s::int) id
                ON CONFLICT (id) DO UPDATE SET filler = excluded.filler"""
BULK_ROWS = 256


class Client(threading.Thread):
    """Inserts one row after the other. After 57P01 it connects again and repeats the statement; all else is a failure."""

    def __init__(self, url: str, keeps_connection: bool, old_nodes: bool) -> None:
        super().__init__(name=f"{'kept' if keeps_connection else 'fresh'}-{uuid.uuid4().hex[:8]}", daemon=True)
        self.url, self.keeps_connection = url, keeps_connection
        self.stopping = threading.Event()
        self.acknowledged: list[int] = []
        self.failures: list[str] = []
        self.reconnects = 0
        self.old_nodes, self.was_told = old_nodes, False
        # The longest time without an acknowledged write, and the time of day at which it ended.
        self.gap = (0.0, "")

    def run(self) -> None:
        connection, n, last = None, 0, time.monotonic()
        while not self.stopping.wait(PAUSE):
            succeeded = False
            try:
                connection = connection or self.connect()
                # If a statement took effect in spite of 57P01, its repetition fails with 23505.
                connection.execute("INSERT INTO writes VALUES (%s, %s)", (self.name, n))
                self.acknowledged.append(n)
                succeeded = True
                n += 1
            except psycopg.Error as error:
                if error.sqlstate == "57P01" or self.was_told:
                    self.reconnects += 1
                else:
                    self.failures.append(f"{time.strftime('%T')} {self.name}: {error.sqlstate} {' '.join(str(error).split())}")
                    n += 1
            self.gap = max(self.gap, (time.monotonic() - last, time.strftime("%T")))
            if succeeded:
                last = time.monotonic()
            if connection and not (succeeded and self.keeps_connection):
                connection.close()
                connection = None
        if connection:
            connection.close()

    def connect(self) -> psycopg.Connection:
        def notice(diagnostic: psycopg.errors.Diagnostic) -> None:
            # The first release may send 57P01 together with the previous result. Then libpq takes it for a notice.
            self.was_told = self.old_nodes and diagnostic.sqlstate == "57P01"

        self.was_told = False
        connection = psycopg.connect(self.url, autocommit=True, connect_timeout=10)
        connection.add_notice_handler(notice)
        return connection


class BulkWriter(threading.Thread):
    """Writes a megabyte after the other, so that a node which is away falls far behind."""

    def __init__(self, url: str, number: int) -> None:
        super().__init__(daemon=True)
        self.url, self.first = url, number * BULK_ROWS
        self.stopping = threading.Event()
        self.megabytes = 0
        self.failures: list[str] = []

    def run(self) -> None:
        while not self.stopping.wait(PAUSE):
            try:
                with psycopg.connect(self.url, autocommit=True, connect_timeout=10) as connection:
                    while not self.stopping.wait(PAUSE * 10):
                        connection.execute(BULK_WRITE, (self.first, self.first + BULK_ROWS - 1))
                        self.megabytes += 1
            except psycopg.Error as error:
                if error.sqlstate != "57P01":
                    self.failures.append(f"{time.strftime('%T')} {error.sqlstate} {' '.join(str(error).split())}")


@dataclasses.dataclass
class Outcome:
    """What all clients saw in one scenario."""

    acknowledged: int
    lost: int
    reconnects: int
    failures: list[str]
    gap: float
    gap_ended: str

    def __str__(self) -> str:
        return (f"{self.acknowledged} writes, {self.lost} lost, {len(self.failures)} failed, {self.reconnects} times 57P01, "
                f"longest gap {self.gap:.2f} s (until {self.gap_ended})")


class Clients:
    """Two clients that connect for each statement, and four that keep their connections."""

    def __init__(self, url: str, old_nodes: bool) -> None:
        self.url = url
        self.all = [Client(url, keeps, old_nodes) for keeps in [False] * 2 + [True] * 4]
        for client in self.all:
            client.start()

    def await_progress(self) -> None:
        """Until each client has made some more writes."""
        goals, deadline = [len(client.acknowledged) + 10 for client in self.all], time.monotonic() + 120
        while waiting := [client for client, goal in zip(self.all, goals) if len(client.acknowledged) < goal]:
            assert time.monotonic() < deadline, f"{waiting[0].name} makes no progress: {waiting[0].failures[-1:]}"
            time.sleep(0.1)

    def stop(self) -> None:
        for client in self.all:
            client.stopping.set()
        for client in self.all:
            client.join(30)

    def outcome(self) -> Outcome:
        """Compares the table with the acknowledgements. The clients must have stopped."""
        assert not any(client.is_alive() for client in self.all), "a statement hangs"
        lost = 0
        with psycopg.connect(self.url, connect_timeout=10) as connection:
            for client in self.all:
                stored = {n for (n,) in connection.execute("SELECT n FROM writes WHERE client = %s", (client.name,))}
                lost += len(set(client.acknowledged) - stored)
        return Outcome(
            sum(len(client.acknowledged) for client in self.all), lost, sum(client.reconnects for client in self.all),
            sorted(failure for client in self.all for failure in client.failures), *max(client.gap for client in self.all))
