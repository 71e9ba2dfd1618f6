"""Reads at all of three nodes with and without replica leases, and a report at a follower with and without follower scans."""

import argparse
import contextlib
import math
import statistics
from typing import NamedTuple

import psycopg

from . import cpu, pgbench, plots, repeat, tables
from .measure import AFTER_LOAD
from .report import figure, median_ratio, print_heading, print_row, ratio
from .servers import Failed, Holdfast, Postgres, Server
from .tables import Table, expect

WRITE_PERCENT = 5
POSTS_OF_AUTHOR = 10
# The `branch` of a post is its author.
READS = {"a single row": ["SELECT balance, filler FROM posts WHERE id = :post"],
         "a page of four statements": ["SELECT balance, filler FROM authors WHERE id = :author",
                                       "SELECT id, balance FROM posts WHERE branch = :author ORDER BY id DESC LIMIT 5",
                                       "SELECT count(*) FROM posts WHERE branch = :author",
                                       "SELECT p.filler, a.filler FROM posts p JOIN authors a ON a.id = p.branch WHERE p.id = :post"]}
REPORT = "SELECT branch % 10, count(*), sum(balance) FROM posts GROUP BY 1 ORDER BY 1"


class Run(NamedTuple):
    per_second: float
    # CPU seconds for a transaction.
    of_all: float
    of_busiest: float


def load(server: Server, authors: Table, posts: Table) -> None:
    tables.load(server, [authors, posts])
    server.sql("CREATE INDEX ON posts (branch, id)")
    server.finish_load()
    cpu.becomes_quiet(server.pids, AFTER_LOAD)


def script(statements: list[str], authors: Table, posts: Table) -> str:
    return (f"\\set author random(1, {authors.rows})\n\\set post random(1, {posts.rows})\n\\if random(1, 100) <= {WRITE_PERCENT}\n"
            "UPDATE posts SET balance = balance + 1 WHERE id = :post;\n\\else\n" + "".join(f"{one};\n" for one in statements) + "\\endif\n")


def check_reads(servers: list[Server], statements: list[str], key: int) -> None:
    """After the same write on both servers, each node gives PostgreSQL's answers."""
    for server in servers:
        server.sql(f"UPDATE posts SET balance = {key} WHERE id = {key} OR branch = {key}")
    for statement in statements:
        query = statement.replace(":post", str(key)).replace(":author", str(key))
        for gateway in servers[0].gateways():
            with psycopg.connect(gateway, autocommit=True) as session:
                expect(query, session.execute(query.encode()).fetchall(), servers[1].sql(query))


def measure(server: Server, text: str, options: argparse.Namespace) -> Run:
    """Leases come and go with the load, so each run directly follows one of half its length that is not counted."""
    gateways, clients, total = server.gateways(), max(options.clients), "SELECT sum(balance) FROM posts"
    [(was,)] = server.sql(total)
    warm_up = pgbench.spread(gateways, text, clients, -(-options.seconds // 2) if isinstance(server, Holdfast) else 1)
    before = cpu.of_each(server.pids)
    result = pgbench.spread(gateways, text, clients, options.seconds)
    used = [(now - then) / result.transactions for then, now in zip(before, cpu.of_each(server.pids))]
    # pgbench does not count the writes. Chance never moves their number by six standard deviations.
    writes, expected = server.sql(total)[0][0] - was, (warm_up.transactions + result.transactions) * WRITE_PERCENT / 100
    if abs(writes - expected) > 6 * math.sqrt(expected) + 1:
        raise Failed(f"{writes} writes are stored instead of about {expected:.0f}")
    return Run(result.per_second, sum(used), max(used))


def leases(authors: Table, posts: Table, options: argparse.Namespace) -> None:
    print_heading([f"{max(options.clients)} clients, {WRITE_PERCENT} % writes", "server", "ratio", "rate", "CPU time of all nodes", "of the busiest",
                   "capacity"])
    plotted: dict[str, list[float]] = {"leases on": [], "leases off": []}
    with contextlib.ExitStack() as stack:
        ours = Holdfast(stack, options.binary, 3, None, False, one_leader=False)
        postgres = Postgres(stack, options.postgres, 3, None, max(options.clients))
        for server in (ours, postgres):
            load(server, authors, posts)
        for name, statements in READS.items():
            text = script(statements, authors, posts)
            runs: dict[str, list[Run]] = {"leases on": [], "leases off": [], "PostgreSQL": []}
            for _ in range(options.pairs):
                for side, is_on in (("leases on", "true"), ("leases off", "false")):
                    ours.sql(f"SET CLUSTER SETTING kv.replica_leases.enabled = {is_on}")
                    runs[side].append(measure(ours, text, options))
                    check_reads([ours, postgres], statements, authors.rows)
                runs["PostgreSQL"].append(measure(postgres, text, options))
            their_rates, _, primary = map(list, zip(*runs["PostgreSQL"]))
            for side, of_side in runs.items():
                rates, of_all, busiest = map(list, zip(*of_side))
                print_row([name, side, ratio(rates, their_rates), f"{figure(statistics.median(rates))}/s",
                           *(f"{figure(1e6 * statistics.median(used))} µs" for used in (of_all, busiest)), ratio(primary, busiest)])
                if side in plotted:
                    plotted[side] += [median_ratio(rates, their_rates), median_ratio(primary, busiest)]
    rows = [f"{name}: {column}" for name in READS for column in ("rate", "capacity")]
    plots.save(options.plot, plots.ratios("Reads at all of three nodes", rows, plotted), "The rate and the capacity of three nodes, as ratios to PostgreSQL")


def scans(authors: Table, posts: Table, options: argparse.Namespace) -> None:
    def report(session: psycopg.Connection, _: int) -> None:
        expect("the report", session.execute(REPORT).fetchall(), answer)

    groups = [[key % 100 for key in range(1, posts.rows + 1) if posts.branch(key) % 10 == group] for group in range(10)]
    answer = [(group, len(balances), sum(balances)) for group, balances in enumerate(groups) if balances]
    print_heading([f"a report on {posts.rows:,} rows at a follower", "CPU time of all nodes", "the leaseholder's share"])
    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, 3, None, True)
        load(server, authors, posts)
        leader = next(number for number, node in enumerate(server.nodes) if node is server.preferred)
        for side, is_on in (("follower scans on", "true"), ("follower scans off", "false")):
            server.sql(f"SET CLUSTER SETTING kv.follower_scans.enabled = {is_on}")
            _, *runs = (repeat.cost(server, server.client(), report, options.seconds / 5).of_nodes for _ in range(options.pairs + 1))
            print_row([side, f"{figure(1000 * statistics.median(map(sum, runs)))} ms",
                       f"{100 * statistics.median(used[leader] / sum(used) for used in runs):.1f} %"])


def run(options: argparse.Namespace) -> None:
    authors = Table("authors", max(1, options.rows // 50), width=40, random_filler=True)
    posts = Table("posts", POSTS_OF_AUTHOR * authors.rows, width=100, branches=authors.rows, random_filler=True)
    leases(authors, posts, options)
    print("The capacity is the CPU time of PostgreSQL's primary, divided by that of the busiest node.\n")
    scans(authors, posts, options)
