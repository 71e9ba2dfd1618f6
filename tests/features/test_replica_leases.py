"""Followers serve reads of the present for what is mostly read (docs/internals/replica-leases.md). All flags are the defaults."""

import concurrent.futures
import contextlib
import itertools
import random
import signal
import threading

import psycopg
import pytest

import harness
from budgets.three_nodes import totals
from harness import eventually
from harness.far import LEVELS, session_at

SWITCH = "SET CLUSTER SETTING kv.replica_leases.enabled = "
ANNOUNCED, TIMEOUTS = (f"holdfast_range_replica_lease_{name}_total" for name in ("announcements", "timeouts"))
SERVED = 'holdfast_range_leased_reads_total{result="served"}'
CLOCK_CALLS = 'holdfast_rpc_calls_total{kind="clock"}'
SHOPS = 200
SCHEMA = f"""
    CREATE TABLE shop (id int PRIMARY KEY, name text NOT NULL, visits int NOT NULL DEFAULT 0);
    CREATE TABLE item (id int PRIMARY KEY, shop int NOT NULL REFERENCES shop, price int NOT NULL, reviews int NOT NULL DEFAULT 0);
    CREATE INDEX ON item (shop, price);
    CREATE TABLE review (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), item int NOT NULL REFERENCES item, shop int NOT NULL REFERENCES shop);
    CREATE INDEX ON review (item);
    INSERT INTO shop SELECT id, 'shop ' || id FROM generate_series(0, {SHOPS - 1}) id;
    INSERT INTO item SELECT id, id / 8, id * 7 % 100 FROM generate_series(0, {SHOPS * 8 - 1}) id;
    INSERT INTO review (item, shop) SELECT id, id % {SHOPS} FROM item;
    ANALYZE shop, item, review"""
PAGE = [
    "SELECT * FROM shop WHERE id = %(shop)s",
    "SELECT * FROM item WHERE shop = %(shop)s ORDER BY price LIMIT 3",
    "SELECT review.id, shop.name FROM review JOIN shop ON shop.id = review.shop WHERE item = %(item)s",
    "SELECT count(*) FROM item WHERE shop = %(shop)s",
]
REVIEW = ["BEGIN", "INSERT INTO review (item, shop) VALUES (%(item)s, %(shop)s)", "UPDATE item SET reviews = reviews + 1 WHERE id = %(item)s", "COMMIT"]
READ, WRITE = "SELECT visits FROM shop WHERE id = 1", "UPDATE shop SET visits = visits + 1 WHERE id = 1 RETURNING visits"


def value(session, query):
    return session.execute(query).fetchall()[0][0]


def waits(session, statements, times=1):
    """How often the session waits for another node while it runs the statements, each time for another shop."""
    before = value(session, "SELECT holdfast_round_trips()")
    for _ in range(times):
        item = random.randrange(SHOPS * 8)
        for statement in statements:
            session.execute(statement, {"shop": item // 8, "item": item}, prepare=True)
    return value(session, "SELECT holdfast_round_trips()") - before


def ranges_of(session, table):
    return session.cursor(row_factory=psycopg.rows.dict_row).execute(f"SHOW RANGES FROM TABLE {table} WITH DETAILS").fetchall()


def holders(session, table):
    return {int(node) for row in ranges_of(session, table) for node in (row["replica_leases"] or "").strip("{}").split(",") if node}


def total(nodes, metric):
    return sum(node.metrics()[metric] for node in nodes)


class Site:
    """Three nodes, each with a session. The first leads all ranges."""

    def __init__(self, nodes):
        nodes.await_replicas()
        self.leader = nodes.pin_leases()
        self.followers = [node for node in nodes if node is not self.leader]
        self.nodes = [self.leader, *self.followers]
        self.leader.sql(SCHEMA)
        eventually(lambda: {row["leaseholder"] for row in nodes.ranges()} == {self.leader.id}, what="one node leads all ranges")
        self.sessions = [node.connect() for node in self.nodes]

    def holders(self, table="shop"):
        return holders(self.sessions[0], table)

    def lease_shops(self, work=lambda: None):
        """Reads the table `shop` beside other work, until both followers hold it."""

        def is_leased():
            work()
            for session in self.sessions[1:] * 50:
                session.execute(READ)
            return self.holders() == {node.id for node in self.followers}

        eventually(is_leased, 30, "both followers hold a lease", interval=0)

    def write_and_read(self, sessions):
        written = value(self.sessions[0], WRITE)
        assert {value(session, READ) for session in sessions * 8} == {written}


@pytest.fixture
def own_cluster(cluster):
    return cluster(3, localities=["zone=a", "zone=b", "zone=c"], partitions=True)


@pytest.fixture(scope="module")
def site():
    with harness.cluster(3, localities=["zone=a", "zone=b", "zone=c"]) as nodes:
        yield Site(nodes)


@pytest.mark.usefixtures("reads_at_leaseholders")
def test_a_follower_serves_reads_until_the_setting_is_turned_off(trio, urls):
    def where_read():
        [[[plan]]] = far.execute("EXPLAIN (ANALYZE, FORMAT JSON) SELECT * FROM note WHERE id = 1").fetchall()
        return plan.get("Total Local Reads", 0), plan.get("Total Remote Reads", 0)

    with session_at(urls[0]) as near, session_at(urls[1]) as far:
        near.execute("CREATE TABLE note (id int PRIMARY KEY); CREATE TABLE unread (id int PRIMARY KEY)")
        assert (where_read(), holders(far, "note")) == ((0, 1), set())
        near.execute(SWITCH + "on")
        try:
            eventually(lambda: where_read() == (1, 0), 30, "a local read", interval=0)
            eventually(lambda: holders(far, "note") == {trio[1].id})
            assert holders(far, "unread") == set()
            assert "replica_leases" not in trio[1].records("SHOW RANGES")[0]
        finally:
            near.execute(SWITCH + "off")
        eventually(lambda: where_read() == (0, 1) and not holders(near, "note"), what="the end of the lease", interval=0)
        assert {where_read() for _ in range(100)} == {(0, 1)}


def test_a_page_waits_for_no_other_node(site):
    """One request in twenty writes."""

    def is_local(sessions, page):
        for session in site.sessions:
            waits(session, REVIEW)
        return [waits(session, page, 19) for session in sessions] == [0, 0, 0]

    eventually(lambda: is_local(site.sessions, PAGE), 30, "pages without a wait", interval=0)
    for level, page in itertools.product(LEVELS, [PAGE, ["BEGIN", *PAGE, "COMMIT"]]):
        with contextlib.ExitStack() as stack:
            sessions = [stack.enter_context(session_at(node.url(), level)) for node in site.nodes]
            eventually(lambda: is_local(sessions, page), 30, f"pages without a wait at {level}", interval=0)  # noqa: B023


def test_a_page_under_snapshot_isolation_waits_only_for_its_snapshot(site):
    """SI1: each transaction asks the other nodes for their clocks, also at the leaseholder."""
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(node.connect()) for node in site.nodes]
        for session in sessions:
            session.execute("SET compatibility = 'postgresql-18'")
        block = ["BEGIN ISOLATION LEVEL REPEATABLE READ", *PAGE, "COMMIT"]
        eventually(lambda: [waits(session, block, 19) for session in sessions] == [19] * 3, 30, "one wait for each page", interval=0)


def test_each_node_reads_what_another_has_just_written(site):
    site.lease_shops()
    announced, served = total(site.nodes, ANNOUNCED), total(site.followers, SERVED)
    for writer in site.sessions * 20:
        written = value(writer, WRITE)
        assert {value(session, READ) for session in site.sessions} == {written}
        for session in site.sessions[1:]:
            waits(session, PAGE[:1], 4)
    assert total(site.nodes, ANNOUNCED) > announced and total(site.followers, SERVED) > served


def test_a_block_that_only_reads_keeps_its_snapshot(site):
    """Its replay needs a reading of the leaseholder's clock from before the write, although it has sent no read there."""
    site.lease_shops()
    follower = site.followers[0]

    def has_read_clock(calls):
        value(reader, READ)
        return follower.metrics()[CLOCK_CALLS] >= calls + 2

    with session_at(follower.url(), "SERIALIZABLE") as reader:
        eventually(lambda: waits(reader, [READ]) == 0, what="a local read", interval=0)
        with reader.transaction():
            # Otherwise the read by key queues at the leaseholder (FR6), whose answer brings the reading.
            reader.execute("SET TRANSACTION READ ONLY")
            seen, calls = value(reader, READ), follower.metrics()[CLOCK_CALLS]
            eventually(lambda: has_read_clock(calls), what="the clock is read", interval=0)
            assert value(site.sessions[0], WRITE) == seen + 1
            assert value(reader, READ) == seen


TPCB = [
    "UPDATE account SET balance = balance + 1 WHERE id = %(item)s",
    "SELECT balance FROM account WHERE id = %(item)s",
    "UPDATE branch SET balance = balance + 1 WHERE id = %(shop)s",
    "INSERT INTO journal (account) VALUES (%(item)s)",
]
TRANSFER = [
    "SELECT balance FROM account WHERE id = %(item)s",
    "UPDATE account SET balance = balance - 1 WHERE id = %(item)s",
    "UPDATE account SET balance = balance + 1 WHERE id = %(shop)s",
]
QUEUE = [
    "INSERT INTO journal (account) VALUES (%(item)s)",
    "SELECT EXISTS (SELECT FROM journal)",
    "DELETE FROM journal WHERE id = (SELECT id FROM journal ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED)",
]


def test_tables_that_are_mostly_written_pay_nothing(own_cluster):
    """They share their range with a table that is leased."""
    site = Site(own_cluster)
    site.leader.sql(f"""
        CREATE TABLE account (id int PRIMARY KEY, balance int); CREATE TABLE branch (id int PRIMARY KEY, balance int);
        CREATE TABLE journal (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), account int);
        INSERT INTO account SELECT generate_series(0, {SHOPS * 8}), 0; INSERT INTO branch SELECT generate_series(0, {SHOPS}), 0""")
    blocks = [["BEGIN", *statements, "COMMIT"] for statements in (TPCB, TRANSFER, QUEUE)]

    def costs(session, block):
        """Background work only adds to a sample. The calls of leases that a write causes count as announcements."""
        before = sum(totals(node)["calls"] for node in site.nodes)
        return waits(session, block), sum(totals(node)["calls"] for node in site.nodes) - before

    def least_costs():
        """Waits and calls. Those of the queue depend on its rows."""
        samples = [[costs(session, block) for _ in range(5)] for block in blocks[:2] for session in site.sessions]
        return [tuple(map(min, zip(*of_block))) for of_block in samples]

    site.leader.sql(SWITCH + "off")
    before = least_costs()
    assert all(calls >= waited > 0 for waited, calls in before[1:3] + before[4:])
    site.leader.sql(SWITCH + "on")
    site.lease_shops(lambda: [waits(session, block) for block in blocks for session in site.sessions])
    least = least_costs()
    assert [waited for waited, _ in least] == [waited for waited, _ in before]

    def has_no_more_calls():
        """On a slow machine, five samples in a row can each include the renewal of a lease."""
        least[:] = map(min, least, least_costs())
        return all(now <= then for (_, now), (_, then) in zip(least, before))

    eventually(has_no_more_calls, what="a sample of each block with no more calls than without leases")
    assert [site.holders(table) for table in ("account", "branch", "journal")] == [set()] * 3
    assert total(site.nodes, ANNOUNCED) == 0


def test_a_hot_row_stays_unleased(own_cluster):
    """It is read more often than the shops, and often enough for its writes. But its writers wait for each other."""
    site, stop = Site(own_cluster), threading.Event()
    site.leader.sql("CREATE TABLE stock (id int PRIMARY KEY, sold int); INSERT INTO stock VALUES (1, 0)")

    def sell(follower):
        with session_at(site.leader.url()) as writer, follower.connect() as reader:
            while not stop.is_set():
                with writer.transaction():
                    writer.execute("UPDATE stock SET sold = sold + 1 WHERE id = 1")
                    for _ in range(6):
                        reader.execute("SELECT sold FROM stock WHERE id = 1")
                reader.execute(READ)

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        selling = [pool.submit(sell, follower) for follower in site.followers * 2]
        try:
            eventually(lambda: site.holders() and not site.holders("stock"), what="only the shops are leased")
        finally:
            stop.set()
    for future in selling:
        future.result()


@pytest.mark.parametrize("fault", ["frozen", "dead", "cut off", "slow"])
def test_a_sick_holder_delays_writes_once(own_cluster, fault):
    site = Site(own_cluster)
    site.lease_shops()
    (healthy, sick), network = site.followers, own_cluster.network
    match fault:
        case "frozen":
            sick.signal(signal.SIGSTOP)
        case "dead":
            sick.kill()
        case "cut off":
            network.cut(site.leader, sick)
        case "slow":
            network.delay(site.leader, sick, 100)
    readers = site.sessions[1:] if fault == "slow" else site.sessions[1:2]

    def is_dropped():
        site.write_and_read(readers)
        return site.holders() == {healthy.id}

    eventually(is_dropped, what="only the healthy follower holds a lease", interval=0)
    if fault == "frozen":
        sick.signal(signal.SIGCONT)
        readers = site.sessions[1:]
    announced = site.leader.metrics()[ANNOUNCED]
    for _ in range(3 if fault == "slow" else 20):
        site.write_and_read(readers)
        assert fault != "slow" or sick.id not in site.holders()
    metrics = site.leader.metrics()
    assert metrics[TIMEOUTS] <= 1 and metrics[ANNOUNCED] > announced


def test_a_drain_delays_no_write(own_cluster):
    site = Site(own_cluster)
    site.lease_shops()
    site.sessions.pop().close()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        stopping = pool.submit(site.followers[1].stop)
        while not stopping.done():
            site.write_and_read(site.sessions[1:])
    site.write_and_read(site.sessions[1:])
    metrics = site.leader.metrics()
    assert (stopping.result(), metrics[TIMEOUTS]) == (0, 0) and metrics[ANNOUNCED] > 0
