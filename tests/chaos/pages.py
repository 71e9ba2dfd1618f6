"""Pages that are read at each node and seldom written, so that followers hold replica leases while the faults happen."""

import contextlib
import dataclasses
import random
import threading
import time
from collections.abc import Iterable

import psycopg

from harness import Node

from .load import Load, Session
from .nodes import connect
from .verdict import some

PAGES = 4
# Seconds between two transactions of the editor, and between two of a visitor.
EDIT_PAUSE, VISIT_PAUSE = 0.2, 0.02
# Fewer visits prove nothing.
ENOUGH = 100
SERVED = 'holdfast_range_leased_reads_total{result="served"}'

TABLES = f"""
CREATE TABLE titles (page int PRIMARY KEY, edition int NOT NULL DEFAULT 0);
CREATE TABLE texts (page int PRIMARY KEY, edition int NOT NULL DEFAULT 0);
INSERT INTO titles SELECT generate_series(0, {PAGES - 1});
INSERT INTO texts TABLE titles;
ALTER TABLE texts SPLIT AT VALUES ({PAGES // 2})
"""
EDIT = """WITH title AS (UPDATE titles SET edition = edition + 1 WHERE page = %(page)s)
          UPDATE texts SET edition = edition + 1 WHERE page = %(page)s RETURNING edition"""
VISIT = "SELECT (SELECT edition FROM titles WHERE page = %(page)s), max(edition) FROM texts WHERE page BETWEEN %(page)s AND %(page)s"


@dataclasses.dataclass(frozen=True, order=True)
class Visit:
    """The editions that one snapshot has shown."""

    node: int
    page: int
    # The newest edition that any client knew of when the visit began.
    least: int
    title: int
    text: int


def of_visits(visits: Iterable[Visit]) -> list[str]:
    visits = list(visits)
    return (some("pages were stale", [visit for visit in visits if max(visit.title, visit.text) < visit.least])
            + some("pages had a title and a text of different editions", [visit for visit in visits if visit.title != visit.text]))


class Pages:
    """The clients, which join those of `load`, and what they have seen."""

    def __init__(self, load: Load, seed: int) -> None:
        self.load, self.seed = load, seed
        self.lock = threading.Lock()
        self.newest = [0] * PAGES
        self.visits: list[Visit] = []
        self.served = 0

    def create(self) -> None:
        nodes = self.load.cluster.nodes
        with connect(nodes[0], autocommit=True) as c:
            for statement in TABLES.split(";"):
                c.execute(statement)
        self.load.clients += [Editor(self, "editor", nodes[0]), *(Visitor(self, f"visitor {node.number}", node) for node in nodes)]

    def finish(self) -> list[str]:
        """After the load. Returns findings."""
        for node in self.load.cluster.nodes:
            # Another check reports a node that does not answer.
            with contextlib.suppress(OSError):
                self.served += int(node.metrics().get(SERVED, 0))
        return of_visits(self.visits)

    def learn(self, page: int, edition: int) -> None:
        with self.lock:
            self.newest[page] = max(self.newest[page], edition)

    def proves_enough(self) -> bool:
        return len(self.visits) >= ENOUGH and any(self.newest)

    def summary(self) -> str:
        return (f"{len(self.visits)} pages read beside {sum(self.newest)} editions; "
                f"followers have served {self.served} reads since their last start")


class PageClient(Session):
    """Runs one statement after the other, each on a random page."""

    pause: float

    def __init__(self, pages: Pages, name: str, node: Node) -> None:
        super().__init__(pages.load, name, node)
        self.pages, self.chance = pages, random.Random(f"{pages.seed}/pages/{name}")

    def work(self) -> None:
        while not self.load.stop.wait(self.pause):
            self.choose_node()
            if not (self.connection or self.connect()):
                continue
            self.busy = (time.monotonic(), "a page")
            try:
                self.step(self.chance.randrange(PAGES))
            except psycopg.Error:
                self.close()
            self.busy = (None, None)
        self.close()

    def choose_node(self) -> None:
        """It stays at its node."""

    def step(self, page: int) -> None:
        raise NotImplementedError


class Editor(PageClient):
    pause = EDIT_PAUSE

    def choose_node(self) -> None:
        if not self.connection or self.chance.random() < 0.1:
            self.close()
            self.node = self.chance.choice(self.load.cluster.nodes)

    def step(self, page: int) -> None:
        [(edition,)] = self.connection.execute(EDIT, {"page": page}).fetchall()
        self.pages.learn(page, edition)


class Visitor(PageClient):
    pause = VISIT_PAUSE

    def step(self, page: int) -> None:
        least = self.pages.newest[page]
        [(title, text)] = self.connection.execute(VISIT, {"page": page}).fetchall()
        self.pages.visits.append(Visit(self.node.number, page, least, title, text))
        self.pages.learn(page, text)
