"""Holdfast beside PostgreSQL, or beside another build."""

import argparse
import contextlib

from harness import Certs

from .measure import Side, prepare
from .report import Report
from .servers import Holdfast, Postgres, Server, temporary
from .workloads import WORKLOADS, Aggregate

SERIAL = "-c max_parallel_workers_per_gather=0"


def start(stack: contextlib.ExitStack, options: argparse.Namespace, tls: bool) -> dict[str, Server]:
    """The two servers, by name."""
    certs, suffix = (Certs(temporary(stack) / "certs", options.binary), ", TLS") if tls else (None, "")
    servers: dict[str, Server] = {f"Holdfast{suffix}": Holdfast(stack, options.binary, options.nodes, certs, options.follower)}
    if options.against:
        servers[f"other build{suffix}"] = Holdfast(stack, options.against, options.nodes, certs, options.follower)
    else:
        servers[f"PostgreSQL{suffix}"] = Postgres(stack, options.postgres, options.nodes, certs, max(options.clients))
    return servers


def run(options: argparse.Namespace, report: Report) -> None:
    workloads = {name: WORKLOADS[name](options.rows, None) for name in options.workloads or ["select", "aggregate"]}
    with contextlib.ExitStack() as stack:
        servers = start(stack, options, options.tls or options.tls_cost)
        if options.tls_cost:
            servers |= start(stack, options, tls=False)
        report.begin({name: prepare(server, list(workloads.values())) for name, server in servers.items()})
        for name, workload in workloads.items():
            for clients in [1] if workload.bulk else options.clients:
                ours, theirs, *plain = (Side(label, server, workload, clients) for label, server in servers.items())
                compared = [(ours, theirs)]
                if isinstance(workload, Aggregate) and isinstance(theirs.server, Postgres):
                    compared.append((ours, Side(f"{theirs.name}, no parallel workers", theirs.server, workload, clients, SERIAL)))
                report.measure(name, compared + list(zip((ours, theirs), plain)))
