"""`python -m capacity BINARY`, in `tests`: see `--help`, and docs/operate/scaling.md."""

import argparse
import os
import pathlib
import signal
import sys

from bench.arguments import numbers, positive, program, some_of
from harness import Broken, Missing, cluster
from harness.cpu_limit import CORES_MIN

from . import plot
from .loaded_cluster import WORKLOADS, Measurement, Workload, under_load

HEADER = "| workload | nodes | a second | efficiency | CPU ms each | least and most busy node | retries |\n|---|---|---|---|---|---|---|"


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m capacity", description="Measures a cluster that grows under full load. Needs root.")
    add = parser.add_argument
    add("binary", type=program)
    add("--workloads", type=some_of(WORKLOADS), default="reads,updates", metavar="A,B", help=f"of {', '.join(WORKLOADS)}; or all (%(default)s)")
    add("--nodes", type=numbers, default="3,6,9", metavar="N,M", help="the sizes of the cluster (%(default)s)")
    add("--cores", type=float, default=0.15, help="of each node (%(default)s)")
    add("--settle", type=positive, default=60, metavar="SECONDS", help="of load at each size before it is measured (%(default)s)")
    add("--seconds", type=positive, default=10, help="of one measurement (%(default)s)")
    add("--plot", type=pathlib.Path, metavar="FILE", help="write the rates there as SVG")
    add("--caption", default="", metavar="TEXT", help="for the plot, such as the build and the machine")
    add("--keep", type=pathlib.Path, metavar="DIR", help="keep the logs and data of the nodes there")
    options = parser.parse_args()
    if options.nodes != sorted(set(options.nodes)) or options.nodes[0] < 3:
        parser.error("--nodes needs ascending numbers, from 3 up")
    # The clients need CPU time too.
    cores_max = 0.8 * len(os.sched_getaffinity(0)) / options.nodes[-1]
    if not CORES_MIN <= options.cores <= cores_max:
        parser.error(f"--cores must be at least {CORES_MIN}, and this machine has at most {cores_max:.3f} for each of {options.nodes[-1]} nodes")
    if options.plot and not options.plot.parent.is_dir():
        parser.error(f"the folder of {options.plot} does not exist")
    return options


def measure(workload: Workload, options: argparse.Namespace) -> list[Measurement]:
    points: list[Measurement] = []
    with cluster(options.nodes[0], binary=options.binary, cores=options.cores, folder=options.keep) as nodes, under_load(nodes, workload) as loaded:
        for count in options.nodes:
            loaded.grow(count)
            loaded.measure(options.settle)
            point = loaded.measure(options.seconds)
            if not point.per_second:
                raise Broken(f"{count} nodes have completed no transaction")
            points.append(point)
            efficiency = (point.per_second / count) / (points[0].per_second / points[0].nodes)
            cpu_ms = 1000 * sum(point.used_cores) / point.per_second
            busy = " to ".join(f"{100 * pick(point.used_cores) / options.cores:.0f}" for pick in (min, max))
            retries = sum(load.progress().retries for load in loaded.loads)
            print(f"| {workload.title} | {count} | {point.per_second:,.0f} | {efficiency:.2f} | {cpu_ms:.2f} | {busy} % | {retries} |", flush=True)
    return points


def main() -> int:
    options = parse()
    # As Ctrl-C: the nodes are stopped, and their data and cgroups removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    print(HEADER, flush=True)
    results: dict[str, list[Measurement]] = {}
    try:
        for name in options.workloads:
            results[WORKLOADS[name].title] = measure(WORKLOADS[name], options)
            if options.plot:
                options.plot.write_text(plot.draw(results, f"{options.cores:g} cores for each node. {options.caption}".strip()))
    except (Broken, Missing) as error:
        print(f"FAILED: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    print("No transaction has failed, and the data is consistent.")
    return 0


sys.exit(main())
