"""What must become of a cluster under a fault that does not end, and the probes that see it."""

import contextlib
import enum
import threading
import time
from collections.abc import Callable

import psycopg

from harness import Broken, Node

from .nodes import connect

# Seconds within which a healthy node serves, and a victim stops being ready.
WITHIN = 10
# The last round of probes begins no sooner. By then a node that cannot write has used up the stored bound of its clock.
LAST_ROUND_AFTER = 18
# Seconds within which the nodes serve after the fault.
BACK_WITHIN = 30

TABLES = [
    "CREATE TABLE probes (k int PRIMARY KEY, n int NOT NULL DEFAULT 0)",
    "INSERT INTO probes SELECT generate_series(1, 4)",
    "ALTER TABLE probes SPLIT AT VALUES (1), (2), (3), (4)",
]
READ = "SELECT sum(n) FROM probes"
WRITE = "UPDATE probes SET n = n + 1 WHERE k < 3"
# Each is sent after a new login. The ranges hibernate between two faults, and a session at the victim has locked row 3.
PROBES = [READ, WRITE, "UPDATE probes SET n = n + 1 WHERE k = 3"]


class Fate(enum.Enum):
    SERVES = "all nodes serve"
    KEEPS = "all nodes serve; the victim stays ready and keeps its locks"
    WAVERS = "the other nodes serve"
    OUT = "the other nodes serve; the victim is not ready and loses its locks"
    READS = "all nodes stay ready and read; writes fail with 53100"
    HALTS = "no write succeeds"


class Check:
    """Watches one fault. Create it before the fault begins."""

    def __init__(self, fate: Fate, nodes: list[Node], victim: Node, patience: float) -> None:
        self.fate, self.nodes, self.victim, self.patience = fate, nodes, victim, patience
        self.holder = None
        if fate in (Fate.OUT, Fate.KEEPS):
            self.holder = connect(victim)
            self.holder.execute("UPDATE probes SET n = n + 1 WHERE k = %s", (3 if fate is Fate.OUT else 4,))

    def during(self, tick: Callable[[], object]) -> float:
        """Raises `Broken` unless the fate comes true. Returns the seconds that the slowest round of probes took."""
        begun, slowest = time.monotonic(), 0.0
        healthy = [node for node in self.nodes if node is not self.victim or self.fate not in (Fate.OUT, Fate.WAVERS)]
        while True:
            round_begun = time.monotonic()
            if self.fate is Fate.HALTS:
                if any(attempt(node, WRITE, 2) == "" for node in self.nodes):
                    raise Broken("a write is acknowledged without a quorum that can write")
            else:
                self.serve(healthy, [READ] if self.fate is Fate.READS else PROBES, WITHIN, tick)
                slowest = max(slowest, time.monotonic() - round_begun)
                self.check_readiness(healthy, round_begun)
            if round_begun > begun + LAST_ROUND_AFTER:
                break
            tick()
            time.sleep(0.5)
        if self.fate is Fate.READS:
            for node in self.nodes:
                if (code := attempt(node, WRITE, WITHIN * self.patience)) != "53100":
                    raise Broken(f"node {node.number} answers a write with {code or 'success'}, not with 53100")
        if self.holder and self.fate is Fate.KEEPS:
            try:
                self.holder.commit()
            except psycopg.Error as error:
                raise Broken(f"a session at node {self.victim.number} has lost its transaction: {error}") from None
        return slowest

    def release(self) -> None:
        if self.holder:
            self.holder.close()

    def afterwards(self) -> None:
        """All nodes serve and are ready again. Nobody restarts one that runs."""
        begun = time.monotonic()
        self.serve(self.nodes, PROBES, BACK_WITHIN, lambda: None)
        for node in self.nodes:
            self.await_readiness(node, True, begun + BACK_WITHIN * self.patience)

    def serve(self, nodes: list[Node], statements: list[str], seconds: float, tick: Callable[[], object]) -> None:
        seconds *= self.patience
        deadline = time.monotonic() + seconds
        for sql in statements:
            for node in nodes:
                while code := attempt(node, sql, deadline - time.monotonic()):
                    if time.monotonic() > deadline:
                        raise Broken(f"node {node.number} does not run `{sql}` within {seconds:.0f} s: {code}")
                    tick()
                    time.sleep(0.1)

    def check_readiness(self, healthy: list[Node], round_begun: float) -> None:
        is_steady = self.fate in (Fate.KEEPS, Fate.READS)
        deadline = 0 if is_steady else round_begun + WITHIN * self.patience
        for node in healthy:
            self.await_readiness(node, True, deadline)
        if self.fate is Fate.OUT:
            self.await_readiness(self.victim, False, deadline)

    def await_readiness(self, node: Node, wanted: bool, deadline: float) -> None:
        while is_ready(node, self.patience * (3 if wanted else 1)) != wanted:
            if time.monotonic() > deadline:
                raise Broken(f"node {node.number} {'is not' if wanted else 'is still'} ready")
            time.sleep(0.1)


def attempt(node: Node, sql: str, seconds: float) -> str:
    """Logs in and runs a statement. Returns nothing if that succeeds in time, or else what went wrong."""

    def run() -> str:
        try:
            with connect(node, autocommit=True) as session:
                session.execute(sql.encode())
        except psycopg.Error as error:
            return error.sqlstate or "no session"
        return ""

    return within(seconds, run, "no answer")


def is_ready(node: Node, seconds: float) -> bool:
    def ask() -> str:
        with contextlib.suppress(OSError):
            node.get("/readyz")
            return "ready"
        return ""

    return bool(within(seconds, ask, ""))


def within(seconds: float, work: Callable[[], str], late: str) -> str:
    """The result of work that a sick node may never answer. Its thread ends with the fault, or with the node."""
    results: list[str] = []
    thread = threading.Thread(target=lambda: results.append(work()), daemon=True)
    thread.start()
    thread.join(max(seconds, 0))
    return results[0] if results else late
