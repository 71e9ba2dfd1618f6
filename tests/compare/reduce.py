"""Finds the smallest script that still shows a difference."""

import time
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from . import routines
from .answers import Answer, ask
from .calls import SET_UP
from .known import reason
from .pieces import Piece, shorten
from .tables import ROWS, TABLES, create_table

if TYPE_CHECKING:
    from .run import Servers

# Seconds for one difference.
PATIENCE = 30


class Reduction:
    """Statements of one transaction, the last of which is answered differently."""

    def __init__(self, servers: "Servers", statements: list[Piece], ours: Answer, theirs: Answer) -> None:
        self.servers, self.statements, self.ours, self.theirs = servers, statements, ours, theirs
        # Deletions of rows that do not matter.
        self.deletions: list[str] = []

    def run(self) -> None:
        self.end = time.monotonic() + PATIENCE
        for statement in self.statements[:-1]:
            without = [other for other in self.statements if other is not statement]
            if self.differs(without):
                self.statements = without
        for statement in reversed(self.statements):
            shorten(statement, lambda: self.differs(self.statements), self.end)
        for table in TABLES:
            if not self.delete(f"DELETE FROM {table}"):
                for number in range(ROWS):
                    self.delete(f"DELETE FROM {table} WHERE id = {number}")

    def differs(self, statements: Sequence[object]) -> bool:
        """Whether the last of these statements is answered differently, and both still have the same error, or none."""
        difference = self.servers.difference(statements)
        if not difference:
            return False
        number, ours, theirs = difference
        if number != len(statements) - 1 or (ours.code, theirs.code) != (self.ours.code, self.theirs.code):
            return False
        if reason(statements[-1], ours, theirs):
            return False
        self.ours, self.theirs = ours, theirs
        return True

    def delete(self, deletion: str) -> bool:
        """Keeps the deletion if the difference stays."""
        kept = time.monotonic() < self.end and self.differs([*self.deletions, deletion, *self.statements])
        if kept:
            self.deletions.append(deletion)
        return kept

    def __str__(self) -> str:
        counts_calls = any("tick(" in str(statement) for statement in self.statements)
        set_up = [*SET_UP, "BEGIN"] if counts_calls else list(self.tables())
        if any("tally" in str(statement) for statement in self.statements):
            set_up = [*routines.SET_UP, "BEGIN"]
        script = "".join(f"{statement};\n" for statement in [*set_up, *self.statements])
        return f"{script}-- Holdfast:   {self.ours}\n-- PostgreSQL: {self.theirs}"

    def tables(self) -> Iterator[str]:
        """Statements that make the tables with the rows that are left, as far as they are named."""
        _, postgres = self.servers.connections
        with postgres.transaction(force_rollback=True):
            for deletion in self.deletions:
                postgres.execute(deletion)
            for table in TABLES:
                if any(table in str(statement) for statement in self.statements):
                    yield from create_table(table, self.servers.seed)
                    rows = [f"({', '.join(map(literal, row))})" for row in ask(postgres, f"SELECT * FROM {table}").rows]
                    if rows:
                        yield f"INSERT INTO {table} VALUES {', '.join(rows)}"


def literal(value: str | None) -> str:
    return "NULL" if value is None else "'" + value.replace("'", "''") + "'"
