"""How often a client waits for another region. The client is in asia, and the catalog and the global table are led in eu."""

import concurrent.futures
import itertools
import threading
import time

import psycopg
import pytest

from harness import Cluster, eventually

REGIONS = ["eu", "us", "asia"]
SCHEMA = """
    CREATE TABLE plan (id int PRIMARY KEY, price int) LOCALITY GLOBAL;
    CREATE TABLE account (id int PRIMARY KEY, visits int DEFAULT 0) LOCALITY REGIONAL BY ROW;
    CREATE TABLE event (id bigserial PRIMARY KEY) LOCALITY REGIONAL BY ROW;
    CREATE TABLE member (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), email text UNIQUE) LOCALITY REGIONAL BY ROW;
    CREATE TABLE purchase (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), plan int REFERENCES plan) LOCALITY REGIONAL BY ROW;
    INSERT INTO plan VALUES (1, 10), (2, 20);
    INSERT INTO account (id, crdb_region) VALUES (1, 'asia'), (2, 'eu');
"""
READ = "SELECT visits FROM account WHERE id = 1"
WRITE = "UPDATE account SET visits = visits + 1 WHERE id = 1"
PRICE = "SELECT price FROM plan WHERE id = 1"
PURCHASE = "INSERT INTO purchase (plan) VALUES (1)"
# The statements, their far waits if the quorum of a row is at home, and if it needs a second region.
CASES = [
    ([READ], 0, 0),
    ([PRICE], 0, 0),
    (["SELECT sum(price) FROM plan"], 0, 0),
    (["SELECT price FROM account JOIN plan USING (id) WHERE id = 1"], 0, 0),
    ([WRITE], 0, 1),
    ([PURCHASE], 0, 1),
    (["INSERT INTO event DEFAULT VALUES"], 0, 1),
    (["INSERT INTO event (crdb_region) SELECT 'asia' FROM generate_series(1, 20)"], 0, 1),
    (["INSERT INTO member (email) VALUES (random()::text)"], 1, 2),
    (["BEGIN", PRICE, PURCHASE, WRITE, "COMMIT"], 0, 1),
    (["BEGIN ISOLATION LEVEL READ COMMITTED", "SET LOCAL isolation_levels = 'postgresql'", PRICE, PURCHASE, "COMMIT"], 0, 1),
    (["UPDATE plan SET price = price + 1 WHERE id = 2"], 3, 3),
    (["SELECT visits FROM account WHERE id = 2"], 1, 1),
    (["SELECT visits FROM account AS OF SYSTEM TIME with_min_timestamp('{filled}') WHERE id = 2"], 0, 0),
]
# A gateway's read lease on the catalog lasts half a second.
IDLE_SECONDS = 0.6


def far_waits(session: psycopg.Connection, statements: list[str], idle_seconds: float) -> int:
    [(before,)] = session.execute("SELECT holdfast_far_round_trips()")
    time.sleep(idle_seconds)
    for statement in statements:
        session.execute(statement)
    [(after,)] = session.execute("SELECT holdfast_far_round_trips()")
    return after - before


def await_count(session: psycopg.Connection, statements: list[str], goal: int, idle_seconds: float = 0) -> None:
    """The first runs look up ranges, and a busy machine lets a lease expire now and then."""
    eventually(lambda: far_waits(session, statements, idle_seconds) == goal, 20, f"{goal} far waits of {statements}", 0.2)


def set_up(nodes: Cluster, goal: str) -> None:
    for change in ("PRIMARY REGION eu", "ADD REGION us", "ADD REGION asia", f"SURVIVE {goal} FAILURE"):
        nodes[0].sql(f"ALTER DATABASE holdfast {change}")
    nodes[0].sql("ALTER RANGE system CONFIGURE ZONE USING lease_preferences = '[[+region=eu]]'")
    nodes[0].sql(SCHEMA)


@pytest.mark.parametrize(("count", "goal"), [(3, "REGION"), pytest.param(9, "ZONE", marks=pytest.mark.long)])
def test_work_at_home_waits_only_for_its_quorum(cluster, count, goal):
    nodes = cluster(count, regions=REGIONS, delay_ms=5)
    set_up(nodes, goal)
    [(filled,)] = nodes[0].sql("SELECT now()")
    for node in nodes.region("asia"):
        with node.connect() as session:
            for statements, at_home, spread in CASES:
                await_count(session, [sql.format(filled=filled) for sql in statements], at_home if goal == "ZONE" else spread)
            await_count(session, [READ], 0, IDLE_SECONDS)
            await_count(session, [PURCHASE], int(goal != "ZONE"), IDLE_SECONDS)


def test_a_cluster_in_one_region_grants_no_replica_leases(cluster):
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
