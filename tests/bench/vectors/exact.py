"""The exact search of the nearest vectors, beside pgvector without an index."""

import argparse
import contextlib
import random
import statistics
import struct
import time
from collections.abc import Iterator

import psycopg

from .. import cpu
from ..measure import AFTER_LOAD
from ..report import figure, print_row, ratio
from ..servers import Failed, Holdfast, Postgres, Server

QUERIES = {
    "Euclidean distance": "SELECT id FROM items ORDER BY embedding <-> %s LIMIT 10",
    "cosine distance": "SELECT id FROM items ORDER BY embedding <=> %s LIMIT 10",
    "inner product": "SELECT id FROM items ORDER BY embedding <#> %s LIMIT 10",
    "cosine distance, a tenth of the rows": "SELECT id FROM items WHERE topic = 3 ORDER BY embedding <=> %s LIMIT 10",
}
# Turns a random byte into the first byte of a float whose magnitude is between 1/128 and 1/2.
FIRST_BYTES = bytes((byte & 0x80) | (0x3C + byte % 3) for byte in range(256))


def copy_data(rows: int, dimensions: int) -> Iterator[bytes]:
    """The same random rows each time, in COPY's binary format."""
    chance = random.Random(0)
    yield b"PGCOPY\n\xff\r\n\0" + bytes(8)
    for row in range(rows):
        elements = bytearray(chance.randbytes(4 * dimensions))
        elements[::4] = elements[::4].translate(FIRST_BYTES)
        yield struct.pack("!h5i2h", 3, 4, row, 4, row % 10, 4 + len(elements), dimensions, 0) + elements
    yield b"\xff\xff"


def load(server: Server, options: argparse.Namespace) -> str:
    server.sql("CREATE EXTENSION vector")
    server.sql(f"CREATE TABLE items (id int PRIMARY KEY, topic int, embedding vector({options.dimensions}))")
    with psycopg.connect(server.admin(), autocommit=True) as session, session.cursor().copy("COPY items FROM STDIN (FORMAT binary)") as copy:
        for data in copy_data(options.rows, options.dimensions):
            copy.write(data)
    description = server.finish_load()
    cpu.becomes_quiet(server.pids, AFTER_LOAD)
    return description


def measure(sessions: list[psycopg.Connection], query: str, options: argparse.Namespace) -> list[str]:
    """The cells of a row. The first search of each side warms its cache."""
    chance = random.Random(query)
    rates: list[list[float]] = [[], []]
    for _ in range(1 + options.pairs):
        target = str([round(chance.uniform(-1, 1), 6) for _ in range(options.dimensions)])
        answers = []
        for session, own in zip(sessions, rates):
            begun = time.perf_counter()
            answers.append(sorted(session.execute(query.encode(), [target], prepare=False)))
            own.append(1 / (time.perf_counter() - begun))
        if answers[0] != answers[1]:
            raise Failed(f"the answers differ: {answers}")
    return [ratio(rates[0][1:], rates[1][1:]), *(f"{figure(1e3 / statistics.median(own[1:]))} ms" for own in rates)]


def run(options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        servers = {"Holdfast": Holdfast(stack, options.binary, 1, None, False), "pgvector": Postgres(stack, options.postgres.resolve(), 1, None, 1)}
        for name, server in servers.items():
            print(f"- {name}: {load(server, options)}")
        sessions = [stack.enter_context(psycopg.connect(server.admin(), autocommit=True)) for server in servers.values()]
        print()
        print_row([f"10 nearest of {options.rows:,} vectors with {options.dimensions} dimensions", "rate, A to B", *servers])
        print("|---" * 4 + "|")
        for name, query in QUERIES.items():
            print_row([name, *measure(sessions, query, options)])
    print(f"\nMedians of {options.pairs} pairs of searches, with the lowest and the highest ratio. Both sides found the same rows.")
