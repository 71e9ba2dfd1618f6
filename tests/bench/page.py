"""`--page DIR`: the tables that a release should publish, from one binary.

Each part starts its own servers, and its output becomes a file in DIR once its checks have passed. A later run measures only the
parts that have no file. The output of each failed attempt stays in DIR too. A part draws its plot into `options.plot`.
"""

import argparse
import contextlib
import hashlib
import io
import itertools
import os
import pathlib
import re
import subprocess
import sys
import time
import traceback
from collections.abc import Callable
from functools import partial

import capacity.__main__
import chaos.run
import sizing.__main__
from chaos.faults import FAULTS

from . import (aged, backups, comparison, cpu, distances, large_statements, memory, queries, replica_reads, reports, schema_changes, sequences,
               shop, standby, tpcc)
from .headline import TITLES
from .measure import AFTER_LOAD, Side, alternate, prepare
from .report import Report, figures, print_heading, print_row
from .servers import MEMORY_BYTES, Failed, Holdfast, Postgres
from .vectors import __main__ as vectors
from .workloads import WORKLOADS

CLIENTS = [1, 16]
# The default of `--seconds`, from which most other lengths follow.
SECONDS_MIN = 15
SLOWEST_QUERIES = 5
FAULT_TITLES = {"kill-leader": "`kill -9`", "pause-leader": "SIGSTOP for 5 s", "isolate": "cut off from the others for 6 s",
                "stall": "its disk stalls for 5 s", "power-leader": "power loss"}
SECONDS_PER_FAULT = 10


def changed(options: argparse.Namespace, **values: object) -> argparse.Namespace:
    return argparse.Namespace(**vars(options) | values)


def unused(folder: pathlib.Path, pattern: str) -> pathlib.Path:
    """The first path that does not exist yet, with a number in the place of `{}`."""
    return next(path for number in itertools.count(1) if not (path := folder / pattern.format(number)).exists())


def transactions(names: list[str], nodes: int, options: argparse.Namespace) -> None:
    """The workloads run one after the other on the same servers, with the method of `--headline`."""
    workloads = {name: WORKLOADS[name](options.rows, None) for name in names}
    print_heading(["workload", "nodes", "clients", "ratio", "Holdfast", "PostgreSQL", "CPU time of each"])
    retried = 0
    with contextlib.ExitStack() as stack:
        holdfast = Holdfast(stack, options.binary, nodes, None, False, one_leader=False)
        servers = {"Holdfast": holdfast, "PostgreSQL": Postgres(stack, options.postgres, nodes, None, max(options.clients))}
        for server in servers.values():
            prepare(server, list(workloads.values()))
        for name, workload in workloads.items():
            if nodes > 1:
                # A run that is not counted, in which the cluster arranges its ranges for this workload.
                alternate([Side("Holdfast", holdfast, workload, max(options.clients), spread=True)], 1, 2 * options.seconds)
            for clients in options.clients:
                sides = [Side(label, server, workload, clients, spread=True) for label, server in servers.items()]
                pairs, seconds = (options.pairs, options.seconds) if clients > 1 else (1, -(-options.seconds // 2))
                ours, theirs = alternate(sides, pairs, seconds).values()
                *rates, our_cpu, their_cpu, _ = figures(ours, theirs, bulk=False)
                print_row([TITLES[name], str(nodes), str(clients), *rates, f"{our_cpu}, {their_cpu}"])
                retried += sum(one.retried for one in ours)
    print(f"\nHoldfast's clients retried {retried} transactions.")


def application_queries(nodes: int, options: argparse.Namespace) -> None:
    """On three nodes the client uses one that leads no range."""
    options = changed(options, nodes=nodes, follower=nodes > 1, seconds=min(3, options.seconds), pairs=2 * options.pairs + 1)
    with contextlib.ExitStack() as stack:
        servers = list(comparison.start(stack, options, tls=False).values())
        for server in servers:
            shop.load(server, options.rows)
            server.finish_load()
            cpu.becomes_quiet(server.pids, AFTER_LOAD)
        rows, calls = ([[case.name, *queries.measure(servers, case, options)] for case in cases] for cases in (shop.QUERIES, shop.RECORDED))
    rows.sort(key=lambda row: float(row[1].split()[0]))
    last = len(rows) - 1
    print_heading([f"rank of {len(rows)}", "query", "ratio", "Holdfast", "PostgreSQL"])
    for rank in [*range(SLOWEST_QUERIES), last // 4, last // 2, last * 3 // 4, last]:
        print_row([str(rank + 1), *rows[rank]])
    print()
    print_heading(["call of an ORM", "ratio", "Holdfast", "PostgreSQL"])
    for row in calls:
        print_row(row)


def ordered_sequences(options: argparse.Namespace) -> None:
    report = Report(1, options.seconds)
    sequences.run(options, report)
    if report.failed:
        raise Failed(" ".join(report.notes))
    report.end()


def growing_cluster(workload: str, options: argparse.Namespace) -> None:
    capacity.__main__.run(capacity.__main__.parse([options.binary, f"--workloads={workload}", "--nodes=3,9", f"--plot={options.plot}",
                                                   f"--settle={10 * options.seconds}", f"--seconds={2 * options.seconds}"]))
    print(f"\n![The rate while the cluster grows from three nodes to nine]({options.plot.name})")


def large_node(options: argparse.Namespace) -> None:
    sizing.__main__.main([options.binary, f"--gigabytes={options.rows / 200_000}", f"--seconds={2 * options.seconds}",
                          f"--idle-seconds={options.seconds}"])


def large(nodes: int, options: argparse.Namespace) -> None:
    large_statements.run(changed(options, nodes=nodes, rows=max(1, options.rows // 2), pairs=options.pairs if nodes == 1 else 1))


def backup(options: argparse.Namespace) -> None:
    print_heading(["statement", "ratio", "times"])
    backups.copies(changed(options, nodes=1), max(1, options.rows // 5000))


def vector_search(part: str, options: argparse.Namespace) -> None:
    rows = max(1, options.rows // 10) if part == "exact" else options.rows
    own = vectors.parse([options.binary, f"--parts={part}", f"--rows={rows}"])
    vectors.run(changed(own, postgres=options.pgvector, plot=options.plot))


def standby_cluster(options: argparse.Namespace) -> None:
    standby.run(changed(options, nodes=1))


def print_gaps(report: list[str]) -> None:
    """Sums up the report of a chaos run, in which the line of a fault has these gaps in its second and fourth column."""
    print_heading(["fault", "count", "longest gap of the cluster", "longest gap at a healthy node"])
    for name, title in FAULT_TITLES.items():
        rows = [line.split() for line in report if f"  {FAULTS[name].__doc__}" in line]
        print_row([title, str(len(rows)), *(f"{max(float(row[column]) for row in rows):.1f} s" if rows else "" for column in (1, 3))])
    print("", *(line for line in report if "transactions acknowledged" in line), sep="\n")


def failures(options: argparse.Namespace) -> None:
    folder, report = unused(options.page, "chaos-{}"), list[str]()
    seconds = options.pairs * len(FAULT_TITLES) * SECONDS_PER_FAULT
    # A long gap is a figure to publish, and no reason to repeat the run.
    verdict = chaos.run.run(folder, options.binary, 1, seconds, list(FAULT_TITLES), patience=10, every=SECONDS_PER_FAULT, say=report.append)
    if verdict != "pass":
        raise Failed(f"the verdict is `{verdict}`: see {folder / 'report.txt'}")
    print_gaps(report)


PARTS: dict[str, Callable[[argparse.Namespace], None]] = {
    **{f"{'-'.join(names)}-{nodes}": partial(transactions, names, nodes)
       for nodes in (1, 3) for names in (["select", "tpcb"], ["transfer"], ["hot"])},
    "tpcc-1": partial(tpcc.beside_postgres, 1),
    "tpcc-3": partial(tpcc.beside_postgres, 3),
    "tpcc-vacuum": tpcc.beside_vacuum,
    "long-run": tpcc.long_run,
    "aged": aged.run,
    "reports": reports.run,
    "reports-large": partial(reports.run, rows_of_scale=1_000_000),
    "reads-at-all-nodes": replica_reads.run,
    "queries": partial(application_queries, 1),
    "queries-follower": partial(application_queries, 3),
    "sequences": ordered_sequences,
    "large-1": partial(large, 1),
    "large-3": partial(large, 3),
    "backup": backup,
    "standby": standby_cluster,
    **{f"vectors-{part}": partial(vector_search, part) for part in vectors.PARTS},
    "failures": failures,
    "schema-changes": partial(schema_changes.under_load, names=list(schema_changes.CHANGES)),
    **{f"capacity-{name}": partial(growing_cluster, name) for name in ("reads", "updates", "tpcc", "tpcc-colocated")},
    "regions-zone": partial(distances.run, "ZONE"),
    "regions-region": partial(distances.run, "REGION"),
    "sizing": large_node,
    "memory": memory.run,
}
# The tables that a user would decide by. A bad figure is no reason to leave one out: of two similar tables, the worse one stays.
DEFAULT_PARTS = ["select-tpcb-1", "transfer-1", "hot-1", "select-tpcb-3", "transfer-3", "hot-3", "reads-at-all-nodes", "reports-large", "aged",
                 "vectors-recall", "vectors-exact", "standby", "queries", "queries-follower", "large-3", "schema-changes", "backup", "failures",
                 "regions-zone", "regions-region", "long-run", "capacity-reads", "capacity-tpcc-colocated"]


def conditions(options: argparse.Namespace) -> str:
    """What must be the same for all parts."""
    ours, theirs = (subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.strip()
                    for program in (options.binary, options.postgres / "postgres"))
    with open(options.binary, "rb") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    return (f"- {ours}, SHA-256 {digest[:16]}\n- {theirs}\n"
            f"- {len(os.sched_getaffinity(0))} cores of {model[1] if model else os.uname().machine}, {MEMORY_BYTES >> 30} GiB\n"
            f"- rows: {options.rows:,}; clients: {options.clients}; pairs: {options.pairs}; seconds: {options.seconds}\n")


def check_conditions(options: argparse.Namespace) -> None:
    recorded = options.page / "conditions.txt"
    if recorded.read_text() != conditions(options):
        raise Failed(f"{recorded} names another binary, machine or size: choose another directory")


def measure(name: str, options: argparse.Namespace) -> None:
    """What a part prints on stderr is stored only if it fails."""
    unfinished, picture, details = options.page / f"{name}.unfinished", options.page / f"{name}.svg", io.StringIO()
    picture.unlink(missing_ok=True)
    begun, before = time.monotonic(), cpu.seconds_of_others()
    try:
        with open(unfinished, "w") as file, contextlib.redirect_stdout(file), contextlib.redirect_stderr(details):
            PARTS[name](changed(options, plot=picture))
            took = time.monotonic() - begun
            print(f"\nThis part took {took:.0f} s. Other programs and the kernel used {max(0, cpu.seconds_of_others() - before) / took:.2f} cores.")
        # Each node starts from the path, so a build during the part would mix two binaries.
        check_conditions(options)
    except BaseException:
        kept = unfinished.rename(unused(options.page, f"{name}.failed-{{}}.txt"))
        if picture.exists():
            picture.rename(kept.with_suffix(".svg"))
        with open(kept, "a") as file:
            print("", details.getvalue(), traceback.format_exc(), sep="\n", file=file)
        print(f"The output of this attempt is in {kept}.", file=sys.stderr)
        raise
    sys.stderr.write(details.getvalue())
    unfinished.rename(options.page / f"{name}.md")


def run(options: argparse.Namespace) -> None:
    options.page.mkdir(parents=True, exist_ok=True)
    recorded = options.page / "conditions.txt"
    if not recorded.exists():
        recorded.write_text(conditions(options))
    print(recorded.read_text())
    failed = []
    for name in options.parts or DEFAULT_PARTS:
        check_conditions(options)
        print(f"## {name}", flush=True)
        result = options.page / f"{name}.md"
        try:
            if not result.exists():
                measure(name, options)
            print(result.read_text())
        # Some parts parse arguments, and argparse exits if it refuses them.
        except (Exception, SystemExit) as error:  # noqa: BLE001
            failed.append(name)
            print(f"FAILED: {type(error).__name__}: {error}\n", file=sys.stderr)
    if options.seconds < SECONDS_MIN:
        print(f"Do not publish these figures: the runs are shorter than {SECONDS_MIN} s.")
    if failed:
        raise Failed(f"{', '.join(failed)}. The same command measures only these parts again")
