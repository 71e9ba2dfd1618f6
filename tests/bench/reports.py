"""TPC-H on one node beside PostgreSQL and DuckDB, alone and beside a writer. Then TPC-B beside its queries."""

import argparse
import contextlib
import pathlib
import random
import statistics
import time
from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

import psycopg

from . import cpu, pgbench, plots, repeat, tables
from .measure import AFTER_LOAD, AFTER_RUN
from .report import figure, print_heading, print_row, ratio
from .servers import Holdfast, Postgres, Server, temporary
from .tables import expect
from .workloads import Tpcb, accounts

KEYS = {"region": "r_regionkey", "nation": "n_nationkey", "supplier": "s_suppkey", "customer": "c_custkey", "part": "p_partkey",
        "partsupp": "ps_partkey, ps_suppkey", "orders": "o_orderkey", "lineitem": "l_orderkey, l_linenumber"}
INDEXES = ["lineitem (l_partkey, l_suppkey)", "orders (o_custkey)", "partsupp (ps_suppkey)"]
# The cache of columns fills in the second run, and scans by key begin to use it later.
RUNS = 6
WRITES_A_SECOND = 50
# No query selects these rows or reads that column, so the answers stay the same.
INSERT = "INSERT INTO lineitem VALUES (%s, 0, 0, 1, 1, 1, 0, 0, 'N', 'O', '2001-01-01', '2001-01-02', '2001-01-02', 'NONE', 'RAIL', '')"
UPDATE = "UPDATE lineitem SET l_comment = %s WHERE l_orderkey = %s AND l_linenumber = 1"
REPORT_SESSIONS = 4

Rows = list[tuple[Any, ...]]


class Query(NamedTuple):
    name: str
    text: str
    # PostgreSQL's rows. Their order may differ where the sort keys are equal.
    answer: Counter[tuple[Any, ...]]

    def check(self, rows: Rows) -> None:
        expect(self.name, Counter(rows), self.answer)


class Pass(NamedTuple):
    """One run of each query."""

    seconds: list[float]
    cpu_seconds: float
    answers: list[Rows]


def generate(stack: contextlib.ExitStack, scale: float) -> Any:
    """A session of DuckDB with the data. Only this part needs these packages."""
    import duckdb
    import duckdb_extension_tpch

    [extension] = pathlib.Path(duckdb_extension_tpch.__path__[0]).rglob("tpch.duckdb_extension")
    duck = stack.enter_context(duckdb.connect(config={"autoinstall_known_extensions": False}))
    duck.load_extension(str(extension))
    duck.execute(f"CALL dbgen(sf = {scale})")
    return duck


def load(servers: list[Server], duck: Any, file: pathlib.Path) -> None:
    for name, create in duck.execute("SELECT table_name, sql FROM duckdb_tables()").fetchall():
        duck.execute(f"COPY {name} TO '{file}' (FORMAT csv, HEADER false)")
        for server in servers:
            server.sql(f"{create.removesuffix(');')}, PRIMARY KEY ({KEYS[name]}))")
            with (psycopg.connect(server.admin(), autocommit=True) as session, open(file, "rb") as data,
                  session.cursor().copy(f"COPY {name} FROM STDIN (FORMAT csv)".encode()) as copy):
                while chunk := data.read(1 << 20):
                    copy.write(chunk)
    for server in servers:
        for index in INDEXES:
            server.sql(f"CREATE INDEX ON {index}")
        server.finish_load()
        cpu.becomes_quiet(server.pids, AFTER_LOAD)


def timed(execute: Callable[[str], Rows], cpu_seconds: Callable[[], float], texts: list[str]) -> Pass:
    seconds, answers, before = [], [], cpu_seconds()
    for text in texts:
        begun = time.monotonic()
        answers.append(execute(text))
        seconds.append(time.monotonic() - begun)
    return Pass(seconds, cpu_seconds() - before, answers)


def fetch(session: psycopg.Connection, text: str) -> Rows:
    return session.execute(text.encode(), prepare=False).fetchall()


def passes(server: Server, texts: list[str], count: int) -> list[Pass]:
    with psycopg.connect(server.admin(), autocommit=True) as session:
        return [timed(partial(fetch, session), partial(cpu.seconds, server.pids), texts) for _ in range(count)]


def beside_writer(server: Server, texts: list[str], keys: list[int], count: int) -> tuple[list[Pass], float]:
    """Also returns the writer's rate."""
    def write(session: psycopg.Connection, call: int) -> None:
        with session.transaction():
            session.execute(INSERT, (keys[-1] + 1 + call,))
            expect("updated rows", session.execute(UPDATE, (f"write {call}", chance.choice(keys))).rowcount, 1)

    chance, begun = random.Random(0), time.monotonic()
    with repeat.meanwhile(server, write, 1 / WRITES_A_SECOND) as writes:
        runs = passes(server, texts, count)
    rate = len(writes) / (time.monotonic() - begun)
    expect("inserted rows", server.sql(f"SELECT count(*) FROM lineitem WHERE l_orderkey > {keys[-1]}"), [(len(writes),)])
    return runs, rate


def print_times(title: str, queries: list[Query], sides: dict[str, list[Pass]]) -> list[float]:
    """The best run of each query. Holdfast is the first side, and PostgreSQL the second. Returns the ratio of each query."""
    def row(name: str, seconds: list[float]) -> None:
        print_row([name, f"{seconds[1] / seconds[0]:.2f}", *(f"{figure(1000 * one)} ms" for one in seconds)])

    best = [[min(times) for times in zip(*(run.seconds for run in runs))] for runs in sides.values()]
    print_heading([title, "ratio", *sides])
    for query, *seconds in zip(queries, *best):
        row(query.name, seconds)
    row("geometric mean", [statistics.geometric_mean(side) for side in best])
    row("CPU time of all queries", [max(cpu.TICK, min(run.cpu_seconds for run in runs)) for runs in sides.values()])
    print()
    return [theirs / ours for ours, theirs, *_ in zip(*best)]


def tpch(servers: dict[str, Server], duck: Any, options: argparse.Namespace) -> list[Query]:
    numbers, texts = map(list, zip(*duck.execute("SELECT query_nr, query FROM tpch_queries() ORDER BY 1").fetchall()))
    alone = {name: passes(server, texts, RUNS) for name, server in servers.items()}
    queries = [Query(f"Q{number}", text, Counter(rows)) for number, text, rows in zip(numbers, texts, alone["PostgreSQL"][0].answers)]
    alone["DuckDB"] = [timed(lambda text: duck.execute(text).fetchall(), time.process_time, texts) for _ in range(RUNS)]
    # Its averages are floats.
    expect("DuckDB's numbers of rows", [len(rows) for rows in alone["DuckDB"][0].answers], [query.answer.total() for query in queries])
    keys = [key for (key,) in duck.execute("SELECT o_orderkey FROM orders ORDER BY 1").fetchall()]
    written = {name: beside_writer(server, texts, keys, options.pairs + 1) for name, server in servers.items()}
    for name in servers:
        for run in alone[name] + written[name][0]:
            for query, rows in zip(queries, run.answers):
                query.check(rows)
    cases = {"first run": {name: runs[:1] for name, runs in alone.items()},
             "later runs": {name: runs[1:] for name, runs in alone.items()},
             "beside a writer": {name: runs[1:] for name, (runs, _) in written.items()}}
    ratios = {title: print_times(title, queries, sides) for title, sides in cases.items()}
    print("The writer's transactions a second:", ", ".join(f"{figure(rate)} in {name}" for name, (_, rate) in written.items()), end=".\n")
    labels = [*(query.name for query in queries), "geometric mean"]
    series = {title: [*values, statistics.geometric_mean(values)] for title, values in ratios.items()}
    plots.save(options.plot, plots.ratios("TPC-H on one node", labels, series), "The ratio of each query of TPC-H to PostgreSQL")
    return queries


def tpcb(name: str, server: Server, queries: list[Query], options: argparse.Namespace) -> None:
    """A twin of the accounts is the cached table. Nothing scans the accounts themselves between the load and the last check."""
    def report(first: int, session: psycopg.Connection, call: int) -> None:
        query = queries[(first + call) % len(queries)]
        query.check(fetch(session, query.text))

    def measure(workload: Tpcb, sessions: int, seconds: int) -> pgbench.Result:
        for _ in range(RUNS if workload is cached else 0):
            server.sql("SELECT sum(balance) FROM cached")
        cpu.becomes_quiet(server.pids, AFTER_RUN)
        with contextlib.ExitStack() as stack:
            for number in range(sessions):
                stack.enter_context(repeat.meanwhile(server, partial(report, number * len(queries) // sessions)))
            return pgbench.run(server.client(), workload.script, max(options.clients), f"--time={seconds}", log=temporary(stack))

    plain, cached = Tpcb(accounts(options.rows)), Tpcb(accounts(options.rows, "cached"))
    tables.load(server, plain.tables + cached.tables)
    server.finish_load()
    cpu.becomes_quiet(server.pids, AFTER_LOAD)
    cases = {"without reports": (plain, 0), "after scans of its accounts": (cached, 0),
             f"beside {REPORT_SESSIONS} sessions of reports": (plain, REPORT_SESSIONS)}
    warm_up = [measure(workload, 0, 1) for workload in (plain, cached)]
    rounds = [[measure(*case, max(1, options.seconds // 3)) for case in cases.values()] for _ in range(options.pairs)]
    expect("rows of the history", server.sql("SELECT count(*) FROM history"), [(sum(run.transactions for runs in [warm_up, *rounds] for run in runs),)])
    for names in (["accounts", "cached"], ["tellers"], ["branches"]):
        change = sum(server.sql(f"SELECT sum(balance - id % 100) FROM {table}")[0][0] for table in names)
        expect(f"the balances of {names[0]}", [(change,)], server.sql("SELECT sum(delta) FROM history"))
    rates, p99s = ([[getattr(run, field) for run in runs] for runs in zip(*rounds)] for field in ("per_second", "p99_ms"))
    for case, rate, p99 in zip(cases, rates, p99s):
        print_row([name, case, f"{figure(statistics.median(rate))}/s", ratio(rate, rates[0]), f"{figure(statistics.median(p99))} ms", ratio(p99, p99s[0])])


def run(options: argparse.Namespace, rows_of_scale: int = 10_000_000) -> None:
    """So many `--rows` give TPC-H the scale 1."""
    # Some smaller scales, and some between these, give `partsupp` duplicate keys.
    scale = max(0.01, round(options.rows / rows_of_scale, 2))
    with contextlib.ExitStack() as stack:
        duck = generate(stack, scale)
        servers = {"Holdfast": Holdfast(stack, options.binary, 1, None, False, one_leader=False),
                   "PostgreSQL": Postgres(stack, options.postgres, 1, None, max(options.clients))}
        load(list(servers.values()), duck, temporary(stack) / "table.csv")
        queries = tpch(servers, duck, options)
        print_heading(["server", f"TPC-B, {max(options.clients)} clients", "rate", "times that without", "p99", "times that without"])
        for name, server in servers.items():
            tpcb(name, server, queries, options)
    print(f"\nTPC-H at scale {scale:g}. Holdfast gave PostgreSQL's answers in all runs, and TPC-B's sums agree.")
