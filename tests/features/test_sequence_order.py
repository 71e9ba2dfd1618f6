"""Sequences with CACHE 1 give their values in the order of the calls, through all nodes (SQ1 to SQ9)."""

import contextlib
import itertools
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually, psql
from harness.postgres import postgres_18

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

CALLS = 'holdfast_rpc_calls_total{kind="sequence"}'
ORDERS = "CREATE TABLE orders (id bigserial PRIMARY KEY, n int)"
SEQUENCE = "'orders_id_seq'"


@contextlib.contextmanager
def shop(nodes, name):
    """A session at each node, in a database with the table `orders`."""
    eventually(lambda: all(node.metrics()["holdfast_cluster_version"] >= 8 for node in nodes))
    psql(nodes[0].url(name), "-c", ORDERS)
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(psycopg.connect(node.url(name), autocommit=True)) for node in nodes]


@pytest.fixture
def sessions(trio, urls):
    with shop(trio, "own") as opened:
        yield opened


def value(session, query):
    return session.execute(query).fetchone()[0]


def order(session):
    return value(session, "INSERT INTO orders (n) VALUES (0) RETURNING id")


def calls_of(node, work):
    before = node.metrics()[CALLS]
    work()
    return node.metrics()[CALLS] - before


def by_distance(nodes, sessions):
    """The nodes with their sessions. The first one serves the sequences: it needs no call for a value."""
    order(sessions[0])
    calls = [calls_of(node, lambda session=session: order(session)) for node, session in zip(nodes, sessions)]
    assert sorted(calls) == [0, 1, 1]
    return [(nodes[at], sessions[at]) for at in sorted(range(3), key=calls.__getitem__)]


def test_values_rise_through_all_nodes_and_a_poller_misses_no_row(sessions):
    polled = [0]
    for turn in range(12):
        order(sessions[turn % 3])
        polled += [key for key, in sessions[turn // 4].execute("SELECT id FROM orders WHERE id > %s ORDER BY id", [polled[-1]])]
    assert polled == list(range(13))


def test_concurrent_calls_leave_no_gap(sessions, urls):
    def draw(url):
        with psycopg.connect(url, autocommit=True) as session:
            return [value(session, f"SELECT nextval({SEQUENCE})") for _ in range(20)]

    with ThreadPoolExecutor(6) as threads:
        drawn = list(threads.map(draw, urls * 2))
    assert all(values == sorted(values) for values in drawn)
    assert sorted(itertools.chain(*drawn)) == list(range(1, 121))


def test_setval_acts_at_once_in_both_directions(sessions):
    for setter, last in zip(sessions, (500, 100, 300)):
        setter.execute(f"SELECT setval({SEQUENCE}, {last})")
        assert [order(session) for session in sessions] == [last + 1, last + 2, last + 3]
        assert [value(session, "SELECT last_value FROM orders_id_seq") for session in sessions] == [last + 3] * 3


def test_an_older_transaction_follows_a_restart(sessions):
    older, restarting, other = sessions
    with older.transaction():
        older.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        assert value(older, "SELECT count(*) FROM orders") == 0 and order(other) == 1
        restarting.execute("ALTER SEQUENCE orders_id_seq RESTART WITH 2")
        assert [value(session, f"SELECT nextval({SEQUENCE})") for session in (other, older, restarting)] == [2, 3, 4]


@pytest.mark.parametrize("restart", ["ALTER SEQUENCE orders_id_seq RESTART", "TRUNCATE orders RESTART IDENTITY"])
@pytest.mark.parametrize("cache", [1, 32])
def test_a_call_at_another_node_waits_for_an_open_restart(sessions, restart, cache):
    restarting, impatient, patient = sessions
    restarting.execute(f"ALTER SEQUENCE orders_id_seq CACHE {cache}")
    draw = f"SELECT nextval({SEQUENCE})"
    assert value(patient, draw) == 1
    impatient.execute("SET lock_timeout = '300ms'")
    with ThreadPoolExecutor(1) as thread, restarting.transaction():
        restarting.execute(restart)
        waiting = thread.submit(value, patient, draw)
        with pytest.raises(psycopg.errors.LockNotAvailable):
            impatient.execute(draw)
        assert value(restarting, draw) == 1 and not waiting.done()
    assert [waiting.result(), value(restarting, draw)] == ([2, 3] if cache == 1 else [33, 2])


def test_a_new_increment_acts_at_once(sessions):
    assert order(sessions[0]) == 1
    sessions[1].execute("ALTER SEQUENCE orders_id_seq INCREMENT 10")
    assert [order(session) for session in sessions] == [11, 21, 31]


def test_only_a_larger_cache_takes_blocks(sessions):
    def are_in_order():
        keys = [order(session) for session in sessions * 2]
        return keys == sorted(keys)

    sessions[0].execute("ALTER SEQUENCE orders_id_seq CACHE 32")
    assert not are_in_order()
    sessions[1].execute("ALTER SEQUENCE orders_id_seq CACHE 1")
    assert are_in_order()
    for session in sessions:
        session.execute("SET compatibility = 'postgresql-18'")
    assert are_in_order()


def test_copy_and_insert_select_ask_once_for_a_batch(trio, sessions):
    def copy():
        with session.cursor().copy("COPY orders (n) FROM STDIN") as rows:
            rows.write("".join(f"{n}\n" for n in range(1, 2001)))

    (_, near), (far, session), _ = by_distance(trio, sessions)
    last = order(near)
    assert 0 < calls_of(far, copy) <= 20
    assert 0 < calls_of(far, lambda: session.execute("INSERT INTO orders (n) SELECT generate_series(2001, 4000)")) <= 20
    assert value(near, f"SELECT count(*) FROM orders WHERE n > 0 AND id = n + {last}") == 4000
    assert order(near) == last + 4001
    assert 0 < calls_of(far, lambda: session.execute(f"SELECT nextval({SEQUENCE}) FROM generate_series(1, 100)")) <= 5
    assert order(near) == last + 4102


def test_calls_that_do_not_run_take_no_value(trio, sessions):
    (_, near), (_, far), _ = by_distance(trio, sessions)
    last = order(near)
    far.execute(f"SELECT nextval({SEQUENCE}) FROM generate_series(1, 100) LIMIT 3")
    far.execute(f"INSERT INTO orders (id) SELECT CASE WHEN n = 1 THEN nextval({SEQUENCE}) ELSE -n END FROM generate_series(1, 100) n")
    assert order(near) == last + 5


def test_a_dump_and_a_copy_of_the_database_have_the_last_value(trio, sessions, urls):
    assert [order(session) for session in sessions] == [1, 2, 3]
    for url in urls[:2]:
        dump = subprocess.check_output([postgres_18() / "pg_dump", "--data-only", url], text=True, timeout=120)
        assert "setval('public.orders_id_seq', 3, true)" in dump
    for session in sessions:
        session.close()
    trio[1].sql("CREATE DATABASE branch TEMPLATE own")
    try:
        assert psql(trio[2].url("branch"), "-c", f"SELECT nextval({SEQUENCE})").strip() == "4"
    finally:
        trio[1].sql("DROP DATABASE branch")


@pytest.mark.long
def test_a_kill_of_the_serving_node_leaves_only_a_gap_and_a_stop_leaves_none(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    with shop(nodes, "holdfast") as sessions:
        (serving, near), (_, first), (_, second) = by_distance(nodes, sessions)
        near.execute(f"SELECT setval({SEQUENCE}, 1000)")
        keys = [order(session) for session in sessions]
        serving.kill()
        keys += [order(session) for session in (first, second, first)]
        serving.start()
    assert keys == [1001, 1002, 1003, keys[3], keys[3] + 1, keys[3] + 2] and keys[3] > 1003
    with contextlib.ExitStack() as stack:
        (serving, near), (_, first), (_, second) = by_distance(nodes, [stack.enter_context(node.connect()) for node in nodes])
        last = order(near)
        assert last == keys[-1] + 5
        near.close()
        assert serving.stop() == 0
        assert [order(first), order(second)] == [last + 1, last + 2]


@pytest.mark.long
def test_setval_replaces_a_serving_node_that_has_just_been_cut_off(cluster):
    nodes = cluster(3, partitions=True)
    nodes.await_replicas()
    leader = nodes.leader()
    serving, other = (node for node in nodes if node is not leader)
    serving.sql("CREATE SEQUENCE s; SELECT nextval('s')")
    assert other.sql("SELECT nextval('s')") == [(2,)]
    nodes.network.isolate(serving)
    assert other.sql("SELECT setval('s', 70), nextval('s')") == [(70, 71)]


@pytest.mark.long
def test_writers_keep_the_order_beside_a_slot_schema_changes_and_a_backup(cluster, tmp_path):
    nodes = cluster(3, flags=["--external-io-dir", str(tmp_path / "files")])
    nodes.await_replicas()
    nodes[0].sql("CREATE DATABASE shop")
    calls, stop = [], threading.Event()

    def write(session):
        while not stop.is_set():
            began = time.monotonic()
            calls.append((order(session), began, time.monotonic()))

    def await_writers():
        wanted = len(calls) + 30
        eventually(lambda: len(calls) >= wanted or any(writer.done() for writer in writers))

    with shop(nodes, "shop") as sessions, psycopg.connect(nodes[0].url("shop"), autocommit=True) as admin:
        admin.execute("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
        with ThreadPoolExecutor(3) as threads:
            writers = [threads.submit(write, session) for session in sessions]
            try:
                for change in ("CREATE INDEX ON orders (n)", "ALTER TABLE orders ADD COLUMN w int DEFAULT 3",
                               "BACKUP DATABASE shop INTO 'nodelocal://1/shop'"):
                    await_writers()
                    admin.execute(change)
                await_writers()
            finally:
                stop.set()
        for writer in writers:
            writer.result()
        keys = sorted(key for key, *_ in calls)
        assert keys == list(range(1, len(calls) + 1))
        assert [(key, older) for key, began, _ in calls for older, _, ended in calls if ended < began and older > key] == []
        assert value(admin, "SELECT array_agg(id ORDER BY id) FROM orders WHERE n = 0 AND w = 3") == keys
        inserted = r"SELECT array_agg(substring(data FROM 'INSERT: id\[bigint\]:(\d+)')::int) FROM pg_logical_slot_get_changes('feed', NULL, NULL)"
        assert sorted(value(admin, inserted + " WHERE data LIKE '%INSERT%'")) == keys
    nodes[0].sql("RESTORE DATABASE shop FROM LATEST IN 'nodelocal://1/shop' WITH new_db_name = 'restored'")
    last = int(psql(nodes[0].url("restored"), "-c", "SELECT max(id) FROM orders"))
    drawn = [int(psql(node.url("restored"), "-c", f"SELECT nextval({SEQUENCE})")) for node in nodes]
    assert 90 <= last < drawn[0] and drawn == [drawn[0], drawn[0] + 1, drawn[0] + 2]
