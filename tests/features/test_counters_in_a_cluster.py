"""Commutative counters through nodes that lead nothing, and under row-level security."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import psql

TABLES = """
    CREATE TABLE items (id int PRIMARY KEY, stock int NOT NULL CHECK (stock >= 0), owner text);
    CREATE TABLE orders (id int PRIMARY KEY, item int REFERENCES items);
    ALTER TABLE items ALTER stock SET (commutative = true);
    INSERT INTO items VALUES (1, 40, 'seller'), (2, 40, 'other')"""
TAKE = "UPDATE items SET stock = stock - 1 WHERE id = %s AND stock >= 1"


@pytest.mark.long
def test_stock_is_sold_exactly_once_through_all_nodes(trio, urls):
    psql(urls[0], "-c", TABLES, "-c", "ALTER TABLE orders SPLIT AT VALUES (3000)")

    def buy(client):
        """The number of its orders. The first clients have theirs in the range of the item."""
        bought = 0
        with psycopg.connect(urls[client % 3]) as session:
            while True:
                try:
                    if not session.execute(TAKE, [1]).rowcount:
                        return bought
                    session.execute("INSERT INTO orders VALUES (%s, 1)", [client * 1000 + bought])
                    session.commit()
                    bought += 1
                except psycopg.errors.SerializationFailure:
                    session.rollback()
                    assert session.execute("SELECT stock FROM items WHERE id = 1").fetchone() == (0,)

    before = [node.metrics()["holdfast_txn_deferred_update_total"] for node in trio]
    with ThreadPoolExecutor(6) as pool:
        assert sum(pool.map(buy, range(6))) == 40
    assert psql(urls[1], "-c", "SELECT stock, (SELECT count(*) FROM orders) FROM items WHERE id = 1") == "0|40\n"
    assert sum(node.metrics()["holdfast_txn_deferred_update_total"] for node in trio) - sum(before) >= 40


@pytest.mark.long
def test_a_policy_makes_the_update_lock(urls):
    psql(urls[0], "-c", TABLES, "-c", """
        CREATE ROLE seller; GRANT ALL ON items TO seller; ALTER TABLE items ENABLE ROW LEVEL SECURITY;
        CREATE POLICY own ON items USING (owner = current_user)""")
    with psycopg.connect(urls[0], autocommit=True) as session:
        session.execute("SET ROLE seller")
        assert "locked (row-level security)" in str(session.execute(f"EXPLAIN {TAKE % 1}").fetchall())
        with session.transaction():
            assert [session.execute(TAKE, [item]).rowcount for item in (1, 2)] == [1, 0]
    assert psql(urls[0], "-c", "SELECT stock FROM items ORDER BY id") == "39\n40\n"
