"""`python -m thresholds`, in `tests`: see `--help`, and docs/contributing/thresholds.md."""

import argparse
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from . import registry
from .blame import needed
from .suites import PARTS, PYTEST, SUITES, Suite


def main() -> int:
    parser = argparse.ArgumentParser(prog="cargo xtask thresholds", description="Runs tests with thresholds that are drawn from seeds.")
    parser.add_argument("suites", nargs="*", metavar="SUITE", help=f"{', '.join(SUITES)}, or a path in tests/ (default: the named ones)")
    parser.add_argument("--seeds", type=positive, default=1, metavar="N", help="the number of seeds")
    parser.add_argument("--from", "--seed", dest="first", type=int, default=0, metavar="SEED", help="the first seed")
    parser.add_argument("-k", dest="filter", metavar="NAME", help="runs only the tests with this in their name")
    parser.add_argument("--parts", type=positive, default=1, metavar="N", help="divides the small golden sessions among N seeds")
    parser.add_argument("--large-parts", type=positive, default=1, metavar="N", help="the same for those with thousands of rows")
    parser.add_argument("--jobs", type=positive, default=1, metavar="N", help="runs N clusters at a time")
    parser.add_argument("--shards", action="store_true", help="gives each table with a primary key a distribution column")
    parser.add_argument("--postgres", metavar="URL", help="a PostgreSQL 15; without it, `compare` does not run")
    parser.add_argument("--blame", action="store_true", help="repeats a run that fails until it knows which thresholds cause that")
    parser.add_argument("--list", action="store_true", help="only prints each threshold with its default, drawn values and meaning")
    options = parser.parse_args()
    if options.list:
        print(registry.listing())
        return 0
    os.environ[PARTS] = f"{options.parts},{options.large_parts}"
    if options.shards:
        os.environ[registry.PINS] = f"{os.environ.get(registry.PINS, '')},{registry.IN_SHARDS}"
    suites = {}
    for name in options.suites or [name for name, suite in SUITES.items() if options.postgres or not suite.needs_postgres]:
        suite = SUITES.get(name, Suite([*PYTEST, name]))
        if not suite.needs_postgres:
            suites[name] = suite.with_arguments("-k", options.filter or "") if suite.command[0] == "pytest" else suite
        elif options.postgres:
            suites[name] = suite.with_arguments("--postgres", options.postgres)
        else:
            parser.error(f"the suite {name} needs --postgres")
    seeds = range(options.first, options.first + options.seeds)
    with ThreadPoolExecutor(options.jobs) as pool:
        runs = [(name, suite, seed, options.blame) for seed in seeds for name, suite in suites.items()]
        passed = list(pool.map(lambda run: passes(*run), runs))
    print(f"{sum(passed)} of {len(passed)} runs passed")
    return 0 if all(passed) else 1


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def passes(name: str, suite: Suite, seed: int, blames: bool) -> bool:
    began = time.monotonic()
    done = suite.run(seed)
    verdict = f"FAILED\n{done.stdout}" if done.returncode else "passed"
    print(f"seed {seed}, {name}, {time.monotonic() - began:.0f} s: {verdict}", flush=True)
    if done.returncode and blames:
        print(f"seed {seed}, {name}: {blame(suite, seed)}", flush=True)
    return done.returncode == 0


def blame(suite: Suite, seed: int) -> str:
    values = registry.changed_values(suite.environment(seed))

    def pins(names: list[str]) -> str:
        return ",".join(["*=default", *(f"{name}={values[name]}" for name in names)])

    def fails(names: list[str]) -> bool:
        has_failed = suite.run(seed, pins(names)).returncode != 0
        print(f"  with {len(names)} of {len(values)} thresholds it {'fails' if has_failed else 'passes'}", flush=True)
        return has_failed

    culprits = needed(list(values), fails)
    return f"it fails with {registry.PINS}='{pins(culprits)}'" if culprits else "it fails with the defaults too"


sys.exit(main())
