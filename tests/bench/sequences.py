"""`--sequences`: what the order of a serial key costs on three nodes, beside blocks of values."""

import argparse
import contextlib
import dataclasses
from collections import Counter
from collections.abc import Iterable, Iterator

import psycopg

from budgets.three_nodes import CALLS
from harness import eventually

from . import pgbench
from .measure import Copying, Side, prepare
from .report import Report, figure, print_heading, print_row
from .servers import Holdfast, Server
from .tables import Table, create, expect
from .workloads import Copy, Workload

# The CACHE of each side. A node takes at least 32 values at once in any case.
CACHES = {"ordered": 1, "blocks": 32}
LOOP_ROWS_MAX = 1000
SEQUENCE_CALLS = 'holdfast_rpc_calls_total{kind="sequence"}'


@dataclasses.dataclass(frozen=True)
class Orders(Table):
    """An empty table with a generated key. One transaction inserts `rows` rows."""

    cache: int = 1

    def chunks(self) -> Iterator[bytes]:
        yield b"".join(b"%d\n" % (key % 100) for key in range(1, self.rows + 1))

    def create(self, server: Server) -> None:
        create(server, self.name, f"id bigint GENERATED ALWAYS AS IDENTITY (CACHE {self.cache}) PRIMARY KEY, balance int NOT NULL")

    def copy(self, session: psycopg.Connection, chunks: Iterable[bytes]) -> None:
        with session.cursor().copy(f"COPY {self.name} (balance) FROM STDIN".encode()) as copy:
            for chunk in chunks:
                copy.write(chunk)

    def load(self, server: Server) -> None:
        self.create(server)


class Insert(Workload):
    """one INSERT, or a loop of them in PL/pgSQL"""

    def __init__(self, table: Table, both: list[Orders]) -> None:
        super().__init__(table)
        insert = f"INSERT INTO {table.name} (balance) VALUES (1);"
        self.bulk = table.rows > 1
        self.script = f"DO $$ BEGIN FOR i IN 1..{table.rows} LOOP {insert} END LOOP; END $$;\n" if self.bulk else f"{insert}\n"
        # The transactions of a server are counted together.
        self.totals = {"SELECT " + " + ".join(f"(SELECT count(*) FROM {one.name})" for one in both): table.rows}


def run(options: argparse.Namespace, report: Report) -> None:
    rows = max(2, options.rows // 10)
    single, loop, copied = ([Orders(f"{name}_{side}", count, cache=cache) for side, cache in CACHES.items()]
                            for name, count in (("single", 1), ("loop", min(rows, LOOP_ROWS_MAX)), ("copied", rows)))
    workloads: dict[str, list[Workload]] = {
        "insert": [Insert(table, single) for table in single],
        "copy": [Copy(table) for table in copied],
        "loop": [Insert(table, loop) for table in loop],
    }
    cases = [(name, place, 1) for name in workloads for place in ("near", "far") if name != "insert" or 1 in options.clients]
    cases += [("insert", "all nodes", clients) for clients in options.clients if clients > 1]
    counted = []
    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, 3, None, False)
        eventually(lambda: all(node.metrics()["holdfast_cluster_version"] >= 8 for node in server.nodes), what="cluster version 8")
        server.sql("ALTER DATABASE holdfast SET compatibility = 'postgresql-18'")
        report.begin({"Holdfast": prepare(server, [workload for both in workloads.values() for workload in both])})
        # The node of the first call serves the sequences: the one that leads all ranges.
        server.sql("INSERT INTO single_ordered (balance) VALUES (1)")
        for name, place, clients in cases:
            server.follower = place == "far"
            ordered, blocks = (Side(side, server, workload, clients, spread=clients > 1) for side, workload in zip(CACHES, workloads[name]))
            report.measure(f"{name}, {place}", [(ordered, blocks)])
            (for_values, with_order), (_, with_blocks) = (calls_of_row(server, side) for side in (ordered, blocks))
            counted.append([f"{name}, {place}", str(clients), *map(figure, (for_values, with_order, with_blocks))])
        expect("takeovers", sum(node.metrics()["holdfast_sql_sequence_takeovers_total"] for node in server.nodes), 1)
    print()
    print_heading(["workload", "clients", "calls for values of a row", "all calls of a row, ordered", "all calls of a row, blocks"])
    for row in counted:
        print_row(row)


def calls_of_row(server: Holdfast, side: Side) -> tuple[float, float]:
    """One more run: the calls between nodes for each row, for its value and in all."""
    conninfo = side.conninfo()
    before = count_calls(server)
    if isinstance(side.workload, Copy):
        Copying(side).run(0)
        transactions = 1
    elif side.spread:
        transactions = pgbench.spread(server.gateways(), side.workload.script, side.clients, 2).transactions
    else:
        transactions = pgbench.run(conninfo, side.workload.script, 1, f"--transactions={2 if side.workload.bulk else 200}").transactions
    calls, rows = count_calls(server) - before, transactions * side.workload.table.rows
    return calls[SEQUENCE_CALLS] / rows, calls.total() / rows


def count_calls(server: Holdfast) -> Counter[str]:
    calls: Counter[str] = Counter()
    for node in server.nodes:
        calls.update({name: int(value) for name, value in node.metrics().items() if CALLS.match(name)})
    return calls
