"""Ranges that commit together share one Raft group (docs/internals/raft-groups.md)."""

import collections
import itertools
import random

import pytest
from psycopg.rows import dict_row

from harness import eventually, holdfast

ROWS = 1000
COMMITS = 200
SWITCH = "SET CLUSTER SETTING kv.raft_groups.enabled = "


class Shop:
    """Accounts in many ranges, and posts whose indexes have ranges of their own. Each transaction goes to the next node."""

    def __init__(self, nodes, account_ranges):
        self.nodes, self.rng = nodes, random.Random(1)
        self.connect(nodes)
        splits = ", ".join(f"({at * ROWS // account_ranges})" for at in range(account_ranges))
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
            SWITCH + "true",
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

    def counts(self, work, nodes):
        """The commands in all logs, and the commits with intents, for some transactions."""
        names = ["holdfast_raft_command_total", 'holdfast_txn_commit_total{path="several_ranges"}']
        before = [node.metrics() for node in nodes]
        for _ in range(COMMITS):
            work()
        after = [node.metrics() for node in nodes]
        return [sum(new[name] - old[name] for old, new in zip(before, after)) for name in names]

    def needs_one_command(self, work, nodes):
        commands, with_intents = self.counts(work, nodes)
        # The rest is work in the background.
        return with_intents == 0 and commands < 1.1 * COMMITS

    def check_sums(self):
        [row] = self.ask("""SELECT (SELECT sum(balance) FROM accounts) AS money, (SELECT count(*) FROM accounts) AS accounts,
                            (SELECT sum(posts) FROM author) - (SELECT count(*) FROM post) AS posts""")
        assert row == {"money": 0, "accounts": ROWS, "posts": 0}


# Groups form by the rate of transactions, so beside other tests this takes several minutes.
@pytest.mark.long
def test_commits_in_several_ranges_come_to_need_one_command(cluster):
    nodes = list(cluster(3))
    shop = Shop(nodes, 10)
    starts = [row["start_key"] for row in shop.ask("SHOW RANGES")]
    assert shop.counts(shop.transfer, nodes)[1] > COMMITS / 2
    eventually(lambda: all([shop.needs_one_command(work, nodes) for work in (shop.transfer, shop.publish)]), seconds=120)
    ranges = shop.ask("SHOW RANGES")
    assert [row["start_key"] for row in ranges] == starts and len({row["range_id"] for row in ranges}) == len(starts)
    # The first range, the table that nobody uses, the authors with their posts, and the accounts.
    assert sorted(collections.Counter(shop.groups()).values()) == [1, 1, 4, 10]
    assert [row["id"] for row in shop.ask("SELECT id FROM accounts ORDER BY id DESC")] == list(reversed(range(ROWS)))
    shop.check_sums()

    leader = next(node for node in nodes if node.id == ranges[1]["leaseholder"])
    others = [node for node in nodes if node is not leader]
    leader.kill()
    shop.connect(others)
    eventually(lambda: shop.needs_one_command(shop.transfer, others))
    leader.start()
    eventually(lambda: {row["mode"] for row in shop.ask("SHOW RANGES")} == {"target"})
    status, report = holdfast("debug", "check", "--rpc-addr", leader.rpc_addr)
    assert status == 0, report

    shop.ask(SWITCH + "false")
    eventually(lambda: len(set(shop.groups())) == len(starts))
    shop.transfer()
    shop.check_sums()


@pytest.mark.long
def test_three_hundred_ranges_join(cluster):
    nodes = list(cluster(3))
    shop = Shop(nodes, 300)
    eventually(lambda: shop.needs_one_command(shop.transfer, nodes), seconds=560)
    assert len(shop.groups()) == 306
    shop.check_sums()
