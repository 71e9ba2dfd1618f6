"""Counts the work of one small transaction. docs/contributing/budgets.md explains the columns."""

import argparse
import pathlib
import shutil
import sys

import psycopg

from bench.arguments import positive, program, some_of
from bench.report import print_heading, print_row
from bench.servers import Failed
from harness import Broken

from . import callgrind, one_node, three_nodes
from .allocations import Allocations
from .workloads import WORKLOADS


def main() -> int:
    parser = argparse.ArgumentParser(prog="budgets", description=__doc__)
    parser.add_argument("binary", type=program, help="holdfast, with its symbols")
    parser.add_argument("--workloads", type=some_of(WORKLOADS), default="all", metavar="A,B", help=", ".join(WORKLOADS))
    parser.add_argument("--nodes", type=int, choices=[1, 3], help="only one node under callgrind, or only the metrics of three")
    parser.add_argument("--transactions", type=positive, default=100, metavar="N", help="of each workload under callgrind (100)")
    parser.add_argument("--top", type=some_of(one_node.COLUMNS), default=[], metavar="A,B",
                        help=f"list the functions with the most {', '.join(one_node.COLUMNS)}")
    parser.add_argument("--functions", type=positive, default=20, metavar="N", help="the length of these lists (20)")
    parser.add_argument("--keep", type=pathlib.Path, metavar="DIR", help="store the dumps of callgrind there")
    options = parser.parse_args()
    # `publish` adds rows that `page` would read, so the order is always that of the file.
    options.workloads = [workload for name, workload in WORKLOADS.items() if name in options.workloads]
    try:
        if options.nodes != 3:
            report_one_node(options)
        if options.nodes != 1:
            report_three_nodes(options)
    except (Broken, Failed, OSError, psycopg.Error) as error:
        print(f"FAILED: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def report_one_node(options: argparse.Namespace) -> None:
    if options.keep:
        options.keep.mkdir(parents=True, exist_ok=True)
    allocations = Allocations(options.binary)
    lists = []
    print("One node, under callgrind:\n")
    print_heading(["workload", *one_node.COLUMNS])
    with one_node.start(options.binary) as node:
        for workload in options.workloads:
            dump = one_node.record(node, workload, options.transactions)
            if options.keep:
                shutil.copy(dump, options.keep)
            with dump.open(errors="replace") as lines:
                counts = one_node.count(callgrind.parse(lines), allocations, options.transactions)
            if not counts["task_polls"]:
                raise Failed("callgrind has seen no function of tokio: is the binary stripped?")
            print_row([workload.name, *(figure(sum(counts[column].values())) for column in one_node.COLUMNS)])
            lists += [(f"{workload.name}, {column}", counts[column]) for column in options.top]
    for title, shares in lists:
        print(f"\n{title}:")
        for function, share in sorted(shares.items(), key=lambda item: -item[1])[:options.functions]:
            print(f"{figure(share):>12}  {function}")
    print()


def report_three_nodes(options: argparse.Namespace) -> None:
    print("Three nodes, through one that leads nothing:\n")
    print_heading(["workload", *three_nodes.COLUMNS])
    with three_nodes.start(options.binary) as nodes:
        for workload in options.workloads:
            print_row([workload.name, *map(str, three_nodes.measure(nodes, workload).values())])


def figure(count: float) -> str:
    return f"{count:,.0f}" if count >= 100 else f"{count:.1f}"


sys.exit(main())
