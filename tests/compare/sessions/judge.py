"""Decides whether Holdfast has done with a schedule what PostgreSQL can do."""

import itertools
import re
from dataclasses import dataclass, replace

from . import orders
from .generate import BEGIN_SNAPSHOT, Schedule, Step
from .play import SETTINGS, History, Server, default_level
from .schema import FINAL_QUERIES, FUNCTION, TABLES

# How many other orders of one schedule PostgreSQL plays.
ORDERS_MAX = 8
# How often it plays the same order again.
REPEATS = 8
DEADLOCK = "not compared: PostgreSQL has a deadlock, whose victim is open"
REWRITE = re.compile(r"TRUNCATE|random\(\)| TYPE ")
STRONGEST = re.compile(r"FOR UPDATE|DELETE|SET (id|u|home) =")
# The classes of SQLSTATEs that no statement of a schedule may get: connections, resources, cancels and internal errors.
BROKEN = ("08", "53", "57", "58", "XX")


@dataclass
class Difference:
    schedule: Schedule
    holdfast: History
    postgres: History

    def __str__(self) -> str:
        """A schedule for tests/locks. The indented lines are comments there."""
        schema, steps = self.schedule.schema, self.schedule.steps
        lines = ["With transaction_replay.", *(f"setup: {sql}" for sql in [*schema.definitions(True), FUNCTION, *schema.rows()])]
        lines += [f"{name}: {SETTINGS}; {default_level(self.schedule)}" for name in sorted({step.session for step in steps})]
        for step in steps:
            lines.append(f"{step.session}: {step.sql}")
            ours, theirs = ("waits, then " * (step in it.waited) + ", ".join(it.answers.get(step, ["no answer"]))
                            for it in (self.holdfast, self.postgres))
            if ours != theirs or step in self.postgres.waited:
                lines += [f"    Holdfast:   {ours} {self.holdfast.messages.get(step, '')}".rstrip(), f"    PostgreSQL: {theirs}"]
        for query, ours, theirs in zip(FINAL_QUERIES, self.holdfast.data, self.postgres.data):
            if ours != theirs:
                lines += [f"a: {query}", f"    Holdfast:   {ours}", f"    PostgreSQL: {theirs}"]
        return "\n".join(lines + [f"    {text}" for text in self.holdfast.wrong_indexes])


@dataclass
class Servers:
    holdfast: Server
    postgres: Server

    def compare(self, schedule: Schedule) -> Difference | str:
        """The difference, or why there is none."""
        if schedule.is_serializable:
            return self.compare_with_serial_orders(schedule)
        theirs = self.postgres.play(schedule)
        if theirs.has_deadlock():
            return DEADLOCK
        schedule = replace(schedule, steps=theirs.sent)
        ours = self.holdfast.play(schedule)
        excuse = None if is_broken(schedule, ours) else self.excuse(schedule, ours, theirs)
        return excuse or Difference(schedule, ours, theirs)

    def compare_with_serial_orders(self, schedule: Schedule) -> Difference | str:
        """The two servers prevent anomalies by failing different transactions. So PostgreSQL runs those that have committed."""
        ours = self.holdfast.play(schedule)
        schedule = replace(schedule, steps=ours.sent + [step for step in schedule.steps if step not in ours.sent])
        if is_broken(schedule, ours) or (self.holdfast.is_holdfast and has_needless_conflict(schedule, ours)):
            return Difference(schedule, ours, self.postgres.play(schedule))
        serial = []
        for order in orders.serial_orders(schedule, ours):
            serial.append(theirs := self.postgres.play(replace(schedule, steps=order)))
            if ours.data == theirs.data and all(ours.answers[step] == theirs.answers[step] for step in order):
                return "the outcome of a serial order"
        return Difference(schedule, ours, serial[0])

    def excuse(self, schedule: Schedule, ours: History, theirs: History) -> str | None:
        """Why Holdfast's outcome is right. docs/contributing/comparing-sessions.md has the reason for each of these."""

        def is_outcome_of(order: list[Step]) -> bool:
            return agree(ours, self.postgres.play(replace(schedule, steps=order)))

        if agree(ours, theirs):
            return "the same outcome"
        if any("moved to another partition" in message for message in theirs.messages.values()):
            return "not compared: PostgreSQL cannot follow a row into another partition"
        if has_snapshot_before_rewrite(schedule, theirs):
            return "not compared: PostgreSQL's rewrites ignore snapshots"
        if any(ours.error(step) == "40001" and not theirs.error(step) for step in schedule.steps):
            if agree(ours, self.play_without_double_keys(schedule, ours)):
                return "40001 where PostgreSQL's snapshot has a key twice"
        stale = waits_at_later_versions(schedule, theirs)
        if any(ours.error(step) == "55P03" and "NOWAIT" in step.sql and not orders.has_met_table_lock(theirs, step) for step in stale):
            return "not compared: PostgreSQL's FOR KEY SHARE waits in spite of NOWAIT"
        stale = [step for step in stale if theirs.answers[step][-1] == "SELECT 1"]
        if stale and agree(ours, self.play_with_rereads(schedule, stale)):
            return "the newest version where PostgreSQL's FOR KEY SHARE returns an older one"
        if ours.has_deadlock() and schedule.schema.references and self.play_with_locks_in_advance(schedule).has_deadlock():
            return "a deadlock that PostgreSQL has too if it locks the parent first"
        # Holdfast must not cause a deadlock by choosing another order.
        if not ours.has_deadlock():
            if any(map(is_outcome_of, orders.orders_of_passing_updates(ours))):
                return "the outcome of an update that has passed FOR KEY SHARE"
            for overtaken in [[], *orders.overtaken_steps(ours)]:
                if any(map(is_outcome_of, itertools.islice(orders.other_orders(ours, overtaken), ORDERS_MAX))):
                    return "the outcome of writers before a build" if overtaken else "the outcome of another order"
            if any(map(is_outcome_of, orders.orders_of_passing_queries(ours, theirs))):
                return "the outcome of a query before a migration"
        # If one step lets two waiting sessions go on, they race.
        if any(ours.answers[step] != theirs.answers.get(step) for step in racing_tries(ours)):
            return "not compared: a lock is tried while another statement runs"
        for _ in range(REPEATS if len(theirs.waited) > 1 else 0):
            again = self.postgres.play(schedule)
            if again.has_deadlock():
                return DEADLOCK
            if agree(ours, again):
                return "the outcome of another run"
        return None

    def play_without_double_keys(self, schedule: Schedule, ours: History) -> History:
        """Plays on PostgreSQL, where a write that has failed on Holdfast gets 40001 if it then sees a unique key twice (SI3)."""
        doubles = " OR ".join(f"(SELECT count({key}) > count(DISTINCT {key}) FROM {table})"
                              for table in TABLES for key in schedule.schema.unique_columns())
        check = f"DO $$ BEGIN IF {doubles} THEN RAISE serialization_failure; END IF; END $$"
        return self.postgres.play(replace(schedule, steps=[
            replace(step, sql=f"{step.sql}; {check}") if ours.error(step) == "40001" else step for step in schedule.steps]))

    def play_with_locks_in_advance(self, schedule: Schedule) -> History:
        """Plays on PostgreSQL, where an insert of a child locks the parent's table whether or not it refers to a row (K15)."""
        locking = "LOCK small IN ROW EXCLUSIVE MODE; LOCK large IN ROW SHARE MODE"
        return self.postgres.play(replace(schedule, steps=[
            replace(step, sql=f"{locking}; {step.sql}") if step.sql.startswith("INSERT INTO small") else step for step in schedule.steps]))

    def play_with_rereads(self, schedule: Schedule, queries: list[Step]) -> History:
        """Plays on PostgreSQL, where each of these queries answers only when it runs a second time."""
        history = self.postgres.play(replace(schedule, steps=[
            replace(step, sql=f"DO $$ BEGIN PERFORM FROM ({step.sql}) first; END $$; {step.sql}") if step in queries else step
            for step in schedule.steps]))
        history.answers.update({step: [line for line in history.answers[step] if line != "DO"] for step in queries if step in history.answers})
        return history


def racing_tries(history: History) -> list[Step]:
    """The steps with NOWAIT or SKIP LOCKED that have waited for a table, and gone on together with another session."""
    return [step for step in history.waited if re.search("NOWAIT|SKIP LOCKED", step.sql) and orders.has_met_table_lock(history, step)
            and any(history.sent_before_answer[other] == history.sent_before_answer[step] for other in history.waited - {step})]


def waits_at_later_versions(schedule: Schedule, theirs: History) -> list[Step]:
    """The queries FOR KEY SHARE that have waited for a block which may have updated a row, and then taken its strongest lock.

    PostgreSQL locks the old version without a wait, and then the later ones. There it ignores NOWAIT, and does not recheck.
    """

    def has_strengthened(block: list[Step], query: Step) -> bool:
        [table] = [table for table in TABLES if f" {table} " in query.sql]
        earlier = [step.sql for step in block
                   if theirs.sent.index(step) < theirs.sent.index(query) and f" {table} " in step.sql and not theirs.error(step)]
        updates = [at for at, sql in enumerate(earlier) if re.search(r"UPDATE( \w+)? SET", sql)]
        is_open = theirs.sent.index(block[-1]) > theirs.sent.index(query)
        return is_open and bool(updates) and any(STRONGEST.search(sql) for sql in earlier[updates[0] + 1 :])

    return [query for query in theirs.sent if "FOR KEY SHARE" in query.sql and query in theirs.waited
            and any(has_strengthened(block, query) for block in schedule.transactions() if block[0].session != query.session)]


def agree(ours: History, theirs: History) -> bool:
    def has_passed_a_migration(step: Step) -> bool:
        """docs/sql/schema-changes.md: a query on its own does not wait for an online statement, so it sees older rows."""
        is_query = step.sql.startswith(("SELECT v", "SELECT count")) and step in ours.outside_of_blocks and " FOR " not in step.sql
        return is_query and step in theirs.waited - ours.waited and ours.answers[step][-1].startswith("SELECT")

    # The wait is all that a lock is taken for.
    if any("pg_advisory_xact_lock" in step.sql for step in theirs.waited - ours.waited):
        return False
    if not all(orders.has_met_table_lock(ours, step) or orders.has_met_table_lock(theirs, step) for step in ours.waited ^ theirs.waited):
        return False
    return ours.data == theirs.data and all(
        ours.answers[step] == theirs.answers.get(step) or has_passed_a_migration(step) for step in ours.sent)


def is_broken(schedule: Schedule, ours: History) -> bool:
    """Whether something is wrong for which there is no excuse."""
    return bool(ours.wrong_indexes) or any(step not in ours.answers or ours.error(step).startswith(BROKEN) for step in schedule.steps)


def has_needless_conflict(schedule: Schedule, ours: History) -> bool:
    """Only a block may get 40001 or 40P01, and only if another session has run a step while it was open."""
    for steps in schedule.transactions():
        for step in (step for step in steps if ours.error(step).startswith("40")):
            others = [other for other in ours.sent[: ours.sent_before_answer[step]] if other.session != step.session]
            has_met_others = any(ours.sent_before_answer[other] > ours.sent.index(steps[0]) for other in others)
            if not (steps[0].begins() and has_met_others):
                return True
    return False


def has_snapshot_before_rewrite(schedule: Schedule, theirs: History) -> bool:
    """Whether a block at REPEATABLE READ was open while a table was rewritten or truncated, by itself or by another one."""
    rewrites = [step for step in schedule.steps if REWRITE.search(step.sql) and not theirs.error(step)]
    ends = {step: theirs.sent_before_answer[steps[-1]] for steps in schedule.transactions() for step in steps}
    return any(step.sql == BEGIN_SNAPSHOT and at < ends[rewrite] and theirs.sent.index(rewrite) < ends[step]
               for at, step in enumerate(theirs.sent) for rewrite in rewrites)
