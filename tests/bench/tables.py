"""The tables, and how they are loaded."""

import base64
import dataclasses
import random
from collections.abc import Iterable, Iterator

import psycopg

from .servers import Failed, Server

# Bytes of rows in one transaction of a load.
CHUNK_BYTES = 8 << 20
TELLERS_OF_BRANCH = 10


@dataclasses.dataclass(frozen=True)
class Table:
    """Rows with the ids from 1 to `rows`. Each has a branch, a balance, and a filler of `width` bytes."""

    name: str
    rows: int
    width: int = 0
    branches: int = 1
    ranges: int = 1
    # Blanks, as pgbench has them, take no room in a compressed file.
    random_filler: bool = False

    def branch(self, key: int) -> int:
        return (key - 1) * self.branches // self.rows + 1

    def chunks(self) -> Iterator[bytes]:
        """The rows in the text format of COPY."""
        step, chance, blanks = CHUNK_BYTES // (self.width + 20), random.Random(0), b" " * self.width

        def filler() -> bytes:
            return base64.b64encode(chance.randbytes(self.width * 3 // 4)) if self.random_filler else blanks

        for first in range(1, self.rows + 1, step):
            keys = range(first, min(first + step, self.rows + 1))
            yield b"".join(b"%d\t%d\t%d\t%s\n" % (key, self.branch(key), key % 100, filler()) for key in keys)

    def create(self, server: Server) -> None:
        create(server, self.name, "id int PRIMARY KEY, branch int NOT NULL, balance int NOT NULL, filler text")

    def copy(self, session: psycopg.Connection, chunks: Iterable[bytes]) -> None:
        with session.cursor().copy(f"COPY {self.name} FROM STDIN".encode()) as copy:
            for chunk in chunks:
                copy.write(chunk)

    def prepare(self, server: Server) -> None:
        """Creates it with its ranges."""
        self.create(server)
        if keys := sorted({part * self.rows // self.ranges + 1 for part in range(1, self.ranges)}):
            server.split(self.name, keys)

    def load(self, server: Server) -> None:
        self.prepare(server)
        with psycopg.connect(server.admin(), autocommit=True) as session:
            for chunk in self.chunks():
                self.copy(session, [chunk])
        self.check_loaded(server)

    def check_loaded(self, server: Server) -> None:
        hundreds, rest = divmod(self.rows, 100)
        expect(f"count and sum of {self.name}", server.sql(f"SELECT count(*), sum(balance) FROM {self.name}"),
               [(self.rows, hundreds * sum(range(100)) + sum(range(rest + 1)))])


class History(Table):
    """TPC-B's log of transactions. It starts empty and has no key."""

    def load(self, server: Server) -> None:
        create(server, self.name, "teller int, branch int, id int, delta int, at timestamp")


def create(server: Server, name: str, columns: str) -> None:
    server.sql(f"CREATE TABLE {name} ({columns})")
    if server.has_app:
        server.sql(f"GRANT SELECT, INSERT, UPDATE ON {name} TO app")


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failed(f"{what}: {found!s:.300} instead of {wanted!s:.300}")


def load(server: Server, tables: Iterable[Table]) -> None:
    """Tables with several ranges come last: their splits would separate the tables before them from those after them."""
    for table in sorted(set(tables), key=lambda table: (table.ranges, table.name)):
        table.load(server)
