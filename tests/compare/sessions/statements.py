"""The statements of which schedules are made.

Each has one right answer for a given order of the steps. So queries sort their rows, and a statement that can wait for a
row changes only one that others can lock: PostgreSQL leaves open in which order it locks several.

{t} is a table, and {other} the other one. {id} is one of a few keys, and {n} a number from 100 that no other statement of the
schedule has. {u} is like {id} if u is unique, and otherwise like {n}. {row} finds one row, by either key.
"""

from .schema import BY_ROW, KEYS, Schema

QUERIES = ["SELECT v FROM {t} WHERE {row}", "SELECT count(*), sum(v) FROM {t}"]
INSERT = "INSERT INTO {t} (id, u, v) VALUES ({n}, {n}, {n})"
UPDATE = "UPDATE {t} SET v = v + {n} WHERE {row} RETURNING v"
DELETE = "DELETE FROM {t} WHERE {row} RETURNING v"
WRITES = [
    INSERT,
    UPDATE,
    DELETE,
    "INSERT INTO {t} (id) VALUES ({n})",
    "INSERT INTO {t} (id, u, v) VALUES ({id}, {n}, {n})",
    "INSERT INTO {t} (id, u, v) VALUES ({id}, {n}, {n}) ON CONFLICT (id) DO UPDATE SET v = {t}.v + 1 RETURNING v",
    "UPDATE {t} SET v = {n} WHERE {row} AND v < 100",
    "SELECT 1 FROM (SELECT noted(v) FROM {t} WHERE id = {id}) unread",
]
KEY_CHANGES = [
    "UPDATE {t} SET u = {n} WHERE {row} RETURNING id",
    "UPDATE {t} SET u = {n} WHERE {row} RETURNING id",
    "UPDATE {t} SET u = {u} WHERE id = {id2}",
    "UPDATE {t} SET id = -{n} WHERE {row} RETURNING u",
    "UPDATE {t} SET id = {id2} WHERE {row}",
    "UPDATE {t} SET id = id, u = u, v = {n} WHERE {row}",
    "INSERT INTO {t} (id, u, v) VALUES (-{n}, {u}, {n})",
]
UPSERTS_BY_KEY = [
    "INSERT INTO {t} (id, u, v) VALUES (-{n}, {u}, {n}) ON CONFLICT (u) DO UPDATE SET v = {t}.v + 1 RETURNING id, v",
    "INSERT INTO {t} (id, u, v) VALUES (-{n}, {u}, {n}) ON CONFLICT DO NOTHING",
]
KEY_SHARE = "SELECT id, u, v FROM {t} WHERE {row} FOR KEY SHARE"
CHILDREN = [
    "INSERT INTO small (id, u, parent) VALUES (-{n}, {n}, {id})",
    "UPDATE small SET parent = {id} WHERE id = {id2}",
    "DELETE FROM small WHERE id = 2",
]
PARENTS = [sql.replace("{t}", "large") for sql in [UPDATE, DELETE, *KEY_CHANGES[1:4], "INSERT INTO {t} (id, u) VALUES (3, 3)"]]
# Its searches for children go together. No other statement waits for its further rows, and only one session has it.
MANY_PARENTS = "DELETE FROM large WHERE id = {id} OR id BETWEEN 6 AND 16"
MOVE = "UPDATE {t} SET home = '{region}' WHERE {row}"

MERGE = "MERGE INTO {t} t USING (VALUES ({id})) s (id) ON t.id = s.id "
MERGES = [
    MERGE + "WHEN MATCHED THEN UPDATE SET v = t.v + {n} WHEN NOT MATCHED THEN INSERT (id, u, v) VALUES (s.id, {n}, {n}) RETURNING merge_action(), t.v",
    MERGE + "WHEN MATCHED AND t.v < 100 THEN UPDATE SET u = {n} WHEN MATCHED THEN DELETE RETURNING merge_action(), t.v",
    "MERGE INTO {t} t USING (SELECT {id} AS id, sum(v) AS v FROM {other}) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = coalesce(s.v, 0)",
]
# These also change the rows with ids from 100, which nothing else locks. Only one session of a schedule has them.
SWEEPS = [
    MERGE + "WHEN MATCHED THEN UPDATE SET v = t.v + {n} WHEN NOT MATCHED BY SOURCE AND t.id >= 100 THEN DELETE",
    MERGE + "WHEN MATCHED THEN DELETE WHEN NOT MATCHED BY SOURCE AND t.id >= 100 THEN UPDATE SET v = t.v + {n}",
    "UPDATE {t} SET v = v + {n} WHERE {row} OR id >= 100",
    "DELETE FROM {t} WHERE {row} OR id >= 100",
]

LOCKS = [
    "SELECT v FROM {t} WHERE {row} FOR {strength}",
    "SELECT v FROM {t} WHERE {row} FOR {strength}",
    "LOCK TABLE {t} IN {mode} MODE",
    "SELECT 1 FROM (SELECT pg_advisory_xact_lock({id})) unread",
]
# Their answers depend on who is running, so no serial order explains them.
TRIED_LOCKS = [
    "SELECT v FROM {t} WHERE {row} FOR {strength} NOWAIT",
    "SELECT id FROM {t} ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
    "SELECT pg_try_advisory_xact_lock({id})",
    "SELECT n FROM generate_series(1, 4) n WHERE pg_try_advisory_xact_lock(n) LIMIT 1",
]

# A block begins with the first statements of such a pair, and ends with the others.
DECLARE = "DECLARE c CURSOR FOR SELECT id, u, v FROM {main} WHERE id < 5 OR id >= 100 ORDER BY id"
CURSORS = [
    *(5 * [([DECLARE], ["FETCH ALL c"])]),
    ([DECLARE, "FETCH c"], ["FETCH ALL c"]),
    (["DECLARE c CURSOR FOR SELECT v FROM {main} WHERE id = {id} FOR UPDATE", "FETCH c"], ["UPDATE {main} SET v = v + {n} WHERE CURRENT OF c"]),
]
SAME_SNAPSHOT = (["SELECT set_config('app.snapshot', pg_current_snapshot()::text, true) IS NULL"],
                 ["SELECT current_setting('app.snapshot', true) = pg_current_snapshot()::text, count(*), sum(v) FROM {main}"])

# Most migrations of applications only add columns.
ADD_COLUMN = "ALTER TABLE {t} ADD COLUMN c{n} int"
CREATE_INDEX = "CREATE INDEX i{n} ON {t} (v)"
DDL = [
    CREATE_INDEX,
    "ALTER TABLE {t} ADD COLUMN c{n} int DEFAULT {n}",
    "ALTER TABLE {t} ALTER v SET DEFAULT {n}",
    "ALTER TABLE {t} ADD CONSTRAINT k{n} CHECK (v < 100)",
    "ALTER TABLE small ADD CONSTRAINT f{n} FOREIGN KEY (id) REFERENCES large",
    "COMMENT ON TABLE {t} IS '{n}'",
]
REWRITES = [
    "ALTER TABLE {t} ADD COLUMN c{n} int DEFAULT floor(random())",
    "ALTER TABLE {t} ALTER v TYPE bigint USING v * 100",
    "TRUNCATE {t}",
    "TRUNCATE small",
]
NEW_PARTITION = "CREATE TABLE p{n} PARTITION OF {t} FOR VALUES FROM ({n}000) TO ({n}999)"
# Only their rows tell which partitions they lock.
ROUTED = [
    "INSERT INTO {t} (id, u, v) SELECT n, n, n FROM generate_series({n}, {n}) n",
    "INSERT INTO {t} (id, u, v) SELECT n, {n}, {n} FROM unnest(ARRAY[-{n}, {n}]) n",
    "INSERT INTO {t} (id, u, v) SELECT n, {n}, {n} FROM unnest(ARRAY[{id}]) n ON CONFLICT (id) DO UPDATE SET v = {t}.v + 1 RETURNING v",
]
PARTITION_DDL = ["CREATE INDEX i{n} ON {t}_high (v)", "ALTER TABLE {t}_high ADD CONSTRAINT k{n} CHECK (v < 100)"]


def topics(schema: Schema, is_serializable: bool) -> dict[str, list[str]]:
    """Sets of statements that get in each other's way. A schedule draws from one or two of them."""
    moves = [MOVE.replace("{t}", "{t}" if schema.small_placement == BY_ROW else "large")] if schema.large_placement == BY_ROW else []
    found = {
        "writes": WRITES + QUERIES + 2 * moves + (2 * ROUTED if schema.is_partitioned else []),
        "locks": LOCKS + ([] if is_serializable else TRIED_LOCKS) + [UPDATE, DELETE] + moves,
        "keys": KEY_CHANGES + 5 * [KEY_SHARE] + (UPSERTS_BY_KEY if schema.index in KEYS else []) + [UPDATE, DELETE] + moves,
        "merges": MERGES + 4 * [INSERT] + 3 * [UPDATE] + [DELETE, KEY_CHANGES[3]] + moves,
    }
    if schema.references:
        found["families"] = 2 * CHILDREN + PARENTS + 2 * moves
    return found
