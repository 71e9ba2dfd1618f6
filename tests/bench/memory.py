"""The memory that a very wide row and idle replicas need, on three nodes of which one leads all ranges."""

import argparse
import contextlib
import os
import time

import psycopg

from . import cpu
from .backups import megabytes
from .measure import AFTER_LOAD
from .report import print_heading, print_row
from .servers import Holdfast
from .tables import Table, expect


def run(options: argparse.Namespace) -> None:
    print_heading(["what", "leader", "followers"])
    with contextlib.ExitStack() as stack:
        wide_row(Holdfast(stack, options.binary, 3, None, False), max(1, 64 * options.rows // 1_000_000))
    with contextlib.ExitStack() as stack:
        idle_ranges(Holdfast(stack, options.binary, 3, None, False), max(10, options.rows // 200), 2 * options.seconds)


def wide_row(server: Holdfast, mebibytes: int) -> None:
    server.sql("CREATE TABLE wide (id int PRIMARY KEY, value bytea)")
    server.finish_load()
    with psycopg.connect(server.admin(), autocommit=True) as session:
        session.execute("INSERT INTO wide VALUES (1, %b)", [os.urandom(mebibytes << 20)])
    cpu.becomes_quiet(server.pids, AFTER_LOAD)
    print_nodes(server, f"peak memory while one row of {mebibytes} MiB is written", [f"{megabytes(pid, 'VmHWM'):,} MiB" for pid in server.pids])
    expect("the length of the row", server.sql("SELECT length(value) FROM wide"), [(mebibytes << 20,)])


def idle_ranges(server: Holdfast, count: int, seconds: int) -> None:
    before = {pid: megabytes(pid, "VmRSS") for pid in server.pids}
    Table("idle", count, ranges=count).prepare(server)
    server.finish_load()
    time.sleep(seconds)
    used = {pid: cpu.seconds([pid]) for pid in server.pids}
    time.sleep(seconds)
    cores = [f"{100 * (cpu.seconds([pid]) - earlier) / seconds:.1f} %" for pid, earlier in used.items()]
    grown = [f"{1024 * (megabytes(pid, 'VmRSS') - earlier) / count:,.0f} KiB" for pid, earlier in before.items()]
    print_nodes(server, f"memory for each of {count:,} idle replicas, just after the splits", grown)
    print_nodes(server, "share of a core that the node then uses", cores)


def print_nodes(server: Holdfast, title: str, cells: list[str]) -> None:
    """`cells` has one for each node."""
    leads = server.leaderships()
    leader = leads.index(max(leads))
    print_row([title, cells[leader], ", ".join(cells[:leader] + cells[leader + 1:])])
