"""`python -m compare.sessions`, in `tests`: see `--help`, and docs/contributing/comparing-sessions.md."""

import argparse
import collections
import contextlib
import os
import pathlib
import random
import sys
import tempfile
import time
from collections.abc import Iterator

from conftest import Cluster

from ..database import new_database
from .generate import schedule
from .judge import Difference, Servers


@contextlib.contextmanager
def new_cluster() -> Iterator[list[str]]:
    """Three nodes; the URL of each."""
    with tempfile.TemporaryDirectory(prefix="holdfast-compare-") as directory:
        cluster = Cluster(pathlib.Path(directory), 3)
        try:
            yield [node.url() for node in cluster.nodes]
        finally:
            cluster.close()
            for node in cluster.nodes:
                node.kill()
            if panics := [line for node in cluster.nodes for line in node.panics()]:
                sys.exit("\n".join(panics))


def search(servers: Servers, seed: int, seconds: float, shrinks: bool) -> int:
    """Compares the schedules of this seed and the following ones, at least one. Returns how many differ."""
    verdicts: collections.Counter[str] = collections.Counter()
    end = time.monotonic() + seconds
    while not verdicts or time.monotonic() < end:
        verdict = servers.compare(schedule(random.Random(seed)))
        if isinstance(verdict, Difference):
            print(f"Seed {seed} differs.\n{servers.shrink(verdict) if shrinks else verdict}\n", flush=True)
            verdict = "different"
        verdicts[verdict] += 1
        seed += 1
    for text, count in verdicts.most_common():
        print(f"{count:6} {text}")
    return verdicts["different"]


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m compare.sessions",
                                     description="Plays random schedules of several sessions on Holdfast and on PostgreSQL.")
    parser.add_argument("--postgres", required=True, metavar="URL", help="a PostgreSQL 15, in which a database is made")
    parser.add_argument("--minutes", type=float, default=2, help="0 plays one schedule")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="the seed of the first schedule")
    parser.add_argument("--no-shrink", action="store_true", help="prints schedules that differ as they are")
    parser.add_argument("--self-check", action="store_true", help="compares PostgreSQL with itself, to test new statements")
    options = parser.parse_args()
    if not options.self_check and not os.environ.get("HOLDFAST_BIN"):
        parser.error("HOLDFAST_BIN names no binary")
    with contextlib.ExitStack() as stack:
        postgres = stack.enter_context(new_database(options.postgres, f"holdfast_sessions_{os.getpid()}"))
        urls = [postgres] if options.self_check else stack.enter_context(new_cluster())
        return 1 if search(Servers(urls, postgres), options.seed, options.minutes * 60, not options.no_shrink) else 0


sys.exit(main())
