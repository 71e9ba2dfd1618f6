"""The limits of roles and databases, on real nodes."""

import concurrent.futures
import contextlib
import itertools
import subprocess
import threading
import time

import psycopg
import pytest

from harness import eventually, psql

SESSIONS = 64
# The first computes at the gateway and the second at the leaseholder. Neither ends by itself for a long time.
ENDLESS = "DO $$ BEGIN LOOP PERFORM sum(g) FROM generate_series(1, 100000) g; END LOOP; END $$"
SCAN = "SELECT count(*) FROM big WHERE md5(repeat(v, 50)) = ''"
LIMITS = "SELECT rolname, datname, name, value FROM holdfast_limits ORDER BY name"


def connect(node, user, **settings):
    return psycopg.connect(node.url(user=user, **settings), autocommit=True)


def prepare(node):
    node.sql("CREATE ROLE batch LOGIN; CREATE ROLE shop LOGIN")
    node.sql("CREATE TABLE small (k int PRIMARY KEY, v text); INSERT INTO small VALUES (1, 'a')")
    node.sql("CREATE TABLE big (k int PRIMARY KEY, v text)")
    node.sql("INSERT INTO big SELECT g, md5(g::text) FROM generate_series(1, 50000) g")


@contextlib.contextmanager
def running(node, user, statement, count):
    """So many sessions repeat a statement. Yields a function that measures how many end in a second."""
    stop, done = threading.Event(), [0] * count

    def repeat(number):
        with connect(node, user) as session, contextlib.suppress(psycopg.errors.QueryCanceled):
            while not stop.is_set():
                session.execute(statement)
                done[number] += 1

    def rate(seconds):
        before, began = sum(done), time.monotonic()
        time.sleep(seconds)
        return (sum(done) - before) / (time.monotonic() - began)

    def have_ended():
        node.sql(f"SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE usename = '{user}'")
        return all(session.done() for session in sessions)

    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        sessions = [pool.submit(repeat, number) for number in range(count)]
        try:
            yield rate
        finally:
            stop.set()
            eventually(have_ended, what="the end of the sessions", interval=0.2)
    for session in sessions:
        session.result()


def sessions_where(node, condition):
    return node.sql(f"SELECT count(*) FROM pg_stat_activity WHERE usename = 'batch' AND {condition}")[0][0]


def check_gate(gateway, heavy, full_node):
    """The limit is set at the node that is full, while all heavy statements are running."""
    with running(full_node, "shop", "SELECT v FROM small WHERE k = 1", 1) as rate:
        rate(1)
        alone = rate(5)
        with running(gateway, "batch", heavy, SESSIONS):
            eventually(lambda: sessions_where(gateway, "state = 'active'") >= SESSIONS - 4, what="the heavy statements")
            full_node.sql("ALTER ROLE batch SET cpu_share_limit = 10")
            eventually(lambda: sessions_where(gateway, "wait_event_type = 'Limit'") > SESSIONS * 0.8, 180, "their waits", 0.5)
            beside = rate(10)
            used, waits = full_node.sql(f"SELECT used, waits FROM holdfast_limits WHERE node_id = {full_node.id}")[0]
        # Other tests share the machine, so its speed is measured before and after.
        alone = (alone + rate(5)) / 2
    print(f"{alone:.0f} statements a second alone, and {beside:.0f} beside the role, which has used {used} %")
    assert beside >= alone / 2 and used <= 25 and waits > 0
    full_node.sql("ALTER ROLE batch RESET cpu_share_limit")


@pytest.mark.long
@pytest.mark.parametrize("heavy", [ENDLESS, SCAN], ids=["endless", "scans"])
def test_beside_64_heavy_sessions_another_role_keeps_half_of_its_rate(fresh_node, heavy):
    prepare(fresh_node)
    check_gate(fresh_node, heavy, fresh_node)


@pytest.mark.long
def test_the_same_holds_at_the_leaseholder_for_sessions_of_another_node(cluster):
    nodes = cluster(3, localities=["zone=a", "zone=b", "zone=c"])
    prepare(nodes[0])
    leaseholder = nodes.pin_leases()
    eventually(lambda: {row["leaseholder"] for row in nodes.ranges()} == {leaseholder.id}, what="all leases at one node")
    check_gate(next(node for node in nodes if node is not leaseholder), SCAN, leaseholder)


def test_a_limit_reaches_a_running_statement_at_another_node(cluster):
    first, second, _ = cluster(3)
    first.sql("CREATE ROLE batch LOGIN")
    growing = "DO $$ BEGIN FOR i IN 1..30000 LOOP PERFORM pg_notify('c', i || repeat('x', 7000)), pg_sleep(0.002); END LOOP; END $$"
    with connect(second, "batch", options="-c statement_timeout=20s") as session, concurrent.futures.ThreadPoolExecutor() as pool:
        statement = pool.submit(session.execute, growing)
        eventually(lambda: sessions_where(first, "state = 'active'") == 1)
        first.sql("ALTER ROLE batch SET memory_limit = '1MB'")
        with pytest.raises(psycopg.errors.ConfigurationLimitExceeded, match='memory_limit of role "batch"'):
            statement.result()
    assert [node for (node,) in first.sql("SELECT node_id FROM holdfast_limits WHERE refusals > 0")] == [second.id]


def test_a_large_transaction_leaves_memory_to_the_other_sessions_of_its_role(fresh_node):
    fresh_node.sql("CREATE ROLE batch LOGIN; CREATE TABLE t (k int PRIMARY KEY, v text)")
    fresh_node.sql("ALTER ROLE batch SET memory_limit = '8MB'")
    aggregate = "SELECT count(v) FROM (SELECT array_agg(repeat('y', 1000) || g) v FROM generate_series(1, 500) g) s"
    with connect(fresh_node, "batch") as writer, connect(fresh_node, "batch") as reader:
        with writer.transaction():
            for part in range(40):
                writer.execute(f"INSERT INTO t SELECT {part} * 1000 + g, repeat('x', 1000) FROM generate_series(1, 250) g")
                assert reader.execute(aggregate).fetchall() == [(1,)]
        assert reader.execute("SELECT count(*) FROM t").fetchall() == [(10_000,)]


def test_a_startup_option_does_not_lift_a_limit_and_a_dump_keeps_it(start):
    source, target = start(), start()
    source.sql("CREATE ROLE batch LOGIN")
    source.sql("CREATE DATABASE shop")
    source.sql("ALTER ROLE batch SET cpu_share_limit = 20; ALTER DATABASE shop SET storage_limit = '10GB'")
    source.sql("ALTER ROLE batch IN DATABASE shop SET memory_limit = '64MB'")
    with pytest.raises(psycopg.OperationalError, match='parameter "cpu_share_limit"'):
        connect(source, "batch", options="-c cpu_share_limit=100")
    dumps = (["pg_dumpall", "--roles-only", "--dbname", source.url()], ["pg_dump", "--create", source.url("shop")])
    lines = itertools.chain.from_iterable(subprocess.check_output(dump, text=True).splitlines() for dump in dumps)
    psql(target.url(), stdin="\n".join(line for line in lines if line not in ("CREATE ROLE root;", "CREATE ROLE postgres;")))
    assert target.sql(LIMITS) == [
        ("batch", None, "cpu_share_limit", 20),
        ("batch", "shop", "memory_limit", 64 << 20),
        (None, "shop", "storage_limit", 10 << 30),
    ]
