"""Runs of several sides in turn, with the checks of their results."""

import dataclasses
import time
from collections import Counter

import psycopg
from psycopg.conninfo import make_conninfo

from . import cpu, pgbench, tables
from .servers import Failed, Server
from .workloads import Copy, Workload

# Seconds to wait for background work: after a load, and after a run.
AFTER_LOAD, AFTER_RUN = 60, 3


@dataclasses.dataclass(frozen=True)
class Side:
    """Clients of one server."""

    name: str
    server: Server
    workload: Workload
    clients: int
    # Settings of their sessions.
    options: str = ""
    # They use all nodes.
    spread: bool = False

    def conninfo(self) -> str:
        return make_conninfo(self.server.client(), options=self.options or None)


@dataclasses.dataclass(frozen=True)
class Run:
    """The unit is a transaction, or a row in a bulk workload."""

    per_second: float
    # Seconds for one unit, of all processes of the server.
    cpu: float
    retried: int = 0
    # The cost of opening the connections is unknown, so `cpu` includes it.
    with_connecting: bool = False


def prepare(server: Server, workloads: list[Workload]) -> str:
    """Loads what the workloads need. Returns a description of the server."""
    tables.load(server, [table for workload in workloads for table in workload.tables])
    description = server.finish_load()
    cpu.becomes_quiet(server.pids, AFTER_LOAD)
    return description


class Scripted:
    """The runs of a side that has a script."""

    def __init__(self, side: Side, acknowledged: Counter[Server]) -> None:
        self.side, self.acknowledged = side, acknowledged
        # Warms the caches.
        acknowledged[side.server] += pgbench.run(side.conninfo(), side.workload.script, min(side.clients, 16), "--time=1").transactions
        # A session costs PostgreSQL a process. In short runs that would count as the cost of its statements.
        conninfo = side.conninfo()
        was_quiet = cpu.becomes_quiet(side.server.pids, AFTER_RUN)
        before, begun = cpu.seconds(side.server.pids), time.monotonic()
        pgbench.run(conninfo, f"SELECT id FROM {side.workload.table.name} WHERE id = 1;", side.clients, "--transactions=1")
        self.connect_seconds = time.monotonic() - begun
        # Background work must not count as this cost, because each run subtracts it.
        is_known = was_quiet and cpu.becomes_quiet(side.server.pids, AFTER_RUN)
        self.connect_cpu = cpu.seconds(side.server.pids) - before if is_known else None

    def run(self, seconds: int) -> Run:
        side, conninfo = self.side, self.side.conninfo()
        before = cpu.seconds(side.server.pids)
        # pgbench's limit includes the time to connect.
        seconds += round(self.connect_seconds)
        if side.spread:
            result = pgbench.spread(side.server.gateways(), side.workload.script, side.clients, seconds)
        else:
            result = pgbench.run(conninfo, side.workload.script, side.clients, f"--time={seconds}")
        used = cpu.when_quiet(side.server.pids, AFTER_RUN) - before - (self.connect_cpu or 0)
        if used < 0:
            raise Failed(f"{side.name}: a run took less CPU time than opening its connections")
        self.acknowledged[side.server] += result.transactions
        units = side.workload.table.rows if side.workload.bulk else 1
        return Run(result.per_second * units, max(used, cpu.TICK) / (result.transactions * units), result.retried,
                   self.connect_cpu is None)


class Copying:
    """The runs of a side that copies."""

    def __init__(self, side: Side) -> None:
        self.side, self.chunks = side, list(side.workload.table.chunks())

    def run(self, _seconds: int) -> Run:
        server, table = self.side.server, self.side.workload.table
        server.sql(f"DROP TABLE IF EXISTS {table.name}")
        table.create(server)
        with psycopg.connect(self.side.conninfo(), autocommit=True) as session:
            before, begun = cpu.seconds(server.pids), time.monotonic()
            table.copy(session, self.chunks)
            took = time.monotonic() - begun
        used = cpu.when_quiet(server.pids, AFTER_LOAD) - before
        table.check_loaded(server)
        # Otherwise autovacuum would read it during the run of another side.
        server.sql(f"DROP TABLE {table.name}")
        cpu.becomes_quiet(server.pids, AFTER_LOAD)
        return Run(table.rows / took, max(used, cpu.TICK) / table.rows)


def alternate(sides: list[Side], rounds: int, seconds: int) -> dict[Side, list[Run]]:
    """Each round has one run of each side. Raises `Failed` if a server's data do not match what it has acknowledged."""
    workloads = {side.server: side.workload for side in sides}
    before = {server: workload.read_totals(server) for server, workload in workloads.items()}
    acknowledged: Counter[Server] = Counter()
    runners: list[Copying | Scripted] = [
        Copying(side) if isinstance(side.workload, Copy) else Scripted(side, acknowledged) for side in sides]
    runs: dict[Side, list[Run]] = {side: [] for side in sides}
    for _ in range(rounds):
        for runner in runners:
            runs[runner.side].append(runner.run(seconds))
    for server, workload in workloads.items():
        workload.check(server, before[server], acknowledged[server])
    return runs
