"""Statements that load, read or change a whole table, beside PostgreSQL."""

import argparse
import contextlib
import random
import statistics
import time

import psycopg

from . import cpu
from .backups import megabytes
from .measure import AFTER_LOAD
from .report import figure, print_heading, print_row, ratio
from .servers import Holdfast, Postgres, Server
from .tables import expect

COLUMNS = "id bigint NOT NULL, customer int, token uuid, amount numeric(10, 2), placed timestamp, note text"
SCHEMA = ["CREATE TABLE customers (id int PRIMARY KEY)", f"CREATE TABLE orders ({COLUMNS})",
          f"CREATE TABLE indexed ({COLUMNS}, PRIMARY KEY (id), UNIQUE (token))", "CREATE INDEX ON indexed (customer)"]
# Each step works on the result of those before it.
STEPS = {
    "COPY without a key": "COPY orders FROM STDIN",
    "ADD PRIMARY KEY": "ALTER TABLE orders ADD PRIMARY KEY (id)",
    "CREATE INDEX on an integer": "CREATE INDEX ON orders (customer)",
    "CREATE UNIQUE INDEX on a UUID": "CREATE UNIQUE INDEX ON orders (token)",
    "ADD FOREIGN KEY": "ALTER TABLE orders ADD FOREIGN KEY (customer) REFERENCES customers",
    "COPY with these three indexes": "COPY indexed FROM STDIN",
    "count and sum in ten groups": "SELECT customer % 10, count(*), sum(amount) FROM orders GROUP BY 1 ORDER BY 1",
    "CREATE TABLE AS": "CREATE TABLE copied AS SELECT * FROM orders",
    "UPDATE of all rows": "UPDATE orders SET amount = amount + 1",
    "DELETE of half of the rows": "DELETE FROM orders WHERE id % 2 = 0",
}


def orders(rows: int, customers: int) -> bytes:
    """The same random rows each time, in the text format of COPY."""
    chance = random.Random(0)
    return b"".join(b"%d\t%d\t%032x\t%d.25\t2020-01-%02d 12:00:00\t%024x\n"
                    % (key, chance.randint(1, customers), chance.getrandbits(128), key % 1000, key % 28 + 1, chance.getrandbits(96))
                    for key in range(1, rows + 1))


def execute(server: Server, statement: str, data: bytes) -> tuple[float, object]:
    """The seconds that the statement takes, and its rows or their number."""
    with psycopg.connect(server.admin(), autocommit=True) as session, session.cursor() as cursor:
        begun = time.monotonic()
        if statement.startswith("COPY"):
            with cursor.copy(statement.encode()) as copy:
                copy.write(data)
        else:
            cursor.execute(statement.encode())
        return time.monotonic() - begun, cursor.fetchall() if statement.startswith("SELECT") else cursor.rowcount


def run_pair(options: argparse.Namespace, customers: int, data: bytes) -> tuple[dict[str, list[float]], int]:
    """Runs all steps on new servers. Returns the seconds of both sides for each step, and the peak memory of a node in MiB."""
    with contextlib.ExitStack() as stack:
        ours = Holdfast(stack, options.binary, options.nodes, None, False, one_leader=False)
        servers = [ours, Postgres(stack, options.postgres, options.nodes, None, 1)]
        for server in servers:
            for statement in [*SCHEMA, f"INSERT INTO customers SELECT generate_series(1, {customers})"]:
                server.sql(statement)
        seconds: dict[str, list[float]] = {name: [] for name in STEPS}
        for name, statement in STEPS.items():
            answers = []
            for server in servers:
                took, answer = execute(server, statement, data)
                seconds[name].append(took)
                answers.append(answer)
                # Its background work must not slow the other side.
                cpu.becomes_quiet(server.pids, AFTER_LOAD)
            expect(name, *answers)
        for table in ("orders", "indexed", "copied"):
            expect(table, *(server.sql(f"SELECT count(*), sum(id), sum(customer), sum(amount) FROM {table}") for server in servers))
        return seconds, max(megabytes(pid, "VmHWM") for pid in ours.pids)


def run(options: argparse.Namespace) -> None:
    customers = max(1, options.rows // 20)
    data = orders(options.rows, customers)
    pairs = [run_pair(options, customers, data) for _ in range(options.pairs)]
    print_heading([f"{options.rows:,} rows on {options.nodes} node{'s' * (options.nodes > 1)}", "ratio", "Holdfast", "PostgreSQL"])
    for name in STEPS:
        ours, theirs = ([seconds[name][side] for seconds, _ in pairs] for side in (0, 1))
        print_row([name, ratio(theirs, ours), *(f"{figure(statistics.median(side))} s" for side in (ours, theirs))])
    print(f"\nThe peak memory of a node was {max(peak for _, peak in pairs):,} MiB.")
