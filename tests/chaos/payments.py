"""Payments that are repeated after any error and must apply exactly once, and the settling of each 40003."""

import dataclasses
import itertools
import random
import re
import threading
import time
from collections import Counter
from collections.abc import Collection, Iterable
from concurrent.futures import ThreadPoolExecutor

import psycopg

from harness import Node

from .load import Load, Session, code_of
from .nodes import connect
from .verdict import some

COMMITTED, NOT_COMMITTED = "committed", "not committed"
# What the errors of holdfast_once say about a key.
REFUSALS = {"23H01": COMMITTED, "55H01": NOT_COMMITTED}
# Two clients at different nodes make the same payments, so that they race for each key.
PAIRS = 2
PURSES = 8
# Seconds between two transactions of a client.
PAUSE = 0.05
# Fewer payments prove nothing.
ENOUGH = 10

TABLES = f"""
CREATE TABLE purses (id int PRIMARY KEY, balance int NOT NULL DEFAULT 0);
CREATE TABLE payments (attempt int PRIMARY KEY, key text NOT NULL);
INSERT INTO purses SELECT i FROM generate_series(0, {PURSES - 1}) i;
ALTER TABLE purses SPLIT AT VALUES ({PURSES // 2})
"""
OUTCOME, STATUS = "SELECT holdfast_outcome(%s)", "SELECT holdfast_commit_status(%s)"


@dataclasses.dataclass
class Doubt:
    """A transaction that has got 40003, and all that holdfast_commit_status has said of it."""

    # Its client and number in `history`, or its attempt in `payments`.
    row: tuple[int, ...]
    error: str
    answers: set[str] = dataclasses.field(default_factory=set)

    def handle(self) -> str:
        found = re.search(r"Handle: ([0-9a-f]+)", self.error)
        return found[1] if found else ""


def of_payments(told: dict[str, set[str]], applied: Iterable[str], balance: int) -> list[str]:
    """`told`: what clients have heard of each key. `applied`: the key of each row of `payments`."""
    counts = Counter(applied)
    wrong = [(key, sorted(answers), counts[key]) for key, answers in told.items()
             if answers != {COMMITTED if counts[key] else NOT_COMMITTED}]
    return (some("payments were applied several times (key, times)", [item for item in counts.items() if item[1] > 1])
            + some("payments differ from what clients were told (key, answers, times applied)", wrong)
            + [f"the purses have {balance} after {counts.total()} payments"] * (balance != counts.total()))


def of_doubts(doubts: Iterable[Doubt], rows: Collection[tuple[int, ...]]) -> list[str]:
    """Each 40003 is settled, always with the same answer, and the rows agree with it."""
    wrong = [(doubt.row, sorted(doubt.answers), doubt.row in rows) for doubt in doubts
             if doubt.answers != {COMMITTED if doubt.row in rows else NOT_COMMITTED}]
    return some("unknown commits were not settled, or wrongly (row, answers, whether it is there)", wrong)


class Payments:
    """The clients, which join those of `load`, and what they were told."""

    def __init__(self, load: Load, seed: int) -> None:
        self.load, self.seed = load, seed
        self.lock = threading.Lock()
        self.attempts = itertools.count()
        self.told: dict[str, set[str]] = {}
        self.doubts: list[Doubt] = []
        self.refusals = 0
        self.is_active = False

    def create(self) -> None:
        """Does nothing if the binary has no idempotency keys."""
        with connect(self.load.cluster.nodes[0], autocommit=True) as c:
            self.is_active = bool(c.execute("SELECT 1 FROM pg_proc WHERE proname = 'holdfast_once'").fetchall())
            if self.is_active:
                for statement in TABLES.split(";"):
                    c.execute(statement)
                self.load.clients += [Payer(self, number) for number in range(2 * PAIRS)]

    def finish(self) -> list[str]:
        """After the load: asks about each key without an answer and about each 40003, also those of the transfers. Returns findings."""
        if not self.is_active:
            return []
        nodes = self.load.cluster.nodes
        self.doubts += [Doubt((a.client, a.n), a.text) for a in self.load.attempts if a.code == "40003"]
        questions = [(OUTCOME, key, answers) for key, answers in self.told.items() if not answers]
        questions += [(STATUS, doubt.handle(), doubt.answers) for doubt in self.doubts]
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda node, question: ask(node, *question), itertools.cycle(nodes), questions))
        try:
            with connect(nodes[0]) as c:
                payments = c.execute("SELECT attempt, key FROM payments").fetchall()
                rows = {*c.execute("SELECT client, n FROM history"), *((attempt,) for attempt, _ in payments)}
                [(balance,)] = c.execute("SELECT sum(balance) FROM purses").fetchall()
        except psycopg.Error as e:
            return [f"the payments cannot be read at the end: {e}"]
        return of_payments(self.told, (key for _, key in payments), balance) + of_doubts(self.doubts, rows)

    def count(self, answer: str) -> int:
        return sum(answer in answers for answers in self.told.values())

    def proves_enough(self) -> bool:
        return not self.is_active or self.count(COMMITTED) >= ENOUGH

    def summary(self) -> str:
        found = Counter(answer for doubt in self.doubts for answer in doubt.answers)
        return (f"{self.count(COMMITTED)} payments committed, {self.count(NOT_COMMITTED)} closed, {self.refusals} repetitions refused; "
                f"{len(self.doubts)} times 40003: {found[COMMITTED]} committed, {found[NOT_COMMITTED]} not")


def ask(node: Node, query: str, argument: str, answers: set[str]) -> None:
    """The cluster is whole, so an error counts as the answer."""
    try:
        with connect(node, autocommit=True) as c:
            answers.add(c.execute(query, (argument,)).fetchall()[0][0])
    except psycopg.Error as e:
        answers.add(f"error {code_of(e)}")


class Payer(Session):
    """Makes one payment after the other. After any error it sends the same payment again, to a random node."""

    def __init__(self, payments: Payments, number: int) -> None:
        nodes = payments.load.cluster.nodes
        super().__init__(payments.load, f"payer {number}", nodes[number % len(nodes)])
        self.payments, self.pair, self.chance = payments, number // 2, random.Random(f"{payments.seed}/payments/{number}")
        # The node of the other client may stand still.
        self.options = "-c lock_timeout=10s"
        # Its last 40003, until it has asked about it.
        self.doubt: Doubt | None = None

    def work(self) -> None:
        numbers = (f"payment {self.pair}.{n}" for n in itertools.count())
        key = next(numbers)
        while not self.load.stop.wait(PAUSE):
            if not (self.connection or self.connect()):
                self.move()
                continue
            with self.payments.lock:
                told = self.payments.told.setdefault(key, set())
            if answer := self.step(key):
                told.add(answer)
                key = next(numbers)
        self.close()

    def step(self, key: str) -> str | None:
        """Returns the outcome of the payment, if it has learned it."""
        try:
            if doubt := self.doubt:
                # At once, while its commands may still arrive. The end of the run asks again.
                self.doubt = None
                doubt.answers.add(self.execute("holdfast_commit_status", STATUS, doubt.handle()).fetchall()[0][0])
                return None
            if self.chance.random() < 0.1:
                return str(self.execute("holdfast_outcome", OUTCOME, key).fetchall()[0][0])
            self.pay(key)
            return COMMITTED
        except psycopg.Error as e:
            if answer := REFUSALS.get(code_of(e)):
                with self.payments.lock:
                    self.payments.refusals += 1
            self.move()
            return answer
        finally:
            self.busy = (None, None)

    def pay(self, key: str) -> None:
        attempt = next(self.payments.attempts)
        try:
            self.execute("BEGIN", "BEGIN")
            self.execute("holdfast_once", "SELECT holdfast_once(%s)", key)
            self.execute("a payment", "UPDATE purses SET balance = balance + 1 WHERE id = %s", self.chance.randrange(PURSES))
            self.execute("a payment", "INSERT INTO payments VALUES (%s, %s)", attempt, key)
            self.execute("COMMIT", "COMMIT")
        except psycopg.errors.StatementCompletionUnknown as e:
            self.doubt = Doubt((attempt,), str(e))
            self.payments.doubts.append(self.doubt)
            raise

    def execute(self, what: str, sql: str, *parameters: object) -> psycopg.Cursor[tuple[str]]:
        self.busy = (time.monotonic(), what)
        return self.connection.execute(sql, parameters or None)

    def move(self) -> None:
        self.close()
        self.node = self.chance.choice(self.load.cluster.nodes)
