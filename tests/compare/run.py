"""Sends random transactions to two servers, and compares what they say."""

import random
import re
import time
from collections import Counter
from collections.abc import Callable, Sequence

from . import routines
from .answers import Answer, ask, connect, same
from .calls import SET_UP, Calls
from .changes import Changes
from .known import reason
from .reduce import Reduction
from .tables import TABLES, set_up

# The share of transactions that run loops, functions and triggers.
ROUTINES = 0.05
# With stripes, a transaction runs so often: over stored rows, while it fills the stripes, and over these.
STRIPE_RUNS = 3


class Servers:
    """Holdfast and PostgreSQL, with the same tables."""

    def __init__(self, holdfast: str, postgres: str, seed: int, has_stripes: bool = False) -> None:
        self.urls, self.seed = (holdfast, postgres), seed
        self.has_stripes = has_stripes
        self.connections = [connect(url) for url in self.urls]
        for statement in [*set_up(seed), *SET_UP, *routines.SET_UP]:
            ours, theirs = self.ask(statement)
            assert not ours.code and not theirs.code, f"{statement}\n{ours}\n{theirs}"

    def ask(self, statement: object) -> list[Answer]:
        return [ask(connection, statement) for connection in self.connections]

    def reconnect(self) -> None:
        """Replaces connections that were lost."""
        for at, connection in enumerate(self.connections):
            if connection.closed:
                self.connections[at] = connect(self.urls[at])

    def difference(self, statements: Sequence[object]) -> tuple[int, Answer, Answer] | None:
        """Runs a transaction and rolls it back: the number of the first statement whose answers differ, and both
        answers. None if there is no such statement before the end, or before an error that both report."""
        if not self.has_stripes:
            return self.difference_of_one_run(statements)
        self.empty_stripes(random.Random(str(statements[-1])))
        return next(filter(None, (self.difference_of_one_run(statements) for _ in range(STRIPE_RUNS))), None)

    def empty_stripes(self, chance: random.Random) -> None:
        """Writes all rows of each table again, or some, or none. Only Holdfast needs that, because no value changes."""
        self.reconnect()
        for table in TABLES:
            rows = chance.choice(["true", f"id % 7 = {chance.randrange(7)}", "false"])
            self.connections[0].execute(f"UPDATE {table} SET id = id WHERE {rows}".encode())

    def difference_of_one_run(self, statements: Sequence[object]) -> tuple[int, Answer, Answer] | None:
        self.reconnect()
        self.ask("BEGIN")
        try:
            for number, statement in enumerate(statements):
                ours, theirs = self.ask(statement)
                if not same(ours, theirs):
                    return number, ours, theirs
                if ours.code:
                    break
            return None
        finally:
            self.ask("ROLLBACK")


def run(servers: Servers, seed: int, seconds: float, say: Callable[[str], object] = print, calls: float = 0.2) -> int:
    """Compares for so long, and prints what differs. The number of differences. `calls` is the share that counts calls."""
    begun, transactions = time.monotonic(), 0
    known: Counter[str] = Counter()
    found: dict[str, int] = {}
    while time.monotonic() - begun < seconds:
        transactions += 1
        chance = random.Random(f"{seed}/{transactions}")
        draw = chance.random()
        maker = Calls if draw < calls else routines.Routines if draw > 1 - ROUTINES else Changes
        statements = maker(chance).transaction()
        difference = servers.difference(statements)
        if not difference:
            continue
        number, ours, theirs = difference
        why = reason(statements[number], ours, theirs)
        if why:
            known[why] += 1
            continue
        reduction = Reduction(servers, statements[:number + 1], ours, theirs)
        reduction.run()
        # The same mistake is met again and again, under other aliases and with other constants.
        shape = re.sub(r"\d+", "", ";".join(map(str, reduction.statements)))
        if shape in found:
            say(f"\n-- Transaction {transactions}: like transaction {found[shape]}")
            continue
        found[shape] = transactions
        say(f"\n-- Seed {seed}, transaction {transactions}:\n{reduction}")
    say("")
    for why, count in known.most_common():
        say(f"-- Not reported, {count} times: {why}")
    say(f"-- Seed {seed}: {transactions} transactions, {len(found)} differences")
    return len(found)
