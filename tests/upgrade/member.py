"""A node whose binary changes."""

import urllib.error
from collections.abc import Callable
from typing import Any

import psycopg

from harness import Node, eventually

# The cluster version of the new binary.
NEW_VERSION = 9


def wait(what: str, condition: Callable[[], object], seconds: float = 120) -> None:
    eventually(condition, seconds, what, interval=0.2)


class Member:
    """Its clients need to know when it restarts."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.log = node.log
        self.starts = 0
        self.stopping = False

    def start(self, binary: str, *flags: str) -> None:
        self.node.binary = binary
        self.node.flags = list(flags)
        self.node.launch()

    def wait_until_ready(self) -> None:
        self.node.await_ready()
        wait("the node has caught up", self.is_ready)
        self.starts += 1
        self.stopping = False

    def stop(self, binary: str) -> None:
        """Drains the node with the command of this binary."""
        self.stopping = True
        self.command(binary, "drain")
        assert self.node.await_exit() == 0, f"the node did not stop cleanly: see {self.log}"

    def command(self, binary: str, *words: str, status: int = 0) -> str:
        ended, said = self.node.admin(*words, binary=binary, timeout=60)
        assert ended == status, f"{binary} node {words}: {said}"
        return said

    def connect(self, database: str = "holdfast") -> psycopg.Connection[Any]:
        return self.node.connect(dbname=database, connect_timeout=30)

    def query(self, statement: str) -> list[Any]:
        return self.node.records(statement, connect_timeout=30)

    def metrics(self) -> str:
        return self.node.get("/metrics")

    def has_new_version(self) -> bool:
        return f"holdfast_cluster_version {NEW_VERSION}\n" in self.metrics()

    def is_ready(self) -> bool:
        try:
            return self.node.get("/readyz") == "ready\n"
        except urllib.error.HTTPError:
            return False
