"""The load: the benchmarks' workloads, and mixes and bulk work that no benchmark measures.

The compiler takes code for hot if it ran often, and a scan runs its loop once for each row. So the tables are small, and
small transactions get most of the time. Bulk work runs a fixed number of times, however long the training is.
"""

import argparse
import contextlib
import dataclasses
import io
import itertools
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import psycopg
from psycopg.conninfo import make_conninfo

from bench import large_statements, pgbench, queries, shop, tables, tpcc
from bench.servers import Server
from bench.tables import Table
from bench.workloads import WORKLOADS, Select, Workload

from . import bulk, mixes

# The options of a session at each level. Without `compatibility`, all levels run as SERIALIZABLE.
LEVELS = {"serializable": None, "read committed": "-c compatibility=postgresql-18",
          "repeatable read": r"-c compatibility=postgresql-18 -c default_transaction_isolation=repeatable\ read"}
# From 8 MiB on, a COPY writes sorted files (`load.private_bytes`), and a commit is an open one (`commit.window_bytes`).
WIDE_BYTES = 12 << 20


@dataclasses.dataclass(frozen=True)
class Run:
    """A run of pgbench. Its time is proportional to `weight`. Each node gets at least one of the clients."""

    workload: str
    weight: int = 1
    protocol: str = "prepared"
    level: str = "serializable"
    clients: int = 16


RUNS = [
    Run("select", 3), Run("select", clients=1), Run("select", protocol="extended"), Run("select", protocol="simple", level="read committed"),
    Run("select-wide"),
    Run("tpcb", 4), Run("tpcb", clients=1), Run("tpcb", 2, level="read committed"), Run("tpcb", protocol="simple"),
    Run("tpcb", protocol="extended", level="read committed"),
    Run("transfer", 4), Run("transfer", clients=1), Run("transfer", level="read committed"),
    # At this level, TPC-B and the hot row would use up pgbench's retries.
    Run("transfer", level="repeatable read", clients=6),
    Run("transfer-one-range"), Run("upsert"), Run("hot"), Run("hot-block"), Run("hot-locks"),
    # Followers get their replica leases in the first of these runs.
    Run("read-mostly", 4), Run("read-mostly", protocol="extended", level="read committed"),
    Run("large-values"),
]
TLS_RUNS = [Run("select", 2), Run("tpcb", 2), Run("transfer", 2, level="read committed")]
TPCC_WEIGHT, QUERIES_WEIGHT = 7, 5
FULL_WEIGHT = sum(run.weight for run in RUNS) + TPCC_WEIGHT + QUERIES_WEIGHT
TLS_WEIGHT = sum(run.weight for run in TLS_RUNS)

# A title, and the function that does the work.
Step = tuple[str, Callable[[], object]]


class WideTable(Table):
    """It is loaded in one transaction, so its rows lie in files and not in the memtable."""

    def load(self, server: Server) -> None:
        self.create(server)
        with psycopg.connect(server.admin(), autocommit=True) as session:
            self.copy(session, self.chunks())


def steps(server: Server, options: argparse.Namespace, unit: float, tls: bool) -> Iterator[Step]:
    """`unit` is the seconds for a weight of 1. Clients with TLS may create no tables, so they run only small transactions."""
    def seconds(weight: int) -> int:
        return max(1, round(weight * unit))

    # As many branches as the benchmarks have with their million rows, so that TPC-B waits as often.
    accounts = Table("accounts", options.rows, width=84, branches=10)
    wide = WideTable("wide", options.rows, width=WIDE_BYTES // options.rows, random_filler=True)
    workloads: dict[str, Workload] = {name: make(options.rows, accounts if name in ("select", "tpcb", "aggregate") else None)
                                      for name, make in WORKLOADS.items()}
    workloads |= {"select-wide": Select(wide), "read-mostly": mixes.ReadMostly(options.rows), "large-values": mixes.LargeValues(options.rows)}
    runs = TLS_RUNS if tls else RUNS
    yield "load by COPY", partial(tables.load, server, [table for run in runs for table in workloads[run.workload].tables])
    yield "ANALYZE", server.finish_load
    for run in runs:
        title = f"{run.workload}, {run.protocol}, {run.level}, clients: {run.clients}"
        yield title, partial(run_transactions, server, run, workloads[run.workload].script, seconds(run.weight))
    if tls:
        return
    # Writes take other branches on a node that has cached columns or has swept, so more transactions follow these steps.
    yield "reports", partial(bulk.reports, server, options.rows)
    yield "old versions", partial(bulk.old_versions, server, options.rows)
    yield "vectors", partial(bulk.vectors, server, options.rows)
    # The shop's largest table has two fifths of this number.
    shop_rows = options.rows * 5 // 2
    yield "load of the shop", partial(shop.load, server, shop_rows)
    yield "load of TPC-C", partial(quietly, tpcc.load, server, options)
    yield "TPC-C", partial(quietly, tpcc.workload, server, options, "run", f"--clients={tpcc.WAREHOUSES}", f"--duration={seconds(TPCC_WEIGHT)}s")
    yield "queries of applications", partial(run_queries, server, shop_rows, QUERIES_WEIGHT * unit)
    yield "aggregate", lambda: [pgbench.run(gateway, workloads["aggregate"].script, 1, "--transactions=5") for gateway in server.gateways()]
    yield "large statements", partial(run_large_statements, server, options.rows)
    yield "UPDATE of the wide table", partial(server.sql, f"UPDATE {wide.name} SET balance = balance + 1")


def run_transactions(server: Server, run: Run, script: str, seconds: int) -> None:
    gateways = [make_conninfo(gateway, options=LEVELS[run.level]) for gateway in server.gateways()]
    at_gateway = partial(pgbench.run, script=script, clients=max(1, run.clients // len(gateways)), limit=f"--time={seconds}",
                         processes=len(gateways), protocol=run.protocol)
    with ThreadPoolExecutor(len(gateways)) as pool:
        list(pool.map(at_gateway, gateways))


class Rotating(Server):
    """Each new client uses the next node."""

    def __init__(self, server: Server) -> None:
        self._gateways = itertools.cycle(server.gateways())

    def client(self) -> str:
        return next(self._gateways)


def run_queries(server: Server, rows: int, seconds: float) -> None:
    """Each case gets the same time, so the cheap ones run most often."""
    clients = Rotating(server)
    for case in shop.CASES:
        with contextlib.ExitStack() as stack:
            size = shop.sizes(rows)[case.of]
            session = queries.Prepared(stack, clients, case, size) if isinstance(case, shop.Query) else queries.Replayed(stack, clients, case, size)
            session.per_second(seconds / len(shop.CASES))


def run_large_statements(server: Server, rows: int) -> None:
    customers = rows // 20
    data = large_statements.orders(rows, customers)
    # The shop has other tables with these names.
    setup = ["DROP TABLE customers, orders", *large_statements.SCHEMA, f"INSERT INTO customers SELECT generate_series(1, {customers})"]
    for statement in [*setup, *large_statements.STEPS.values()]:
        large_statements.execute(server, statement, data)


def quietly(function: Callable[..., object], *arguments: object) -> None:
    """`bench.tpcc` prints all output of `holdfast workload`. An error has its end anyway."""
    with contextlib.redirect_stderr(io.StringIO()):
        function(*arguments)
