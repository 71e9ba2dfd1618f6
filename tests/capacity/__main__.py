"""`python -m capacity BINARY`, in `tests`: see `--help`, and docs/operate/scaling.md."""

import argparse
import math
import os
import pathlib
import signal
import statistics
import sys
import time

from bench.arguments import numbers, positive, program, some_of
from harness import Broken, Missing, cluster, plot
from harness.cpu_limit import CORES_MIN

from .loaded_cluster import WORKLOADS, Measurement, Workload, under_load

HEADER = "| workload | nodes | a second | efficiency | CPU ms each | least and most busy node | retries |\n|---|---|---|---|---|---|---|"
# The seconds between two points of the plot, at most.
STEP = 5


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m capacity", description="Measures a cluster that grows under full load. Needs root.")
    add = parser.add_argument
    add("binary", type=program)
    add("--workloads", type=some_of(WORKLOADS), default="reads,updates", metavar="A,B", help=f"of {', '.join(WORKLOADS)}; or all (%(default)s)")
    add("--nodes", type=numbers, default="3,6,9", metavar="N,M", help="the sizes of the cluster (%(default)s)")
    add("--cores", type=float, default=0.15, help="of each node (%(default)s)")
    add("--settle", type=positive, default=60, metavar="SECONDS", help="of load at each size before it is measured (%(default)s)")
    add("--seconds", type=positive, default=10, help="of one measurement (%(default)s)")
    add("--plot", type=pathlib.Path, metavar="FILE", help="write the rates over time there as SVG")
    add("--caption", default="", metavar="TEXT", help="for the plot, such as the build and the machine")
    add("--keep", type=pathlib.Path, metavar="DIR", help="keep the logs and data of the nodes there")
    options = parser.parse_args(words)
    if options.nodes != sorted(set(options.nodes)) or options.nodes[0] < 3:
        parser.error("--nodes needs ascending numbers, from 3 up")
    # The clients need CPU time too.
    cores_max = 0.8 * len(os.sched_getaffinity(0)) / options.nodes[-1]
    if not CORES_MIN <= options.cores <= cores_max:
        parser.error(f"--cores must be at least {CORES_MIN}, and this machine has at most {cores_max:.3f} for each of {options.nodes[-1]} nodes")
    if options.plot and not options.plot.parent.is_dir():
        parser.error(f"the folder of {options.plot} does not exist")
    return options


def measure(workload: Workload, options: argparse.Namespace, rates: list[tuple[float, float]], proportional: list[tuple[float, float]]) -> None:
    """Prints a row for each size. Appends the rate over time, and what it would be in proportion to the smallest cluster."""
    with cluster(options.nodes[0], binary=options.binary, cores=options.cores, folder=options.keep) as nodes, under_load(nodes, workload) as loaded:
        begun = time.monotonic()

        def minutes() -> float:
            return (time.monotonic() - begun) / 60

        def watch(seconds: int) -> Measurement:
            count, steps = math.ceil(seconds / STEP), []
            for _ in range(count):
                steps.append(loaded.measure(seconds / count))
                rates.append((minutes(), steps[-1].per_second))
            return Measurement(statistics.mean(step.per_second for step in steps),
                               [statistics.mean(node) for node in zip(*(step.used_cores for step in steps))])

        rate_of_node = 0.0
        for count in options.nodes:
            grown_at = minutes()
            loaded.grow(count)
            watch(options.settle)
            retries_before = loaded.retries()
            point = watch(options.seconds)
            if not point.per_second:
                raise Broken(f"{count} nodes have completed no transaction")
            rate_of_node = rate_of_node or point.per_second / count
            proportional += [(minute, rate_of_node * count) for minute in (grown_at, minutes())]
            efficiency = point.per_second / count / rate_of_node
            cpu_ms = 1000 * sum(point.used_cores) / point.per_second
            busy = " to ".join(f"{100 * pick(point.used_cores) / options.cores:.0f}" for pick in (min, max))
            retries = loaded.retries() - retries_before
            print(f"| {workload.title} | {count} | {point.per_second:,.0f} | {efficiency:.2f} | {cpu_ms:.2f} | {busy} % | {retries} |", flush=True)


def run(options: argparse.Namespace) -> None:
    print(HEADER, flush=True)
    panels: dict[str, plot.Lines] = {}
    caption = f"{', then '.join(map(str, options.nodes))} nodes with {options.cores:g} cores each. {options.caption}".strip()
    for name in options.workloads:
        rates: list[tuple[float, float]] = []
        proportional: list[tuple[float, float]] = []
        panels[f"{WORKLOADS[name].title}, a second"] = {"measured": rates, "in proportion": proportional}
        try:
            measure(WORKLOADS[name], options, rates, proportional)
        finally:
            if options.plot and rates:
                options.plot.write_text(plot.draw(panels, caption), encoding="utf-8")
    print("\nNo transaction has failed, and the data is consistent.")


def main() -> int:
    options = parse(sys.argv[1:])
    # As Ctrl-C: the nodes are stopped, and their data and cgroups removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        run(options)
    except (Broken, Missing) as error:
        print(f"FAILED: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
