"""All pairs of a list of DDL statements, interleaved: the result is that of one serial order, and statements on different
objects never conflict.
"""

from concurrent.futures import ThreadPoolExecutor, wait

import psycopg
import pytest

# Each name ends in the number of its set of objects.
OBJECTS = """
    CREATE SCHEMA s#;
    CREATE ROLE pair#;
    CREATE TYPE e# AS ENUM ('a');
    CREATE FUNCTION f#(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1';
    CREATE SEQUENCE q#;
    CREATE TABLE t# (id int PRIMARY KEY, a int)
"""
CLEAN = """
    DROP SCHEMA IF EXISTS s#, renamed# CASCADE;
    DROP TABLE IF EXISTS t#, u# CASCADE;
    DROP TABLE IF EXISTS n#;
    DROP VIEW IF EXISTS v#;
    DROP FUNCTION IF EXISTS f#(int), g#(e#) CASCADE;
    DROP TYPE IF EXISTS e# CASCADE;
    DROP SEQUENCE IF EXISTS q# CASCADE;
    DROP ROLE IF EXISTS pair#
"""
STATEMENTS = {
    "create": "CREATE TABLE n# (id int DEFAULT nextval('q#'), kind e#, t int REFERENCES t#, CHECK (f#(id) > 0))",
    "create_in_schema": "CREATE TABLE IF NOT EXISTS s#.x (id serial)",
    "like": "CREATE TABLE u# (LIKE t# INCLUDING ALL)",
    "view": "CREATE VIEW v# AS SELECT f#(a), 'a'::e# AS kind FROM t#",
    "index": "CREATE INDEX n# ON t# (a)",
    "routine": "CREATE FUNCTION g#(e#) RETURNS int LANGUAGE sql RETURN f#(1)",
    "policy": "CREATE POLICY p ON t# TO pair# USING (f#(a) > 0)",
    "grant": "GRANT USAGE ON SCHEMA s# TO pair#",
    "grant_all": "GRANT SELECT ON ALL TABLES IN SCHEMA s# TO pair#",
    "defaults": "ALTER DEFAULT PRIVILEGES IN SCHEMA s# GRANT INSERT ON TABLES TO pair#",
    "comment": "COMMENT ON FUNCTION f#(int) IS 'same'",
    "label": "ALTER TYPE e# RENAME VALUE 'a' TO 'b'",
    "rename": "ALTER TABLE t# RENAME TO u#",
    "rename_schema": "ALTER SCHEMA s# RENAME TO renamed#",
    "add_column": "ALTER TABLE t# ADD b e#",
    "drop_column": "ALTER TABLE t# DROP a CASCADE",
    "drop_table": "DROP TABLE t#",
    "drop_type": "DROP TYPE e#",
    "drop_routine": "DROP FUNCTION f#(int) CASCADE",
    "drop_sequence": "DROP SEQUENCE q#",
    "drop_schema": "DROP SCHEMA s#",
    "drop_role": "DROP ROLE pair#",
}
# A missing object shows as its OID, or as NULL.
CATALOG = """
    SELECT format('%s.%s %s %s', relnamespace::regnamespace, relname, relkind, relacl) FROM pg_class WHERE oid >= 16384
    UNION ALL SELECT format('%s %s', relname, (SELECT array_agg(attname || atttypid::regtype::text) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0))
        FROM pg_class c WHERE oid >= 16384
    UNION ALL SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef
    UNION ALL SELECT format('%s %s', conname, pg_get_constraintdef(oid)) FROM pg_constraint WHERE oid >= 16384
    UNION ALL SELECT format('%s', definition) FROM pg_views WHERE schemaname = 'public'
    UNION ALL SELECT format('%s %s', nspname, nspacl) FROM pg_namespace
    UNION ALL SELECT format('%s %s %s', to_regproc('f1')::regprocedure, obj_description(to_regproc('f1'), 'pg_proc'), to_regproc('g1')::regprocedure)
    UNION ALL SELECT enumlabel FROM pg_enum
    UNION ALL SELECT format('%s %s %s', policyname, roles, qual) FROM pg_policies
    UNION ALL SELECT format('%s %s', defaclnamespace::regnamespace, defaclacl) FROM pg_default_acl
    UNION ALL SELECT rolname FROM pg_roles WHERE rolname ~ '^pair'
"""


def run(session, sql, number=1):
    """The code of the statement's error, if it has one."""
    try:
        session.execute(sql.replace("#", str(number)), prepare=False)
    except psycopg.Error as error:
        return error.sqlstate
    return None


def catalog(session):
    return sorted(row[0] for row in session.execute(CATALOG))


def serially(session, *statements):
    """The errors of these statements in this order, and the catalog after them. Nothing stays."""
    codes = []
    with session.transaction(force_rollback=True):
        for sql in statements:
            session.execute("SAVEPOINT one")
            codes.append(run(session, sql))
            session.execute("ROLLBACK TO one" if codes[-1] else "RELEASE one")
        return codes, catalog(session)


@pytest.fixture
def sessions(database):
    three = [psycopg.connect(database, autocommit=True) for _ in range(3)]
    yield three
    for session in three[:2]:
        session.close()
    for number in 1, 2:
        assert run(three[2], CLEAN, number) is None
    three[2].close()


@pytest.mark.parametrize("first", STATEMENTS.values(), ids=STATEMENTS)
def test_the_result_is_that_of_a_serial_order(sessions, first):
    a, b, watcher = sessions
    # The lookups alone must find each conflict.
    a.execute("SET transaction_replay = off")
    is_blocked = f"SELECT pg_blocking_pids({b.info.backend_pid}) <> '{{}}'"
    assert run(watcher, OBJECTS) is None
    with ThreadPoolExecutor(1) as pool:
        for second in STATEMENTS.values():
            assert run(a, "BEGIN; " + first) is None
            other = pool.submit(run, b, second)
            while not wait([other], 0.05).done and not watcher.execute(is_blocked).fetchone()[0]:
                pass
            codes = [run(a, "COMMIT"), other.result()]
            assert codes[0] in (None, "40001") and codes[1] != "40001", (first, second, codes)
            found = catalog(watcher) if codes[0] is None else None
            assert run(watcher, f"{CLEAN}; {OBJECTS}") is None, (first, second)
            if found is not None and (codes[::-1], found) != serially(watcher, second, first):
                assert (codes, found) == serially(watcher, first, second), (first, second)


def test_statements_on_different_objects_do_not_conflict(sessions):
    a, b, _ = sessions
    a.execute("SET transaction_replay = off")
    b.execute("SET lock_timeout = '5s'")
    for own in STATEMENTS.values():
        assert run(a, f"{CLEAN}; {OBJECTS}") is None
        assert run(a, "BEGIN; " + own) is None
        assert run(b, f"{CLEAN}; {OBJECTS}", 2) is None
        # Some fail because of earlier ones, but none waits or conflicts.
        assert not {run(b, other, 2) for other in STATEMENTS.values()} & {"40001", "55P03"}, own
        assert run(a, "COMMIT") is None, own
