"""The history tells a role nothing about values that it may not read."""

import psycopg
import pytest
from harness import cluster, eventually

from .test_console import Console


@pytest.fixture(scope="module")
def past(tmp_path_factory):
    flags = ["--external-io-dir", str(tmp_path_factory.mktemp("external"))]
    with cluster(secure=True, folder=tmp_path_factory.mktemp("past"), flags=flags) as nodes:
        nodes[0].sql("SET CLUSTER SETTING history.interval = '1s'")
        nodes[0].sql("""CREATE USER ann PASSWORD 'p'; CREATE USER ops PASSWORD 'p' IN ROLE pg_monitor; CREATE USER admin PASSWORD 'p' SUPERUSER;
            GRANT CREATE ON SCHEMA public TO ann; CREATE TABLE pay (k int PRIMARY KEY, salary int UNIQUE);
            INSERT INTO pay SELECT g, g FROM generate_series(1, 100) g""")
        yield nodes[0]


def login(node, role):
    return psycopg.connect(node.url(user=role, password="p"), autocommit=True)


def test_a_statement_without_the_privilege_has_no_plan(past):
    query = "SELECT k FROM pay WHERE salary > 7"
    refused = [query, f"EXPLAIN {query}", f"COPY ({query}) TO STDOUT", f"CREATE TABLE copy AS {query}", "DELETE FROM pay WHERE k = 7"]
    with login(past, "ann") as ann:
        for statement in refused:
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                ann.execute(statement)
        # It needs no privilege, and fails after it is planned.
        with pytest.raises(psycopg.errors.DuplicateTable):
            ann.execute(f"CREATE TABLE pay AS {query} WITH NO DATA")
        for view in ("holdfast_execution_history", "holdfast_statement_history"):
            records = f"SELECT plan, planid FROM {view} WHERE usename = 'ann' AND query ~ 'FROM pay WHERE'"
            eventually(lambda records=records: len(ann.execute(records).fetchall()) == 6)
            assert set(ann.execute(records)) == set(past.sql(records)) == {(None, None)}


def test_a_monitor_sees_no_constants_of_other_roles(past):
    texts = """SELECT concat(query, plan) FROM holdfast_execution_history WHERE query ~ 'diary' AND usename = 'ann'
        UNION ALL SELECT detail FROM holdfast_event_history WHERE detail ~ 'diary'
        UNION ALL (SELECT query FROM holdfast_session_history WHERE query ~ '^INSERT INTO diary' LIMIT 1)"""
    with login(past, "ann") as ann, login(past, "ops") as ops:
        ann.execute("CREATE TABLE diary (entry text PRIMARY KEY DEFAULT 'confided')")
        for entry in ("confided", "confided " * 3000):
            with pytest.raises(psycopg.errors.DivisionByZero):
                ann.execute(f"SELECT * FROM diary RIGHT JOIN generate_series(0, 0) g ON entry = '{entry}' WHERE 1 / g = 1")
        with ann.transaction():
            ann.execute("INSERT INTO diary VALUES ('confided')")
            eventually(lambda: len(ops.execute(texts).fetchall()) == 4)
        assert ["confided" in text for text, in ops.execute(texts)] == [False] * 4
        assert ["confided" in text for text, in ann.execute(texts)] == [True] * 4
    # The console must not hand the page of a superuser to a monitor.
    Console(past, "admin").awaits("/history", "confided")
    assert "confided" not in Console(past, "ops").awaits("/history", "diary")


def test_a_monitor_sees_no_rows_in_the_error_of_a_job(past):
    with login(past, "ann") as ann, login(past, "ops") as ops:
        ann.execute("CREATE TABLE twice AS SELECT 'whispered' AS word FROM generate_series(1, 2)")
        ann.execute("SET schema_change_online_rows = 1")
        with pytest.raises(psycopg.errors.UniqueViolation):
            ann.execute("CREATE UNIQUE INDEX ON twice (word)")
        [job] = ann.execute("SELECT job_id FROM holdfast_jobs WHERE job_id IS NOT NULL AND description ~ 'twice'").fetchone()
        for question in (f"SHOW JOB WHEN COMPLETE {job}", f"SHOW JOB {job}", "SHOW JOBS", "TABLE holdfast_jobs"):
            own, monitored = (str(session.execute(question).fetchall()) for session in (ann, ops))
            assert "whispered" in own and "whispered" not in monitored and "SQLSTATE 23505" in monitored, question
    assert "whispered" not in Console(past, "ops").awaits("/jobs", "SQLSTATE 23505")


@pytest.mark.parametrize(("name", "leaves", "heir"), [
    ("gone", "DROP OWNED BY gone; DROP ROLE gone", "pg_dropped_gone"),
    ("wed", "ALTER ROLE wed RENAME TO spouse", "spouse"),
])
def test_a_role_sees_no_work_of_an_earlier_role_with_its_name(past, name, leaves, heir):
    past.sql(f"CREATE USER {name} PASSWORD 'p' SUPERUSER")
    questions = ("SHOW JOBS", "TABLE holdfast_jobs", "SHOW SCHEDULES", "TABLE holdfast_schedules", "TABLE pg_stat_activity")
    with login(past, name) as earlier:
        earlier.execute(f"CREATE TABLE of_{name} AS SELECT 'muttered' AS word FROM generate_series(1, 2)")
        earlier.execute("SET schema_change_online_rows = 1")
        with pytest.raises(psycopg.errors.UniqueViolation):
            earlier.execute(f"CREATE UNIQUE INDEX ON of_{name} (word)")
        [job] = earlier.execute(f"SELECT job_id FROM holdfast_jobs WHERE job_id IS NOT NULL AND usename = '{name}'").fetchone()
        earlier.execute(f"SHOW JOB WHEN COMPLETE {job}")
        earlier.execute(f"""CREATE SCHEDULE muttered_{name} FOR BACKUP INTO 'nodelocal://1/{name}' RECURRING '@daily'
            WITH SCHEDULE OPTIONS first_run = '2100-01-01'""")
        earlier.execute("SELECT 'muttered'")
        past.sql(f"{leaves}; CREATE USER {name} PASSWORD 'p'")
        with login(past, name) as later:
            assert [question for question in questions if "muttered" in str(later.execute(question).fetchall())] == []
        for question in questions:
            assert any(heir in row and "muttered" in str(row) for row in past.sql(question)), question
    past.sql(f"DROP SCHEDULE muttered_{name}")


@pytest.mark.long
def test_a_monitor_sees_no_rows_in_the_errors_of_row_ttl(past):
    with login(past, "ann") as ann, login(past, "ops") as ops:
        ann.execute("""CREATE TABLE notes (word text PRIMARY KEY, ends timestamptz);
            INSERT INTO notes VALUES ('murmured', '2020-01-01');
            CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'keeps %', OLD.word; END$$;
            CREATE TRIGGER keep BEFORE DELETE ON notes FOR EACH ROW EXECUTE FUNCTION keep()""")
        ann.execute("ALTER TABLE notes SET (ttl_expiration_expression = 'ends', ttl_job_cron = '@every 1s')")
        for question in ("SHOW JOBS", "SHOW SCHEDULES", "TABLE holdfast_schedules"):
            eventually(lambda question=question: "murmured" in str(ann.execute(question).fetchall()))
            monitored = str(ops.execute(question).fetchall())
            assert "notes" in monitored
            assert "murmured" not in monitored, question
        assert "murmured" not in Console(past, "ops").awaits("/jobs", "row-level-ttl: notes")
        ann.execute("DROP TABLE notes")
