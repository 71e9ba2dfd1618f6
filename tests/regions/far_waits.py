"""Statements of a client in asia, while the catalog and the global table are led in eu. A test and the benchmark run them."""

import psycopg

from harness import Cluster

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
CASES = {
    "read a row at home": ([READ], 0, 0),
    "read a row of a global table": ([PRICE], 0, 0),
    "sum up a global table": (["SELECT sum(price) FROM plan"], 0, 0),
    "join a row at home with a global table": (["SELECT price FROM account JOIN plan USING (id) WHERE id = 1"], 0, 0),
    "update a row at home": ([WRITE], 0, 1),
    "insert with a foreign key to a global table": ([PURCHASE], 0, 1),
    "insert with a serial key": (["INSERT INTO event DEFAULT VALUES"], 0, 1),
    "insert 20 rows with serial keys": (["INSERT INTO event (crdb_region) SELECT 'asia' FROM generate_series(1, 20)"], 0, 1),
    "insert a value that is unique in all regions": (["INSERT INTO member (email) VALUES (random()::text)"], 1, 2),
    "a block with a global read and two writes": (["BEGIN", PRICE, PURCHASE, WRITE, "COMMIT"], 0, 1),
    "a global read and an insert at READ COMMITTED": (["BEGIN ISOLATION LEVEL READ COMMITTED", "SET LOCAL isolation_levels = 'postgresql'", PRICE, PURCHASE, "COMMIT"], 0, 1),
    "update a global table": (["UPDATE plan SET price = price + 1 WHERE id = 2"], 3, 3),
    "read a row of eu": (["SELECT visits FROM account WHERE id = 2"], 1, 1),
    "read a row of eu from a follower": (["SELECT visits FROM account AS OF SYSTEM TIME with_min_timestamp('{filled}') WHERE id = 2"], 0, 0),
}


def set_up(nodes: Cluster, goal: str) -> None:
    for change in ("PRIMARY REGION eu", "ADD REGION us", "ADD REGION asia", f"SURVIVE {goal} FAILURE"):
        nodes[0].sql(f"ALTER DATABASE holdfast {change}")
    nodes[0].sql("ALTER RANGE system CONFIGURE ZONE USING lease_preferences = '[[+region=eu]]'")
    nodes[0].sql(SCHEMA)


def far_waits(session: psycopg.Connection) -> int:
    """How often the session has waited for another region so far."""
    return session.execute("SELECT holdfast_far_round_trips()").fetchall()[0][0]
