"""The table of vectors in one database, and the cost of work on it."""

import argparse
import contextlib
import time
from collections.abc import Callable
from typing import NamedTuple

import numpy
import psycopg

from .. import cpu
from ..measure import AFTER_LOAD
from ..servers import Failed, Holdfast, Postgres, Server
from .data import NEIGHBOURS, Data

OPERATORS = {"cosine": "<=>", "l2": "<->", "ip": "<#>"}
INDEX = "items_nearest"
# A node looks at its vector indexes every ten seconds.
TRAINING_BEGINS_SECONDS = 12
TRAINING_SECONDS_MAX = 3600


class Cost(NamedTuple):
    seconds: float
    # Of all processes of the server, until it is quiet again.
    cpu_seconds: float


class Side:
    def __init__(self, stack: contextlib.ExitStack, name: str, server: Server, data: Data) -> None:
        self.name, self.server, self.data = name, server, data
        server.sql("CREATE EXTENSION vector")
        server.sql(f"CREATE TABLE items (id int PRIMARY KEY, tenant int, topic int, embedding vector({data.dimensions}))")
        if server.has_app:
            server.sql("GRANT ALL ON items TO app")
        self.session = stack.enter_context(psycopg.connect(server.client(), autocommit=True, prepare_threshold=None))

    def cost(self, work: Callable[[], object]) -> Cost:
        before, begun = cpu.seconds(self.server.pids), time.monotonic()
        work()
        return Cost(time.monotonic() - begun, max(cpu.when_quiet(self.server.pids, AFTER_LOAD) - before, cpu.TICK))

    def copy(self, ids: numpy.ndarray) -> None:
        with self.session.cursor().copy("COPY items FROM STDIN (FORMAT binary)") as copy:
            for part in self.data.copy_data(ids):
                copy.write(part)

    def create_index(self) -> None:
        self.server.sql(f"CREATE INDEX {INDEX} ON items USING hnsw (embedding vector_{self.data.distance}_ops)")

    def index_bytes(self) -> int:
        return self.server.sql(f"SELECT pg_relation_size('{INDEX}')")[0][0]

    def search(self, condition: str = "true") -> bytes:
        return f"SELECT id FROM items WHERE {condition} ORDER BY embedding {OPERATORS[self.data.distance]} %s LIMIT {NEIGHBOURS}".encode()

    def require_index_scan(self) -> None:
        self.configure({})
        plan = "\n".join(line for line, in self.session.execute(b"EXPLAIN " + self.search(), [self.data.text(0)]))
        if INDEX not in plan:
            raise Failed(f"{self.name} does not use its index:\n{plan}")

    def configure(self, settings: dict[str, object], condition: str = "true") -> None:
        """Without a filter pgvector must use its index. Its planner would not for a small table, or a high `hnsw.ef_search`."""
        self.session.execute("RESET ALL")
        if condition == "true" and isinstance(self.server, Postgres):
            self.session.execute("SET enable_seqscan = off")
        for name, value in settings.items():
            self.session.execute(f"SET {name} = '{value}'".encode())

    def settle(self) -> float:
        """Waits for the work in the background, such as the training of the index. Returns its CPU time."""
        pids, deadline = self.server.pids, time.monotonic() + TRAINING_SECONDS_MAX
        first = now = cpu.seconds(pids)
        while isinstance(self.server, Holdfast):
            time.sleep(TRAINING_BEGINS_SECONDS)
            before, now = now, cpu.when_quiet(pids, AFTER_LOAD)
            if now - before <= cpu.QUIET_SHARE / 2 * TRAINING_BEGINS_SECONDS * len(pids):
                break
            if time.monotonic() > deadline:
                raise Failed(f"{self.name} does not become quiet")
        return cpu.when_quiet(pids, AFTER_LOAD) - first

    def measured_recall(self) -> str:
        """What Holdfast says of its index."""
        [(recall,)] = self.server.sql(f"SELECT holdfast_index_recall('{INDEX}')")
        return "NULL" if recall is None else f"{recall:.3f}"


def start(stack: contextlib.ExitStack, data: Data, options: argparse.Namespace) -> tuple[Side, Side]:
    """Both have default settings, except that pgvector gets the memory for its whole graph: a build takes far longer without it."""
    graph_megabytes = 64 + len(data) * (5 * data.dimensions + 800) // 2**20
    ours = Holdfast(stack, options.binary, options.nodes, None, False, one_leader=False)
    theirs = Postgres(stack, options.postgres, options.nodes, None, 1, maintenance_work_mem=f"{graph_megabytes}MB")
    return Side(stack, "Holdfast", ours, data), Side(stack, "pgvector", theirs, data)
