"""Sends the same statements to Holdfast and to PostgreSQL 18, for tests with generated input."""

import contextlib
import os
import random
from collections.abc import Iterator, Sequence

import psycopg

from harness.postgres import postgres_18, temporary_postgres

Rows = list[tuple[str | None, ...]]


def seeded() -> random.Random:
    """A generator with a new seed, or with HOLDFAST_SEED. pytest shows the seed if the test fails."""
    seed = int(os.environ.get("HOLDFAST_SEED") or random.randrange(1 << 32))
    print(f"HOLDFAST_SEED={seed}")
    return random.Random(seed)


def answer(session: psycopg.Connection, sql: str, params: Sequence[object] | None) -> Rows | str:
    """The rows of a statement as the server has written them, or its SQLSTATE."""
    try:
        result = session.execute(sql, params).pgresult
    except psycopg.Error as error:
        if error.sqlstate is None:
            raise
        return error.sqlstate
    assert result is not None
    values = [[result.get_value(row, column) for column in range(result.nfields)] for row in range(result.ntuples)]
    return [tuple(None if value is None else value.decode() for value in row) for row in values]


class Servers:
    """A session at each server."""

    def __init__(self, holdfast: psycopg.Connection, postgres: psycopg.Connection) -> None:
        self.holdfast = holdfast
        self.postgres = postgres

    def run(self, sql: str, params: Sequence[object] | None = None) -> None:
        """Runs statements that must succeed at both."""
        self.postgres.execute(sql, params)
        self.holdfast.execute(sql, params)

    def same(self, sql: str, params: Sequence[object] | None = None) -> Rows | str:
        """Returns the answer, which must be the same at both."""
        expected = answer(self.postgres, sql, params)
        found = answer(self.holdfast, sql, params)
        assert found == expected, f"{sql} with {params}\nHoldfast:   {found}\nPostgreSQL: {expected}"
        return expected


@contextlib.contextmanager
def compared(database: str, setup: str) -> Iterator[Servers]:
    """Starts a PostgreSQL 18 beside the database with this URL, and runs `setup` in both."""
    with (
        temporary_postgres(postgres_18()) as server,
        psycopg.connect(database, autocommit=True) as holdfast,
        psycopg.connect(server.url(), autocommit=True) as postgres,
    ):
        both = Servers(holdfast, postgres)
        both.run(setup)
        yield both
