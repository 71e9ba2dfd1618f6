"""The load of `--elle`: transactions that append to a few lists and read them."""

import itertools
import random
import threading
import time

import psycopg

from harness import Node

from .elle import Append, Event, Get, Steps
from .load import Session, Sessions, code_of
from .nodes import connect

# So many keys are in use at a time, two in each range. A key is replaced after so many appends, so that reads stay short.
SLOTS, APPENDS_OF_KEY = 8, 32
KEYS_OF_SLOT = 1_000_000
CLIENTS_OF_NODE, MOST_STEPS = 2, 4
# Fewer acknowledged transactions with appends prove nothing.
ENOUGH = 20

TABLE = "CREATE TABLE lists (id int PRIMARY KEY, elements int[] NOT NULL)"
SPLIT = "ALTER TABLE lists SPLIT AT VALUES " + ", ".join(f"({slot * KEYS_OF_SLOT})" for slot in range(0, SLOTS, 2))
APPEND = "INSERT INTO lists VALUES (%s, ARRAY[%s::int]) ON CONFLICT (id) DO UPDATE SET elements = lists.elements || excluded.elements"
GET = "SELECT elements FROM lists WHERE id = %s"


class Lists:
    """The clients, which join those of `load`, and their history. Every second one has commit_wait, unless `all_wait`.

    The keys of each slot begin at `first_key`. With a `period`, all clients begin a transaction together every so many seconds.
    """

    def __init__(self, load: Sessions, seed: int, began: float, all_wait: bool, first_key: int = 0, period: float = 0) -> None:
        self.load, self.began = load, began
        self.first_key, self.period = first_key, period
        self.lock = threading.Lock()
        self.history: list[Event] = []
        self.processes, self.elements = itertools.count(), itertools.count(1)
        self.appends_of_slot = [0] * SLOTS
        self.written: set[int] = set()
        nodes = load.cluster.nodes
        self.clients = [Appender(self, number, nodes[number % len(nodes)], random.Random(f"{seed}/lists/{number}"),
                                 all_wait or number % 2 == 1)
                        for number in range(CLIENTS_OF_NODE * max(len(nodes), 2))]
        load.clients += self.clients

    def create(self) -> None:
        with connect(self.load.cluster.nodes[0], autocommit=True) as c:
            c.execute(TABLE)
            c.execute(SPLIT)

    def plan(self, chance: random.Random) -> Steps:
        steps: list[Append | Get] = []
        with self.lock:
            for slot in chance.choices(range(SLOTS), k=chance.randint(1, MOST_STEPS)):
                key = slot * KEYS_OF_SLOT + self.first_key + self.appends_of_slot[slot] // APPENDS_OF_KEY
                if chance.random() < 0.5:
                    steps.append(Get(key))
                else:
                    steps.append(Append(key, next(self.elements)))
                    self.appends_of_slot[slot] += 1
                    self.written.add(key)
        return tuple(steps)

    def record(self, type_: str, client: "Appender", steps: Steps, error: str = "") -> None:
        with self.lock:
            since = round((time.monotonic() - self.began) * 1e9)
            self.history.append(Event(type_, client.process, steps, since, client.node.number, error, client.waits))
            if type_ == "info":
                client.process = next(self.processes)

    def read_all(self) -> list[str]:
        """After the load: reads each list, so that the history shows the fate of each append. Returns findings."""
        client, keys = self.clients[0], sorted(self.written)
        if not client.connect():
            return [f"node {client.node.number} refuses the last read of the lists"]
        try:
            for first in range(0, len(keys), MOST_STEPS):
                if code := client.attempt(tuple(map(Get, keys[first:first + MOST_STEPS]))):
                    return [f"the last read of the lists fails at node {client.node.number}: {code}"]
            return []
        finally:
            client.close()

    def count(self, type_: str) -> int:
        return sum(event.type == type_ for event in self.history)

    def proves_enough(self) -> bool:
        return sum(event.type == "ok" and any(isinstance(step, Append) for step in event.steps) for event in self.history) >= ENOUGH


class Appender(Session):
    """Stays at its node, so that a node that is cut off or has just started is asked too."""

    def __init__(self, lists: Lists, number: int, node: Node, chance: random.Random, waits: bool) -> None:
        super().__init__(lists.load, f"appender {number}", node)
        self.lists, self.chance, self.process, self.waits = lists, chance, next(lists.processes), waits
        self.options = "-c commit_wait=on" if waits else ""

    def work(self) -> None:
        period = self.lists.period
        while not self.load.stop.wait(period and period - time.monotonic() % period):
            if self.connection or self.connect():
                self.attempt(self.lists.plan(self.chance))
        self.close()

    def attempt(self, steps: Steps) -> str:
        """One transaction. Returns the code of its error, if it has one."""
        self.lists.record("invoke", self, steps)
        self.busy = (time.monotonic(), "a transaction on lists")
        # A single step runs without BEGIN, and commits by itself.
        in_block = len(steps) > 1
        may_commit = not in_block
        try:
            if in_block:
                self.connection.execute("BEGIN")
            seen = tuple(map(self.step, steps))
            if in_block:
                may_commit = True
                self.connection.execute("COMMIT")
        except psycopg.Error as e:
            code = code_of(e)
            self.lists.record("info" if may_commit and code in ("lost", "40003") else "fail", self, steps, code)
            self.recover(code)
            return code
        finally:
            self.busy = (None, None)
        self.lists.record("ok", self, seen)
        return ""

    def step(self, step: Append | Get) -> Append | Get:
        if isinstance(step, Append):
            self.connection.execute(APPEND, (step.key, step.element))
            return step
        row = self.connection.execute(GET, (step.key,)).fetchone()
        return Get(step.key, tuple(row[0]) if row else ())

    def recover(self, code: str) -> None:
        """A session goes on after a conflict. After other errors there is a new one."""
        if code in ("40001", "40P01"):
            try:
                self.connection.rollback()
                return
            except psycopg.Error:
                pass  # The node has stopped since the conflict.
        self.close()
