"""Ranges that transactions use together come to one node (docs/internals/placement.md)."""

import itertools
import time

import pytest
from psycopg.rows import dict_row

from harness import eventually

TABLES = ("orders", "items", "prices")


@pytest.fixture
def sessions(cluster):
    """One at each of three nodes that place their ranges freely."""
    return [node.connect(row_factory=dict_row) for node in cluster(3)]


@pytest.mark.long
def test_one_node_comes_to_lead_what_transactions_read_and_write(sessions):
    admin = sessions[0]
    for table in TABLES:
        admin.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, n int); INSERT INTO {table} VALUES (1, 0)")
    for table in TABLES:
        admin.execute(f"ALTER TABLE {table} SPLIT AT VALUES (0)")

    def leaders():
        """Of all ranges but the first: each has the row of one table."""
        return [row["leaseholder"] for row in admin.execute("SHOW RANGES")][1:]

    def moves():
        return [row for row in admin.execute("SHOW RANGE LOG") if "leadership" in row["change"]]

    # Each node leads about the same number of the four ranges.
    eventually(lambda: len(set(leaders()) - {None}) > 1 and moves(), seconds=120)
    assert len(leaders()) == 3

    # Through all nodes in turn, so that no range follows its clients.
    turns = itertools.cycle(sessions)

    def order():
        session = next(turns)
        with session.transaction():
            session.execute("SELECT n FROM prices WHERE id = 1")
            session.execute("UPDATE items SET n = n - 1 WHERE id = 1")
            session.execute("UPDATE orders SET n = n + 1 WHERE id = 1")

    def is_together():
        for _ in range(30):
            order()
        now = leaders()
        return None not in now and len(set(now)) == 1

    eventually(is_together, seconds=180)
    eventually(lambda: any("transactions use the range together" in row["reason"] and not row["error"] for row in moves()))

    # The numbers of leaderships are uneven now, but the next plans leave the group whole.
    home, until = leaders(), time.monotonic() + 12
    while time.monotonic() < until:
        order()
    assert leaders() == home
    assert admin.execute("SELECT items.n + orders.n AS sum FROM items, orders").fetchone() == {"sum": 0}
