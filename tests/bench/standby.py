"""`--standby`: what the backups for a standby cost, how far the standby lags, and how long changes of role pause a writer."""

import argparse
import contextlib
import statistics
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from backup import minio
from backup.sites import Sites, Writer

from . import measure, pgbench
from .backups import ratio
from .servers import Holdfast
from .workloads import WORKLOADS

SECONDS = 20
LAG = "SELECT extract(epoch FROM lag)::float FROM holdfast_standby"
SAMPLE_EVERY = 0.05


def spread(seconds: list[float]) -> str:
    return f"{statistics.median(seconds):.1f} s ({min(seconds):.1f}–{max(seconds):.1f})"


def pauses(sites: Sites, switchovers: int) -> None:
    """The longest time between two commits of a client that has both sites in its URL."""
    sites.primary.sql("CREATE TABLE probe (number int PRIMARY KEY)")
    with Writer(sites.url(), lambda session, number: session.execute("INSERT INTO probe VALUES (%s)", [number])).running() as writer:
        seconds = []
        for is_failover in [False] * switchovers + [True]:
            writer.await_commits(sites.primary)
            sites.await_present()
            since = len(writer.commits) - 1
            if is_failover:
                for node in sites.primary.nodes:
                    node.kill()
                sites.fail_over()
            else:
                sites.switch()
            writer.await_commits(sites.primary)
            seconds.append(writer.longest_pause(since))
    print(f"| pause of a switchover | {spread(seconds[:-1])} | |")
    lost = {commit.number for commit in writer.commits} - {number for (number,) in sites.primary.sql("TABLE probe")}
    times = [commit.at for commit in writer.commits if commit.number in lost] or [0]
    print(f"| pause of a failover that begins at once | {seconds[-1]:.1f} s | the commits of {max(times) - min(times):.1f} s were lost |")


def run(options: argparse.Namespace) -> None:
    workload = WORKLOADS["tpcb"](options.rows, None)
    acknowledged: Counter[Holdfast] = Counter()

    def load(server: Holdfast, clients: int) -> float:
        result = pgbench.run(server.client(), workload.script, clients, f"--time={options.seconds}")
        acknowledged[server] += result.transactions
        return result.per_second

    print("| case | result | |\n|---|---|---|")
    with contextlib.ExitStack() as stack:
        store = stack.enter_context(minio.bucket())
        east, west = (Holdfast(stack, options.binary, options.nodes, None, False) for _ in range(2))
        measure.prepare(east, [workload])
        before = workload.read_totals(east)
        sites = Sites(east.nodes, west.nodes, store)
        sites.schedule()
        # Before the standby follows, because it shares the machine.
        with contextlib.ExitStack() as inner:
            plain = Holdfast(inner, options.binary, options.nodes, None, False)
            measure.prepare(plain, [workload])
            sites.await_full_backup()
            rates = [(load(east, max(options.clients)), load(plain, max(options.clients))) for _ in range(options.pairs)]
        print(f"| TPC-B with the schedule, beside itself without | {ratio([it[0] for it in rates], [it[1] for it in rates])} | |", flush=True)
        sites.follow()
        for clients in options.clients:
            sites.await_present()
            lags = []
            with ThreadPoolExecutor(1) as pool, west.nodes[0].connect() as session:
                running = pool.submit(load, east, clients)
                while not running.done():
                    lags += [lag for (lag,) in session.execute(LAG)]
                    time.sleep(SAMPLE_EVERY)
            lags.sort()
            print(f"| lag at p99, TPC-B with {clients} client{'s' * (clients > 1)} | {lags[len(lags) * 99 // 100]:.1f} s | "
                  f"median {statistics.median(lags):.1f} s, at {running.result():.0f} transactions a second |", flush=True)
        sites.await_present()
        workload.check(west, before, acknowledged[east])
        pauses(sites, options.pairs)
    print("\nThe standby had each acknowledged transaction of TPC-B, and its sums agreed.")
