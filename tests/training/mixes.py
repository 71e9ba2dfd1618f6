"""Mixes of small statements that no benchmark has."""

from bench.servers import Server
from bench.tables import Table
from bench.workloads import Workload

ROWS_OF_BRANCH = 8
# From 4 KiB on, a value lies apart from its row.
VALUE_BYTES = 6000


class IndexedTable(Table):
    def create(self, server: Server) -> None:
        super().create(server)
        server.sql(f"CREATE INDEX ON {self.name} (branch)")


class ReadMostly(Workload):
    """reads by keys and by an index, alone and in a block; so few writes that followers keep their replica leases"""

    def __init__(self, rows: int) -> None:
        table = IndexedTable("articles", rows, width=60, branches=rows // ROWS_OF_BRANCH, ranges=3, random_filler=True)
        super().__init__(table)
        self.script = f"""\\set id random(1, {table.rows})
\\set branch random(1, {table.branches})
\\set kind random(1, 32)
\\if :kind = 1
UPDATE articles SET balance = balance + 1 WHERE id = :id;
\\elif :kind <= 18
SELECT * FROM articles WHERE id = :id;
\\elif :kind <= 24
SELECT id, filler FROM articles WHERE branch = :branch;
\\elif :kind <= 28
SELECT id, balance FROM articles WHERE id >= :id ORDER BY id LIMIT 10;
\\else
BEGIN;
SELECT a.id, b.filler FROM articles a JOIN articles b ON b.id = a.branch WHERE a.id = :id;
SELECT max(balance) FROM articles WHERE branch = :branch;
COMMIT;
\\endif
"""


class LargeValues(Workload):
    """reads and updates of rows with a large value, most of which do not need that value"""

    def __init__(self, rows: int) -> None:
        table = Table("documents", rows // 20, width=VALUE_BYTES, random_filler=True)
        super().__init__(table)
        self.script = f"""\\set id random(1, {table.rows})
\\set kind random(1, 10)
\\if :kind = 1
UPDATE documents SET filler = filler || '.' WHERE id = :id;
\\elif :kind <= 4
UPDATE documents SET balance = balance + 1 WHERE id = :id;
\\elif :kind <= 7
SELECT * FROM documents WHERE id = :id;
\\else
SELECT branch, balance FROM documents WHERE id = :id;
\\endif
"""
