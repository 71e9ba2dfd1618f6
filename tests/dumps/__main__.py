"""`python -m dumps`, in `tests`: see `--help`."""

import argparse
import os
import sys

import harness
from harness.postgres import postgres_18, temporary_postgres

from .round_trip import FLAGS, Difference, Servers


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m dumps",
                                     description="Builds random schemas in Holdfast and in PostgreSQL 18, and exchanges their dumps.")
    parser.add_argument("--first", type=int, default=0, metavar="SEED")
    parser.add_argument("--seeds", type=int, default=200, metavar="COUNT")
    parser.add_argument("--script", action="store_true", help="also print the statements of each seed that fails")
    options = parser.parse_args()
    if not os.environ.get("HOLDFAST_BIN"):
        parser.error("HOLDFAST_BIN names no binary")
    failed = []
    with temporary_postgres(postgres_18()) as postgres, harness.cluster(flags=FLAGS) as [node]:
        servers = Servers(postgres, node)
        for seed in range(options.first, options.first + options.seeds):
            try:
                servers.check(seed)
                print(f"seed {seed} has passed", flush=True)
            except Difference as difference:
                failed.append(seed)
                print(f"seed {seed}: {difference}", *(difference.script if options.script else []), sep="\n", flush=True)
    print(f"{options.seeds - len(failed)} of {options.seeds} seeds have passed" + (f"; failed: {failed}" if failed else ""))
    return 1 if failed else 0


sys.exit(main())
