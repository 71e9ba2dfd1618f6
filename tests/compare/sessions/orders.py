"""Other orders of a schedule's steps, whose outcomes on PostgreSQL are right for Holdfast too."""

import itertools
import re
from collections.abc import Iterator

from .generate import Schedule, Step
from .play import History

BUILD = re.compile(r"CREATE INDEX|ADD CONSTRAINT|random\(\)| TYPE ")
READING = re.compile(r"BEGIN|SAVEPOINT|DECLARE|FETCH|SELECT (v|count|set_config)")
COMMUTING = re.compile(r"BEGIN|SAVEPOINT|ROLLBACK TO|COMMENT|CREATE INDEX|ADD COLUMN|ADD CONSTRAINT")


def has_met_table_lock(history: History, step: Step) -> bool:
    """Whether DDL or LOCK TABLE was sent before the answer of this step. If not, it can have waited only for rows and keys."""
    return any(other.is_ddl() or other.sql.startswith("LOCK") for other in history.sent[: history.sent_before_answer.get(step)])


def other_orders(history: History, overtaken: list[Step]) -> Iterator[list[Step]]:
    """Orders in which steps that have waited are sent only when their answers came: first all of them, then fewer.

    The `overtaken` steps are all sent when the last of them was answered, after any step that was answered with it.
    """
    waited = [step for step in history.answers if step in history.waited and has_met_table_lock(history, step)]
    for count in range(len(waited), 0, -1):
        for late in itertools.combinations(waited, count):
            places = {step: 3 * at for at, step in enumerate(history.sent)}
            places.update({step: 3 * history.sent_before_answer[step] - 2 for step in late})
            places.update({step: 3 * history.sent_before_answer[overtaken[-1]] - 1 for step in overtaken})
            yield sorted(places, key=places.__getitem__)


def overtaken_steps(history: History) -> Iterator[list[Step]]:
    """docs/sql/schema-changes.md: during a build, writers go before a migration that has only added things so far.

    Its queries before the first DDL keep their places.
    """
    steps = (step for step in history.sent if step.session == "a")
    migration = list(itertools.dropwhile(lambda step: READING.match(step.sql), steps))
    for at, step in enumerate(migration):
        if at > 0 and BUILD.search(step.sql):
            yield migration[: at + 1]
        if not COMMUTING.search(step.sql):
            return


def orders_of_passing_queries(ours: History, theirs: History) -> Iterator[list[Step]]:
    """A query on its own passes an online migration also if its function writes. The migration then counts as begun after it."""
    for at, query in enumerate(ours.sent):
        if "noted(" in query.sql and query.sql.startswith("SELECT") and query in ours.outside_of_blocks:
            migration = [step for step in ours.sent[:at] if step.session == "a"]
            if query in theirs.waited - ours.waited and any(BUILD.search(step.sql) for step in migration):
                yield sorted(ours.sent[: at + 1], key=migration.__contains__) + ours.sent[at + 1 :]


def orders_of_passing_updates(history: History) -> Iterator[list[Step]]:
    """FOR KEY SHARE and an update on its own get a row at the same moment. The update may commit before the row is read."""
    for query, update in itertools.combinations((step for step in history.sent if step in history.waited), 2):
        are_compatible = query.sql.endswith("FOR KEY SHARE") and re.match(r"UPDATE \w+ SET v =", update.sql)
        if are_compatible and update in history.outside_of_blocks and history.sent_before_answer[query] == history.sent_before_answer[update]:
            order = [step for step in history.sent if step != query]
            order.insert(history.sent_before_answer[query] - 1, query)
            yield order


def serial_orders(schedule: Schedule, history: History) -> Iterator[list[Step]]:
    """The committed transactions one after the other, first in the order of their ends.

    A transaction that has begun after the end of another one stays behind it.
    """

    def orders(left: list[list[Step]]) -> Iterator[list[Step]]:
        if not left:
            yield []
        for first in left:
            if history.sent.index(first[0]) < history.sent_before_answer[left[0][-1]]:
                yield from (first + rest for rest in orders([other for other in left if other is not first]))

    # A statement on its own may fail with a duplicate key, for example. That error must be true at its place.
    committed = [[step for step in steps if not history.error(step).startswith("40")] for steps in schedule.transactions()
                 if history.answers[steps[-1]] == ["COMMIT"] or not steps[0].begins()]
    return orders(sorted(filter(None, committed), key=lambda steps: history.sent_before_answer[steps[-1]]))
