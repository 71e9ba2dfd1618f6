"""The times and far waits of a client in asia, with three nodes in each of three distant regions, and the pause when eu is lost."""

import argparse
import contextlib
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg

from harness import Cluster, Node, cluster
from regions.far_waits import CASES, READ, REGIONS, WRITE, far_waits, set_up

from .report import figure, print_heading, print_row
from .servers import wait_until
from .tables import expect

# Those of `holdfast demo --regions`.
ROUND_TRIPS_MS = {("eu", "us"): 80, ("us", "asia"): 140, ("eu", "asia"): 180}
# Nodes use the shortest round trip of the last five seconds.
ADAPT_SECONDS = 6
# The first runs look up ranges.
WARM_UP = 3
RUNS_OF_PAIR = 5


def run(goal: str, options: argparse.Namespace) -> None:
    """`goal` is what the database survives: ZONE or REGION."""
    count = RUNS_OF_PAIR * options.pairs
    with cluster(9, binary=options.binary, regions=REGIONS, delay_ms=5, startup_seconds=600) as nodes:
        set_up(nodes, goal)
        [(filled,)] = nodes[0].sql("SELECT now()")
        for (one, other), ms in ROUND_TRIPS_MS.items():
            nodes.network.set_distance(one, other, ms // 2)
        time.sleep(ADAPT_SECONDS)
        gateway, writes = nodes.region("asia")[0], 0
        print_heading([f"in asia, with SURVIVE {goal} FAILURE", "far waits", "median", "longest"])
        with gateway.connect() as session:
            for title, (statements, _, _) in CASES.items():
                runs = [timed(session, [sql.format(filled=filled) for sql in statements]) for _ in range(WARM_UP + count)]
                writes += len(runs) * statements.count(WRITE)
                waits, times = zip(*runs[WARM_UP:])
                print_row([title, "–".join(map(str, sorted({min(waits), max(waits)}))),
                           *(f"{figure(1000 * pick(times))} ms" for pick in (statistics.median, max))])
        print(f"\n{count} runs of each. Round trips: {', '.join(f'{a} to {b} {ms} ms' for (a, b), ms in ROUND_TRIPS_MS.items())}.")
        if goal == "REGION":
            lose_eu(nodes, gateway)
        expect("visits", gateway.sql(READ), [(writes,)])


def timed(session: psycopg.Connection, statements: list[str]) -> tuple[int, float]:
    """The far waits and the seconds of one run."""
    before = far_waits(session)
    begun = time.perf_counter()
    for statement in statements:
        session.execute(statement.encode())
    took = time.perf_counter() - begun
    return far_waits(session) - before, took


def lose_eu(nodes: Cluster, gateway: Node) -> None:
    """That region also leads the catalog. As after a loss of power, nothing tells the others."""
    def pause(home: str) -> str:
        def writes() -> bool:
            with contextlib.suppress(psycopg.OperationalError):
                return bool(session.execute("INSERT INTO event (crdb_region) VALUES (%s)", [home]))
            return False

        session = sessions[home]
        wait_until(writes, f"a row of {home} is written")
        return f"{time.monotonic() - lost_at:.1f} s for a row of {home}"

    with contextlib.ExitStack() as stack, ThreadPoolExecutor() as pool:
        sessions = {home: stack.enter_context(gateway.connect()) for home in REGIONS}
        lost_at = time.monotonic()
        nodes.network.isolate(*nodes.region("eu"))
        for node in nodes.region("eu"):
            node.kill()
        print(f"When eu was lost, the next write took {', '.join(pool.map(pause, REGIONS))}.")
