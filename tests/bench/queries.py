"""The time of single queries (`shop.py`) with one client, beside PostgreSQL or another build."""

import argparse
import contextlib
import random
import statistics
import time

import psycopg
from psycopg import pq

from . import comparison, cpu, shop
from .measure import AFTER_LOAD
from .report import Report, figure, print_row, ratio
from .servers import Failed, Server

# The length of a run, as a part of `--seconds`.
RUN_PART = 1 / 30
# PostgreSQL chooses between its custom and generic plans after five executions.
WARM_UP = 6

Rows = list[tuple[bytes | None, ...]]


class Prepared:
    """A prepared statement of one session. It uses libpq directly, which costs the client least."""

    def __init__(self, stack: contextlib.ExitStack, server: Server, query: shop.Query, size: int) -> None:
        self.session = stack.enter_context(psycopg.connect(server.client(), autocommit=True, options="-c timezone=UTC")).pgconn
        self.query, self.size = query, size
        # Each side gets the same parameters.
        self.chance = random.Random(query.name)
        self._checked(self.session.prepare(b"measured", query.sql.encode()))

    def _checked(self, result: pq.abc.PGresult) -> pq.abc.PGresult:
        if result.status not in (pq.ExecStatus.COMMAND_OK, pq.ExecStatus.TUPLES_OK):
            raise Failed(result.error_message.decode(errors="replace").strip())
        return result

    def _execute(self) -> pq.abc.PGresult:
        values = [self.query.first.format(self.chance.randint(1, self.size)), *self.query.more]
        return self._checked(self.session.exec_prepared(b"measured", [value.encode() for value in values]))

    def rows(self) -> Rows:
        result = self._execute()
        return [tuple(result.get_value(row, column) for column in range(result.nfields)) for row in range(result.ntuples)]

    def per_second(self, seconds: float) -> float:
        begun, count = time.perf_counter(), 0
        while not count or time.perf_counter() - begun < seconds:
            self._execute()
            count += 1
        return count / (time.perf_counter() - begun)


def measure(servers: list[Server], query: shop.Query, options: argparse.Namespace) -> list[str]:
    """The cells of its row. Raises `Failed` if the two servers answer differently."""
    with contextlib.ExitStack() as stack:
        a, b = (Prepared(stack, server, query, shop.sizes(options.rows)[query.of]) for server in servers)
        for _ in range(WARM_UP):
            if (ours := a.rows()) != (theirs := b.rows()):
                raise Failed(f"the answers differ: {ours!s:.300} and {theirs!s:.300}")
        pairs = [[side.per_second(options.seconds * RUN_PART) for side in (a, b)] for _ in range(options.pairs)]
    rates = [list(side) for side in zip(*pairs)]
    return [ratio(*rates), *(f"{figure(1e3 / statistics.median(side))} ms" for side in rates)]


def run(options: argparse.Namespace, report: Report) -> None:
    with contextlib.ExitStack() as stack:
        servers = comparison.start(stack, options, options.tls)
        for name, server in servers.items():
            shop.load(server, options.rows)
            print(f"- {name}: {server.finish_load()}")
            cpu.becomes_quiet(server.pids, AFTER_LOAD)
        print()
        print_row(["query", "rate, A to B", *servers])
        print("|---" * 4 + "|")
        for query in shop.QUERIES:
            try:
                print_row([query.name, *measure(list(servers.values()), query, options)])
            except Failed as error:
                report.failed = True
                report.notes.append(f"FAILED: {query.name}: {error}")
    print(f"\nMedians of {options.pairs} pairs of runs of {options.seconds * RUN_PART:.2f} s, with the lowest and the highest ratio.")
    print(*report.notes, *([] if report.failed else ["Both sides gave the same answers."]), sep="\n")
