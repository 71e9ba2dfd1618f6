"""Ranges that commit together share one Raft group (docs/internals/raft-groups.md)."""

import collections
import itertools
import os
import random
import re
import time

import pytest
from psycopg.rows import dict_row

from harness import eventually, holdfast
from harness.commands import default_binary

ROWS = 1000
COMMITS = 200
SHORT_LOGS = {"HOLDFAST_TEST_DISPOSABLE_NODE": "1", "HOLDFAST_TEST_THRESHOLDS": "node.raft_log_bytes=65536"}
SWITCH = "SET CLUSTER SETTING kv.raft_groups.enabled = "


class Shop:
    """Accounts in many ranges, and posts whose indexes have ranges of their own. Each transaction goes to the next node."""

    def __init__(self, nodes, account_ranges):
        self.nodes, self.rng = nodes, random.Random(1)
        self.connect(nodes)
        splits = ", ".join(f"({at * ROWS // account_ranges})" for at in range(1, account_ranges))
        for statement in [
            "CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)",
            "CREATE TABLE other (id int PRIMARY KEY)",
            "CREATE TABLE author (id int PRIMARY KEY, posts int NOT NULL)",
            "CREATE TABLE post (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), author int REFERENCES author, at timestamptz DEFAULT now())",
            "CREATE INDEX by_author ON post (author, at)",
            f"INSERT INTO accounts SELECT generate_series(0, {ROWS - 1}), 0; INSERT INTO author SELECT generate_series(0, {ROWS - 1}), 0",
            f"ALTER TABLE accounts SPLIT AT VALUES {splits}",
            "ALTER TABLE other SPLIT AT VALUES (0)",
            "ALTER TABLE author SPLIT AT VALUES (0), (500)",
            "ALTER TABLE post SPLIT AT VALUES ('00000000-0000-0000-0000-000000000000')",
            "ALTER INDEX by_author SPLIT AT VALUES (0)",
        ]:
            self.ask(statement)

    def connect(self, nodes):
        self.sessions = itertools.cycle([node.connect(row_factory=dict_row) for node in nodes])

    def ask(self, statement):
        cursor = next(self.sessions).execute(statement)
        return cursor.fetchall() if cursor.description else None

    def transfer(self):
        a, b = self.rng.sample(range(ROWS), 2)
        self.ask(f"UPDATE accounts SET balance = balance - 1 WHERE id = {a}; UPDATE accounts SET balance = balance + 1 WHERE id = {b}")

    def publish(self):
        author = self.rng.randrange(ROWS)
        self.ask(f"INSERT INTO post (author) VALUES ({author}); UPDATE author SET posts = posts + 1 WHERE id = {author}")

    def groups(self):
        return [row["raft_group"] for row in self.ask("SHOW RANGES WITH DETAILS")]

    def counts(self, work, nodes, commits=COMMITS):
        """The commands in all logs, and the commits with intents, for some transactions."""
        names = ["holdfast_raft_command_total", 'holdfast_txn_commit_total{path="several_ranges"}']
        before = [node.metrics() for node in nodes]
        for _ in range(commits):
            work()
        after = [node.metrics() for node in nodes]
        return [sum(new[name] - old[name] for old, new in zip(before, after)) for name in names]

    def needs_one_command(self, work, nodes):
        commands, with_intents = self.counts(work, nodes)
        # The rest is work in the background.
        return with_intents == 0 and commands < 1.1 * COMMITS

    def await_one_group(self, seconds):
        """Transfers until the accounts share a Raft group. Returns the node that leads it."""

        def is_one_group():
            for _ in range(COMMITS // 4):
                self.transfer()
            return len({row["raft_group"] for row in self.accounts()}) == 1

        eventually(is_one_group, seconds=seconds)
        eventually(lambda: self.accounts()[0]["leaseholder"])
        leader = self.accounts()[0]["leaseholder"]
        return next(node for node in self.nodes if node.id == leader)

    def accounts(self):
        return self.ask("SHOW RANGES FROM TABLE accounts WITH DETAILS")

    def check_sums(self):
        [row] = self.ask("""SELECT (SELECT sum(balance) FROM accounts) AS money, (SELECT count(*) FROM accounts) AS accounts,
                            (SELECT sum(posts) FROM author) - (SELECT count(*) FROM post) AS posts""")
        assert row == {"money": 0, "accounts": ROWS, "posts": 0}


def test_commits_in_several_ranges_come_to_need_one_command(cluster):
    nodes = list(cluster(3))
    shop = Shop(nodes, 10)
    starts = {row["start_key"] for row in shop.ask("SHOW RANGES")}
    assert shop.counts(shop.transfer, nodes, COMMITS // 10)[1] > COMMITS / 20
    eventually(lambda: all([shop.needs_one_command(work, nodes) for work in (shop.transfer, shop.publish)]), seconds=120)
    ranges = shop.ask("SHOW RANGES")
    # The first accounts have left the range of the system keys.
    assert starts < {row["start_key"] for row in ranges} and len({row["range_id"] for row in ranges}) == len(starts) + 1
    # The system keys, the table that nobody uses, the authors with their posts, and the accounts.
    assert sorted(collections.Counter(shop.groups()).values()) == [1, 1, 4, 10]
    assert [row["id"] for row in shop.ask("SELECT id FROM accounts ORDER BY id DESC")] == list(reversed(range(ROWS)))
    shop.check_sums()

    shop.ask(SWITCH + "false")
    eventually(lambda: len(set(shop.groups())) == len(ranges))
    shop.transfer()
    shop.check_sums()


@pytest.mark.long
def test_joins_that_wait_for_long_transactions_hold_up_no_writer_and_log_no_error(cluster):
    """Each attempt closed the gates of both groups for 2 s. And each join logged that an instance of Raft had stopped."""
    nodes = list(cluster(3))
    shop = Shop(nodes, 4)
    held = [at * ROWS // 4 for at in range(4)]
    writer, workers = nodes[0].connect(), [nodes[0].connect() for _ in range(2)]
    # The gates would keep this writer out for longer.
    writer.execute("SET statement_timeout = '1500ms'")

    def work_until_a_join_fails():
        # Each worker locks before the other one commits, so the ranges are never free.
        for offset, worker in enumerate(workers):
            worker.execute(f"ROLLBACK; BEGIN; SELECT FROM accounts WHERE id = ANY('{{{','.join(str(id + offset) for id in held)}}}') FOR UPDATE")
            for _ in range(COMMITS // 4):
                writer.execute("".join(f"UPDATE accounts SET balance = balance WHERE id = {id + 9};" for id in held))
        return any("transactions hold row locks in it" in node.log.read_text() for node in nodes)

    eventually(work_until_a_join_fails, seconds=120)
    for worker in workers:
        worker.execute("ROLLBACK")
    shop.await_one_group(120)
    assert [line for node in nodes for line in node.log.read_text().splitlines() if " ERROR " in line] == []


@pytest.mark.long
def test_a_group_that_grows_is_halved_at_a_tenant(cluster):
    [node] = cluster(1)
    session, rng = node.connect(row_factory=dict_row), random.Random(1)
    for table in ("head", "line"):
        session.execute(f"CREATE TABLE {table} (tenant text, id uuid DEFAULT gen_random_uuid(), note text, PRIMARY KEY (tenant, id))")
        session.execute(f"ALTER TABLE {table} SPLIT AT VALUES ('')")

    def groups_after_orders(size):
        for _ in range(COMMITS // 4):
            row = f"(tenant, note) VALUES ('{rng.choice('abcdefghijklmnop')} and sons', '{rng.randbytes(size).hex()}')"
            session.execute(f"INSERT INTO head {row}; INSERT INTO line {row}")
        groups = collections.defaultdict(list)
        for row in session.execute("SHOW RANGES WITH DETAILS").fetchall()[1:]:
            groups[row["raft_group"]].append(row["start_key"])
        return list(groups.values())

    eventually(lambda: len(groups_after_orders(1)) == 1, seconds=120)
    for _ in range(3):
        groups_after_orders(10000)
    # Placement counts only the bytes in files. These are 6 MB after the restart.
    node.stop()
    node.start()
    session = node.connect(row_factory=dict_row)
    for _ in range(20):
        groups_after_orders(1)
    session.execute("SET CLUSTER SETTING kv.raft_groups.max_bytes = '4MB'")
    eventually(lambda: len(groups_after_orders(1)) > 1)
    head, line = groups_after_orders(1)[1]
    # The cut has only the first letter of a tenant.
    assert re.fullmatch(r"/head/.*\\x[0-9a-f]+", head) and line == head.replace("head", "line")


@pytest.mark.long
def test_a_transfer_stays_one_command_while_a_node_restarts_or_is_replaced(cluster):
    nodes = cluster(3, flags=["--dead-after", "10s"])
    nodes.await_replicas()
    shop = Shop(nodes, 10)
    leader = shop.await_one_group(120)
    others = [node for node in nodes if node is not leader]
    shop.connect(others)
    eventually(lambda: shop.needs_one_command(shop.transfer, list(nodes)))

    def transfers_until(condition):
        def holds():
            assert shop.counts(shop.transfer, others, COMMITS // 4)[1] == 0
            return condition()

        eventually(holds, seconds=120)

    leader.stop()
    transfers_until(lambda: True)
    leader.launch()
    transfers_until(leader.ready.is_set)
    leader.kill()
    new = nodes.add()
    transfers_until(lambda: all(str(new.id) in row["replicas"] and row["mode"] == "target" for row in shop.accounts()))
    assert shop.needs_one_command(shop.transfer, [*others, new])
    status, report = holdfast("debug", "check", "--rpc-addr", new.rpc_addr)
    assert status == 0, report
    shop.check_sums()


@pytest.mark.long
def test_writes_resume_with_one_node_dead_and_the_other_behind_the_log(cluster):
    nodes = cluster(3, env=SHORT_LOGS, localities=["zone=a", "zone=b", "zone=c"], flags=["--memtable-bytes", str(1 << 20)])
    nodes.await_replicas()
    leader = nodes.pin_leases()
    shop = Shop(nodes, 10)
    assert shop.await_one_group(120) is leader
    behind, dead = (node for node in nodes if node is not leader)
    shop.connect([leader])
    behind.kill()
    shop.ask("SET CLUSTER SETTING kv.raft_log.max_node_bytes = '1MB'")
    before = leader.metrics()

    def has_grown(name):
        return leader.metrics()[name] > before[name]

    def is_over_budget():
        return leader.metrics()["holdfast_raft_log_retained_bytes"] > 1 << 20

    def exceeds_budget_after_update():
        shop.ask("UPDATE accounts SET balance = balance")
        return is_over_budget()

    # The gauge changes only when the node looks at its budget. So it must rise first, or it could be from before the updates.
    eventually(exceeds_budget_after_update)
    eventually(lambda: has_grown("holdfast_raft_log_truncation_total") and not is_over_budget())
    dead.kill()
    behind.start()
    shop.transfer()
    assert shop.needs_one_command(shop.transfer, [leader, behind]) and has_grown("holdfast_raft_snapshot_sent_bytes_total")
    shop.check_sums()


@pytest.mark.long
def test_three_hundred_ranges_join_and_survive_their_leader(cluster):
    """With HOLDFAST_OLD_BIN, that release writes the ranges."""
    nodes = cluster(3, binary=os.environ.get("HOLDFAST_OLD_BIN", default_binary()), fixed_ports=True)
    nodes.await_replicas()
    shop = Shop(nodes, 300)
    for node in nodes:
        node.stop()
        node.binary = default_binary()
        node.start()
    shop.connect(nodes)
    began = time.monotonic()
    leader = shop.await_one_group(600)
    joined_after = time.monotonic() - began
    assert shop.needs_one_command(shop.transfer, nodes) and len(shop.accounts()) == 300
    shop.connect([node for node in nodes if node is not leader])
    shop.transfer()
    leader.kill()
    killed = time.monotonic()
    shop.transfer()
    gap = time.monotonic() - killed
    print(f"joined after {joined_after:.0f} s; the gap after kill -9 is {gap:.2f} s")
    assert gap < 3
    shop.check_sums()
