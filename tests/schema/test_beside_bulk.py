"""Small statements get no error beside each step of a restore and a data migration."""

import contextlib

import pytest

from schema.client import check_indexes
from schema.load import load

CUSTOMERS = 500
COLUMNS = "customer int, code uuid, total numeric(12, 2), note text"
SCHEMA = f"""
    CREATE TABLE customer (id int PRIMARY KEY, visits int DEFAULT 0); INSERT INTO customer SELECT generate_series(0, {CUSTOMERS - 1});
    CREATE TABLE visit (client int, turn int, PRIMARY KEY (client, turn));
    CREATE TABLE orders (id bigint NOT NULL, {COLUMNS});
    CREATE TABLE keyed (id bigint PRIMARY KEY, {COLUMNS}, UNIQUE (code)); CREATE INDEX ON keyed (customer)"""
STEPS = [
    "COPY orders FROM STDIN",
    "ALTER TABLE orders ADD PRIMARY KEY (id)",
    "CREATE INDEX ON orders (customer)",
    "CREATE UNIQUE INDEX ON orders (code)",
    "ALTER TABLE orders ADD FOREIGN KEY (customer) REFERENCES customer",
    "COPY keyed FROM STDIN",
    "CREATE TABLE twin AS SELECT * FROM orders",
    "UPDATE orders SET total = total + 1",
    "DELETE FROM orders WHERE id <= {rows} / 2",
    "ANALYZE",
]


def line(number):
    code = number * 0x9E3779B97F4A7C15F39CC0605CEDC835 % 2**128
    return f"{number}\t{number % CUSTOMERS}\t{code:032x}\t1\t{code} left at the door\n"


@pytest.mark.parametrize(("count", "rows"), [(1, 12_000), pytest.param(3, 120_000, marks=pytest.mark.long)])
def test_small_statements_get_no_error(cluster, count, rows):
    nodes = cluster(count)
    nodes.await_replicas()
    with contextlib.ExitStack() as stack:
        bulk = stack.enter_context(nodes[-1].connect())
        bulk.execute(SCHEMA)
        clients = [stack.enter_context(nodes[number % count].connect()) for number in range(2)]

        def transact(client, turn):
            session = clients[client]
            with session.transaction():
                session.execute("UPDATE customer SET visits = visits + 1 WHERE id = %s", [(2 * turn + client) % CUSTOMERS])
                session.execute("INSERT INTO visit VALUES (%s, %s)", [client, turn])
            # A load appears at once.
            assert session.execute("SELECT count(*) FROM keyed WHERE id IN (1, %s)", [rows]).fetchone() in [(0,), (2,)]
            session.execute("SELECT total FROM orders LIMIT 1")
            session.execute("SELECT pg_sleep(0.02)")

        with load(len(clients), transact) as turns:
            for step in STEPS:
                if step.startswith("COPY"):
                    with bulk.cursor().copy(step) as copy:
                        copy.write("".join(map(line, range(1, rows + 1))))
                else:
                    bulk.execute(step.format(rows=rows))

    assert nodes[0].sql("SELECT sum(visits), (SELECT count(*) FROM visit) FROM customer") == [(sum(turns), sum(turns))]
    for table, left in [("orders", rows // 2), ("keyed", rows), ("twin", rows)]:
        assert nodes[0].sql(f"SELECT count(*), sum(total) FROM {table}") == [(left, rows)]
    check_indexes(nodes[0])
