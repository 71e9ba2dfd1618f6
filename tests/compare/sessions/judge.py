"""Decides whether Holdfast has done with a schedule what PostgreSQL can do, and shrinks a schedule where it has not."""

import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass

from .generate import FINAL_QUERIES, SETTINGS, SETUP, Step
from .play import History, Server

# How many other orders of one schedule PostgreSQL plays.
ORDERS_MAX = 8
# How often it plays the same order again.
REPEATS = 8
BUILD = re.compile(r"CREATE INDEX|ADD CONSTRAINT|random\(\)| TYPE ")
COMMUTING = re.compile(r"BEGIN|SAVEPOINT|ROLLBACK TO|COMMENT|CREATE INDEX|ADD COLUMN|ADD CONSTRAINT")
DEADLOCK = "not compared: PostgreSQL has a deadlock, whose victim is open"


@dataclass
class Difference:
    holdfast: History
    postgres: History

    def __str__(self) -> str:
        """A schedule for tests/locks. The indented lines are comments there."""
        lines = ["With transaction_replay.", *(f"setup: {sql}" for sql in SETUP)]
        lines += [f"{name}: {SETTINGS}" for name in sorted({step.session for step in self.postgres.sent})]
        for step in self.postgres.sent:
            lines.append(f"{step.session}: {step.sql}")
            ours, theirs = ("waits, then " * (step in it.waited) + ", ".join(it.answers.get(step, ["no answer"]))
                            for it in (self.holdfast, self.postgres))
            if ours != theirs or step in self.postgres.waited:
                lines += [f"    Holdfast:   {ours}", f"    PostgreSQL: {theirs}"]
        for query, ours, theirs in zip(FINAL_QUERIES, self.holdfast.data, self.postgres.data):
            if ours != theirs:
                lines += [f"a: {query}", f"    Holdfast:   {ours}", f"    PostgreSQL: {theirs}"]
        return "\n".join(lines)


@dataclass
class Servers:
    holdfast: Server
    postgres: Server

    def compare(self, steps: list[Step]) -> Difference | str:
        """The difference, or why there is none."""
        theirs = self.postgres.play(steps)
        if theirs.has_deadlock():
            return DEADLOCK
        ours = self.holdfast.play(theirs.sent)
        if agree(ours, theirs):
            return "the same outcome"
        # Holdfast must not cause a deadlock by choosing another order.
        if not ours.has_deadlock() and len(ours.answers) == len(steps):
            for overtaken in [[], *overtaken_steps(ours)]:
                for order in itertools.islice(other_orders(ours, overtaken), ORDERS_MAX):
                    if agree(ours, self.postgres.play(order)):
                        return "the outcome of writers before a build" if overtaken else "the outcome of another order"
            if any(agree(ours, self.postgres.play(order)) for order in orders_of_failed_builds(ours)):
                return "the outcome of a failed build before open writers"
            if any(agree(ours, self.postgres.play(order)) for order in orders_of_passing_queries(ours, theirs)):
                return "the outcome of a query before a migration"
        # If one step lets two waiting sessions go on, they race.
        for _ in range(REPEATS if len(theirs.waited) > 1 else 0):
            again = self.postgres.play(theirs.sent)
            if again.has_deadlock():
                return DEADLOCK
            if agree(ours, again):
                return "the outcome of another run"
        return Difference(ours, theirs)

    def shrink(self, found: Difference) -> Difference:
        """Tries once to leave out each session, each block and each statement."""
        for part in list(parts(found.postgres.sent)):
            rest = [step for step in found.postgres.sent if step not in part]
            if 0 < len(rest) < len(found.postgres.sent) and isinstance(smaller := self.compare(rest), Difference):
                found = smaller
        return found


def agree(ours: History, theirs: History) -> bool:
    def has_passed_a_migration(step: Step) -> bool:
        """docs/sql/schema-changes.md: a query on its own does not wait for an online statement, so it sees older rows."""
        is_query = step.sql.startswith(("SELECT v", "SELECT count")) and step in ours.outside_of_blocks
        return is_query and step in theirs.waited - ours.waited and ours.answers.get(step, [""])[-1].startswith("SELECT")

    if any("pg_advisory_xact_lock" in step.sql for step in theirs.waited - ours.waited):
        # The wait is all that this function is called for.
        return False
    return ours.data == theirs.data and all(
        ours.answers.get(step) == theirs.answers.get(step) or has_passed_a_migration(step) for step in theirs.sent)


def other_orders(history: History, overtaken: list[Step]) -> Iterator[list[Step]]:
    """Orders in which steps that have waited are sent only when their answers came: first all of them, then fewer.

    The `overtaken` steps are all sent when the last of them was answered, after any step that was answered with it.
    """
    waited = [step for step in history.answers if step in history.waited]
    for count in range(len(waited), 0, -1):
        for late in itertools.combinations(waited, count):
            places = {step: 3 * at for at, step in enumerate(history.sent)}
            places.update({step: 3 * history.sent_before_answer[step] - 2 for step in late})
            places.update({step: 3 * history.sent_before_answer[overtaken[-1]] - 1 for step in overtaken})
            yield sorted(places, key=places.__getitem__)


def overtaken_steps(history: History) -> Iterator[list[Step]]:
    """docs/sql/schema-changes.md: during a build, writers go before a migration that has only added things so far."""
    migration = [step for step in history.sent if step.session == "a"]
    for at, step in enumerate(migration):
        if at > 1 and BUILD.search(step.sql):
            yield migration[: at + 1]
        if not COMMUTING.search(step.sql):
            return


def orders_of_failed_builds(history: History) -> Iterator[list[Step]]:
    """docs/sql/schema-changes.md: a build fails on a committed row at once. So open blocks count as begun after it."""
    for at, failed in enumerate(history.sent):
        if BUILD.search(failed.sql) and history.answers[failed][0].startswith("ERROR 23"):
            blocks: dict[str, list[Step]] = {}
            for step in history.sent[:at]:
                if step.sql in ("COMMIT", "ROLLBACK"):
                    blocks.pop(step.session, None)
                elif step.session != failed.session and (step.sql == "BEGIN" or step.session in blocks):
                    blocks.setdefault(step.session, []).append(step)
            begun = sorted(history.sent[: at + 1], key=lambda step: step in blocks.get(step.session, []))
            yield begun + history.sent[at + 1 :]


def orders_of_passing_queries(ours: History, theirs: History) -> Iterator[list[Step]]:
    """A query on its own passes an online migration also if its function writes. The migration then counts as begun after it."""
    for at, query in enumerate(ours.sent):
        if "noted(" in query.sql and query.sql.startswith("SELECT") and query in ours.outside_of_blocks:
            migration = [step for step in ours.sent[:at] if step.session == "a"]
            if query in theirs.waited - ours.waited and any(BUILD.search(step.sql) for step in migration):
                yield sorted(ours.sent[: at + 1], key=migration.__contains__) + ours.sent[at + 1 :]


def parts(steps: list[Step]) -> Iterator[list[Step]]:
    """What can be left out so that each block still ends, the largest first."""
    sessions = [[step for step in steps if step.session == name] for name in sorted({step.session for step in steps})]
    yield from sessions
    for own in sessions:
        begins = [at for at, step in enumerate(own) if step.sql == "BEGIN"]
        ends = [at for at, step in enumerate(own) if step.sql in ("COMMIT", "ROLLBACK")]
        yield from (own[begin : end + 1] for begin, end in zip(begins, ends))
    yield from ([step] for step in reversed(steps) if step.sql not in ("BEGIN", "COMMIT", "ROLLBACK"))
