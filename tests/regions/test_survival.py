"""A whole region is killed under load. HOLDFAST_REGION_NODES and HOLDFAST_REGION_DELAY_MS choose another cluster."""

import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

REGIONS = ["eu", "us", "asia"]


class Writer:
    """Inserts numbered rows with one home through one node."""

    def __init__(self, number, node, home):
        self.number, self.node, self.home = number, node, home
        self.acknowledged, self.unknown = {}, set()

    def run(self, stop):
        with self.node.connect() as db:
            for n in itertools.count():
                if db.closed or stop.wait(0.1):
                    return
                try:
                    db.execute(f"INSERT INTO entry VALUES ('{self.home}', {self.number}, {n})")
                    self.acknowledged[n] = time.monotonic()
                except psycopg.OperationalError as error:
                    if error.sqlstate not in ("40001", "57P03"):
                        self.unknown.add(n)


def await_rows(writers, count):
    goals = [len(writer.acknowledged) + count for writer in writers]
    eventually(lambda: all(len(writer.acknowledged) >= goal for writer, goal in zip(writers, goals)), what="writes to all homes")


@pytest.mark.long
def test_di1_the_other_regions_serve_all_rows_of_a_killed_one(cluster):
    each, delay_ms = int(os.environ.get("HOLDFAST_REGION_NODES", 3)), int(os.environ.get("HOLDFAST_REGION_DELAY_MS", 30))
    nodes = cluster(3 * each, regions=REGIONS, delay_ms=delay_ms)
    eu, us, asia = nodes[:3]
    # The worst case: the lost region also leads the catalog.
    eu.sql("ALTER RANGE system CONFIGURE ZONE USING lease_preferences = '[[+region=eu]]'")
    for change in ("PRIMARY REGION eu", "ADD REGION us", "ADD REGION asia", "SURVIVE REGION FAILURE"):
        eu.sql(f"ALTER DATABASE holdfast {change}")
    eu.sql("CREATE TABLE entry (home crdb_internal_region, writer int, n int, PRIMARY KEY (home, writer, n)) LOCALITY REGIONAL BY ROW AS home")
    writers = [Writer(number, *pair) for number, pair in enumerate(itertools.product([eu, us, asia], REGIONS))]
    survivors = [writer for writer in writers if writer.node is not eu]
    stop = threading.Event()
    with ThreadPoolExecutor(len(writers)) as pool:
        running = [pool.submit(writer.run, stop) for writer in writers]
        try:
            await_rows(writers, 10)
            killed_at = time.monotonic()
            # As after a loss of power, nothing tells the other regions.
            nodes.network.isolate(*nodes.region("eu"))
            for node in nodes.region("eu"):
                node.kill()
            await_rows(survivors, 10)
        finally:
            stop.set()
    for writer, ended in zip(writers, running):
        ended.result()
        for node in (us, asia):
            stored = {n for (n,) in node.sql(f"SELECT n FROM entry WHERE writer = {writer.number}")}
            assert set(writer.acknowledged) == stored - writer.unknown
    for writer in survivors:
        gap = max(later - earlier for earlier, later in itertools.pairwise(writer.acknowledged.values()) if later > killed_at)
        print(f"from {writer.node.region} to {writer.home}: longest gap {gap:.1f} s, {len(writer.unknown)} unknown")
    assert us.metrics()["holdfast_regions_unreachable"] == 1

    nodes.network.heal()
    nodes.start()
    at_home = {node.id for node in nodes.region("eu")}
    eventually(lambda: at_home & {row["leaseholder"] for row in us.records("SHOW RANGES FROM TABLE entry")}, what="a lease in eu", interval=1)
