"""Holdfast beside itself, with more data, ranges or connections."""

import argparse
import contextlib

from harness import Certs

from .measure import Side, prepare
from .report import Report
from .servers import Holdfast, temporary
from .tables import Table
from .workloads import WORKLOADS

DIMENSIONS = ["data", "ranges", "connections"]
KINDS = ["select", "upsert", "tpcb", "transfer", "aggregate"]
# The same at each size, and so many that TPC-B does not measure a queue for their rows.
BRANCHES = 1000
ROW_BYTES = 1000


def sizes(dimension: str, options: argparse.Namespace) -> list[tuple[str, Table, int | None]]:
    """The name, the table and the number of clients, unless `--clients` sets it: of the small side, and of the large one."""
    def table(ranges: int = 10) -> Table:
        return Table("accounts", options.rows, 84, BRANCHES, ranges)

    if dimension == "data":
        return [(f"{size:,} MB", Table("accounts", size * 1_000_000 // ROW_BYTES, ROW_BYTES, BRANCHES, 10, random_filler=True), None)
                for size in options.megabytes]
    if dimension == "ranges":
        return [(f"{size:,} ranges", table(size), None) for size in options.ranges]
    return [(f"{size:,} connections", table(), size) for size in options.connections]


def run(dimension: str, options: argparse.Namespace, report: Report) -> None:
    names, both = options.workloads or KINDS, sizes(dimension, options)[::-1]
    # Sides with the same table share a server.
    workloads = {table: {name: WORKLOADS[name](options.rows, table) for name in names} for _, table, _ in both}
    with contextlib.ExitStack() as stack:
        certs = Certs(temporary(stack) / "certs", options.binary) if options.tls else None
        servers = {table: Holdfast(stack, options.binary, options.nodes, certs, options.follower) for table in workloads}
        described = {table: prepare(server, list(workloads[table].values())) for table, server in servers.items()}
        report.begin({label: described[table] for label, table, _ in both})
        for name in names:
            bulk = workloads[both[0][1]][name].bulk
            if bulk and dimension == "connections":
                continue
            for clients in [1] if bulk or dimension == "connections" else options.clients:
                large, small = (Side(label, servers[table], workloads[table][name], own or clients) for label, table, own in both)
                report.measure(name, [(large, small)])
