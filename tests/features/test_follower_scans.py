"""A long query reads at the replicas of its own node, and sees each commit before it."""

import psycopg
import pytest

from harness import psql

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

ROWS = 12_000
SCHEMA = f"""
    CREATE TABLE sale (id int PRIMARY KEY, item int, amount int);
    CREATE TABLE item (id int PRIMARY KEY, price int);
    INSERT INTO sale SELECT g, g % 50 + 1, 1 FROM generate_series(1, {ROWS}) g;
    INSERT INTO item SELECT g, 2 FROM generate_series(1, 50) g;
    ALTER TABLE sale SPLIT AT VALUES (5000);
    ANALYZE;
"""
REPORT = "SELECT sum(amount * price) FROM sale JOIN item ON item.id = sale.item"


def marked_reads(node):
    return node.metrics()['holdfast_range_marked_reads_total{result="served"}']


def switch(node, is_on):
    """The node that changes a setting follows it at once."""
    node.sql(f"SET CLUSTER SETTING kv.follower_scans.enabled = {is_on}")


def test_a_report_runs_at_the_follower_and_is_never_stale(trio, urls):
    psql(urls[0], stdin=SCHEMA)
    psql(urls[0], "-c", "ALTER DATABASE own SET isolation_levels = 'postgresql'")
    with psycopg.connect(urls[0], autocommit=True) as writer, psycopg.connect(urls[1], autocommit=True) as reader:
        try:
            before = marked_reads(trio[1])
            assert reader.execute(REPORT).fetchall() == [(2 * ROWS,)]
            assert marked_reads(trio[1]) == before, "these nodes have the setting off"
            switch(trio[1], True)
            assert reader.execute("SELECT amount FROM sale WHERE id = 7").fetchall() == [(1,)]
            assert reader.execute("SELECT sum(amount) FROM sale WHERE id BETWEEN 1 AND 20").fetchall() == [(20,)]
            assert marked_reads(trio[1]) == before, "short statements need no mark"
            for added, level in enumerate(["read committed", "repeatable read", "serializable"], start=1):
                reader.execute(f"SET default_transaction_isolation = '{level}'")
                before = marked_reads(trio[1])
                writer.execute("UPDATE sale SET amount = amount + 1 WHERE id = %s", [added * 3000])
                assert reader.execute(REPORT).fetchall() == [(2 * (ROWS + added),)], level
                assert marked_reads(trio[1]) > before, level
            plan = "\n".join(line for (line,) in reader.execute(f"EXPLAIN ANALYZE {REPORT}"))
            assert "Total Local Reads" in plan and "Total Remote Reads" not in plan, plan
        finally:
            # As the fixture has left it.
            for node in trio:
                switch(node, False)
