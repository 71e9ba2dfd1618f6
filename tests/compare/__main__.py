"""`python -m compare`, in `tests`: see `--help`, and the README beside this folder."""

import argparse
import os
import random
import sys

import harness
from thresholds import registry

from .database import new_database
from .run import Servers, run

# Tiny tables also get joins in their scans, key scans, and joins in place of correlated aggregates.
AS_IF_LARGE = "pushdown.large_plan_cost=0,sql.key_scan_lookups_cost=0,sql.key_scan_cost=0,sql.aggregate_join_runs=0"


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m compare",
                                     description="Sends random SQL to Holdfast and to PostgreSQL, and compares the answers.")
    parser.add_argument("--postgres", required=True, metavar="URL", help="a PostgreSQL 15, in which a database is made")
    parser.add_argument("--minutes", type=float, default=2)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="repeats a run")
    parser.add_argument("--calls", type=float, default=0.2, metavar="SHARE",
                        help="the share of transactions that count the calls of a function")
    parser.add_argument("--far", action="store_true", help="through a node of three that leads no range")
    parser.add_argument("--stripes", action="store_true", help="with stripes of three rows; each transaction runs cold and warm")
    options = parser.parse_args()
    if not os.environ.get("HOLDFAST_BIN"):
        parser.error("HOLDFAST_BIN names no binary")
    zones = [f"zone=z{number}" for number in range(3 if options.far else 1)]
    database = new_database(options.postgres, f"holdfast_compare_{options.seed}")
    env = registry.draw(options.seed, "*=default", registry.TINY_STRIPES, AS_IF_LARGE) if options.stripes else {}
    with database as postgres, harness.cluster(len(zones), localities=zones, env=env) as nodes:
        if options.far:
            nodes.await_replicas()
        node = nodes[nodes.index(nodes.pin_leases()) - 1] if options.far else nodes[0]
        servers = Servers(node.url(), postgres, options.seed, has_stripes=options.stripes)
        found = run(servers, options.seed, options.minutes * 60, calls=options.calls)
        bugs = [line for node in nodes for line in node.take_bugs()]
        if options.stripes:
            cached = sum(node.metrics()["holdfast_scan_cached_rows_total"] for node in nodes)
            print(f"-- {cached:.0f} rows came from the cache of columns")
            if not cached:
                bugs.append("-- No scan has read a stripe")
        for line in bugs:
            print(line)
    return 1 if found or bugs else 0


sys.exit(main())
