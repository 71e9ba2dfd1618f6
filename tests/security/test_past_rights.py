"""A read of the past needs the right to read those rows both then and now, in each form."""

import contextlib
import string
import uuid

import psycopg
import pytest

SETUP = """
    CREATE ROLE $me; CREATE ROLE $team; CREATE SCHEMA $app; SET search_path = $app;
    GRANT USAGE, CREATE ON SCHEMA $app TO PUBLIC;
    CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'one'), (2, 'two')"""
READS = "GRANT SELECT ON t TO $me"
SECURED = f"{READS}; ALTER TABLE t ENABLE ROW LEVEL SECURITY"
VIEW = "CREATE VIEW w AS SELECT v FROM t"
DEFINER = "CREATE FUNCTION f() RETURNS text LANGUAGE sql SECURITY DEFINER AS 'SELECT min(v) FROM $app.t'"
MENDED = "CREATE OR REPLACE FUNCTION f() RETURNS text LANGUAGE sql SECURITY DEFINER AS 'SELECT NULL'"
ROWS = "SELECT v FROM t"
PARTITIONED = """CREATE TABLE p (id int PRIMARY KEY, v text) PARTITION BY LIST (id); CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1);
    CREATE TABLE rest PARTITION OF p DEFAULT PARTITION BY LIST (id); CREATE TABLE p2 PARTITION OF rest DEFAULT;
    INSERT INTO p TABLE t; GRANT SELECT ON p TO $me"""
DETACHED = "ALTER TABLE p DETACH PARTITION p1"
PARENT = "SELECT v FROM p"
INHERITED = f"{READS}; CREATE TABLE c () INHERITS (t); INSERT INTO c VALUES (3, 'three')"
BOTH = ["one", "two"]
MEMBERS = "CREATE TABLE members (name text, id int); INSERT INTO members VALUES ('$me', 1)"
REMOVED = "DELETE FROM members"
MY_IDS = "SELECT id FROM $app.members WHERE name = session_user"
THROUGH_VIEW = "SELECT v FROM w"


def view_where(condition):
    return f"{VIEW} WHERE {condition}; GRANT SELECT ON w TO $me"


def policy_calls(body):
    """The body can call `ids()`, which looks the user up."""
    return f"""{SECURED}; {MEMBERS}; GRANT SELECT ON members TO $me;
        CREATE FUNCTION g(n int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN {body}; END'; CREATE POLICY p ON t USING (g(id));
        CREATE FUNCTION ids() RETURNS SETOF int LANGUAGE sql AS '{MY_IDS}'"""


# What held at the time of the read, what has changed since, the query, and its values or its SQLSTATE.
CASES = {
    "kept": (READS, "", ROWS, BOTH),
    "granted": ("", READS, ROWS, "42501"),
    "revoked": (READS, "REVOKE ALL ON t FROM $me", ROWS, "42501"),
    "new column": ("GRANT SELECT (id) ON t TO $me", READS, ROWS, "42501"),
    "column, then table": ("GRANT SELECT (v) ON t TO $me", f"REVOKE ALL ON t FROM $me; {READS}", ROWS, BOTH),
    "new owner": ("", "ALTER TABLE t OWNER TO $me", ROWS, "42501"),
    "new member": ("GRANT SELECT ON t TO $team", "GRANT $team TO $me", ROWS, "42501"),
    "reads all data": ("", "GRANT pg_read_all_data TO $me", ROWS, "42501"),
    "new role": ("DROP ROLE $me; GRANT SELECT ON t TO PUBLIC", "CREATE ROLE $me", ROWS, "42501"),
    "new superuser": ("", "ALTER ROLE $me SUPERUSER", ROWS, BOTH),
    "set role": ("GRANT SELECT ON t TO $team; GRANT $team TO $me", "", f"SET ROLE $team; {ROWS}", BOTH),
    "set new role": ("GRANT SELECT ON t TO $team", "GRANT $team TO $me", f"SET ROLE $team; {ROWS}", "42501"),
    "closed schema": (f"{READS}; REVOKE USAGE ON SCHEMA $app FROM PUBLIC", "GRANT USAGE ON SCHEMA $app TO $me", "SELECT v FROM $app.t", "42501"),
    "wider policy": (f"{SECURED}; CREATE POLICY p ON t USING (id = 1)", "ALTER POLICY p ON t USING (true)", ROWS, ["one"]),
    "other policy": (f"{SECURED}; CREATE POLICY p ON t USING (id = 1)", "ALTER POLICY p ON t USING (id = 2)", ROWS, []),
    "no more policies": (SECURED, "ALTER TABLE t DISABLE ROW LEVEL SECURITY", ROWS, []),
    "bypass": (SECURED, "ALTER ROLE $me BYPASSRLS", ROWS, []),
    "policy on membership": (f"{SECURED}; CREATE POLICY p ON t USING (pg_has_role('$team', 'member'))", "GRANT $team TO $me", ROWS, "42501"),
    "policy with function": (f"{SECURED}; CREATE FUNCTION g(n int) RETURNS bool RETURN n = 1; CREATE POLICY p ON t USING (g(id))", "", ROWS, ["one"]),
    "mended policy function": (f"{SECURED}; CREATE FUNCTION g() RETURNS bool RETURN true; CREATE POLICY p ON t USING (g())",
                               "CREATE OR REPLACE FUNCTION g() RETURNS bool RETURN false", ROWS, "42501"),
    "policy that reads": (f"{SECURED}; {DEFINER}; CREATE POLICY p ON t USING (v = f())", "", ROWS, "0A000"),
    "kept partitions": (PARTITIONED, "", PARENT, BOTH),
    "detached": (PARTITIONED, DETACHED, PARENT, "42501"),
    "detached below": (PARTITIONED, "ALTER TABLE rest DETACH PARTITION p2", PARENT, "42501"),
    "detached, granted": (PARTITIONED, "ALTER TABLE p DETACH PARTITION rest; GRANT SELECT (v) ON rest TO $me", PARENT, BOTH),
    "detached, secured": (PARTITIONED, f"{DETACHED}; GRANT SELECT ON p1 TO $me; ALTER TABLE p1 ENABLE ROW LEVEL SECURITY", PARENT, "42501"),
    "detached in view": (f"{PARTITIONED}; CREATE VIEW w AS {PARENT}; GRANT SELECT ON w TO $me", DETACHED, "SELECT v FROM w", "42501"),
    "dropped partition": (PARTITIONED, "DROP TABLE p1", PARENT, "42501"),
    "own parent": (f"{PARTITIONED}; ALTER TABLE p OWNER TO $me", "DROP TABLE p1", PARENT, BOTH),
    "former child": (INHERITED, "ALTER TABLE c NO INHERIT t", ROWS, "42501"),
    "only the parent": (INHERITED, "ALTER TABLE c NO INHERIT t", "SELECT v FROM ONLY t", BOTH),
    "policy that reads dynamically": (policy_calls("EXECUTE ''SELECT id FR'' || ''OM $app.members'' INTO n; RETURN n = 1"), REMOVED, ROWS, "0A000"),
    "policy with a later helper": (policy_calls("RETURN n IN (SELECT $app.ids())"), REMOVED, ROWS, "0A000"),
    "policy with a handler": (policy_calls("RETURN n IN (SELECT $app.ids()); EXCEPTION WHEN others THEN RETURN true"), REMOVED, ROWS, "0A000"),
    "policy without tables": (policy_calls("RETURN n IS NOT DISTINCT FROM 1"), "", ROWS, ["one"]),
    "view of members": (f"{MEMBERS}; {view_where('id IN (SELECT id FROM members WHERE name = current_user)')}", REMOVED, THROUGH_VIEW, "0A000"),
    "view of a view of members": (f"{MEMBERS}; CREATE VIEW mine AS {MY_IDS}; {view_where('id IN (TABLE mine)')}", REMOVED, THROUGH_VIEW, "0A000"),
    "view with a lookup function": (f"{MEMBERS}; CREATE FUNCTION ids() RETURNS SETOF int LANGUAGE sql SECURITY DEFINER AS '{MY_IDS}'; "
                                    + view_where("id IN (SELECT ids())"), REMOVED, THROUGH_VIEW, "0A000"),
    "view with an inlined user": (f"{MEMBERS}; CREATE FUNCTION me() RETURNS name STABLE RETURN current_user; "
                                  + view_where("id IN (SELECT id FROM members WHERE name = me())"), REMOVED, THROUGH_VIEW, "0A000"),
    "view of own rows": (view_where("id = 1 AND current_user = '$me'"), "", THROUGH_VIEW, ["one"]),
    "view of two tables": (f"{MEMBERS}; {view_where('id IN (SELECT id FROM members)')}", "", THROUGH_VIEW, ["one"]),
    "own view of members": (f"{MEMBERS}; GRANT SELECT ON t, members TO $me; {view_where(f'id IN ({MY_IDS})')}; ALTER VIEW w OWNER TO $me",
                            REMOVED, THROUGH_VIEW, ["one"]),
    "definer of members": (f"""{MEMBERS}; CREATE FUNCTION f() RETURNS SETOF text LANGUAGE plpgsql SECURITY DEFINER AS '
        DECLARE me text := session_user;
        BEGIN RETURN QUERY SELECT v FROM $app.t JOIN $app.members USING (id) WHERE name = me; END'""", REMOVED, "SELECT * FROM f()", "0A000"),
    "definer beside the user": (DEFINER, "", "SELECT f() FROM (VALUES (session_user)) one", ["one"]),
    "view": (f"{VIEW}; GRANT SELECT ON w TO $me", "", "SELECT v FROM w", BOTH),
    "granted view": (VIEW, "GRANT SELECT ON w TO $me", "SELECT v FROM w", "42501"),
    "own view": ("SET ROLE $me; CREATE VIEW w AS SELECT v FROM t; RESET ROLE", READS, "SELECT v FROM w", "42501"),
    "view with new owner": (f"{VIEW}; ALTER VIEW w OWNER TO $team; GRANT SELECT ON w TO $me", "ALTER VIEW w OWNER TO root", "SELECT v FROM w", "42501"),
    "mended inner view": (f"{VIEW}; CREATE VIEW x AS TABLE w; GRANT SELECT ON x TO $me", "CREATE OR REPLACE VIEW w AS SELECT '' AS v", "SELECT v FROM x", "42501"),
    "mended mask": ("CREATE FUNCTION mask(v text) RETURNS text RETURN v; CREATE VIEW w AS SELECT mask(v) FROM t; GRANT SELECT ON w TO $me",
                    "CREATE OR REPLACE FUNCTION mask(v text) RETURNS text RETURN ''", "SELECT * FROM w", "42501"),
    "definer": (DEFINER, "", "SELECT f() FROM (VALUES (1)) one", ["one"]),
    "granted definer": (f"{DEFINER}; REVOKE ALL ON FUNCTION f FROM PUBLIC", "GRANT ALL ON FUNCTION f TO $me", "SELECT * FROM f()", "42501"),
    "dropped definer": (DEFINER, "DROP FUNCTION f", "SELECT * FROM f()", "42501"),
    "mended definer": (DEFINER, MENDED, "SELECT * FROM f()", "42501"),
    "no longer definer": (DEFINER, "ALTER FUNCTION f SECURITY INVOKER", "SELECT * FROM f()", "42501"),
    "mended helper": (f"{DEFINER.replace('SECURITY DEFINER', '')}; CREATE FUNCTION g() RETURNS text SECURITY DEFINER RETURN f()",
                      MENDED, "SELECT * FROM g()", "42501"),
    "changed invoker": (f"{READS}; {DEFINER.replace('SECURITY DEFINER', '')}", "DROP FUNCTION f", "SELECT * FROM f()", ["one"]),
    "large object": ("SELECT lo_from_bytea($oid, 'one'); GRANT SELECT ON LARGE OBJECT $oid TO $team", "GRANT $team TO $me",
                     "SELECT * FROM lo_get($oid)", "42501"),
}


@contextlib.contextmanager
def history(node, then, since):
    """Yields a session of the reader, a function that fills in the names, and the moment between the two scripts as a
    timestamp and as an exported snapshot."""
    key = uuid.uuid4()
    names = {name: f"{name}_{key.hex[:8]}" for name in ("me", "team", "app")} | {"oid": 10**9 + key.int % 10**8}

    def named(text):
        return string.Template(text).substitute(names)

    with node.connect() as session:
        session.execute(named(f"{SETUP}; {then}"))
        moment, snapshot = session.execute("SELECT cluster_logical_timestamp(), pg_export_snapshot()").fetchone()
        session.execute(named(f"UPDATE t SET v = 'masked'; CREATE TABLE later (); {since}"))
        session.execute(named("SET SESSION AUTHORIZATION $me"))
        yield session, named, moment, snapshot
        session.execute(named("RESET SESSION AUTHORIZATION; DROP SCHEMA $app CASCADE; DROP OWNED BY $me, $team; DROP ROLE $me, $team"))


def outcome(session, *statements):
    """The sorted values of the last statement, or the SQLSTATE of the first that fails."""
    try:
        for statement in statements:
            done = session.execute(statement)
        return sorted(row[0] for row in done)
    except psycopg.Error as error:
        return error.sqlstate
    finally:
        session.execute("ROLLBACK")


@pytest.mark.parametrize("case", CASES)
def test_a_query_needs_the_rights_of_both_times(secure_node, case):
    then, since, script, expected = CASES[case]
    with history(secure_node, then, since) as (me, named, moment, snapshot):
        first, _, query = named(script).rpartition("; ")
        me.execute(first)
        past = f"{query} AS OF SYSTEM TIME {moment}"
        assert outcome(me, past) == expected
        assert outcome(me, f"BEGIN AS OF SYSTEM TIME {moment}", query) == expected
        assert outcome(me, "BEGIN ISOLATION LEVEL REPEATABLE READ", f"SET TRANSACTION SNAPSHOT '{snapshot}'", query) == expected
        assert outcome(me, f"CREATE TEMPORARY TABLE saved AS {past}", "TABLE saved") == expected


@pytest.mark.parametrize("case", ["kept", "granted", "new column", "new member", "new role", "set new role", "closed schema", "no more policies"])
def test_the_cursor_of_a_changefeed_needs_them_too(secure_node, case):
    then, since, script, expected = CASES[case]
    with history(secure_node, then, since) as (me, named, moment, _):
        me.execute(named(script).rpartition("; ")[0])
        topics = outcome(me, f"EXPERIMENTAL CHANGEFEED FOR t WITH cursor = '{moment}', initial_scan = 'only'")
        assert topics == (["t", "t"] if expected == BOTH else "42501")


@pytest.mark.parametrize("since, expected", [("", ["p", "p"]), (DETACHED, "42501")], ids=["kept", "detached"])
def test_the_cursor_of_a_changefeed_shows_no_former_partition(secure_node, since, expected):
    with history(secure_node, PARTITIONED, since) as (me, _, moment, _):
        assert outcome(me, f"EXPERIMENTAL CHANGEFEED FOR p WITH cursor = '{moment}', initial_scan = 'only'") == expected


def test_a_role_reads_nothing_from_before_it_could_connect(secure_node):
    secure_node.sql("CREATE DATABASE closed_before")
    with psycopg.connect(secure_node.url("closed_before"), autocommit=True) as root:
        root.execute("REVOKE CONNECT ON DATABASE closed_before FROM PUBLIC; CREATE TABLE t AS SELECT 1 AS v; GRANT SELECT ON t TO PUBLIC")
        [moment] = root.execute("SELECT cluster_logical_timestamp()").fetchone()
        root.execute("GRANT CONNECT ON DATABASE closed_before TO ann; SET SESSION AUTHORIZATION ann")
        assert (outcome(root, ROWS), outcome(root, f"{ROWS} AS OF SYSTEM TIME {moment}")) == ([1], "42501")
    secure_node.sql("DROP DATABASE closed_before WITH (FORCE)")


def test_an_imported_snapshot_that_may_write_does_not_undo_a_revoke(secure_node):
    """The privileges on a large object are rows, so the catalog of the snapshot is still the present one."""
    with secure_node.connect(options="-c compatibility=postgresql-18") as root:
        [oid] = root.execute("SELECT lo_from_bytea(0, 'one')").fetchone()
        root.execute(f"GRANT SELECT ON LARGE OBJECT {oid} TO ann")
        [snapshot] = root.execute("SELECT pg_export_snapshot()").fetchone()
        root.execute(f"REVOKE SELECT ON LARGE OBJECT {oid} FROM ann; SET SESSION AUTHORIZATION ann")
        imports = "BEGIN ISOLATION LEVEL REPEATABLE READ", f"SET TRANSACTION SNAPSHOT '{snapshot}'"
        assert outcome(root, *imports, f"SELECT lo_get({oid})") == "42501"
    secure_node.sql(f"SELECT lo_unlink({oid})")
