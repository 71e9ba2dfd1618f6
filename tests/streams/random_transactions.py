"""Random statements for a slot to show. Their effects do not depend on the order of rows, and many of them fail."""

import random

COLUMNS = "k int PRIMARY KEY, v int, note text"
SCHEMA = f"""
    CREATE TYPE mood AS ENUM ('a0', 'b')
    CREATE TABLE parent ({COLUMNS}, mood mood DEFAULT enum_first(NULL::mood))
    CREATE TABLE child ({COLUMNS}, FOREIGN KEY (k) REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE)
    CREATE TABLE plain ({COLUMNS}); CREATE INDEX ON plain (v)
    CREATE TABLE keyless (k int, v int, note text); ALTER TABLE keyless REPLICA IDENTITY FULL
    CREATE TABLE parted ({COLUMNS}) PARTITION BY RANGE (k)
    CREATE TABLE low PARTITION OF parted FOR VALUES FROM (MINVALUE) TO (4); CREATE TABLE high PARTITION OF parted DEFAULT
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO keyless (k, note) VALUES (OLD.k, TG_OP); RETURN NULL; END'
    CREATE TRIGGER audit AFTER DELETE ON child FOR EACH ROW EXECUTE FUNCTION audit()"""
TABLES = ["parent", "child", "plain", "keyless", "parted", "spare"]
KEYS = 8


def statements(rng: random.Random) -> list[str]:
    """Those of one transaction. It stays with a few tables, so that it meets its own rows."""
    tables = rng.sample(TABLES, rng.randint(1, 3))
    kinds = rng.choices([change, savepoint, ddl], [8, 2, rng.choice([0, 4])], k=rng.randint(1, 16))
    return [kind(rng, rng.choice(tables)) for kind in kinds]


def change(rng: random.Random, table: str) -> str:
    key, other, third = rng.sample(range(KEYS), 3)
    value = rng.randrange(100)
    some = rng.choice([f"k = {key}", f"k <= {key}", f"k % 2 = {key % 2}", "true"])
    insert = f"INSERT INTO {table} AS t (k, v)"
    return rng.choice([
        f"{insert} VALUES ({key}, {value})",
        f"{insert} VALUES ({key}, 1), ({other}, 2), ({third}, 3) ON CONFLICT DO NOTHING",
        f"{insert} SELECT DISTINCT k, {value} FROM parent ON CONFLICT DO NOTHING",
        f"{insert} SELECT i, i FROM generate_series({key}, {key + 3}) i ON CONFLICT (k) DO UPDATE SET v = t.v + 1",
        f"UPDATE {table} SET v = v + 1 WHERE k = {key}",
        f"UPDATE {table} SET v = {value} WHERE {some}",
        f"UPDATE {table} SET note = repeat('{value}', {rng.choice([0, 1, 5000])}) WHERE k = {key}",
        f"UPDATE {table} SET k = {other} WHERE k = {key}",
        f"UPDATE {table} SET k = -1 - k WHERE k {rng.choice(['< 0', '>= 5'])}",
        f"DELETE FROM {table} WHERE {some}",
        f"WITH gone AS (DELETE FROM {table} WHERE k = {key} RETURNING k) INSERT INTO keyless (k) TABLE gone",
        f"MERGE INTO {table} USING generate_series({key}, {key + 2}) i ON k = i WHEN MATCHED AND i % 2 = 0 THEN DELETE "
        "WHEN MATCHED THEN UPDATE SET v = i WHEN NOT MATCHED THEN INSERT (k) VALUES (i)",
        f"DO $$ BEGIN UPDATE {table} SET v = 0 WHERE {some}; {insert} VALUES ({other}, 0); "
        f"EXCEPTION WHEN integrity_constraint_violation THEN DELETE FROM {table} WHERE k = {third}; END $$",
        f"SELECT pg_logical_emit_message(true, 'event', '{value}')",
    ])


def savepoint(rng: random.Random, _table: str) -> str:
    return f"{rng.choice(['SAVEPOINT', 'SAVEPOINT', 'ROLLBACK TO', 'ROLLBACK TO', 'RELEASE'])} {rng.choice('aab')}"


def ddl(rng: random.Random, table: str) -> str:
    alter = f"ALTER TABLE {table}"
    one, two = rng.sample(range(2), 2)
    return rng.choice([
        f"{alter} ADD x{one} int DEFAULT {rng.choice(['NULL', '7'])}",
        f"{alter} DROP x{one}",
        f"{alter} RENAME x{one} TO x{two}",
        f"{alter} ALTER v TYPE {rng.choice(['int', 'bigint', 'numeric'])} USING v + 1",
        f"{alter} ALTER k TYPE {rng.choice(['int', 'bigint'])}",
        f"{alter} REPLICA IDENTITY {rng.choice(['FULL', 'DEFAULT', 'NOTHING'])}",
        f"ALTER TYPE mood RENAME VALUE 'a{one}' TO 'a{two}'",
        f"TRUNCATE {table}, {rng.choice(TABLES)} {rng.choice(['', 'CASCADE', 'RESTART IDENTITY'])}",
        f"CREATE TABLE spare ({COLUMNS})",
        f"CREATE TABLE spare AS SELECT k, v, note FROM {table}",
        "ALTER TABLE spare ADD PRIMARY KEY (k)",
        "ALTER TABLE spare RENAME TO former; ALTER TABLE plain RENAME TO spare; ALTER TABLE former RENAME TO plain",
        "DROP TABLE spare",
        "DROP TABLE high; CREATE TABLE high PARTITION OF parted DEFAULT",
    ])
