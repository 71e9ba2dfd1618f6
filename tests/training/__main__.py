"""`python -m training BINARY`, in `tests`: the load that trains a profile-guided build. See `--help`."""

import argparse
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

import psycopg

from bench.arguments import positive, program
from bench.servers import Failed, Holdfast, temporary
from harness import Broken, Certs, Node

from . import load

# The number of nodes of each cluster, and whether it has TLS, passwords and privileges.
CLUSTERS = {"one node": (1, False), "three nodes": (3, False), "three nodes with TLS": (3, True)}
# With fewer rows, the transfers conflict all the time.
ROWS_MIN = 1000
STOP_SECONDS = 300
# These count work that begins only above some size or time. True marks what needs followers.
COUNTERS = {"holdfast_storage_stripes_filled_total": False, "holdfast_sweep_moved_entries_total": False,
            "holdfast_txn_large_values_read_total": False, 'holdfast_range_leased_reads_total{result="served"}': True,
            "holdfast_range_replica_lease_announcements_total": True, 'holdfast_range_marked_reads_total{result="served"}': True}
ERRORS = (Broken, Failed, psycopg.Error, OSError, subprocess.SubprocessError)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m training", description="Runs the load that trains a profile-guided build.")
    add = parser.add_argument
    add("binary", type=program)
    add("--profiles", type=pathlib.Path, metavar="DIR", help="where each node must write its node-PID.profraw; omit it for an ordinary binary")
    add("--seconds", type=positive, default=210, help="of all timed runs together, but each takes at least one (%(default)s)")
    add("--rows", type=positive, default=20_000, help="of the large tables (%(default)s)")
    options = parser.parse_args()
    if options.rows < ROWS_MIN:
        parser.error(f"--rows must be at least {ROWS_MIN}")
    if not shutil.which("pgbench"):
        parser.error("pgbench is not installed")
    return options


def main() -> int:
    options = parse()
    # As Ctrl-C: the nodes are stopped and their data removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    unit = options.seconds / sum(load.TLS_WEIGHT if tls else load.FULL_WEIGHT for _, tls in CLUSTERS.values())
    try:
        for name, (count, tls) in CLUSTERS.items():
            train(name, count, tls, unit, options)
    except ERRORS as error:
        print("FAILED:", *str(error).split(), file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def train(name: str, count: int, tls: bool, unit: float, options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        scratch = temporary(stack)
        with step(f"{name}: start"):
            # `holdfast cert` and `holdfast workload` write profiles too, which say nothing about a node.
            write_profiles_to(scratch)
            certs = Certs(scratch / "certs", options.binary) if tls else None
            write_profiles_to(options.profiles or scratch)
            server = Holdfast(stack, options.binary, count, certs, False, one_leader=False)
            write_profiles_to(scratch)
        for title, work in load.steps(server, options, unit, tls):
            with step(f"{name}: {title}"):
                work()
        if not tls:
            with step(f"{name}: counters"):
                print_counters(server.nodes)
        with step(f"{name}: stop"):
            for node in server.nodes:
                stop(node, options.profiles)


@contextlib.contextmanager
def step(title: str) -> Iterator[None]:
    """Prints the time of a step, or adds its title to its error."""
    begun = time.monotonic()
    try:
        yield
    except ERRORS as error:
        raise Failed(f"{title}: {error}") from error
    print(f"{time.monotonic() - begun:5.1f} s  {title}", flush=True)


def print_counters(nodes: list[Node]) -> None:
    metrics = [node.metrics() for node in nodes]
    for counter, needs_followers in COUNTERS.items():
        if len(nodes) > 1 or not needs_followers:
            count = sum(of_node[counter] for of_node in metrics)
            print(f"{'':9}{counter}: {count:,.0f}{'' if count else ': NOT TRAINED'}")


def write_profiles_to(folder: pathlib.Path) -> None:
    """Applies to the processes that start from now on."""
    folder.mkdir(parents=True, exist_ok=True)
    os.environ["LLVM_PROFILE_FILE"] = str(folder.resolve() / "node-%p.profraw")


def stop(node: Node, profiles: pathlib.Path | None) -> None:
    """LLVM's runtime creates an empty file at the start, and `main` fills it at its end. A killed node leaves it empty."""
    if status := node.stop(STOP_SECONDS):
        raise Failed(f"node {node.number} has ended with status {status}: {node.log_tail()}")
    if profiles:
        file = profiles / f"node-{node.process.pid}.profraw"
        if not file.exists() or not file.stat().st_size:
            raise Failed(f"node {node.number} has written no profile to {file}: build the binary with tests/training/instrument.sh")


if __name__ == "__main__":
    sys.exit(main())
