"""Reports at one node after the other, of a table that is larger than the cache of columns and was just written at another node."""

import itertools
import random

from streams.database import Database

from .journal import SURVIVOR, Journal
from .samples import metric

# The `--cache-bytes` of the nodes. The cache of columns takes up to half.
CACHE_BYTES = 16 << 20
STRIPES_BYTES = CACHE_BYTES // 2
ROWS, SHOPS, RECEIPT_BYTES = 36_000, 7, 256
LIVE_BYTES = ROWS * RECEIPT_BYTES
# Each of them empties a stripe of 256 rows.
CHANGED_ROWS = 3
TABLE = "CREATE TABLE sales (id int PRIMARY KEY, shop int NOT NULL, amount int NOT NULL, receipt bytea NOT NULL)"
# It may be repeated, and an attempt that commits late changes nothing.
WRITE = "UPDATE sales SET amount = %(turn)s WHERE id = ANY (%(ids)s) AND amount < %(turn)s"
REPORT = "SELECT shop, count(*), sum(amount), sum(get_byte(receipt, 0)) FROM sales GROUP BY shop ORDER BY shop"
METRICS = ["holdfast_scan_cached_rows_total", 'holdfast_range_marked_reads_total{result="served"}']


class Reports:
    def __init__(self, database: Database, journal: Journal) -> None:
        self.database, self.journal = database, journal
        self.readers = itertools.cycle(database.servers)
        self.turn = 1
        self.amounts, self.first_bytes = [0] * ROWS, []
        database.run(TABLE)
        database.split("sales", ROWS // 2)
        with database.connect() as session, session.cursor().copy("COPY sales FROM STDIN") as copy:
            for id in range(ROWS):
                receipt = random.randbytes(RECEIPT_BYTES)
                self.first_bytes.append(receipt[0])
                copy.write_row((id, id % SHOPS, 0, receipt))
        # A query runs at followers only if it is expected to be long.
        database.run("ANALYZE sales")

    def step(self) -> None:
        node = next(self.readers)
        self._write(first=node.number)
        before = [metric(node, name) for name in METRICS]
        found = Database([node], self.database.name).run(REPORT)
        wanted = [(shop, len(self.amounts[shop::SHOPS]), sum(self.amounts[shop::SHOPS]), sum(self.first_bytes[shop::SHOPS])) for shop in range(SHOPS)]
        assert found == wanted, f"node {node.number} reports {found} for {wanted}"
        cached, marked = (metric(node, name) - earlier for name, earlier in zip(METRICS, before))
        if marked > 0:
            self.journal.seen("report at a follower", f"node {node.number} has served {marked:.0f} reads of long queries during it")
        size = metric(node, "holdfast_storage_stripes_bytes")
        if f"node {node.number}" == SURVIVOR and cached >= ROWS / 2 and size >= 0.9 * STRIPES_BYTES:
            self.journal.seen("full cache of columns", f"{SURVIVOR} has {size / (1 << 20):.1f} MiB, and took {cached:,.0f} of {ROWS:,} rows from it")

    def _write(self, first: int) -> None:
        ids = random.Random(self.turn).sample(range(ROWS), CHANGED_ROWS)
        with self.database.connect(first) as session:
            session.execute(WRITE, {"turn": self.turn, "ids": ids})
        for id in ids:
            self.amounts[id] = self.turn
        self.turn += 1
