"""Readers at all nodes: the pages of `chaos`, which are seldom written, so that followers get replica leases."""

import itertools
import random
import threading

from chaos.pages import EDIT, PAGES, SERVED, TABLES, VISIT, Visit, of_visits
from harness import Node
from streams.database import Database

from .samples import metric
from .tasks import Tasks

# A follower gets a lease at 16 reads a second, if the followers read four times for each write.
VISIT_PAUSE, EDIT_PAUSE = 0.04, 1
# A step of a reader takes so long.
STEP_SECONDS = 10


class Readers:
    def __init__(self, database: Database) -> None:
        self.database, self.turns = database, itertools.count()
        self.newest = [0] * PAGES
        self._lock = threading.Lock()
        for statement in TABLES.split(";"):
            database.run(statement)

    def edit(self) -> None:
        page = random.randrange(PAGES)
        with self.database.connect(next(self.turns)) as session:
            [(edition,)] = session.execute(EDIT, {"page": page}).fetchall()
        self._learn(page, edition)

    def read(self, node: Node, tasks: Tasks) -> None:
        """No page may be older than one that any client has seen."""
        before, end = metric(node, SERVED), tasks.journal.now() + STEP_SECONDS
        with Database([node], self.database.name).connect() as session:
            while tasks.journal.now() < end and not tasks.stop.wait(VISIT_PAUSE):
                page = random.randrange(PAGES)
                least = self.newest[page]
                [(title, text)] = session.execute(VISIT, {"page": page}).fetchall()
                findings = of_visits([Visit(node.number, page, least, title, text)])
                assert not findings, "; ".join(findings)
                self._learn(page, text)
        # The metric also counts the reads of TPC-C's items.
        served, ranges = metric(node, SERVED) - before, node.records("SHOW RANGES FROM TABLE titles WITH DETAILS", connect_timeout=10)
        if served > 0 and any(str(node.id) in (row["replica_leases"] or "").strip("{}").split(",") for row in ranges):
            tasks.journal.seen("replica lease", f"node {node.number} has one for the pages, and has served {served:,.0f} reads in {STEP_SECONDS} s")

    def _learn(self, page: int, edition: int) -> None:
        with self._lock:
            self.newest[page] = max(self.newest[page], edition)
