"""What the clients do, and what must be true afterwards."""

from collections import Counter
from collections.abc import Callable

from .servers import Server
from .tables import TELLERS_OF_BRANCH, History, Table, expect

HISTORY = History("history", 0)
ONE_ROW = Table("hot", 1)


class Workload:
    """A script of pgbench on a table."""

    # A bulk workload has one client, and its rate counts rows.
    bulk = False
    script = ""

    def __init__(self, table: Table) -> None:
        self.table, self.tables = table, [table]
        # SQL for totals, and how much each of them grows with a transaction.
        self.totals: dict[str, int] = {}

    def read_totals(self, server: Server) -> list[int]:
        return [server.sql(query)[0][0] for query in self.totals]

    def check(self, server: Server, before: list[int], transactions: int) -> None:
        """`before` is from `read_totals`. Since then, so many transactions were acknowledged."""
        for (query, step), was, now in zip(self.totals.items(), before, self.read_totals(server)):
            expect(f"{query}, after {transactions} transactions", now, was + step * transactions)


class Select(Workload):
    """one row by its primary key"""

    def __init__(self, table: Table) -> None:
        super().__init__(table)
        self.script = f"\\set id random(1, {table.rows})\nSELECT balance FROM {table.name} WHERE id = :id;\n"

    def check(self, server: Server, before: list[int], transactions: int) -> None:
        for key in (1, self.table.rows // 2 + 1, self.table.rows):
            query = f"SELECT id, branch FROM {self.table.name} WHERE id = {key}"
            expect(query, server.sql(query), [(key, self.table.branch(key))])


class Upsert(Workload):
    """INSERT … ON CONFLICT DO UPDATE of a row that exists"""

    def __init__(self, table: Table) -> None:
        super().__init__(table)
        self.script = (f"\\set id random(1, {table.rows})\nINSERT INTO {table.name} (id, branch, balance) VALUES (:id, 1, 1) "
                       f"ON CONFLICT (id) DO UPDATE SET balance = {table.name}.balance + 1;\n")
        self.totals = {f"SELECT sum(balance) FROM {table.name}": 1}


class Tpcb(Workload):
    """TPC-B: three updates, a select and an insert"""

    def __init__(self, table: Table) -> None:
        super().__init__(table)
        tellers, branches = Table("tellers", table.branches * TELLERS_OF_BRANCH), Table("branches", table.branches)
        self.tables += [tellers, branches, HISTORY]
        self.script = f"""\\set id random(1, {table.rows})
\\set teller random(1, {tellers.rows})
\\set branch random(1, {branches.rows})
\\set delta random(-5000, 5000)
BEGIN;
UPDATE {table.name} SET balance = balance + :delta WHERE id = :id;
SELECT balance FROM {table.name} WHERE id = :id;
UPDATE tellers SET balance = balance + :delta WHERE id = :teller;
UPDATE branches SET balance = balance + :delta WHERE id = :branch;
INSERT INTO history VALUES (:teller, :branch, :id, :delta, CURRENT_TIMESTAMP);
COMMIT;
"""
        self.totals = {"SELECT count(*) FROM history": 1} | {
            f"SELECT sum(balance) - (SELECT coalesce(sum(delta), 0) FROM history) FROM {one.name}": 0
            for one in (table, tellers, branches)}


class Transfer(Workload):
    """BEGIN, updates of two random rows, COMMIT"""

    def __init__(self, table: Table) -> None:
        super().__init__(table)
        # The lower id first, so that there are no deadlocks.
        self.script = f"""\\set a random(1, {table.rows})
\\set b random(1, {table.rows})
\\set low least(:a, :b)
\\set high greatest(:a, :b)
BEGIN;
UPDATE {table.name} SET balance = balance - 1 WHERE id = :low;
UPDATE {table.name} SET balance = balance + 1 WHERE id = :high;
COMMIT;
"""
        self.totals = {f"SELECT sum(balance) FROM {table.name}": 0}


class Hot(Workload):
    """all clients increment one row"""

    def __init__(self, table: Table, before: str | None = None) -> None:
        """With `before`, the update follows these lines in a transaction block."""
        super().__init__(table)
        update = f"UPDATE {table.name} SET balance = balance + 1 WHERE id = 1;\n"
        self.script = update if before is None else f"BEGIN;\n{before}{update}COMMIT;\n"
        self.totals = {f"SELECT balance FROM {table.name} WHERE id = 1": 1}


class Aggregate(Workload):
    """count and sum of all rows, for each branch"""

    bulk = True

    def __init__(self, table: Table) -> None:
        super().__init__(table)
        self.script = f"SELECT branch, count(*), sum(balance) FROM {table.name} GROUP BY branch;\n"
        self.totals = {f"SELECT sum(balance) FROM {table.name}": 0}

    def check(self, server: Server, before: list[int], transactions: int) -> None:
        groups = sorted(server.sql(self.script))
        counts = Counter(map(self.table.branch, range(1, self.table.rows + 1)))
        expect("rows of each branch", [group[:2] for group in groups], sorted(counts.items()))
        expect("sum over the branches", sum(group[2] for group in groups), before[0])


class Copy(Workload):
    """One COPY into an empty table. It needs no pgbench, and each run has its own table."""

    bulk = True

    def __init__(self, table: Table) -> None:
        super().__init__(table)
        self.tables = []


def accounts(rows: int, name: str = "accounts") -> Table:
    """As pgbench's: a branch for 100,000 rows."""
    return Table(name, rows, width=84, branches=max(1, rows // 100_000))


def narrow(name: str, rows: int, ranges: int = 1) -> Table:
    return Table(name, max(1, rows // 10), ranges=ranges)


# By name: the workload for `--rows`. If the second argument is a table, the statements by random key and the aggregate use it.
WORKLOADS: dict[str, Callable[[int, Table | None], Workload]] = {
    "select": lambda rows, table: Select(table or accounts(rows)),
    "upsert": lambda rows, table: Upsert(table or narrow("counters", rows)),
    "tpcb": lambda rows, table: Tpcb(table or accounts(rows)),
    "transfer": lambda rows, table: Transfer(table or narrow("wallets", rows, ranges=10)),
    "transfer-one-range": lambda rows, _: Transfer(narrow("purses", rows)),
    "hot": lambda rows, _: Hot(ONE_ROW),
    "hot-block": lambda rows, _: Hot(ONE_ROW, ""),
    "hot-locks": lambda rows, _: Hot(ONE_ROW, "\\if random(0, 1)\nSELECT balance FROM hot WHERE id = 1 FOR UPDATE;\n\\endif\n"),
    "hot-parent": lambda rows, _: Hot(ONE_ROW, "SELECT id FROM hot WHERE id = 1 FOR KEY SHARE;\n"),
    "aggregate": lambda rows, table: Aggregate(table or accounts(rows)),
    "copy": lambda rows, _: Copy(accounts(rows, "copied")),
}
