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

import psycopg
from psycopg.conninfo import make_conninfo

import harness
from harness.far import ALWAYS_LEASED
from harness.postgres import postgres_18, temporary_postgres

from ..database import new_database
from .generate import SEEDS_PER_SCHEMA, schedule
from .judge import Difference, Servers
from .play import Server
from .schema import REGIONS
from .shrink import shrink


@contextlib.contextmanager
def databases(postgres: str, nodes: list[str], name: str, followers: bool) -> Iterator[dict[bool, Servers]]:
    """The databases of one job: for schemas without regions, and with them unless `followers` serve the reads. Without nodes,
    PostgreSQL is on both sides."""
    with contextlib.ExitStack() as stack:

        def server(urls: list[str], name: str, is_holdfast: bool, has_regions: bool = False) -> Server:
            url = stack.enter_context(new_database(urls[0], name))
            if has_regions:
                with psycopg.connect(url, autocommit=True) as session:
                    session.execute(f"ALTER DATABASE {name} PRIMARY REGION {REGIONS[0]}"
                                    + "".join(f"; ALTER DATABASE {name} ADD REGION {region}" for region in REGIONS[1:]))
            urls = [make_conninfo(url, dbname=name) for url in urls]
            return stack.enter_context(contextlib.closing(Server(urls, is_holdfast, awaits_leases=is_holdfast and followers)))

        theirs = server([postgres], name, False)
        if nodes:
            kinds = [False] if followers else [False, True]
            yield {regions: Servers(server(nodes, f"{name}_{int(regions)}", True, regions), theirs) for regions in kinds}
        else:
            yield dict.fromkeys((False, True), Servers(server([postgres], f"{name}_self", False), theirs))


def search(jobs: list[dict[bool, Servers]], seeds: range, seconds: float, shrinks: bool) -> int:
    """Compares the schedules of these seeds. Those of one schema go to one job. Returns how many differ."""
    end = time.monotonic() + seconds
    schemas = iter(range(seeds.start - seeds.start % SEEDS_PER_SCHEMA, seeds.stop, SEEDS_PER_SCHEMA))

    def work(job: dict[bool, Servers]) -> list[str]:
        found = []
        for seed in (seed for first in schemas for seed in range(first, first + SEEDS_PER_SCHEMA) if seed in seeds):
            drawn = schedule(seed)
            servers = job.get(drawn.schema.has_regions())
            if not servers:
                found.append("not played, because they need regions")
                continue
            verdict = servers.compare(drawn)
            if isinstance(verdict, Difference):
                print(f"Seed {seed} differs.\n{shrink(servers, verdict) if shrinks else verdict}\n", flush=True)
                verdict = "different"
            found.append(verdict)
            if time.monotonic() >= end:
                break
        return found

    with ThreadPoolExecutor(len(jobs)) as pool:
        verdicts = collections.Counter(itertools.chain.from_iterable(pool.map(work, jobs)))
    for text, count in verdicts.most_common():
        print(f"{count:6} {text}")
    return verdicts["different"]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m compare.sessions",
                                     description="Plays random schedules of several sessions on Holdfast and on PostgreSQL.")
    parser.add_argument("--postgres", metavar="URL", help="a PostgreSQL 18, in which databases are made (default: a temporary one)")
    parser.add_argument("--minutes", type=float, default=2)
    parser.add_argument("--schedules", type=int, metavar="N", help="plays N schedules, however long that takes")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="plays N schedules at a time, each in its own database")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="the seed of the first schedule")
    parser.add_argument("--no-shrink", action="store_true", help="prints schedules that differ as they are")
    parser.add_argument("--followers", action="store_true", help="uses nodes without regions, whose followers hold leases on the tables")
    parser.add_argument("--self-check", action="store_true", help="compares PostgreSQL with itself, to test new statements")
    options = parser.parse_args()
    if not options.self_check and not os.environ.get("HOLDFAST_BIN"):
        parser.error("HOLDFAST_BIN names no binary")
    with contextlib.ExitStack() as stack:
        postgres = options.postgres or stack.enter_context(temporary_postgres(postgres_18())).url()
        with psycopg.connect(postgres) as session:
            if session.info.server_version < 180000:
                parser.error("--postgres needs PostgreSQL 18")
        urls = []
        if options.followers and not options.self_check:
            nodes = stack.enter_context(harness.cluster(len(REGIONS), env=ALWAYS_LEASED))
            nodes.await_replicas()
            urls = nodes.urls()
        elif not options.self_check:
            nodes = stack.enter_context(harness.cluster(len(REGIONS), regions=REGIONS))
            harness.eventually(lambda: len(nodes[0].sql("SHOW REGIONS")) == len(REGIONS))
            urls = nodes.urls()
        jobs = [stack.enter_context(databases(postgres, urls, f"holdfast_sessions_{os.getpid()}_{job}", options.followers))
                for job in range(options.jobs)]
        seeds = range(options.seed, options.seed + (options.schedules or 1 << 32))
        return 1 if search(jobs, seeds, math.inf if options.schedules else options.minutes * 60, not options.no_shrink) else 0


sys.exit(main())
