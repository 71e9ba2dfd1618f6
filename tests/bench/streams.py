"""`--streams`: the time from commit to consumer, and what a stream costs under TPC-B and when it is idle."""

import argparse
import contextlib
import itertools
import os
import pathlib
import random
import re
import statistics
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import psycopg

from harness import pipe

from . import cpu, measure, pgbench
from .report import figure, print_row, ratio
from .servers import Failed, Holdfast, Server, wait_until
from .tables import expect
from .workloads import WORKLOADS, Workload

# A mark is a row whose commit and arrival are timed.
MARKS_PER_SECOND = 40
MARK_IDS = itertools.count()
# Seconds after the last change until the reader of a stream has slowed down.
SETTLING = 3


class Stream:
    """A new slot on all tables, which pg_recvlogical reads with pgoutput. All that goes with the `ExitStack`."""

    def __init__(self, stack: contextlib.ExitStack, server: Server, programs: pathlib.Path) -> None:
        # When each mark came, and how many rows of TPC-B's history.
        self.arrivals: dict[int, float] = {}
        self.history_rows = 0
        [(history,)] = server.sql("SELECT 'history'::regclass::oid")
        server.sql("CREATE PUBLICATION bench FOR ALL TABLES")
        server.sql("SELECT pg_create_logical_replication_slot('bench', 'pgoutput')")
        stack.callback(self._drop, server)
        command = [str(programs / "pg_recvlogical"), "--dbname", server.client(), "--slot=bench", "--start", "--no-loop", "--file=-",
                   "--status-interval=1", "--fsync-interval=1", "--option=proto_version=1", "--option=publication_names=bench"]
        self.process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE))
        stack.enter_context(ThreadPoolExecutor(1)).submit(self._read, history)
        stack.callback(self.process.kill)
        with psycopg.connect(server.client(), autocommit=True) as session:
            self.delays(mark(session))

    def _read(self, history: int) -> None:
        # The start of an Insert message with five columns, or the text of a mark.
        pattern, rest = re.compile(re.escape(struct.pack("!2sIcH", b"\nI", history, b"N", 5)) + rb"|mark (\d+)\."), b""
        while more := os.read(pipe(self.process.stdout).fileno(), 1 << 20):
            now, text, end = time.monotonic(), rest + more, 0
            for found in pattern.finditer(text):
                if found[1]:
                    self.arrivals[int(found[1])] = now
                else:
                    self.history_rows += 1
                end = found.end()
            rest = text[end:][-32:]
            # To wake up for each message would take CPU time from the server.
            time.sleep(0.002)

    def delays(self, commits: dict[int, float]) -> list[float]:
        """Waits for these marks. Returns the seconds that each took."""

        def have_come() -> bool:
            if self.process.poll() is not None:
                raise Failed("pg_recvlogical has stopped")
            return all(number in self.arrivals for number in commits)

        wait_until(have_come, "the consumer has all marks", 120)
        return [self.arrivals[number] - committed for number, committed in commits.items()]

    @staticmethod
    def _drop(server: Server) -> None:
        wait_until(lambda: not server.sql("SELECT 1 FROM pg_replication_slots WHERE active"), "the slot is free", 60)
        server.sql("SELECT pg_drop_replication_slot('bench')")
        server.sql("DROP PUBLICATION bench")


def mark(session: psycopg.Connection) -> dict[int, float]:
    """Commits one. Returns its number, with the time of the acknowledgement."""
    number = next(MARK_IDS)
    session.execute("INSERT INTO marks VALUES (%s, %s)", (number, f"mark {number}."))
    return {number: time.monotonic()}


@contextlib.contextmanager
def marking(server: Server) -> Iterator[dict[int, float]]:
    """Commits marks at random times, and a last one after the block. It does not wait for their arrival."""
    commits: dict[int, float] = {}
    stop = threading.Event()

    def work() -> None:
        while not stop.wait(random.expovariate(MARKS_PER_SECOND)):
            commits.update(mark(session))
        commits.update(mark(session))

    with psycopg.connect(server.client(), autocommit=True) as session, ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)
        try:
            yield commits
        finally:
            stop.set()
        running.result()


def percentiles(delays: list[float]) -> str:
    p99 = sorted(delays)[len(delays) * 99 // 100]
    return f"median {statistics.median(delays) * 1000:.0f} ms, p99 {p99 * 1000:.0f} ms, of {len(delays)} commits"


def light_load(server: Server, options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        stream = Stream(stack, server, options.postgres)
        with marking(server) as commits:
            time.sleep(3 * options.seconds)
        print_row(["commit to consumer, without other load", "", percentiles(stream.delays(commits))])


def tpcb(server: Server, workload: Workload, clients: int, options: argparse.Namespace) -> None:
    before = workload.read_totals(server)
    # Warms the caches.
    transactions = pgbench.run(server.client(), workload.script, clients, "--time=1").transactions
    rates: dict[bool, list[float]] = {False: [], True: []}
    delays, behind = [], []
    for pair in range(options.pairs):
        # The tables grow, so neither side is always the later one.
        for has_stream in (bool(pair % 2), not pair % 2):
            with contextlib.ExitStack() as stack:
                stream = Stream(stack, server, options.postgres) if has_stream else None
                cpu.becomes_quiet(server.pids, 1)
                with marking(server) as commits:
                    result = pgbench.run(server.client(), workload.script, clients, f"--time={options.seconds}")
                transactions += result.transactions
                rates[has_stream].append(result.per_second)
                if stream:
                    delays += stream.delays(commits)
                    behind.append(delays[-1])
                    expect("rows of the history at the consumer", stream.history_rows, result.transactions)
    workload.check(server, before, transactions)
    case = f"TPC-B, {clients} clients"
    with_stream, without = (figure(statistics.median(rates[has_stream])) for has_stream in (True, False))
    print_row([f"{case}: with one stream, beside itself without", ratio(rates[True], rates[False]), f"{with_stream}/s, without {without}/s"])
    print_row([f"{case}: commit to consumer", "", percentiles(delays)])
    print_row([f"{case}: the consumer has all transactions", "", f"at most {max(behind) * 1000:.0f} ms after the last"])


def idle(server: Server, workload: Workload, ranges: int, options: argparse.Namespace) -> None:
    def share_of_core() -> str:
        time.sleep(SETTLING)
        before, begun = cpu.seconds(server.pids), time.monotonic()
        time.sleep(2 * options.seconds)
        return f"{(cpu.seconds(server.pids) - before) / (time.monotonic() - begun):.1%}"

    table = workload.table
    server.split(table.name, [part * table.rows // ranges + 1 for part in range(ranges)])
    cpu.becomes_quiet(server.pids, measure.AFTER_LOAD)
    without = share_of_core()
    with contextlib.ExitStack() as stack:
        stream = Stream(stack, server, options.postgres)
        with_stream = share_of_core()
        [delay] = stream.delays(mark(stack.enter_context(psycopg.connect(server.client(), autocommit=True))))
    print_row([f"an idle stream on {ranges} ranges", "", f"{with_stream} of a core, without {without}; the next commit took {delay * 1000:.0f} ms"])


def run(options: argparse.Namespace) -> None:
    workload = WORKLOADS["tpcb"](options.rows, None)
    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, options.nodes, None, options.follower)
        server.sql("CREATE TABLE marks (id int PRIMARY KEY, label text)")
        measure.prepare(server, [workload])
        print("| case | rate | |\n|---|---|---|")
        light_load(server, options)
        for clients in options.clients:
            tpcb(server, workload, clients, options)
        idle(server, workload, options.idle_ranges, options)
