"""Numbered notifications on the channel `numbers`."""

from typing import Any

import psycopg

# The flags of a node whose queues have 16 MiB.
SMALL_QUEUES = ["--memory-bytes", str(128 << 20)]


def listener(url: str) -> psycopg.Connection[Any]:
    connection = psycopg.connect(url, autocommit=True)
    connection.execute("LISTEN numbers")
    return connection


def notify(sender: psycopg.Connection[Any], first: int, count: int, padding: int = 0) -> None:
    """Sends consecutive numbers in one transaction."""
    query = "SELECT pg_notify('numbers', n || repeat(' ', %s::int)) FROM generate_series(%s::int, %s::int) n"
    sender.execute(query, [padding, first, first + count - 1])


def fill(sender: psycopg.Connection[Any]) -> int:
    """Notifies until a queue is full. Returns how many notifications were committed."""
    for first in range(0, 20_000, 200):
        try:
            notify(sender, first, 200, padding=7000)
        except psycopg.errors.ProgramLimitExceeded:
            return first
    raise AssertionError("the queues have no limit")


def heard(connection: psycopg.Connection[Any], count: int) -> list[int]:
    """Waits for so many notifications."""
    return [int(it.payload) for it in connection.notifies(timeout=30, stop_after=count)]
