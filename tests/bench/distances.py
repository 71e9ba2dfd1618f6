"""The times and far waits of a client in asia, with three nodes in each of three distant regions, and the pause when eu is lost."""

import argparse
import contextlib
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import psycopg

from harness import Cluster, Node, cluster
from regions.far_waits import CASES, READ, REGIONS, WRITE, far_waits, set_up

from .report import figure, print_heading, print_row
from .servers import Failed, wait_until
from .tables import expect

# Those of `holdfast demo --regions`.
ROUND_TRIPS_MS = {("eu", "us"): 80, ("us", "asia"): 140, ("eu", "asia"): 180}
# The longest waits for a steady state: of the cluster, and of one case.
CLUSTER_SECONDS, CASE_SECONDS = 60, 20
# The first runs look up ranges.
WARM_UP = 3
RUNS_OF_PAIR = 5
PLACED = "all replicas serve and eu leads the catalog"


def run(goal: str, options: argparse.Namespace) -> None:
    """`goal` is what the database survives: ZONE or REGION."""
    count, notes = RUNS_OF_PAIR * options.pairs, []

    def settle(is_done: Callable[[], object], what: str, seconds: float) -> None:
        try:
            wait_until(is_done, what, seconds)
        except Failed as error:
            notes.append(f"Measured without a steady state: {error}, in vain.")

    with cluster(9, binary=options.binary, regions=REGIONS, delay_ms=5, startup_seconds=600) as nodes:
        set_up(nodes, goal)
        [(filled,)] = nodes[0].sql("SELECT now()")
        for (one, other), ms in ROUND_TRIPS_MS.items():
            nodes.network.set_distance(one, other, ms // 2)
        settle(lambda: knows_distances(nodes), "all nodes have measured the round trips", CLUSTER_SECONDS)
        settle(lambda: is_placed(nodes), f"{PLACED} before the first case", CLUSTER_SECONDS)
        gateway, writes = nodes.region("asia")[0], 0
        print_heading([f"in asia, with SURVIVE {goal} FAILURE", "far waits", "median", "longest"])
        with gateway.connect() as session:
            def once(statements: list[str]) -> tuple[int, float]:
                nonlocal writes
                writes += statements.count(WRITE)
                return timed(session, [sql.format(filled=filled) for sql in statements])

            def await_waits(title: str, statements: list[str], expected: int) -> None:
                settle(lambda: once(statements)[0] == expected, f'"{title}" has {expected} far waits', CASE_SECONDS)

            for title, (statements, at_home, spread) in CASES.items():
                await_waits(title, statements, at_home if goal == "ZONE" else spread)
                runs = [once(statements) for _ in range(WARM_UP + count)]
                waits, times = zip(*runs[WARM_UP:])
                print_row([title, "–".join(map(str, sorted({min(waits), max(waits)}))),
                           *(f"{figure(1000 * pick(times))} ms" for pick in (statistics.median, max))])
        print(f"\n{count} runs of each. Round trips: {', '.join(f'{a} to {b} {ms} ms' for (a, b), ms in ROUND_TRIPS_MS.items())}.")
        if goal == "REGION":
            settle(lambda: is_placed(nodes), f"{PLACED} before its loss", CLUSTER_SECONDS)
        for note in notes:
            print(note)
        if goal == "REGION":
            lose_eu(nodes, gateway)
        expect("visits", gateway.sql(READ), [(writes,)])


def knows_distances(nodes: Cluster) -> bool:
    """A node uses the shortest round trip of the last five seconds."""
    return all(node.metrics().get(f'holdfast_region_round_trip_seconds{{to="{to}"}}', 0) >= ms / 1000
               for pair, ms in ROUND_TRIPS_MS.items() for home, to in (pair, pair[::-1]) for node in nodes.region(home))


def is_placed(nodes: Cluster) -> bool:
    """In a small cluster the first range has the catalog."""
    ranges = nodes.ranges()
    return {row["mode"] for row in ranges} == {"target"} and ranges[0]["leaseholder"] in [node.id for node in nodes.region("eu")]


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
