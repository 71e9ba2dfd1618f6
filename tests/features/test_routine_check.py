"""`holdfast_check_routine`. A comment `-- 42883` or `-- unchecked` marks each line that must have such a finding."""

import re

import psycopg
import pytest

from docs.manual import DOCS

SCHEMA = """
    SET check_function_bodies = off;
    CREATE TABLE orders (id int PRIMARY KEY, total numeric, note text); CREATE TABLE people (name text); CREATE SEQUENCE calls;
    CREATE PROCEDURE pair(INOUT a text) LANGUAGE sql AS 'SELECT a';
"""
BODIES = {
    "each kind of statement": """
        DECLARE
            a int := lost(); -- 42883
            c CURSOR (k int) FOR SELECT nothing FROM orders WHERE id = k;
            other refcursor; t text;
        BEGIN
            a := lost(a); -- 42883
            IF lost() THEN -- 42883
                PERFORM FROM nowhere; -- 42P01
            ELSE
                UPDATE orders SET nothing = a; -- 42703
            END IF;
            CASE a WHEN 1 THEN
                RAISE NOTICE '%', lost(); -- 42883
            ELSE
                RAISE 'x' USING HINT = lost(); -- 42883
            END CASE;
            WHILE lost() LOOP -- 42883
                EXIT WHEN lost(); -- 42883
            END LOOP;
            FOR i IN 1..lost() LOOP -- 42883
                ASSERT i > 0, lost(); -- 42883
            END LOOP;
            FOREACH a IN ARRAY lost() LOOP END LOOP; -- 42883
            OPEN c(1); -- 42703
            OPEN other FOR SELECT lost(); -- 42883
            MOVE FORWARD lost() FROM other; -- 42883
            CALL lost(); -- 42883
            CALL pair(t);
            SET no_such_setting = 1; -- 42704
            SET LOCAL app.own = 1; SET LOCAL TIME ZONE 'UTC'; SET ROLE NONE; SET SESSION AUTHORIZATION DEFAULT;
            RETURN nextval('calls');
        EXCEPTION WHEN OTHERS THEN
            RETURN lost(SQLERRM); -- 42883
        END""",
    "records": """
        DECLARE r record; o orders; c CURSOR FOR SELECT 1 AS one; given refcursor;
        BEGIN
            SELECT id, total INTO r FROM orders;
            r.total := r.id + o.total;
            PERFORM r.note; -- 42703
            o.nothing := 1; -- 42703
            FOR r IN SELECT * FROM people LOOP PERFORM upper(r.name); END LOOP;
            PERFORM r.id; -- unchecked
            OPEN c; FETCH c INTO r; PERFORM r.one;
            FOR q IN c LOOP PERFORM q.one; END LOOP;
            FOREACH r IN ARRAY ARRAY[o] LOOP PERFORM r.note; END LOOP;
            FETCH given INTO r;
            RETURN r.anything; -- unchecked
        END""",
    "dynamic statements": """
        DECLARE r record; q text := 'SELECT nothing FROM orders';
        BEGIN
            EXECUTE 'SELECT note FROM orders ' || 'WHERE id = $1' INTO r USING 1;
            PERFORM r.note;
            EXECUTE 'SELECT 1; SELECT lost($1)' USING 1; -- 42883
            EXECUTE 'SELEC 1'; -- 42601
            EXECUTE q; -- 42703
            IF found THEN q := 'SELECT 1'; END IF;
            EXECUTE q; -- unchecked
            FOR r IN EXECUTE format('TABLE %I', r.note) LOOP -- unchecked
                PERFORM r.anything; -- unchecked
            END LOOP;
            RETURN 1;
        END""",
    "temporary tables": """
        DECLARE n int;
        BEGIN
            IF found THEN TRUNCATE work; END IF; -- unchecked
            CREATE TEMP TABLE work (id int, big bool) ON COMMIT DROP;
            CREATE UNIQUE INDEX ON work (id);
            CREATE TEMP TABLE picked AS SELECT nextval('calls') AS id, n AS n2;
            INSERT INTO work SELECT id FROM picked ON CONFLICT (id) DO NOTHING;
            UPDATE pg_temp.work SET big = lost(id); -- 42883
            PERFORM nothing FROM picked; -- 42703
            ALTER TABLE work ADD later int;
            PERFORM later FROM work; -- unchecked
            RETURN lost(); -- 42883
        END""",
    "a body that cannot be parsed": """
        BEGIN
            RETURN 1 +; -- 42601
        END""",
}


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(SCHEMA)
        yield session


def assert_findings(session, header, body, signature="f()", then=""):
    session.execute(f"CREATE FUNCTION {header} AS $body${body}$body$; {then}")
    found = session.execute("SELECT line, coalesce(sqlstate, level), message FROM holdfast_check_routine(%s)", [signature]).fetchall()
    marked = [(number, mark[1]) for number, line in enumerate(body.splitlines(), 1) if (mark := re.search(r"-- (\w+)$", line))]
    assert [row[:2] for row in found] == marked, found


@pytest.mark.parametrize("name", BODIES)
def test_the_marked_lines_have_findings_and_nothing_runs(session, name):
    assert_findings(session, "f() RETURNS int LANGUAGE plpgsql", BODIES[name])
    assert session.execute("SELECT is_called, to_regclass('work') FROM calls").fetchall() == [(False, None)]


def test_a_body_in_sql_is_bound_with_its_search_path(session):
    session.execute("CREATE SCHEMA own; CREATE TABLE own.notes (n int)")
    assert_findings(session, "f(a int) RETURNS int LANGUAGE sql SET search_path = own", """
        INSERT INTO notes VALUES (a + $1);
        DELETE FROM orders; -- 42P01
        SELECT ARRAY[a]; -- 42P13""", "f(int)")
    assert session.execute("SELECT count(*) FROM orders").fetchall() == [(0,)]


def test_an_error_in_a_polymorphic_function_is_only_a_doubt(session):
    assert_findings(session, "f(a anyelement) RETURNS text LANGUAGE sql", "SELECT upper(a) -- unchecked", "f(anyelement)")


def test_a_trigger_function_is_bound_for_the_tables_of_its_triggers(session):
    assert_findings(session, "f() RETURNS trigger LANGUAGE plpgsql", """
        BEGIN
            IF TG_TABLE_NAME = 'orders' THEN NEW.total := OLD.total; ELSE PERFORM NEW.name FROM added; END IF;
            PERFORM NEW.nothing; -- 42703
            PERFORM lost(NEW.id); -- 42883
            RETURN NEW;
        END""", then="""CREATE TRIGGER t BEFORE UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION f();
                        CREATE TRIGGER t AFTER INSERT ON people REFERENCING NEW TABLE added FOR EACH ROW EXECUTE FUNCTION f()""")
    rows = session.execute("SELECT statement, variable_names, variable_types FROM holdfast_check_routine('f()') WHERE line = 5").fetchall()
    assert rows == [("SELECT lost(NEW.id)", ["NEW", "NEW.id"], ["orders", "integer"])]


def test_only_the_owner_may_check(secure_node):
    secure_node.sql("CREATE DATABASE checked")
    with psycopg.connect(secure_node.url("checked"), autocommit=True) as session:
        session.execute("CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN lost(); END'; CREATE ROLE checker; SET ROLE checker")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            session.execute("SELECT * FROM holdfast_check_routine('f()')")
        session.execute("RESET ROLE; ALTER FUNCTION f OWNER TO checker; SET ROLE checker")
        assert session.execute("SELECT sqlstate FROM holdfast_check_routine('f()')").fetchall() == [("42883",)]


def test_the_routine_of_another_role_is_checked_as_that_role(session):
    role = f"author_{session.info.dbname}"
    session.execute(f"""
        CREATE ROLE {role};
        CREATE FUNCTION f() RETURNS void LANGUAGE plpgsql AS 'BEGIN CREATE TEMP TABLE t (a int); END';
        ALTER FUNCTION f OWNER TO {role};
        CREATE FUNCTION tell() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN RAISE WARNING '%', current_user; END$$;
        CREATE EVENT TRIGGER tell ON ddl_command_end WHEN TAG IN ('CREATE TABLE') EXECUTE FUNCTION tell()""")
    users = []
    session.add_notice_handler(lambda notice: users.append(notice.message_primary))
    assert session.execute("SELECT * FROM holdfast_check_routine('f()')").fetchall() == []
    assert users == [role]


@pytest.mark.long
def test_no_view_calls_it_before_cluster_version_9(start):
    with psycopg.connect(start(flags=["--hold-version", "8"]).url(), autocommit=True) as held:
        held.execute("CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'")
        assert held.execute("SELECT * FROM holdfast_check_routine('f()')").fetchall() == []
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="needs cluster version 9"):
            held.execute("CREATE VIEW v AS SELECT c.* FROM pg_proc p, holdfast_check_routine(p.oid) c")


def test_each_alternative_of_the_manual_is_the_hint_of_its_extensions(session):
    section = (DOCS / "sql/extensions.md").read_text().split("## Alternatives")[1].split("\n## ")[0]
    rows = re.findall(r"(?m)^\| (`.*?) \| (.*) \|$", section)
    assert rows
    for names, alternative in rows:
        for name in re.findall(r"`(\w+)`", names):
            with pytest.raises(psycopg.errors.FeatureNotSupported) as error:
                session.execute(f"CREATE EXTENSION {name}")
            assert error.value.diag.message_hint == re.sub(r"`|\[|\]\(.*?\)", "", alternative)
