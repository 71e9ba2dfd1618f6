"""Measures how a cluster of real nodes grows, shrinks, spreads its load and survives the loss of a zone.

    python -m growth BINARY grow [--megabytes N] [--rebalance-rate N] | hot [--rows N] [--cores N] | zone | idle [--ranges N]
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import time
from collections.abc import Callable

from . import cpu
from .cluster import Cluster, Load, replicas

# The default of the flag.
RANGE_MAX_REQUESTS = 2_500
ACCOUNTS = 10_000
READ = f"\\set a random(1, {ACCOUNTS})\nSELECT n FROM account WHERE id = :a;\n"
TRANSFER = f"""\\set a random(1, {ACCOUNTS // 2})
\\set b random({ACCOUNTS // 2 + 1}, {ACCOUNTS})
BEGIN;
UPDATE account SET n = n - 1 WHERE id = :a;
UPDATE account SET n = n + 1 WHERE id = :b;
COMMIT;
"""


def open_bank(cluster: Cluster) -> None:
    cluster.sql("CREATE TABLE account (id int PRIMARY KEY, n int8 NOT NULL)")
    cluster.sql(f"INSERT INTO account SELECT i, 100 FROM generate_series(1, {ACCOUNTS}) i")


def check_bank(cluster: Cluster) -> None:
    total = cluster.sql("SELECT sum(n) FROM account")[0]["sum"]
    assert total == ACCOUNTS * 100, total


def grow(cluster: Cluster, options: argparse.Namespace) -> None:
    """Loads one table, adds two nodes and removes them, under reads, writes and transfers."""
    open_bank(cluster)
    cluster.sql("CREATE TABLE large (id int PRIMARY KEY, n int NOT NULL DEFAULT 0, filler bytea)")
    rows = options.megabytes * 250
    write = f"\\set a random(1, {rows})\nUPDATE large SET n = n + 1 WHERE id = :a;\n"
    load = Load(cluster, [0, 1, 2], {READ: 2, TRANSFER: 1, write: 1}, rate=50)

    def fill() -> None:
        with cluster[0].connect() as session:
            for first in range(1, rows + 1, 250):
                with session.cursor().copy("COPY large (id, filler) FROM STDIN (FORMAT binary)") as copy:
                    copy.set_types(["int4", "bytea"])
                    for key in range(first, first + 250):
                        # Random, so that it cannot be compressed.
                        copy.write_row((key, os.urandom(4000)))

    def add() -> None:
        cluster.add()
        cluster.add()
        cluster.wait_until(lambda: len(cluster.stored()) == 5 and cluster.is_calm())

    def remove() -> None:
        cluster.command("decommission", *(str(node.id) for node in cluster.nodes[3:]))

    def during(name: str, work: Callable[[], None]) -> float:
        """Returns the p99."""
        begun, durations = time.monotonic(), []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            working = pool.submit(work)
            while not working.done():
                durations += load.run(5)
            working.result()
        durations.sort()
        p99 = durations[len(durations) * 99 // 100]
        stored = sorted(round(size / 1e6) for size in cluster.stored().values())
        print(
            f"{name}: {time.monotonic() - begun:.0f} s, {len(durations)} transactions, none failed, "
            f"p99 {p99 * 1e3:.1f} ms, longest {durations[-1] * 1e3:.0f} ms; "
            f"{len(cluster.sql('SHOW RANGES'))} ranges, MB of the nodes {stored}",
            flush=True,
        )
        return p99

    during("load", fill)
    # Otherwise the baseline would include the compactions that the load has left.
    cluster.wait_until(cluster.is_idle)
    baseline = during("rest", lambda: time.sleep(30))
    adding, removing = during("add two nodes", add), during("remove two nodes", remove)
    print(f"p99 to that at rest: {adding / baseline:.1f} while adding, {removing / baseline:.1f} while removing")
    check_bank(cluster)
    assert cluster.sql("SELECT count(*) FROM large")[0]["count"] == rows


def hot(cluster: Cluster, options: argparse.Namespace) -> None:
    """One table of ten gets nine tenths of the reads."""
    more = options.rows - 1
    summing = f"\\set a random(1, {ACCOUNTS - more})\n\\set b :a + {more}\nSELECT sum(n) FROM account WHERE id BETWEEN :a AND :b;\n"
    read = summing if more else READ
    scripts = {}
    for table in range(10):
        cluster.sql(f"CREATE TABLE t{table} (id int PRIMARY KEY, n int)")
        cluster.sql(f"INSERT INTO t{table} SELECT i, i FROM generate_series(1, {ACCOUNTS}) i")
        scripts[read.replace("account", f"t{table}")] = 81 if table == 4 else 1
    load = Load(cluster, [0, 1, 2, 3], scripts, clients=16)
    pids = [node.process.pid for node in cluster.nodes]
    with cpu.limited(pids, options.cores) if options.cores else contextlib.nullcontext():
        for second in range(5, 65, 5):
            before = [cpu.seconds(pid) for pid in pids]
            rate = len(load.run(5)) / 5
            cores = [round((cpu.seconds(pid) - earlier) / 5, 2) for pid, earlier in zip(pids, before)]
            leaders = [one["leaseholder"] for one in cluster.sql("SHOW RANGES FROM TABLE t4")]
            print(f"{second} s: {rate:.0f} reads/s, cores of the nodes {cores}, leaders of the hot table {leaders}", flush=True)


def zone(cluster: Cluster, _: argparse.Namespace) -> None:
    """The last two nodes are one zone, and are killed."""
    open_bank(cluster)
    cluster.sql("ALTER TABLE account SPLIT AT VALUES " + ", ".join(f"({key})" for key in range(500, ACCOUNTS, 500)))
    lost = {node.id for node in cluster.nodes[3:]}
    cluster.wait_until(lambda: len(cluster.stored()) == 5 and cluster.is_calm())
    ranges = cluster.sql("SHOW RANGES")
    print(f"{len(ranges)} ranges, {sum(one['leaseholder'] in lost for one in ranges)} led in the zone")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        loading = pool.submit(Load(cluster, [0, 1, 2], {READ: 1, TRANSFER: 1}, rate=100).run, 10)
        time.sleep(3)
        killed = time.monotonic()
        for node in cluster.nodes[3:]:
            node.kill()
        print(f"no transaction failed, the longest took {loading.result()[-1]:.2f} s")
    cluster.wait_until(lambda: not any(lost.intersection(replicas(one)) for one in cluster.sql("SHOW RANGES")))
    print(f"all replicas are replaced {time.monotonic() - killed:.0f} s after the loss, with --dead-after 10s")
    check_bank(cluster)


def idle(cluster: Cluster, options: argparse.Namespace) -> None:
    """Memory and CPU of nodes with many idle ranges."""
    cluster.sql("CREATE TABLE t (id int PRIMARY KEY)")
    cluster.sql("ALTER TABLE t SPLIT AT VALUES " + ", ".join(f"({key})" for key in range(options.ranges - 1, 0, -1)))

    def is_even() -> bool:
        leaders = [one["leaseholder"] for one in cluster.sql("SHOW RANGES")]
        return None not in leaders and max(map(leaders.count, set(leaders))) < 0.36 * len(leaders)

    cluster.wait_until(is_even)
    time.sleep(15)
    before = [cpu.seconds(node.process.pid) for node in cluster.nodes]
    time.sleep(20)
    for node, earlier in zip(cluster.nodes, before):
        used = cpu.seconds(node.process.pid) - earlier
        pages = int(pathlib.Path(f"/proc/{node.process.pid}/statm").read_text().split()[1])
        print(f"node {node.id}: {pages * os.sysconf('SC_PAGE_SIZE') / 1e6:.0f} MB, {used / 20:.1%} of a core")


SCENARIOS = {
    "grow": (grow, [""] * 3, []),
    "hot": (hot, [""] * 4, []),
    "zone": (zone, ["zone=a", "zone=b", "zone=b", "zone=c", "zone=c"], ["--dead-after", "10s"]),
    "idle": (idle, [""] * 3, []),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("scenario", choices=SCENARIOS)
    parser.add_argument("--megabytes", type=int, default=3000)
    parser.add_argument("--rebalance-rate", help="the flag of the nodes")
    parser.add_argument("--ranges", type=int, default=10_000)
    parser.add_argument("--rows", type=int, default=1, help="how many rows a read of the scenario hot adds up")
    parser.add_argument("--cores", type=float, help="how much of a core each node may use in the scenario hot, for example 0.3")
    parser.add_argument("--keep", type=pathlib.Path, help="an empty folder for the data and logs, which stay there")
    options = parser.parse_args()
    if options.cores and options.scenario != "hot":
        parser.error("--cores applies only to the scenario hot")
    scenario, localities, flags = SCENARIOS[options.scenario]
    if options.rebalance_rate:
        flags = [*flags, "--rebalance-rate", options.rebalance_rate]
    if options.cores:
        # The nodes enter their cgroups after their start, so they do not know their capacity.
        flags = [*flags, "--range-max-requests", str(round(RANGE_MAX_REQUESTS * min(options.cores, 1)))]
    with Cluster(len(localities), binary=options.binary, folder=options.keep, localities=localities, flags=flags) as cluster:
        scenario(cluster, options)


main()
