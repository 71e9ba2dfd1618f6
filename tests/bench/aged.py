"""The CPU time of statements on tables with old versions, deleted rows or large values, beside twins without them."""

import argparse
import contextlib
import json
import random
import statistics
from functools import partial

import psycopg

from . import cpu, repeat
from .measure import AFTER_LOAD
from .report import figure, print_heading, print_row, ratio
from .servers import Holdfast, Postgres, Server
from .tables import expect

READS = {"scan": "SELECT count(*), sum(visits), max(note) FROM {}",
         "count over an index": "SELECT count(*) FROM {} WHERE rank >= 0 AND rank < 250",
         "index range": "SELECT id, rank, visits FROM {} WHERE rank >= 500 ORDER BY rank, id LIMIT 100"}
JSON_BYTES = 50_000


def create(server: Server, name: str, first: int, last: int, updates: int) -> None:
    """New rows, with the values that they would have after so many updates."""
    server.sql(f"CREATE TABLE {name} (id int PRIMARY KEY, rank int NOT NULL, visits int NOT NULL, note text)")
    server.sql(f"CREATE INDEX ON {name} (rank)")
    server.sql(f"INSERT INTO {name} SELECT n, (n + {37 * updates}) % 1000, {updates}, md5(n::text) FROM generate_series({first}, {last}) n")


def update(server: Server, rows: int, times: int) -> list[str]:
    """This and the next two return the names of the table and of its twin."""
    names = [f"updated_{times}", f"new_{times}"]
    create(server, names[0], 1, rows, 0)
    for _ in range(times):
        server.sql(f"UPDATE {names[0]} SET rank = (rank + 37) % 1000, visits = visits + 1")
    create(server, names[1], 1, rows, times)
    return names


def delete(server: Server, rows: int) -> list[str]:
    create(server, "thinned", 1, 20 * rows, 0)
    server.sql(f"DELETE FROM thinned WHERE id <= {19 * rows}")
    create(server, "remainder", 19 * rows + 1, 20 * rows, 0)
    return ["thinned", "remainder"]


def add_documents(server: Server, rows: int) -> list[str]:
    chance = random.Random(0)
    with psycopg.connect(server.admin(), autocommit=True) as session:
        for name, fields in (("wide", JSON_BYTES // 100), ("narrow", 0)):
            session.execute(f"CREATE TABLE {name} (id int PRIMARY KEY, visits int NOT NULL, note text, body jsonb)".encode())
            for key in range(rows):
                body = json.dumps({f"f{field}": chance.randbytes(44).hex() for field in range(fields)})
                session.execute(f"INSERT INTO {name} VALUES (%s, 0, 'a note', %s)".encode(), (key, body))
    return ["wide", "narrow"]


def settle(servers: list[Server]) -> None:
    """PostgreSQL gets the VACUUM that its autovacuum would run. Holdfast gets only ANALYZE."""
    for server in servers:
        server.finish_load()
        cpu.becomes_quiet(server.pids, AFTER_LOAD)


def compare(title: list[str], sides: list[tuple[Server, repeat.Action]], options: argparse.Namespace) -> list[int]:
    """`sides` has Holdfast's table and its twin, and then PostgreSQL's. The first round is not counted. Returns the calls of each."""
    rounds = [[repeat.cost(server, server.admin(), action, options.seconds / 15) for server, action in sides] for _ in range(options.pairs + 1)]
    ours, our_twin, theirs, their_twin = ([sum(cost.of_nodes) for cost in side[1:]] for side in zip(*rounds))
    print_row([*title, ratio(theirs, ours), *(f"{figure(1000 * statistics.median(side))} ms" for side in (ours, theirs)),
               ratio(ours, our_twin), ratio(theirs, their_twin)])
    return [sum(cost.calls for cost in side) for side in zip(*rounds)]


def compare_read(title: list[str], servers: list[Server], names: list[str], options: argparse.Namespace) -> None:
    def read(name: str, session: psycopg.Connection, _: int) -> None:
        expect(f"{title[1]} of {name}", session.execute(query.format(name).encode()).fetchall(), answer)

    query = READS[title[1]]
    answer = servers[1].sql(query.format(names[1]))
    compare(title, [(server, partial(read, name)) for server in servers for name in names], options)


def run(options: argparse.Namespace) -> None:
    def visit(name: str, session: psycopg.Connection, call: int) -> None:
        session.execute(f"UPDATE {name} SET visits = visits + 1 WHERE id = %s".encode(), (call % documents,))

    rows, documents = max(1, options.rows // 50), max(1, options.rows // 1000)
    histories = {"10 updates of each row": partial(update, times=10), "50 updates of each row": partial(update, times=50),
                 "95 % were deleted": partial(delete)}
    print_heading(["table", "statement", "ratio", "Holdfast", "PostgreSQL", "Holdfast, times its twin", "PostgreSQL, times its twin"])
    with contextlib.ExitStack() as stack:
        servers = [Holdfast(stack, options.binary, 1, None, False, one_leader=False), Postgres(stack, options.postgres, 1, None, 1)]
        for history, make in histories.items():
            names, _ = (make(server, rows) for server in servers)
            settle(servers)
            for statement in READS:
                compare_read([history, statement], servers, names, options)
        names, _ = (add_documents(server, documents) for server in servers)
        settle(servers)
        title, tables = f"{JSON_BYTES // 1000} kB of JSON in each row", [(server, name) for server in servers for name in names]
        compare_read([title, "scan"], servers, names, options)
        calls = compare([title, "update of a counter"], [(server, partial(visit, name)) for server, name in tables], options)
        expect("the counters", [server.sql(f"SELECT sum(visits) FROM {name}")[0][0] for server, name in tables], calls)
    print(f"\nThe CPU time of one statement, on {rows:,} live rows, or {documents:,} with JSON. All answers and sums were right.")
