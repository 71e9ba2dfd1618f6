"""`python -m compare.sessions`, in `tests`: see `--help`, and docs/contributing/comparing-sessions.md."""

import argparse
import collections
import contextlib
import itertools
import math
import os
import random
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from psycopg.conninfo import make_conninfo

import harness

from ..database import new_database
from .generate import at_repeatable_read, schedule
from .judge import Difference, Servers
from .play import Server


def search(databases: list[Servers], seeds: Iterator[int], seconds: float, shrinks: bool, repeatable_read: bool) -> int:
    """Compares the schedules of these seeds, one in each database at a time. Returns how many differ."""
    end = time.monotonic() + seconds

    def work(servers: Servers) -> list[str]:
        found = []
        for seed in seeds:
            steps = schedule(random.Random(seed))
            verdict = servers.compare(at_repeatable_read(steps) if repeatable_read else steps)
            if isinstance(verdict, Difference):
                print(f"Seed {seed} differs.\n{servers.shrink(verdict) if shrinks else verdict}\n", flush=True)
                verdict = "different"
            found.append(verdict)
            if time.monotonic() >= end:
                break
        return found

    with ThreadPoolExecutor(len(databases)) as pool:
        verdicts = collections.Counter(itertools.chain.from_iterable(pool.map(work, databases)))
    for text, count in verdicts.most_common():
        print(f"{count:6} {text}")
    return verdicts["different"]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m compare.sessions",
                                     description="Plays random schedules of several sessions on Holdfast and on PostgreSQL.")
    parser.add_argument("--postgres", required=True, metavar="URL", help="a PostgreSQL 15, in which a database is made")
    parser.add_argument("--minutes", type=float, default=2, help="0 plays one schedule")
    parser.add_argument("--schedules", type=int, metavar="N", help="plays N schedules, however long that takes")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="plays N schedules at a time, each in its own database")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="the seed of the first schedule")
    parser.add_argument("--repeatable-read", action="store_true", help="runs the blocks at REPEATABLE READ, without DDL")
    parser.add_argument("--no-shrink", action="store_true", help="prints schedules that differ as they are")
    parser.add_argument("--self-check", action="store_true", help="compares PostgreSQL with itself, to test new statements")
    options = parser.parse_args()
    if not options.self_check and not os.environ.get("HOLDFAST_BIN"):
        parser.error("HOLDFAST_BIN names no binary")
    with contextlib.ExitStack() as stack:
        urls = [options.postgres] if options.self_check else stack.enter_context(harness.cluster(3)).urls()
        databases = []
        for job in range(options.jobs):
            name = f"holdfast_sessions_{os.getpid()}_{job}"
            postgres = stack.enter_context(new_database(options.postgres, name))
            if not options.self_check:
                stack.enter_context(new_database(urls[0], name))
            ours = stack.enter_context(contextlib.closing(Server([make_conninfo(url, dbname=name) for url in urls])))
            theirs = stack.enter_context(contextlib.closing(Server([postgres])))
            databases.append(Servers(ours, theirs))
        seeds = itertools.islice(itertools.count(options.seed), options.schedules)
        seconds = math.inf if options.schedules else options.minutes * 60
        return 1 if search(databases, seeds, seconds, not options.no_shrink, options.repeatable_read) else 0


sys.exit(main())
