"""A role with limits, which works against them at one node after the other."""

import itertools
import random
import secrets
import time
from typing import Any

import psycopg

from streams.database import Database

from .journal import Journal

WRITE_RATE, ROW_BYTES, ROWS = 64_000, 32_000, 6
LIMITS = {"write_rate_limit": WRITE_RATE, "memory_limit": 4 << 20, "temp_disk_limit": 2 << 20, "cpu_share_limit": 20}
WRITE = "INSERT INTO uploads VALUES (%s, %s) ON CONFLICT (id) DO UPDATE SET content = excluded.content"
# It needs 12 MB, in memory or in temporary files.
SORT = "SELECT repeat(md5(i::text), 125) FROM generate_series(1, 3000) i ORDER BY 1 OFFSET 2999"
WAITS = "SELECT coalesce(sum(waits), 0) FROM holdfast_limits WHERE name = 'write_rate_limit' AND node_id = %s"


class LimitedRole:
    def __init__(self, database: Database, journal: Journal) -> None:
        self.journal, self.nodes = journal, itertools.cycle(database.servers)
        self.password = secrets.token_hex()
        database.run(f"""
            CREATE ROLE limited LOGIN PASSWORD '{self.password}';
            CREATE TABLE uploads (id int PRIMARY KEY, content bytea NOT NULL); GRANT ALL ON uploads TO limited""")
        for name, value in LIMITS.items():
            database.run(f"ALTER ROLE limited SET {name} = {value}")

    def step(self) -> None:
        node = next(self.nodes)
        with psycopg.connect(node.url(user="limited", password=self.password, connect_timeout=10), autocommit=True) as session:
            waits_before, begun = count_waits(session, node.id), time.monotonic()
            for row in range(ROWS):
                session.execute(WRITE, [row, random.randbytes(ROW_BYTES)])
            seconds, waits = time.monotonic() - begun, count_waits(session, node.id) - waits_before
            check_write_rate(seconds)
            try:
                session.execute(SORT)
            except psycopg.errors.ConfigurationLimitExceeded as error:
                refusal = error.diag.message_primary
            else:
                raise AssertionError(f"node {node.number} has sorted more than the role's memory and temporary files can hold")
        # On a slow machine the writes keep the rate by themselves, which proves nothing.
        if waits > 0:
            self.journal.seen("limits", f"at node {node.number}, {ROWS * ROW_BYTES:,} bytes took {seconds:.1f} s and {waits} waits; {refusal}")


def count_waits(session: psycopg.Connection[Any], node_id: int) -> int:
    [(waits,)] = session.execute(WAITS, [node_id]).fetchall()
    return int(waits)


def check_write_rate(seconds: float) -> None:
    """The last write is paid for afterwards. One more is allowed for what the role has saved."""
    least = (ROWS - 2) * ROW_BYTES / WRITE_RATE
    assert seconds >= least, f"the limited role has written {ROWS * ROW_BYTES} bytes in {seconds:.2f} s, and needs {least:.2f} s"
