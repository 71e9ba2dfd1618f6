"""A database in three regions, with one node in each."""

import contextlib
import dataclasses
import pathlib
from collections.abc import Iterator
from typing import Any

import psycopg

from harness import Cluster

REGIONS = ["eu", "us", "asia"]
IN_ALL_REGIONS = "PRIMARY REGION eu REGIONS us, asia"
BY_ROW = "LOCALITY REGIONAL BY ROW"
LEVELS = ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED"]


@dataclasses.dataclass
class Client:
    """A session. Calling it runs statements, and returns the rows of the first one."""

    session: psycopg.Connection[Any]
    url: str

    def __call__(self, statements: str) -> list[Any]:
        done = self.session.execute(statements.encode(), prepare=False)
        return done.fetchall() if done.description else []

    def outcome(self, statements: str) -> object:
        """The rows, or the SQLSTATE."""
        try:
            return self(statements)
        except psycopg.Error as error:
            return error.sqlstate

    def use_level(self, level: str) -> None:
        self("SET compatibility = 'postgresql-18'")
        self(f"SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL {level}")


@dataclasses.dataclass
class Shop:
    nodes: Cluster
    files: pathlib.Path

    @contextlib.contextmanager
    def clients(self, database: str = "shop") -> Iterator[list[Client]]:
        """One in each region."""
        with contextlib.ExitStack() as stack:
            urls = [node.url(database) for node in self.nodes]
            yield [Client(stack.enter_context(psycopg.connect(url, autocommit=True)), url) for url in urls]
