"""How often a client waits for another region. The client is in asia, and the catalog and the global table are led in eu."""

import concurrent.futures
import itertools
import threading
import time

import psycopg
import pytest

from harness import eventually
from regions.far_waits import CASES, PURCHASE, READ, REGIONS, far_waits, set_up

# A gateway's read lease on the catalog lasts half a second.
IDLE_SECONDS = 0.6


def count_waits(session: psycopg.Connection, statements: list[str], idle_seconds: float) -> int:
    before = far_waits(session)
    time.sleep(idle_seconds)
    for statement in statements:
        session.execute(statement)
    return far_waits(session) - before


def await_count(session: psycopg.Connection, statements: list[str], goal: int, idle_seconds: float = 0) -> None:
    """The first runs look up ranges, and a busy machine lets a lease expire now and then."""
    eventually(lambda: count_waits(session, statements, idle_seconds) == goal, 20, f"{goal} far waits of {statements}", 0.2)


@pytest.mark.parametrize(("count", "goal"), [(3, "REGION"), pytest.param(9, "ZONE", marks=pytest.mark.long)])
def test_work_at_home_waits_only_for_its_quorum(cluster, count, goal):
    nodes = cluster(count, regions=REGIONS, delay_ms=5)
    set_up(nodes, goal)
    [(filled,)] = nodes[0].sql("SELECT now()")
    for node in nodes.region("asia"):
        with node.connect() as session:
            for statements, at_home, spread in CASES.values():
                await_count(session, [sql.format(filled=filled) for sql in statements], at_home if goal == "ZONE" else spread)
            await_count(session, [READ], 0, IDLE_SECONDS)
            await_count(session, [PURCHASE], int(goal != "ZONE"), IDLE_SECONDS)


def test_a_cluster_in_one_region_leases_no_table_that_is_hardly_read(cluster):
    nodes = cluster(3, regions=["eu"])
    nodes[0].sql("ALTER DATABASE holdfast PRIMARY REGION eu")
    nodes[0].sql("CREATE TABLE plan (id int PRIMARY KEY) LOCALITY GLOBAL; INSERT INTO plan VALUES (1)")
    for node in nodes:
        assert node.sql("SELECT * FROM plan") == [(1,)]
        assert node.metrics()['holdfast_rpc_calls_total{kind="replica_lease"}'] == 0


@pytest.mark.long
def test_an_index_beside_a_writer_needs_few_pauses_between_distant_regions(cluster):
    """No last round fits into a second here. Pauses of 1, 1, 2, 2, 4 and 4 s failed, each after three more rounds."""
    eu, us, asia = nodes = cluster(3, regions=REGIONS, delay_ms=1)
    set_up(nodes, "REGION")
    eu.sql("INSERT INTO account (id) SELECT generate_series(3, 100)")
    for pair in itertools.combinations(REGIONS, 2):
        nodes.network.set_distance(*pair, 110)
    is_built, notices = threading.Event(), []

    def write():
        with us.connect() as session:
            while not is_built.is_set():
                session.execute("BEGIN; UPDATE account SET visits = visits + 1 WHERE id = 2; SELECT pg_sleep(0.3); COMMIT")

    with concurrent.futures.ThreadPoolExecutor() as pool, asia.connect() as session:
        writing = pool.submit(write)
        session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        try:
            session.execute("CREATE INDEX CONCURRENTLY ON account (visits)")
        finally:
            is_built.set()
        writing.result()
    assert [notice for notice in notices if "too short" in notice] == []
