"""The tables and the transaction of TPC-B, with accounts that are wide and cannot be compressed."""

import os
import re
import struct
import subprocess
from collections.abc import Iterator

from harness import Broken, Node, pipe

BRANCHES = 100
TELLERS = 10 * BRANCHES
# The random bytes repeat after this many, which is far more than a node compresses together.
BUFFER_BYTES = 8 << 20
# A row of binary COPY up to its filler: the number of fields, and the length and the value of each.
ROW_HEAD = struct.Struct("!h iq ii iq i")

SCHEMA = f"""
CREATE TABLE branches (bid int PRIMARY KEY, balance bigint NOT NULL);
CREATE TABLE tellers (tid int PRIMARY KEY, balance bigint NOT NULL);
CREATE TABLE history (aid bigint, tid int, bid int, delta int, at timestamptz);
CREATE TABLE accounts (aid bigint PRIMARY KEY, bid int, balance bigint NOT NULL, filler bytea);
INSERT INTO branches SELECT generate_series(1, {BRANCHES}), 0;
INSERT INTO tellers SELECT generate_series(1, {TELLERS}), 0
"""

TRANSACTION = rf"""
\set aid random(1, :accounts)
\set bid random(1, {BRANCHES})
\set tid random(1, {TELLERS})
\set delta random(-5000, 5000)
BEGIN;
UPDATE accounts SET balance = balance + :delta WHERE aid = :aid;
SELECT balance FROM accounts WHERE aid = :aid;
UPDATE tellers SET balance = balance + :delta WHERE tid = :tid;
UPDATE branches SET balance = balance + :delta WHERE bid = :bid;
INSERT INTO history VALUES (:aid, :tid, :bid, :delta, now());
END;
"""


def load(node: Node, accounts: int, row_bytes: int) -> None:
    """Creates the tables, and fills `accounts` with one COPY."""
    node.sql(SCHEMA)
    with node.connect() as session:
        # Otherwise libpq keeps in memory what the node has not read yet.
        session.pgconn.nonblocking = 0
        with session.cursor().copy("COPY accounts FROM STDIN (FORMAT binary)") as copy:
            copy.write(b"PGCOPY\n\xff\r\n\0" + bytes(8))
            for rows in _rows(accounts, row_bytes):
                copy.write(rows)
            copy.write(b"\xff\xff")


def _rows(accounts: int, row_bytes: int) -> Iterator[memoryview]:
    """Writes only the keys into one buffer of random bytes, so that the rows cost almost no CPU time."""
    at_once = max(1, BUFFER_BYTES // row_bytes)
    buffer = bytearray(os.urandom(at_once * row_bytes))
    for first in range(1, accounts + 1, at_once):
        ids = range(first, min(first + at_once, accounts + 1))
        for at, aid in enumerate(ids):
            ROW_HEAD.pack_into(buffer, at * row_bytes, 4, 8, aid, 4, aid % BRANCHES + 1, 8, 0, row_bytes - ROW_HEAD.size)
        yield memoryview(buffer)[: len(ids) * row_bytes]


class Transfers:
    """A running pgbench."""

    def __init__(self, node: Node, accounts: int, clients: int, seconds: int) -> None:
        options = ["-n", "-Mprepared", "-f-", f"-Daccounts={accounts}", f"-c{clients}", f"-T{seconds}"]
        self._process = subprocess.Popen(["pgbench", *options, node.url()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        with pipe(self._process.stdin) as script:
            script.write(TRANSACTION)

    def acknowledged(self, may_fail: bool = False) -> int:
        """Waits for its end. Returns the number of commits."""
        with self._process:
            output = pipe(self._process.stdout).read()
        count = re.search(r"actually processed: (\d+)", output)
        has_failed = self._process.returncode or "failed transactions: 0 " not in output
        if not count or (has_failed and not may_fail):
            raise Broken(f"pgbench has failed: {output}")
        return int(count[1])


def commits(node: Node) -> int:
    return node.sql("SELECT count(*) FROM history")[0][0]


def verify(node: Node, accounts: int, acknowledged: int) -> None:
    """Checks that no account and no commit is lost, and that no commit is torn."""
    [(count, total)] = node.sql("SELECT count(*), sum(balance) FROM accounts")
    [sums] = node.sql("SELECT (SELECT sum(balance) FROM tellers), (SELECT sum(balance) FROM branches), sum(delta) FROM history")
    if count != accounts or commits(node) < acknowledged or set(sums) != {total}:
        raise Broken(f"{count} of {accounts} accounts, {commits(node)} of {acknowledged} commits, sums {total} and {sums}")
