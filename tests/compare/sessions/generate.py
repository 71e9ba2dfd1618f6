"""Random schedules: the transactions of two or three sessions, interleaved.

Each statement has one right answer for a given order of the steps. So queries sort their rows, and a statement that can
wait for a row changes only one: PostgreSQL leaves open in which order it locks several.
"""

import random
import re
from dataclasses import dataclass

SESSIONS = "abc"
TABLES = ["large", "small"]
# With SETTINGS, the schema of `large` changes online, and that of `small` does not.
SETUP = [
    "CREATE TABLE large (id int PRIMARY KEY, v int NOT NULL DEFAULT 0)",
    "CREATE TABLE small (id int PRIMARY KEY, v int NOT NULL DEFAULT 0)",
    "CREATE TABLE calls (n bigint)",
    "INSERT INTO large SELECT n, n FROM generate_series(1, 30) n WHERE n NOT IN (3, 4)",
    "INSERT INTO small VALUES (1, 1), (2, 2)",
    "CREATE FUNCTION noted(n bigint) RETURNS bigint LANGUAGE plpgsql AS 'BEGIN INSERT INTO calls VALUES (n); RETURN n; END'",
]
TEARDOWN = "DROP TABLE IF EXISTS large, small, calls; DROP FUNCTION IF EXISTS noted"
# It has the same answer on PostgreSQL, which lacks these settings.
SETTINGS = ("SELECT count(set_config(name, wanted, false)) >= 0 FROM pg_settings JOIN (VALUES ('compatibility', 'postgresql-18'), "
            "('schema_change_online_rows', '10')) own (name, wanted) USING (name)")
FINAL_QUERIES = [f"SELECT string_agg(t::text, ' ' ORDER BY t::text) FROM {table} t" for table in ("large", "small", "calls")]

# {t} is a table, {id} one of a few keys, and {n} a number that no other statement of the schedule has.
QUERIES = ["SELECT v FROM {t} WHERE id = {id}", "SELECT count(*), sum(v) FROM {t}"]
WRITES = [
    "INSERT INTO {t} (id, v) VALUES ({n}, {n})",
    "INSERT INTO {t} (id) VALUES ({n})",
    "INSERT INTO {t} (id, v) VALUES ({id}, {n})",
    "INSERT INTO {t} (id, v) VALUES ({id}, {n}) ON CONFLICT (id) DO UPDATE SET v = {t}.v + 1 RETURNING v",
    "UPDATE {t} SET v = v + {n} WHERE id = {id} RETURNING v",
    "UPDATE {t} SET v = {n} WHERE id = {id} AND v < 100",
    "DELETE FROM {t} WHERE id = {id} RETURNING v",
    "SELECT 1 FROM (SELECT noted(v) FROM {t} WHERE id = {id}) unread",
]
LOCKS = [
    "SELECT v FROM {t} WHERE id = {id} FOR {strength}",
    "SELECT v FROM {t} WHERE id = {id} FOR {strength} NOWAIT",
    "SELECT id FROM {t} ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
    "LOCK TABLE {t} IN {mode} MODE",
    "SELECT 1 FROM (SELECT pg_advisory_xact_lock({id})) unread",
    "SELECT pg_try_advisory_xact_lock({id})",
    "SELECT n FROM generate_series(1, 4) n WHERE pg_try_advisory_xact_lock(n) LIMIT 1",
]
DDL = [
    "TRUNCATE {t}",
    "CREATE INDEX i{n} ON {t} (v)",
    "TRUNCATE small",
    "ALTER TABLE {t} ADD COLUMN c{n} int DEFAULT {n}",
    "ALTER TABLE {t} ADD COLUMN c{n} int DEFAULT floor(random())",
    "ALTER TABLE {t} ALTER v TYPE bigint USING v * 100",
    "ALTER TABLE {t} ALTER v SET DEFAULT {n}",
    "ALTER TABLE {t} ADD CONSTRAINT k{n} CHECK (v < 100)",
    "ALTER TABLE small ADD CONSTRAINT f{n} FOREIGN KEY (id) REFERENCES large",
    "COMMENT ON TABLE {t} IS '{n}'",
]
# Each migration has one of these. Most migrations of applications only add columns.
ADD_COLUMN = "ALTER TABLE {t} ADD COLUMN c{n} int"
BUILDS = ["CREATE INDEX i{n} ON large (v)", "ALTER TABLE large ADD COLUMN c{n} int DEFAULT floor(random())"]


@dataclass(frozen=True)
class Step:
    """One statement. `number` tells equal statements apart."""

    number: int
    session: str
    sql: str


def schedule(rng: random.Random) -> list[Step]:
    """In two of three schedules, the first session runs a migration."""
    sessions = SESSIONS[: rng.choice([2, 3])]
    left = {name: transaction(rng) + transaction(rng) for name in sessions}
    if rng.random() < 2 / 3:
        body = [rng.choice(BUILDS + 3 * [ADD_COLUMN]), *rng.choices(4 * DDL + 12 * [ADD_COLUMN] + WRITES, k=rng.randint(1, 2))]
        left["a"] = block(rng, rng.sample(body, len(body)))
    # Applications tend to use their tables in one order, and rely on having no deadlock then.
    if rng.random() < 0.5:
        order = rng.sample(TABLES, len(TABLES))
        left = {name: in_order(statements, order) for name, statements in left.items()}
    steps: list[Step] = []
    while names := [name for name in sessions if left[name]]:
        # The first session hurries to its last step and then lingers, so that the others meet its locks.
        [name] = rng.choices(names, [1 if name != "a" else 3 if len(left["a"]) > 1 else 0.15 for name in names])
        sql = left[name].pop(0).format(
            t=rng.choice(TABLES), id=rng.choice([1, 1, 1, 2, 3]), n=100 + len(steps),
            strength=rng.choice(["UPDATE", "NO KEY UPDATE", "SHARE", "KEY SHARE"]),
            mode=rng.choice(["ROW EXCLUSIVE", "SHARE", "EXCLUSIVE", "ACCESS EXCLUSIVE"]))
        steps.append(Step(len(steps), name, sql))
    return steps


def at_repeatable_read(steps: list[Step]) -> list[Step]:
    """The same schedule with its blocks at REPEATABLE READ, and without the two things that differ at that level.

    A snapshot keeps its catalog, so DDL is left out. A key that the snapshot has cannot be inserted again, so only the
    key 2 is deleted, and never inserted."""
    changed: list[Step] = []
    for step in steps:
        sql = re.sub(r"^(DELETE .* id =) \d", r"\1 2", step.sql).replace("VALUES (2,", "VALUES (3,")
        if not sql.startswith(("TRUNCATE", "CREATE", "ALTER", "COMMENT")):
            changed.append(Step(len(changed), step.session, sql))
        if sql == "BEGIN":
            changed.append(Step(len(changed), step.session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"))
    return changed


def in_order(statements: list[str], order: list[str]) -> list[str]:
    """The statement after each BEGIN uses the first table, and all others use the second one."""
    return [sql.replace("{t}", order[before != "BEGIN"]) for before, sql in zip(["", *statements], statements)]


def transaction(rng: random.Random) -> list[str]:
    if rng.random() < 0.4:
        return [rng.choice(3 * WRITES + 2 * QUERIES + DDL)]
    return block(rng, rng.choices(2 * WRITES + LOCKS + QUERIES, k=rng.randint(2, 3)))


def block(rng: random.Random, body: list[str]) -> list[str]:
    if rng.random() < 0.15:
        body[1:2] = ["SAVEPOINT s", body[1], "ROLLBACK TO s"]
    return ["BEGIN", *body, "COMMIT" if rng.random() < 0.85 else "ROLLBACK"]
