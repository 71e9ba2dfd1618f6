"""TPC-C by `holdfast workload`: beside PostgreSQL, then in one long run, and beside VACUUM. Both servers run it as SERIALIZABLE."""

import argparse
import contextlib
import itertools
import statistics
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from harness import holdfast, plot
from harness.workload import PROGRESS

from . import cpu, plots, repeat
from .measure import AFTER_LOAD, AFTER_RUN
from .report import figure, print_heading, print_row, ratio
from .servers import Failed, Holdfast, Postgres, Server

# There is one client for each. With fewer warehouses, a run measures the waits for their rows.
WAREHOUSES = 6
# With fewer `--rows`, the warehouses are scaled down.
FULL_SIZE_ROWS = 1_000_000
# The long run has this many points in its plot. Each takes twice `--seconds`.
INTERVALS = 30
# Garbage collection keeps the versions of about ten minutes anyway.
GC_TTL = "10min"
COLUMNS = ["transactions", "new orders a minute", "p50", "p99", "longest", "retries of 100", "errors"]

# The lines that a run prints, by their first word: the end of an interval, a kind of transaction, or "total".
Output = dict[str, dict[str, float]]


def beside_postgres(nodes: int, options: argparse.Namespace) -> None:
    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, nodes, None, False, one_leader=False)
        compare(server, options)
        check(server, options)


def compare(ours: Holdfast, options: argparse.Namespace) -> None:
    """Loads it, and measures it beside a PostgreSQL with as many nodes. That one is checked and stopped at the end."""
    nodes = len(ours.nodes)
    with contextlib.ExitStack() as stack:
        # With the default, the row locks of a stock-level become one on the whole table, which causes false conflicts.
        postgres = Postgres(stack, options.postgres, nodes, None, WAREHOUSES, max_pred_locks_per_transaction="1024")
        postgres.sql("GRANT CREATE ON DATABASE postgres TO app")
        servers = [ours, postgres]
        for server in servers:
            load(server, options)
        for server in servers:
            warm_up(server, options)
        pairs = [[run(server, options, options.seconds, options.seconds) for server in servers] for _ in range(options.pairs)]
        our_runs, their_runs = map(list, zip(*pairs))
        rates = ([output["total"]["per_s"] for output in side] for side in (our_runs, their_runs))
        print_heading(["server", "nodes", "ratio", *COLUMNS])
        print_row(["Holdfast", str(nodes), ratio(*rates), *cells(our_runs)])
        print_row(["PostgreSQL", str(nodes), "", *cells(their_runs)])
        workload(postgres, options, "check")


def beside_vacuum(options: argparse.Namespace) -> None:
    """A VACUUM reads all rows, in threads of its own. The time of the other threads shows whether transactions get dearer."""
    def measured() -> tuple[Output, float, Counter[int]]:
        before, threads_before = cpu.seconds(server.pids), cpu.ticks_of_threads(server.pids[0])
        output = run(server, options, options.seconds, options.seconds)
        return output, cpu.seconds(server.pids) - before, cpu.ticks_of_threads(server.pids[0]) - threads_before

    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, 1, None, False, one_leader=False)
        load(server, options)
        warm_up(server, options)
        without, beside, vacuums = [], [], []
        for _ in range(options.pairs):
            without.append(measured())
            with repeat.meanwhile(server, lambda session, _: session.execute("VACUUM"), every=1) as took:
                beside.append(measured())
            vacuums += took
            cpu.becomes_quiet(server.pids, AFTER_LOAD)
        busy = {thread for _, _, threads in without for thread, ticks in threads.items() if 100 * ticks >= threads.total()}
        whole = [[used / output["total"]["count"] for output, used, _ in runs] for runs in (without, beside)]
        own = [[cpu.TICK * sum(threads[one] for one in busy) / output["total"]["count"] for output, _, threads in runs]
               for runs in (without, beside)]
        print_heading(["VACUUM", "CPU time of each", "times that without", "in its own threads", "times that without", *COLUMNS])
        for side, (title, runs) in enumerate((("never", without), ("once a second", beside))):
            costs = (cell for used in (whole, own) for cell in (f"{figure(1000 * statistics.median(used[side]))} ms", ratio(used[side], used[0])))
            print_row([title, *costs, *cells([output for output, _, _ in runs])])
        print(f"\n{len(vacuums)} VACUUMs took {figure(1000 * statistics.median(vacuums))} ms in the median.")
        check(server, options)


def long_run(options: argparse.Namespace) -> None:
    """The cluster of the short runs goes on alone. The last third of the run shows what the collection of old versions costs."""
    interval = 2 * options.seconds
    seconds = INTERVALS * interval
    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, 3, None, False, "--gc-ttl", GC_TTL, one_leader=False)
        compare(server, options)
        print()
        with usage_every(server, interval) as usage:
            output = run(server, options, seconds, interval)
        print_heading(["minutes", *COLUMNS])
        print_row([f"{seconds / 60:g}", *cells([output])])
        print()
        lines = [line for label, line in output.items() if PROGRESS.match(f"{label} ")]
        print_intervals(lines, usage, interval, options)
        check(server, options)


class Usage(NamedTuple):
    """Of all nodes together."""

    cpu_seconds: float
    disk_bytes: float


@contextlib.contextmanager
def usage_every(server: Holdfast, seconds: int) -> Iterator[list[Usage]]:
    """Fills the list while the block runs: at its start, after each interval, and at its end."""
    def now() -> Usage:
        sizes = (size for node in server.nodes for name, size in node.metrics().items() if name.startswith("holdfast_storage_disk_bytes"))
        return Usage(cpu.seconds(server.pids), sum(sizes))

    def sample(done: threading.Event) -> None:
        while not done.wait(begun + len(samples) * seconds - time.monotonic()):
            samples.append(now())

    samples, begun = [now()], time.monotonic()
    with repeat.in_thread(sample):
        yield samples
    samples.append(now())


def print_intervals(lines: list[dict[str, float]], usage: list[Usage], seconds: int, options: argparse.Namespace) -> None:
    titles = ["transactions a second", "p99 in ms", "ms of CPU time for each", "GB on the disks"]
    rows = {number * seconds / 60: [line["per_s"], line["p99_ms"], 1000 * (after.cpu_seconds - before.cpu_seconds) / line["count"],
                                    after.disk_bytes / 1e9]
            for number, (line, (before, after)) in enumerate(zip(lines, itertools.pairwise(usage)), 1) if line["count"]}
    print_heading(["minute", *titles])
    for minute, values in rows.items():
        print_row([f"{minute:.3g}", *map(figure, values)])
    panels = {title: {title: [(minute, values[column]) for minute, values in rows.items()]} for column, title in enumerate(titles)}
    plots.save(options.plot, plot.draw(panels), "The rate, the p99, the CPU time and the disk use of TPC-C over time")


def load(server: Server, options: argparse.Namespace) -> None:
    workload(server, options, "init", f"--warehouses={WAREHOUSES}", f"--scale-down={scale_down(options)}")
    server.finish_load()


def warm_up(server: Server, options: argparse.Namespace) -> None:
    """A short run warms the caches. A cluster needs a longer one, in which it arranges its ranges."""
    seconds = 2 * options.seconds if isinstance(server, Holdfast) and len(server.nodes) > 1 else max(1, 2 * options.seconds // 3)
    workload(server, options, "run", f"--clients={WAREHOUSES}", f"--duration={seconds}s")
    cpu.becomes_quiet(server.pids, AFTER_LOAD)


def run(server: Server, options: argparse.Namespace, seconds: int, interval: int) -> Output:
    """The consistency conditions cannot find a transaction that was lost as a whole, so this counts the payments."""
    payments = "SELECT count(*) FROM tpcc.history"
    [(before,)] = server.sql(payments)
    output = parse(workload(server, options, "run", f"--clients={WAREHOUSES}", f"--duration={seconds}s", f"--progress={interval}s"))
    [(after,)] = server.sql(payments)
    if after - before < output["payment"]["count"]:
        raise Failed(f"{output['payment']['count']:.0f} payments were acknowledged, but {after - before} are stored")
    cpu.becomes_quiet(server.pids, AFTER_RUN)
    return output


def check(server: Server, options: argparse.Namespace) -> None:
    workload(server, options, "check")
    print(f"\n{WAREHOUSES} warehouses with `--scale-down {scale_down(options)}`, and as many clients. All consistency conditions hold.")


def scale_down(options: argparse.Namespace) -> int:
    return min(max(FULL_SIZE_ROWS // options.rows, 1), 100)


def workload(server: Server, options: argparse.Namespace, command: str, *arguments: str) -> str:
    urls = [f"--url={gateway}" for gateway in server.gateways()]
    status, printed = holdfast("workload", command, "tpcc", *arguments, *urls, binary=options.binary, timeout=None)
    print(f"holdfast workload {command} tpcc", *arguments, *urls, f"\n{printed}", file=sys.stderr)
    if status:
        raise Failed(f"holdfast workload {command}: {printed[-3000:]}")
    return printed


def parse(printed: str) -> Output:
    """Leaves out the percentiles of a line without transactions."""
    (_, *titles), *lines = (line.split() for line in printed[printed.index("elapsed"):].splitlines())
    return {words[0]: {title: float(word) for title, word in zip(titles, words[1:]) if word != "-"}
            for words in lines if len(words) == len(titles) + 1 and words[1].isdecimal()}


def cells(runs: list[Output]) -> list[str]:
    """For `COLUMNS`. Rates and percentiles are the medians of the runs."""
    def values(column: str, line: str = "total") -> list[float]:
        return [output[line][column] for output in runs]

    times = [statistics.median(values("p50_ms")), statistics.median(values("p99_ms")), max(values("max_ms"))]
    return [f"{figure(statistics.median(values('per_s')))}/s", figure(60 * statistics.median(values("per_s", "new-order"))),
            *(f"{figure(ms)} ms" for ms in times), f"{100 * sum(values('retries')) / sum(values('count')):.1f}", f"{sum(values('errors')):.0f}"]
