"""Random schedules: the transactions of two or three sessions, interleaved."""

import random
import re
from dataclasses import dataclass, field

from . import statements as sql
from .schema import REGIONS, TABLES, Schema

SESSIONS = "abc"
# So many consecutive seeds have the same schema, because tables cost more than a schedule.
SEEDS_PER_SCHEMA = 10
BEGIN_SNAPSHOT = "BEGIN ISOLATION LEVEL REPEATABLE READ"


@dataclass(frozen=True)
class Step:
    """One statement. Its number identifies it, so the judge can add a check to its text."""

    number: int
    session: str
    sql: str = field(compare=False)

    def begins(self) -> bool:
        return self.sql.startswith("BEGIN")

    def ends(self) -> bool:
        return self.sql in ("COMMIT", "ROLLBACK")

    def is_ddl(self) -> bool:
        return self.sql.startswith(("ALTER", "CREATE", "COMMENT", "TRUNCATE"))


@dataclass(frozen=True)
class Schedule:
    schema: Schema
    # Either all transactions are SERIALIZABLE, or none is.
    is_serializable: bool
    steps: list[Step]

    def transactions(self) -> list[list[Step]]:
        """The blocks, and the statements outside of them, in the order of their first steps."""
        found: list[list[Step]] = []
        blocks: dict[str, list[Step]] = {}
        for step in self.steps:
            if step.session not in blocks:
                found.append(blocks.setdefault(step.session, []))
            blocks[step.session].append(step)
            if step.ends() or not blocks[step.session][0].begins():
                del blocks[step.session]
        return found

    def index_queries(self) -> list[str]:
        indexed = {found[1] for step in self.steps if (found := re.match(r"CREATE INDEX \w+ ON (\w+)", step.sql))}
        return self.schema.index_queries() + [f"SELECT id, v FROM {table} WHERE v > -1000" for table in sorted(indexed)]


def schedule(seed: int) -> Schedule:
    schema = Schema.draw(random.Random(f"schema {seed // SEEDS_PER_SCHEMA}"))
    return Generator(random.Random(seed), schema).schedule()


class Generator:
    """Draws one schedule. Its sessions keep to a few kinds of statements and mostly to one table, so that they meet."""

    def __init__(self, rng: random.Random, schema: Schema) -> None:
        self.rng, self.schema = rng, schema
        self.is_serializable = rng.random() < 0.15
        self.has_migration = rng.random() < 0.3
        # The share of the blocks that run at REPEATABLE READ.
        self.snapshots = 0.0 if self.is_serializable else rng.choice([0, 0.7, 1] if self.has_migration else [0, 0, 0, 0.5, 1])
        self.main, self.other = rng.sample(TABLES, 2)
        topics = sql.topics(schema, self.is_serializable)
        self.topics = rng.sample(sorted(topics), rng.choice([1, 1, 2]))
        if self.has_migration:
            self.topics[0] = "writes"
        self.statements = [statement for topic in self.topics for statement in topics[topic]]

    def schedule(self) -> Schedule:
        rng = self.rng
        sessions = SESSIONS[: rng.choice([2, 3])]
        left = {name: self.transaction(name) + self.transaction(name) for name in sessions}
        left["a"] = self.migration() if self.has_migration else self.block(self.draw("a", rng.randint(2, 3))) + self.transaction("a")
        # Applications tend to use their tables in one order, and rely on having no deadlock then.
        if self.has_migration and rng.random() < 0.3:
            left = {name: in_order(statements) for name, statements in left.items()}
        # The first session hurries, and lingers before one step: mostly at the end of its block, so that the others meet
        # its locks, or else when it has only its snapshot.
        end = next(at for at, statement in enumerate(left["a"]) if statement in ("COMMIT", "ROLLBACK"))
        is_early = rng.random() < (0.7 if left["a"][0] == BEGIN_SNAPSHOT else 0.1)
        lingers_at = len(left["a"]) - (2 if is_early else end)
        steps: list[Step] = []
        while names := [name for name in sessions if left[name]]:
            [name] = rng.choices(names, [1 if name != "a" else 0.15 if len(left["a"]) == lingers_at else 5 for name in names])
            steps.append(Step(len(steps), name, self.fill(left[name].pop(0), 100 + len(steps))))
        return Schedule(self.schema, self.is_serializable, steps)

    def fill(self, statement: str, n: int) -> str:
        rng = self.rng
        table, other = (self.main, self.other) if rng.random() < (0.7 if self.has_migration else 0.9) else (self.other, self.main)
        key, unique = rng.choice([1, 1, 1, 1, 2, 3]), self.schema.unique_columns()
        return statement.format(
            t=table, other=other, main=self.main, beside=self.other, n=n, id=key, id2=rng.randint(1, 3),
            u=key if "u" in unique else n, row=f"{rng.choice(unique)} = {key}", region=rng.choice(REGIONS),
            strength=rng.choice(["UPDATE", "NO KEY UPDATE", "SHARE", "KEY SHARE"]),
            mode=rng.choice(["ROW EXCLUSIVE", "SHARE", "EXCLUSIVE", "ACCESS EXCLUSIVE"]))

    def draw(self, session: str, count: int) -> list[str]:
        has_sweeps = session == "b" and "merges" in self.topics
        has_parents = session == "b" and "families" in self.topics
        return self.rng.choices(self.statements + has_sweeps * 5 * sql.SWEEPS + has_parents * 4 * [sql.MANY_PARENTS], k=count)

    def ddl(self) -> list[str]:
        # PostgreSQL has no right answer for a snapshot that is older than a rewrite, so few of those schedules have one.
        rewrites = sql.REWRITES if not self.snapshots or self.rng.random() < 0.2 else []
        if "INCLUDE" in self.schema.index and self.schema.references.startswith("large (u)"):
            # PostgreSQL cannot rebuild the index of a foreign key for a column that it only includes.
            rewrites = [text for text in rewrites if " TYPE " not in text]
        return sql.DDL + rewrites + (2 * [sql.NEW_PARTITION, *sql.PARTITION_DDL] if self.schema.is_partitioned else [])

    def transaction(self, session: str) -> list[str]:
        if self.rng.random() < 0.45:
            return [self.rng.choice(self.ddl())] if self.has_migration and self.rng.random() < 0.1 else self.draw(session, 1)
        return self.block(self.draw(session, self.rng.randint(2, 3)))

    def migration(self) -> list[str]:
        rng = self.rng
        builds = [sql.CREATE_INDEX] + ([] if self.snapshots else sql.REWRITES[:1])
        first = rng.choice([build.replace("{t}", "large") for build in builds] + 3 * [sql.ADD_COLUMN])
        # PostgreSQL alters no table for which a deferred check is pending.
        writes = [] if "DEFERRED" in self.schema.references else sql.WRITES
        body = [first, *rng.choices(4 * self.ddl() + 12 * [sql.ADD_COLUMN] + writes, k=rng.randint(1, 2))]
        return self.block(rng.sample(body, len(body)))

    def block(self, body: list[str]) -> list[str]:
        rng = self.rng
        is_snapshot = rng.random() < self.snapshots
        if rng.random() < 0.15:
            body[1:2] = ["SAVEPOINT s", body[1], "ROLLBACK TO s"]
        if rng.random() < (0.7 if is_snapshot and self.has_migration else 0.15):
            before, after = rng.choice(sql.CURSORS + (2 * [sql.SAME_SNAPSHOT] if is_snapshot else []))
            if self.schema.is_partitioned:
                # It does not follow a row to another partition.
                after = [statement for statement in after if "CURRENT OF" not in statement]
            body = [*before, *(beside_cursor(statement) for statement in body), *after]
        elif is_snapshot and rng.random() < 0.5:
            body.insert(0, rng.choice(sql.QUERIES))
        begin = BEGIN_SNAPSHOT if is_snapshot else rng.choice(["BEGIN", "BEGIN ISOLATION LEVEL SERIALIZABLE"][: 1 + self.is_serializable])
        return [begin, *body, "COMMIT" if rng.random() < 0.85 else "ROLLBACK"]


def beside_cursor(statement: str) -> str:
    """PostgreSQL alters no table on which the session has a cursor. So DDL gets the other one."""
    if not Step(0, "", statement).is_ddl():
        return statement
    return re.sub(r"\{t}|large|small", "{beside}", sql.ADD_COLUMN if "REFERENCES" in statement else statement)


def in_order(statements: list[str]) -> list[str]:
    """The statement after each BEGIN uses one table, and all others use the other one."""
    return [statement.replace("{t}", "{main}" if before.startswith("BEGIN") else "{beside}")
            for before, statement in zip(["", *statements], statements)]
