"""Transfers between accounts, which go on while servers are killed. A lost, repeated or torn transaction shows in each later snapshot."""

import contextlib
import itertools
import os
import random
import time
from collections import Counter

import psycopg

from harness import eventually
from schema.load import load
from streams.database import is_passing, patiently

# How long the tests with faults go on making them.
SECONDS = float(os.environ.get("HOLDFAST_STREAM_SECONDS", "15"))
ACCOUNTS, OPENING_BALANCE = 100, 1000
TOTAL = ACCOUNTS * OPENING_BALANCE
TABLES = ("accounts", "history")
SCHEMA = """
    CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL);
    CREATE TABLE history (id bigint PRIMARY KEY, source int NOT NULL, target int NOT NULL, amount int NOT NULL)"""
# One statement, and so one snapshot.
BOOKS = """
    SELECT true, id::bigint, balance::bigint FROM accounts
    UNION ALL SELECT false, source, -sum(amount)::bigint FROM history GROUP BY source
    UNION ALL SELECT false, target, sum(amount)::bigint FROM history GROUP BY target"""


def check_books(database):
    """In one snapshot, the sum is right and the history explains each balance."""
    balances, explained = Counter(), Counter(dict.fromkeys(range(1, ACCOUNTS + 1), OPENING_BALANCE))
    for is_balance, account, amount in patiently(lambda: database.run(BOOKS)):
        (balances if is_balance else explained)[account] += amount
    assert balances.total() == TOTAL, f"the sum is {balances.total()}"
    wrong = {account: (balances[account], explained[account]) for account in {*balances, *explained} if balances[account] != explained[account]}
    assert not wrong, f"balances, and what the history says: {wrong}"


class Bank:
    """Creates and fills the tables. A transfer may also open an account, or close one that was opened so."""

    def __init__(self, database):
        self.database, self.ids = database, itertools.count(1)
        # Ids of the history.
        self.acknowledged = []
        self.failure = None
        database.run(f"{SCHEMA}; INSERT INTO accounts SELECT i, {OPENING_BALANCE} FROM generate_series(1, {ACCOUNTS}) i")

    @contextlib.contextmanager
    def load(self, clients=3, pause=0.02):
        """The clients begin at different servers, and pause so many seconds after each transfer. No acknowledged one may be lost."""
        tellers = [Teller(self, number) for number in range(clients)]

        def transact(client, _turn):
            try:
                patiently(tellers[client].transact)
            except Exception as error:
                self.failure = error
                raise
            time.sleep(pause)

        try:
            with load(clients, transact):
                yield
        finally:
            for teller in tellers:
                teller.close()
        self.check()

    def check(self):
        lost = set(self.acknowledged) - {row[0] for row in self.database.rows("history")}
        assert not lost, f"acknowledged transfers are lost: {sorted(lost)}"
        check_books(self.database)

    def await_transfers(self, count):
        """Waits for so many more. Returns the id of the last."""
        wanted = len(self.acknowledged) + count
        eventually(lambda: self.failure or len(self.acknowledged) >= wanted)
        if self.failure:
            raise self.failure
        return self.acknowledged[-1]

    def split(self, copy=None):
        """Splits both tables where they are written, or those of a copy."""
        database = copy or self.database
        database.split("accounts", random.randint(2, ACCOUNTS))
        database.split("history", next(self.ids) + 5)


class Teller:
    """One client."""

    def __init__(self, bank, number):
        self.bank, self.session, self.opened = bank, None, []
        self.servers, self.random = itertools.count(number), random.Random(number)

    def transact(self):
        """After a passing error, the next call begins another transfer."""
        self.session = self.session or self.bank.database.connect(next(self.servers))
        transfer_id = next(self.bank.ids)
        try:
            with self.session.transaction():
                source, target, amount = self.random.choices([self._move, self._open, self._close], [4, 1, 1])[0](transfer_id)
                self.session.execute("INSERT INTO history (id, source, target, amount) VALUES (%s, %s, %s, %s)",
                                     (transfer_id, source, target, amount))
        except psycopg.Error as error:
            if is_passing(error) and error.sqlstate != "40001":
                self.close()
            raise
        self.bank.acknowledged.append(transfer_id)

    def close(self):
        if self.session:
            self.session.close()
        self.session = None

    def _add(self, account, amount):
        assert self.session.execute("UPDATE accounts SET balance = balance + %s WHERE id = %s", (amount, account)).rowcount == 1

    def _move(self, _transfer_id):
        # The lower id first, so that there are no deadlocks.
        source, target = sorted(self.random.sample(range(1, ACCOUNTS + 1), 2))
        amount = self.random.choice([-1, 1]) * self.random.randint(1, 50)
        self._add(source, -amount)
        self._add(target, amount)
        return source, target, amount

    def _open(self, transfer_id):
        source, target, amount = self.random.randint(1, ACCOUNTS), ACCOUNTS + transfer_id, self.random.randint(1, 50)
        self._add(source, -amount)
        self.session.execute("INSERT INTO accounts (id, balance) VALUES (%s, %s)", (target, amount))
        self.opened.append(target)
        return source, target, amount

    def _close(self, transfer_id):
        source = self.opened.pop(0) if self.opened else 0
        # The transaction that opened it may have failed.
        closed = self.session.execute("DELETE FROM accounts WHERE id = %s RETURNING balance", (source,)).fetchone()
        if not closed:
            return self._move(transfer_id)
        target = self.random.randint(1, ACCOUNTS)
        self._add(target, closed[0])
        return source, target, closed[0]
