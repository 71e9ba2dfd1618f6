"""`--keys`: what an idempotency key costs a block whose client pauses between its statements."""

import argparse
import contextlib

from .measure import Side, prepare
from .report import Report
from .servers import Holdfast
from .tables import Table
from .workloads import HISTORY, Workload, narrow

# The first statement of each side. The third shows the cost of any further statement, with its pause.
FIRST = {"with a key": ["SELECT holdfast_once(gen_random_uuid())"], "without": [], "SELECT 1 instead": ["SELECT 1"]}


class Payment(Workload):
    """BEGIN, updates of two random rows, an insert, COMMIT; 1 ms between them"""

    def __init__(self, table: Table, first: list[str]) -> None:
        super().__init__(table)
        self.tables.append(HISTORY)
        # The lower id first, so that there are no deadlocks.
        statements = ["BEGIN", *first, f"UPDATE {table.name} SET balance = balance - 1 WHERE id = :low",
                      f"UPDATE {table.name} SET balance = balance + 1 WHERE id = :high",
                      "INSERT INTO history VALUES (:low, :high, 0, 1, CURRENT_TIMESTAMP)", "COMMIT"]
        self.script = (f"\\set a random(1, {table.rows})\n\\set b random(1, {table.rows})\n"
                       "\\set low least(:a, :b)\n\\set high greatest(:a, :b)\n" + ";\n\\sleep 1 ms\n".join(statements) + ";\n")
        self.totals = {f"SELECT sum(balance) FROM {table.name}": 0, "SELECT count(*) FROM history": 1}


def run(options: argparse.Namespace, report: Report) -> None:
    workloads: dict[str, Workload] = {name: Payment(narrow("purses", options.rows), first) for name, first in FIRST.items()}
    with contextlib.ExitStack() as stack:
        server = Holdfast(stack, options.binary, options.nodes, None, options.follower)
        report.begin({"Holdfast": prepare(server, list(workloads.values()))})
        for clients in options.clients:
            with_key, *others = (Side(name, server, workload, clients) for name, workload in workloads.items())
            report.measure("payment", [(with_key, other) for other in others])
