"""What clients do meanwhile: money moves as in TPC-B, and readers add it up."""

import dataclasses
import os
import random
import socket
import threading
import time
from typing import Any

import psycopg

from harness import MARKER, Cluster, Node

from .nodes import connect

ACCOUNTS, TELLERS, BRANCHES = 1000, 64, 32
# A statement that takes longer than that hangs.
HANGS_AFTER = 40
# Ranges are cut in two while all goes on, so often at most, with so many seconds in between.
SPLITS, SPLIT_EVERY = 30, 4

TABLES = f"""
CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL DEFAULT 0, turns int NOT NULL DEFAULT 0);
CREATE TABLE tellers (id int PRIMARY KEY, balance bigint NOT NULL DEFAULT 0);
CREATE TABLE branches (id int PRIMARY KEY, balance bigint NOT NULL DEFAULT 0);
CREATE TABLE history (client int, n int, account int, teller int, branch int, delta int, turn int, balance bigint,
    note text DEFAULT '{MARKER}', PRIMARY KEY (client, n));
INSERT INTO accounts SELECT i FROM generate_series(0, {ACCOUNTS - 1}) i;
INSERT INTO tellers SELECT i FROM generate_series(0, {TELLERS - 1}) i;
INSERT INTO branches SELECT i FROM generate_series(0, {BRANCHES - 1}) i;
ALTER TABLE accounts SPLIT AT VALUES (0), (250), (500), (750);
ALTER TABLE tellers SPLIT AT VALUES (0), (32);
ALTER TABLE branches SPLIT AT VALUES (0), (16);
ALTER TABLE history SPLIT AT VALUES (0), (5), (11)
"""

SUMS = """
SELECT (SELECT sum(balance) FROM accounts)::bigint, (SELECT sum(balance) FROM tellers)::bigint,
       (SELECT sum(balance) FROM branches)::bigint, (SELECT coalesce(sum(delta), 0) FROM history)::bigint,
       (SELECT count(*) FROM history)
"""


@dataclasses.dataclass
class Attempt:
    """One transaction, as its client saw it. Times are seconds of `time.monotonic`."""

    client: int
    n: int
    node: int
    begin: float
    account: int
    teller: int
    branch: int
    delta: int
    # How often the account had changed then, and what lay on it.
    turn: int = 0
    balance: int = 0
    phase: str = "first statement"
    end: float = 0
    # acknowledged, refused or unknown
    outcome: str = ""
    code: str = ""
    text: str = ""


@dataclasses.dataclass
class Read:
    """Sums at one snapshot, and how many rows of history there had to be at least and could be at most."""

    node: int
    begin: float
    end: float
    sums: tuple = ()
    least: int = 0
    most: int = 0
    code: str = ""
    text: str = ""


def code_of(error: Exception) -> str:
    return getattr(error, "sqlstate", None) or "lost"


class Sessions:
    """Clients that start and end together."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.stop = threading.Event()
        self.lock = threading.Lock()
        self.hangs: list[str] = []
        # From when to when, at which node, and the error.
        self.refused_connections: list[tuple[float, float, int, str]] = []
        self.broken: list[str] = []
        self.clients: list[Session] = []

    def begin(self) -> None:
        for client in self.clients:
            client.start()

    def watch(self) -> None:
        """Ends what hangs. To be called now and then."""
        for client in self.clients:
            since, what = client.busy
            if since and time.monotonic() - since > HANGS_AFTER:
                client.busy = (None, None)
                self.hangs.append(f"{client.name}: {what} at node {client.node.number} has no answer after {HANGS_AFTER} s")
                client.cut()

    def end(self) -> None:
        self.stop.set()
        while any(client.is_alive() for client in self.clients):
            self.watch()
            time.sleep(0.1)


class Load(Sessions):
    """The clients that move money, and what they have seen."""

    def __init__(self, cluster: Cluster, seed: int, clients: int) -> None:
        super().__init__(cluster)
        self.attempts: list[Attempt] = []
        self.reads: list[Read] = []
        self.acknowledged, self.commits = 0, 0
        self.clients += [Client(self, number, random.Random(f"{seed}/{number}")) for number in range(clients)]
        self.clients += [Reader(self, node) for node in cluster.nodes]
        self.clients.append(Splitter(self, random.Random(f"{seed}/splits")))

    def begin(self) -> None:
        with connect(self.cluster.nodes[0], autocommit=True) as c:
            for statement in TABLES.split(";"):
                c.execute(statement)
        super().begin()


class Session(threading.Thread):
    """A thread with a connection."""

    def __init__(self, load: Sessions, name: str, node: Node) -> None:
        super().__init__(name=name, daemon=True)
        self.load, self.node = load, node
        # A psycopg.Connection, or None between two.
        self.connection: Any = None
        # The start-up options of its connections.
        self.options = ""
        # Since when it has been waiting, and for what.
        self.busy: tuple[float | None, str | None] = (None, None)

    def run(self) -> None:
        try:
            self.work()
        except Exception as e:  # noqa: BLE001 - a fault of the harness, or an answer that makes no sense
            self.load.broken.append(f"{self.name}: {e!r}")

    def work(self) -> None:
        raise NotImplementedError

    def connect(self) -> bool:
        begun = time.monotonic()
        self.busy = (begun, "connecting")
        try:
            self.connection = connect(self.node, autocommit=not isinstance(self, Client), options=self.options)
            return True
        except (psycopg.Error, TypeError) as e:
            with self.load.lock:
                self.load.refused_connections.append((begun, time.monotonic(), self.node.number, code_of(e)))
            self.load.stop.wait(0.05)
            return False
        finally:
            self.busy = (None, None)

    def cut(self) -> None:
        try:
            with socket.socket(fileno=os.dup(self.connection.fileno())) as s:
                s.shutdown(socket.SHUT_RDWR)
        except (OSError, AttributeError, psycopg.Error):
            pass  # It ended meanwhile.

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None


class Client(Session):
    """Moves money; where that fails it goes on at the next node, and comes home after some seconds."""

    load: Load

    def __init__(self, load: Load, number: int, random_: random.Random) -> None:
        nodes = load.cluster.nodes
        super().__init__(load, f"client {number}", nodes[number % len(nodes)])
        self.number, self.random, self.home, self.next = number, random_, self.node, 0

    def work(self) -> None:
        nodes = self.load.cluster.nodes
        while not self.load.stop.is_set():
            if not self.connect():
                self.node = nodes[self.node.number % len(nodes)]
                continue
            until = time.monotonic() + self.random.uniform(3, 6)
            while not self.load.stop.is_set() and time.monotonic() < until:
                if not self.attempt():
                    self.node = nodes[self.node.number % len(nodes)]
                    break
            else:
                self.node = self.home
            self.close()

    def attempt(self) -> bool:
        """One transaction. False if this connection is of no more use."""
        account = self.random.randrange(ACCOUNTS)
        teller = self.random.randrange(TELLERS)
        made = Attempt(self.number, self.next, self.node.number, time.monotonic(), account, teller, teller * BRANCHES // TELLERS,
                       self.random.randrange(-999, 1000))
        self.next += 1
        try:
            self.transaction(made)
            made.outcome = "acknowledged"
        except psycopg.Error as e:
            made.code, made.text = code_of(e), str(e)
            # Only a commit can have an outcome that nobody knows, and only so.
            open_end = made.phase == "COMMIT" and made.code in ("lost", "40003")
            made.outcome = "unknown" if open_end else "refused"
        made.end = time.monotonic()
        self.busy = (None, None)
        with self.load.lock:
            self.load.attempts.append(made)
            self.load.acknowledged += made.outcome == "acknowledged"
        if made.code in ("40001", "40P01") and not self.connection.closed:
            try:
                self.connection.rollback()
            except psycopg.OperationalError:
                # The node has stopped since the conflict.
                return False
            return True
        return not made.code

    def transaction(self, made: Attempt) -> None:
        def run(phase: str, sql: str, parameters: tuple[int, ...]) -> Any:
            made.phase = phase
            self.busy = (time.monotonic(), phase)
            return self.connection.execute(sql, parameters)

        changed = run("first statement", "UPDATE accounts SET balance = balance + %s, turns = turns + 1 WHERE id = %s "
                      "RETURNING turns, balance", (made.delta, made.account))
        made.turn, made.balance = changed.fetchone()
        run("statement", "UPDATE tellers SET balance = balance + %s WHERE id = %s", (made.delta, made.teller))
        run("statement", "UPDATE branches SET balance = balance + %s WHERE id = %s", (made.delta, made.branch))
        run("statement", "INSERT INTO history VALUES (%s, %s, %s, %s, %s, %s, %s, %s)",
            (made.client, made.n, made.account, made.teller, made.branch, made.delta, made.turn, made.balance))
        made.phase = "COMMIT"
        self.busy = (time.monotonic(), "COMMIT")
        with self.load.lock:
            self.load.commits += 1
        self.connection.commit()


class Reader(Session):
    """Adds up what there is, always at the same node."""

    load: Load

    def __init__(self, load: Load, node: Node) -> None:
        super().__init__(load, f"reader {node.number}", node)

    def work(self) -> None:
        load = self.load
        while not load.stop.is_set():
            if not self.connection and not self.connect():
                continue
            read = Read(self.node.number, time.monotonic(), 0, least=load.acknowledged)
            self.busy = (read.begin, "sums")
            try:
                read.sums = self.connection.execute(SUMS).fetchone()
            except psycopg.Error as e:
                read.code, read.text = code_of(e), str(e)
                self.close()
            self.busy = (None, None)
            read.end, read.most = time.monotonic(), load.commits
            with load.lock:
                load.reads.append(read)
            load.stop.wait(0.3)


class Splitter(Session):
    """Cuts ranges in two, wherever it gets through."""

    def __init__(self, load: Load, random_: random.Random) -> None:
        super().__init__(load, "splitter", load.cluster.nodes[0])
        self.random = random_

    def work(self) -> None:
        nodes = self.load.cluster.nodes
        for _ in range(SPLITS):
            if self.load.stop.wait(SPLIT_EVERY):
                return
            self.node = self.random.choice(nodes)
            if not self.connect():
                continue
            self.busy = (time.monotonic(), "ALTER TABLE … SPLIT AT")
            try:
                self.connection.execute(f"ALTER TABLE accounts SPLIT AT VALUES ({self.random.randrange(ACCOUNTS)})")
            except psycopg.Error:
                pass  # As good as never begun, or done.
            self.busy = (None, None)
            self.close()
