"""Large values: documents that are replaced, moved to another key, and updated beside their bodies."""

import hashlib
import itertools
import random

from streams.database import Database

from .journal import Journal
from .samples import metric

ROWS, BODY_BYTES = 20, 12_000
LIVE_BYTES = ROWS * BODY_BYTES
# With a zone of its own, the table has ranges that hold nothing else.
TABLE = "CREATE TABLE documents (id int PRIMARY KEY, turn int NOT NULL, body bytea NOT NULL)"
ZONE = "ALTER TABLE documents CONFIGURE ZONE USING gc.ttlseconds = 603"
# The key of a document is its number, or that plus `ROWS`. Each write may be repeated, and an attempt that commits late changes nothing.
WRITE = f"UPDATE documents SET turn = %(turn)s {{}} WHERE id IN (%(number)s, %(number)s + {ROWS}) AND turn < %(turn)s"
REPLACE, MOVE, TOUCH = (WRITE.format(more) for more in [", body = %(body)s", f", id = (id + {ROWS}) %% {2 * ROWS}", ""])
READ = f"SELECT id % {ROWS}, turn, md5(body) FROM documents ORDER BY 1"
FETCHED = "holdfast_txn_large_values_read_total"


def body_of(turn: int) -> bytes:
    """No compression makes it smaller."""
    return random.Random(turn).randbytes(BODY_BYTES)


class Documents:
    def __init__(self, database: Database, journal: Journal) -> None:
        self.database, self.journal = database, journal
        self.readers = itertools.cycle(database.servers)
        self.turn = ROWS
        # The rows of `READ`.
        self.wanted = [(number, number, hashlib.md5(body_of(number)).hexdigest()) for number in range(ROWS)]
        self.written_bytes, self.stored_bytes_max = LIVE_BYTES, 0
        database.run(TABLE)
        database.run(ZONE)
        for number in range(ROWS):
            database.run("INSERT INTO documents VALUES (%s, %s, %s)", number, number, body_of(number))

    def step(self) -> None:
        node = next(self.readers)
        self._write(first=node.number)
        before = metric(node, FETCHED)
        found = Database([node], self.database.name).run(READ)
        assert found == self.wanted, f"node {node.number} has {len(found)} documents; these differ: {sorted(set(found) ^ set(self.wanted))}"
        if (fetched := metric(node, FETCHED) - before) >= ROWS:
            self.journal.seen("large values apart", f"node {node.number} has fetched {fetched:.0f} values while it read {ROWS} rows")

    def check_size(self) -> None:
        """The size is an estimate. It proves a removal only if it has counted the old values before."""
        stored = self.database.value("SELECT pg_total_relation_size('documents')")
        self.stored_bytes_max = max(self.stored_bytes_max, stored)
        if self.stored_bytes_max > 4 * LIVE_BYTES and stored < self.written_bytes * 2 / 3:
            self.journal.seen("large values removed", f"{self.written_bytes:,} bytes were written, and {stored:,} are stored")

    def _write(self, first: int) -> None:
        chance, body = random.Random(self.turn), body_of(self.turn)
        number, statement = chance.randrange(ROWS), chance.choice([REPLACE, REPLACE, MOVE, TOUCH])
        with self.database.connect(first) as session:
            session.execute(statement, {"turn": self.turn, "number": number, "body": body})
        self.wanted[number] = (number, self.turn, hashlib.md5(body).hexdigest() if statement == REPLACE else self.wanted[number][2])
        self.written_bytes += BODY_BYTES * (statement != TOUCH)
        self.turn += 1
