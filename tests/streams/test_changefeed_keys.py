"""A consumer that keeps rows by their keys stays right when DDL changes only the text of those keys."""

import json

import psycopg
import pytest

RENAME = "ALTER TYPE size RENAME VALUE 's' TO 'small'"


@pytest.mark.parametrize(("key_type", "keys", "ddl"), [
    ("size", ["s", "m"], RENAME),
    ("size", ["s", "m"], f"{RENAME}; ALTER TYPE size RENAME VALUE 'm' TO 's'"),
    ("size[]", ["{s}", "{m}"], RENAME),
    ("item", ["(s)", "(m)"], "ALTER TYPE item RENAME ATTRIBUTE size TO fit"),
])
def test_the_old_keys_are_deleted(database, key_type, keys, ddl):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(f"""
            CREATE TYPE size AS ENUM ('s', 'm'); CREATE TYPE item AS (size size);
            CREATE TABLE t (k {key_type} PRIMARY KEY)""")
        [(cursor,)] = session.execute("SELECT cluster_logical_timestamp()")
        session.execute("INSERT INTO t VALUES (%s), (%s)", keys)
        session.execute(ddl)
        [(end,)] = session.execute("SELECT cluster_logical_timestamp()")

        def copy(options):
            rows = {key: json.loads(value)["after"] for _, key, value in session.execute(f"CREATE CHANGEFEED FOR t WITH {options}")}
            return {key: row for key, row in rows.items() if row}

        assert copy(f"cursor = '{cursor}', end_time = '{end}'") == copy("initial_scan = 'only'")
