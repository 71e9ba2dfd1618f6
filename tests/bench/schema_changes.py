"""`--schema-changes`: what clients notice of a change during which a node is killed, and an index beside PostgreSQL's."""

import argparse
import contextlib
import dataclasses
import pathlib
import random
import statistics
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from functools import partial

import psycopg

from harness import Node

from . import tables
from .backups import megabytes, ratio, timed, with_peak
from .servers import Failed, Holdfast, Postgres, Server
from .tables import TELLERS_OF_BRANCH, Table
from .workloads import Tpcb, accounts

CHANGES = {"index": "CREATE INDEX ON accounts (balance)", "type": "ALTER TABLE accounts ALTER COLUMN id TYPE bigint"}
PARTS = [*CHANGES, "postgres"]
CLIENTS = 6
LOADERS = 4
# A node is killed at this progress of the job, and started again after so many seconds.
KILL_AT, DOWN_SECONDS = 0.25, 10
LOST_CONNECTION = "lost connection"
# The errors that the loss of a node may cause at the others.
OF_FAILOVER = ("40001", "40003", "57P03")


@dataclasses.dataclass(frozen=True)
class Transaction:
    node: Node
    begun: float
    ended: float
    # A SQLSTATE, or LOST_CONNECTION.
    error: str | None


@dataclasses.dataclass(frozen=True)
class Kill:
    node: Node
    at: float
    # The most memory of that process, in MiB.
    peak: int

    def touches(self, transaction: Transaction) -> bool:
        return transaction.ended >= self.at and transaction.begun <= self.at + DOWN_SECONDS

    def explains(self, transaction: Transaction) -> bool:
        is_own = transaction.node is self.node
        return self.touches(transaction) and transaction.error in ((LOST_CONNECTION,) if is_own else OF_FAILOVER)


class Clients:
    """TPC-B at a fixed rate, through all nodes. No transaction is tried again."""

    def __init__(self, nodes: list[Node], table: Table, rate: int) -> None:
        self.nodes, self.table, self.interval = nodes, table, CLIENTS / rate
        self.done: list[Transaction] = []

    @contextlib.contextmanager
    def running(self) -> Iterator[list[Transaction]]:
        """Yields a list that has the transactions of the block afterwards."""
        stop, done = threading.Event(), list[Transaction]()
        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(self._work, number, stop) for number in range(CLIENTS)]
            try:
                yield done
            finally:
                stop.set()
        done += [transaction for client in clients for transaction in client.result()]
        self.done += done

    def _work(self, number: int, stop: threading.Event) -> list[Transaction]:
        chance, done = random.Random(), list[Transaction]()
        due = time.monotonic() + self.interval * number / CLIENTS
        at: Node | None = None
        session: psycopg.Connection | None = None
        while not stop.wait(due - time.monotonic()):
            # A client that was held up does not make up for it.
            due = max(due, time.monotonic()) + self.interval
            # Its own node, or the next one while that is down.
            own = number % len(self.nodes)
            node = next(node for node in self.nodes[own:] + self.nodes[:own] if node.ready.is_set())
            begun, failure = time.monotonic(), None
            try:
                if session is None or session.closed or node is not at:
                    if session:
                        session.close()
                    session, at = node.connect(connect_timeout=3), node
                    begun = time.monotonic()
                self._transact(session, chance)
            except psycopg.Error as error:
                failure = error.sqlstate or LOST_CONNECTION
            done.append(Transaction(node, begun, time.monotonic(), failure))
        if session:
            session.close()
        return done

    def _transact(self, session: psycopg.Connection, chance: random.Random) -> None:
        account, branch = chance.randint(1, self.table.rows), chance.randint(1, self.table.branches)
        teller, delta = chance.randint(1, self.table.branches * TELLERS_OF_BRANCH), chance.randint(-5000, 5000)
        with session.transaction():
            session.execute("UPDATE accounts SET balance = balance + %s WHERE id = %s", (delta, account))
            session.execute("SELECT balance FROM accounts WHERE id = %s", (account,))
            session.execute("UPDATE tellers SET balance = balance + %s WHERE id = %s", (delta, teller))
            session.execute("UPDATE branches SET balance = balance + %s WHERE id = %s", (delta, branch))
            session.execute("INSERT INTO history VALUES (%s, %s, %s, %s, CURRENT_TIMESTAMP)", (teller, branch, account, delta))


def row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def heading(*cells: str) -> None:
    row(*cells)
    print("|---" * len(cells) + "|", flush=True)


def report(name: str, seconds: float, done: list[Transaction], kill: Kill | None, memory: str) -> int:
    """Returns the number of errors that no kill explains."""
    durations = sorted(it.ended - it.begun for it in done)
    if not durations:
        raise Failed(f"no transaction has run during {name}")
    apart = [it.ended - it.begun for it in done if not (kill and kill.touches(it))]
    errors = Counter((it.error, bool(kill and kill.explains(it))) for it in done if it.error)
    listed = [f"{count} × {error} ({'by the kill' if is_explained else 'UNEXPLAINED'})" for (error, is_explained), count in errors.items()]
    row(name, f"{seconds:.1f} s", f"node {kill.node.id}" if kill else "none", f"{len(done) / seconds:.0f}/s",
        f"{durations[len(durations) * 99 // 100] * 1000:.0f} ms", f"{max(apart):.2f} s" if apart else "", f"{durations[-1]:.2f} s",
        "; ".join(listed) or "none", memory)
    return sum(count for (_, is_explained), count in errors.items() if not is_explained)


def kill_during(running: Future[float], victim: Node, witness: Node) -> Kill | None:
    """`None` if the statement ends too soon."""
    progress = "SELECT max(fraction_completed) FROM holdfast_jobs WHERE status = 'running'"
    with witness.connect(autocommit=True) as session:
        while (session.execute(progress).fetchall()[0][0] or 0) < KILL_AT:
            if wait([running], 0.25).done:
                return None
    kill = Kill(victim, time.monotonic(), megabytes(victim.process.pid, "VmHWM"))
    victim.kill()
    time.sleep(DOWN_SECONDS)
    victim.start()
    return kill


def change(name: str, clients: Clients, victim: Node) -> int:
    """The statement goes to the first node. Returns the number of errors that the kill does not explain."""
    nodes, notices = clients.nodes, list[str]()
    for node in nodes:
        pathlib.Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")
    before = max(megabytes(node.process.pid, "VmRSS") for node in nodes)

    def run_statement() -> float:
        session.execute(CHANGES[name].encode())
        return time.monotonic()

    with nodes[0].connect(autocommit=True) as session, clients.running() as done, ThreadPoolExecutor(1) as pool:
        session.add_notice_handler(lambda notice: notices.append(str(notice.message_primary)))
        begun, running = time.monotonic(), pool.submit(run_statement)
        try:
            kill = kill_during(running, victim, nodes[0])
            ended = running.result()
        except KeyboardInterrupt:
            session.cancel_safe()
            raise
    peak = max(kill.peak if kill else 0, *(megabytes(node.process.pid, "VmHWM") for node in nodes))
    # If the statement has ended while the node was down, only the errors of the time after it count.
    during = [it for it in done if it.begun <= ended or it.error]
    unexplained = report(f"`{CHANGES[name]}`", ended - begun, during, kill, f"{peak} MiB, from {before} MiB")
    for notice in notices:
        print(f"NOTICE: {notice}", file=sys.stderr, flush=True)
    return unexplained


def load(server: Server, table: Table) -> None:
    """As `Table.load`, in several sessions."""
    table.prepare(server)
    chunks, taking = table.chunks(), threading.Lock()

    def work(_: int) -> None:
        with psycopg.connect(server.admin(), autocommit=True) as session:
            while True:
                with taking:
                    chunk = next(chunks, None)
                if chunk is None:
                    return
                table.copy(session, [chunk])

    with ThreadPoolExecutor(LOADERS) as pool:
        list(pool.map(work, range(LOADERS)))


def check(server: Holdfast, workload: Tpcb, before: list[int], done: list[Transaction]) -> None:
    acknowledged = sum(it.error is None for it in done)
    unknown = sum(it.error in (LOST_CONNECTION, "40003") for it in done)
    [(committed,)] = server.sql("SELECT count(*) FROM history")
    if not acknowledged <= committed <= acknowledged + unknown:
        raise Failed(f"the history has {committed} rows after {acknowledged} commits and {unknown} unknown outcomes")
    workload.check(server, before, committed)
    print(f"\nThe sums of the balances agree with the history of {committed} transactions.", flush=True)
    server.wait_until_whole()
    begun = time.monotonic()
    checked = subprocess.run([server.binary, "debug", "check", "--rpc-addr", server.nodes[0].rpc_addr],
                             capture_output=True, text=True)
    if checked.returncode:
        raise Failed(f"holdfast debug check: {checked.stdout[-2000:]}{checked.stderr[-2000:]}")
    print(f"`holdfast debug check` finds nothing, in {time.monotonic() - begun:.0f} s.\n", flush=True)


def under_load(options: argparse.Namespace, names: list[str]) -> None:
    table = dataclasses.replace(accounts(options.rows), ranges=max(3, options.rows // 1_000_000))
    workload = Tpcb(table)
    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, 3, None, False)
        server.spread_leaders()
        begun = time.monotonic()
        tables.load(server, workload.tables[1:])
        load(server, table)
        server.wait_until_whole()
        before = workload.read_totals(server)
        print(f"{table.rows:,} accounts on three nodes, loaded in {time.monotonic() - begun:.0f} s.\n", flush=True)
        heading("change", "time", "killed", "TPC-B", "p99", "longest pause", "with the kill", "errors", "peak memory of a node")
        clients = Clients(server.nodes, table, options.rate)
        with clients.running() as done:
            time.sleep(options.seconds)
        unexplained = report("none", options.seconds, done, None, "")
        for name, victim in zip(names, server.nodes[1:]):
            server.wait_until_whole()
            unexplained += change(name, clients, victim)
        check(server, workload, before, clients.done)
    if unexplained:
        raise Failed(f"clients got {unexplained} errors that no kill explains")


def beside_postgres(options: argparse.Namespace, rows: int) -> None:
    table, create = accounts(rows), "CREATE INDEX CONCURRENTLY by_balance ON accounts (balance)"
    with contextlib.ExitStack() as stack:
        ours, theirs = Holdfast(stack, options.binary, 1, None, False), Postgres(stack, options.postgres, 1, None, 1)
        for server in (ours, theirs):
            load(server, table)
            table.check_loaded(server)
            server.finish_load()
        own, other, peaks = list[float](), list[float](), list[int]()
        for _ in range(options.pairs):
            own.append(timed(ours, partial(with_peak, ours, create, peaks)))
            other.append(timed(theirs, partial(theirs.sql, create)))
            for server in (ours, theirs):
                server.sql("DROP INDEX by_balance")
        row(f"{rows:,}", ratio(other, own), f"{statistics.median(own):.2f} s", f"{statistics.median(other):.2f} s", f"{max(peaks)} MiB")


def run(options: argparse.Namespace) -> None:
    if names := [name for name in options.schema_changes if name in CHANGES]:
        under_load(options, names)
    if "postgres" in options.schema_changes:
        heading("rows of the index", "rate", "Holdfast", "PostgreSQL", "memory grew by up to")
        for share in (100, 10):
            beside_postgres(options, max(1, options.rows // share))
