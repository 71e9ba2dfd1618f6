"""The SQL of PostgreSQL 16 to 18 beside users' names, privileges and other sessions.

The golden sessions of `exec` compare its results with PostgreSQL's.
"""

import concurrent.futures

import psycopg
import pytest

from harness import psql

NEWER_DEFINITIONS = [
    "CREATE TABLE a (id uuid DEFAULT uuidv4())",
    "CREATE TABLE b (n int, m int GENERATED ALWAYS AS (n))",
    "CREATE TABLE c (i interval DEFAULT 'infinity')",
    "CREATE INDEX ON t (json_query(doc, '$.a'))",
    "CREATE INDEX ON t ((n::bytea))",
    "CREATE VIEW d AS SELECT * FROM (SELECT 1 AS n)",
    "CREATE VIEW e AS SELECT 1_000",
    "CREATE VIEW f AS SELECT doc @? '$.integer()' FROM t",
    "CREATE FUNCTION g() RETURNS int LANGUAGE sql AS 'UPDATE t SET n = 1 RETURNING old.n'",
    "CREATE FUNCTION h() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN '1' IS JSON; END $$",
    "CREATE TABLE snapshots AS SELECT '1:2:'::pg_snapshot",
    "CREATE TEMP TABLE own_snapshots AS SELECT ARRAY['1:2:'::txid_snapshot] AS s",
    "ALTER DATABASE holdfast SET event_triggers = on",
    "ALTER DATABASE holdfast SET enforce_home_region = off",
    "SELECT 'a' COLLATE pg_c_utf8 AS word INTO collated",
    "CREATE TABLE endless AS SELECT i * 'infinity' AS i FROM t",
    "ALTER TABLE t ADD later interval DEFAULT interval '1 day' * 'infinity'",
    "ALTER TABLE t ADD computed interval GENERATED ALWAYS AS (interval '1 day' * (n + 1) * 'infinity') STORED",
    "ALTER TABLE t ALTER i TYPE interval USING i * 'infinity'",
    "SET schema_change_online_rows = 0; ALTER TABLE t ALTER i TYPE interval USING i * 'infinity'",
    "INSERT INTO t (i) VALUES ('infinity')",
    "INSERT INTO t (n, i) VALUES (2, 'infinity')",
    "UPDATE t SET i = i * 'infinity' WHERE n = 1",
]


def test_an_upgrade_keeps_the_names_of_older_routines(recorded):
    node = recorded("held_at_6/693366a")
    psql(node.url(), "-c", "CREATE TABLE t (n int PRIMARY KEY DEFAULT 0, doc jsonb, i interval)")
    assert psql(node.url(), "-c", "INSERT INTO json_array DEFAULT VALUES RETURNING old") == "own\n"
    assert psql(node.url(), "-c", "INSERT INTO t VALUES (1, '[]', '1 day') RETURNING new.doc IS JSON") == "t\n"
    psql(node.url(), stdin=";\n".join(NEWER_DEFINITIONS))
    assert psql(node.url(), "-c", "TABLE own") == "own|own|own|own|own|own|own\n"
    built_in = "SELECT uuid_extract_version(pg_catalog.uuidv7()), json_value('1', '$' RETURNING int), any_value(2)"
    assert psql(node.url(), "-c", built_in) == "7|1|2\n"
    assert node.stop() == 0
    node.start()
    kind = "SELECT attgenerated FROM pg_attribute WHERE attrelid = 'b'::regclass AND attname = 'm'"
    assert psql(node.url(), "-c", kind, "-c", "SET compatibility = 'postgresql-18'", "-c", kind) == "s\nv\n"


def test_a_later_function_does_not_replace_a_stored_call(database):
    psql(database, stdin="""
        CREATE TABLE t (n int, bits text GENERATED ALWAYS AS (to_bin(n)) STORED, j json DEFAULT json_scalar(1));
        CREATE VIEW v AS SELECT to_bin(n), bits, j FROM t;
        CREATE FUNCTION to_bin(int) RETURNS text IMMUTABLE RETURN 'own';
        CREATE FUNCTION json_scalar(int) RETURNS json RETURN '0'::json;
        INSERT INTO t VALUES (2)""")
    assert psql(database, "-c", "SELECT *, to_bin(2) FROM v") == "10|10|1|own\n"


def test_a_trigger_keeps_its_rows_in_returning(database):
    psql(database, stdin="""
        CREATE TABLE t (n int); CREATE TABLE log (n int);
        CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$
            BEGIN INSERT INTO log VALUES (100) RETURNING new.n + 1 INTO new.n; RETURN new; END $$;
        CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()""")
    assert psql(database, "-c", "INSERT INTO t VALUES (1) RETURNING n") == "2\n"


def test_returned_rows_obey_privileges_and_policies(database):
    role = database.rpartition("/")[2]
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(f"""CREATE ROLE {role}; CREATE TABLE t (id int PRIMARY KEY, n int, secret text);
            INSERT INTO t VALUES (1, 1), (2, -1); GRANT SELECT (id, n), INSERT, UPDATE, DELETE ON t TO {role};
            ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY anything ON t USING (true);
            CREATE POLICY positive ON t AS RESTRICTIVE FOR SELECT USING (n > 0);
            SET enforce_privileges = on; SET ROLE {role}""".encode())
        merge = "MERGE INTO t USING (SELECT) ON false WHEN NOT MATCHED"
        for statement in [
            "UPDATE t SET n = 1 RETURNING old.secret",
            "UPDATE t SET n = 1 RETURNING old",
            "INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = 1 RETURNING old.secret",
            f"{merge} BY SOURCE THEN DELETE RETURNING secret",
            f"{merge} BY SOURCE THEN UPDATE SET n = 1 RETURNING new.secret",
            f"{merge} THEN INSERT VALUES (3, -1) RETURNING id",
        ]:
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                session.execute(statement.encode())
        assert session.execute("UPDATE t SET n = 5 RETURNING old.n").fetchall() == [(1,)]
        assert session.execute(f"{merge} BY SOURCE THEN DELETE RETURNING id".encode()).fetchall() == [(1,)]


@pytest.mark.parametrize("levels", ["DEFAULT", "'postgresql'"])
def test_the_old_row_is_the_one_that_was_replaced(urls, levels):
    psql(urls[0], "-c", "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
    statements = [
        "UPDATE t SET n = n + 1 WHERE id = 1",
        "INSERT INTO t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = t.n + 1",
        "MERGE INTO t USING (SELECT) ON id = 1 WHEN MATCHED THEN UPDATE SET n = n + 1",
    ]

    def increments(url: str, statement: str) -> list[str]:
        return psql(url, stdin=f"SET isolation_levels = {levels};" + f"{statement} RETURNING old.n, new.n;" * 10).split()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        seen = [pair for pairs in pool.map(increments, urls, statements) for pair in pairs]
    assert sorted(seen) == sorted(f"{n}|{n + 1}" for n in range(30))


def test_system_user_names_the_authentication(urls):
    assert psql(urls[0], "-c", "SELECT system_user ~ ('^(cert:CN=|scram-sha-256:)' || session_user || '$')") == "t\n"


def test_an_end_marker_inside_of_csv_is_data_with_compatibility(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("CREATE TABLE t (line text); SET compatibility = 'postgresql-18'")
        with session.cursor().copy("COPY t FROM STDIN (FORMAT csv)") as copy:
            for piece in ["a\n\\.\n", "b\n", "\\.\n"]:
                copy.write(piece)
        assert session.execute("SELECT line FROM t ORDER BY line").fetchall() == [("\\.",), ("a",), ("b",)]


def test_copy_names_each_of_many_skipped_lines(database):
    with psycopg.connect(database, autocommit=True) as session:
        notices: list[str] = []
        session.add_notice_handler(lambda notice: notices.append(notice.message_primary or ""))
        session.execute("CREATE TABLE t (n int)")
        with session.cursor().copy("COPY t FROM STDIN (ON_ERROR ignore, LOG_VERBOSITY verbose)") as copy:
            copy.write("".join(f"x{n}\n" for n in range(20_000)) + "1\n")
        assert [notice.split()[-1] for notice in notices[:-1]] == [f'"x{n}"' for n in range(20_000)]
        assert session.execute("TABLE t").fetchall() == [(1,)]


def test_a_partition_draws_from_the_identity_of_its_table_with_compatibility(database):
    script = """SET compatibility = 'postgresql-18';
        CREATE TABLE t (id int GENERATED BY DEFAULT AS IDENTITY, k int) PARTITION BY LIST (k);
        CREATE TABLE middle PARTITION OF t DEFAULT PARTITION BY LIST (k);
        CREATE TABLE leaf PARTITION OF middle DEFAULT;
        INSERT INTO t (k) VALUES (1);
        INSERT INTO middle (k) VALUES (2);
        INSERT INTO leaf VALUES (DEFAULT, 3), (9, 9);
        COPY leaf (k) FROM STDIN;\n4\n\\.
        SELECT id FROM t ORDER BY k"""
    assert psql(database, stdin=script).split() == ["1", "2", "3", "4", "9"]
