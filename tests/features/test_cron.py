"""Scheduled SQL: the functions and tables of pg_cron, and the runs of its jobs."""

import subprocess

import psycopg
import pytest

from harness import Missing, eventually, psql
from harness.postgres import program, temporary_postgres

NEVER = "0 0 30 2 *"
LAUNCHERS = "SELECT node_id FROM holdfast_jobs WHERE kind = 'scheduled sql' AND ended IS NULL AND node_id IS NOT NULL"


@pytest.fixture
def db(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("CREATE EXTENSION pg_cron; CREATE TABLE ticks (at timestamptz DEFAULT now())")
        yield session
        session.execute("DROP EXTENSION IF EXISTS pg_cron CASCADE")


def one(session, query, *parameters):
    [(value,)] = session.execute(query, parameters or None).fetchall()
    return value


def refused(session, code, statement):
    with pytest.raises(psycopg.Error) as caught:
        session.execute(statement)
    assert caught.value.sqlstate == code, f"{statement}: {caught.value.sqlstate} {caught.value}"


def first_run(session, job):
    """The status and the message of the first run of a job, once that has ended."""
    query = f"SELECT status, return_message FROM cron.job_run_details WHERE jobid = {job} AND end_time IS NOT NULL ORDER BY runid LIMIT 1"
    eventually(lambda: session.execute(query).fetchall())
    return session.execute(query).fetchone()


def each_second(session, command):
    return one(session, "SELECT cron.schedule('1 seconds', %s)", command)


def test_a_job_runs_and_is_replaced_by_its_name(db):
    job = one(db, "SELECT cron.schedule('tick', %s, 'SELECT')", NEVER)
    assert one(db, "SELECT cron.schedule('tick', '1 second', 'INSERT INTO ticks DEFAULT VALUES')") == job
    assert first_run(db, job) == ("succeeded", "INSERT 0 1")
    assert one(db, "SELECT cron.unschedule('tick')") and one(db, "SELECT count(*) FROM cron.job") == 0
    assert one(db, "SELECT count(*) FROM ticks") >= 1
    assert db.execute("DELETE FROM cron.job_run_details WHERE end_time < now() + interval '1 day'").rowcount >= 1


def test_bad_calls_are_refused(db):
    for code, call in [
        ("22023", "schedule('61 * * * *', 'SELECT')"), ("22023", "schedule('60 seconds', 'SELECT')"),
        ("22023", "schedule('@reboot', 'SELECT')"), ("22023", "schedule('* * * * * *', 'SELECT')"),
        ("22004", "schedule(NULL, '@daily', 'SELECT')"), ("22004", "schedule('n', '@daily', NULL)"),
        ("54000", "schedule('@daily', repeat(' ', 70000))"), ("22023", "alter_job(1)"),
        ("3D000", "schedule_in_database('n', '@daily', 'SELECT', 'missing')"),
        ("42704", "schedule_in_database('n', '@daily', 'SELECT', 'postgres', 'missing')"),
        ("XX000", "unschedule(7)"), ("XX000", "unschedule('missing')"), ("XX000", "alter_job(7, active => false)"),
    ]:
        refused(db, code, f"SELECT cron.{call}")
    assert one(db, "SELECT count(*) FROM cron.job") == 0


def test_the_members_come_and_go_with_the_extension(db):
    for statement in ["DROP TABLE cron.job_run_details", "DROP SCHEMA cron", "DROP FUNCTION cron.unschedule(text)",
                      "CREATE TABLE parent (); ALTER TABLE cron.job_progress INHERIT parent; DROP TABLE parent CASCADE"]:
        refused(db, "2BP01", statement)
    for statement in ["ALTER TABLE cron.job RENAME TO other", "ALTER SCHEMA cron RENAME TO other", "ALTER TABLE cron.job OWNER TO postgres",
                      "ALTER FUNCTION cron.unschedule(text) RENAME TO schedule", "ALTER SEQUENCE cron.runid_seq SET SCHEMA public"]:
        refused(db, "0A000", statement)
    label = f"SELECT count(*) FROM holdfast_schedules WHERE label LIKE 'pg_cron: {db.info.dbname} [%'"
    assert one(db, label) == 1
    db.execute("CREATE VIEW jobs AS TABLE cron.job")
    refused(db, "2BP01", "DROP EXTENSION pg_cron")
    db.execute("DROP EXTENSION pg_cron CASCADE")
    assert one(db, "SELECT num_nonnulls(to_regnamespace('cron'), to_regclass('jobs'))") == one(db, label) == 0
    db.execute("CREATE EXTENSION pg_cron WITH SCHEMA pg_catalog; SELECT cron.schedule('@daily', 'SELECT'); DROP SCHEMA cron CASCADE")
    assert one(db, "SELECT count(*) FROM pg_extension WHERE extname = 'pg_cron'") == one(db, label) == 0


@pytest.mark.long
def test_each_kind_of_command(db):
    db.execute("""CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM ticks; CREATE TABLE steps (n int);
                  CREATE PROCEDURE in_steps() LANGUAGE plpgsql AS 'BEGIN INSERT INTO steps VALUES (1); COMMIT; PERFORM 1 / 0; END'""")
    expected = {
        "VACUUM ticks": ("succeeded", "VACUUM"),
        "REFRESH MATERIALIZED VIEW counted": ("succeeded", "REFRESH MATERIALIZED VIEW"),
        "SELECT 1; SELECT generate_series(1, 3)": ("succeeded", "3 rows"),
        "BEGIN; INSERT INTO ticks DEFAULT VALUES; COMMIT": ("succeeded", "COMMIT"),
        "CALL in_steps()": ("failed", "ERROR:  division by zero\n"),
        "INSERT INTO steps VALUES (2); SELECT 1 / 0": ("failed", "ERROR:  division by zero\n"),
        "BEGIN; INSERT INTO steps VALUES (3)": ("failed", "ERROR:  the command has left a transaction open, which was rolled back\n"),
    }
    jobs = {command: each_second(db, command) for command in [*expected, "COPY steps FROM STDIN"]}
    assert {command: first_run(db, jobs[command]) for command in expected} == expected
    assert first_run(db, jobs["COPY steps FROM STDIN"])[0] == "failed"
    assert db.execute("SELECT DISTINCT n FROM steps").fetchall() == [(1,)]


@pytest.mark.long
def test_cr6_scheduling_is_transactional(db, database):
    # The transaction with the first job of a role also stores the id of that role, and others of that role wait for it.
    db.execute("SELECT cron.schedule('@yearly', 'SELECT')")
    with psycopg.connect(database) as pending, psycopg.connect(database) as undone:
        later, never = (each_second(session, "INSERT INTO ticks DEFAULT VALUES") for session in (pending, undone))
        # Open transactions hold up no other job.
        assert first_run(db, each_second(db, "SELECT")) == ("succeeded", "1 row")
        assert one(db, "SELECT count(*) FROM ticks") == 0
        undone.rollback()
    assert first_run(db, later)[0] == "succeeded"
    assert one(db, "SELECT count(*) FROM cron.job_run_details WHERE jobid = %s", never) == 0


@pytest.mark.long
def test_cr3_a_long_run_is_alone_visible_and_can_be_canceled(db):
    job = each_second(db, "SELECT pg_sleep(600)")
    running = """SELECT pid FROM pg_stat_activity a JOIN cron.job_run_details r ON r.job_pid = a.pid
                 WHERE application_name = 'pg_cron' AND query = 'SELECT pg_sleep(600)' AND state = 'active' AND status = 'running'"""
    clock = each_second(db, "INSERT INTO ticks DEFAULT VALUES")
    eventually(lambda: one(db, "SELECT count(*) FROM ticks") >= 3)
    assert one(db, "SELECT count(*) FROM cron.job_run_details WHERE jobid <> %s", clock) == 1
    db.execute(f"SELECT pg_cancel_backend(pid) FROM ({running}) r")
    assert first_run(db, job) == ("failed", "ERROR:  canceling statement due to user request\n")
    eventually(lambda: db.execute(running).fetchall())
    db.execute(f"SELECT cron.unschedule({job})")
    eventually(lambda: one(db, "SELECT count(*) FROM cron.job_run_details WHERE jobid = %s AND return_message = 'job canceled'", job) == 1)


@pytest.mark.long
def test_the_time_zone_of_the_database_decides(db):
    db.execute(f"ALTER DATABASE {db.info.dbname} SET cron.timezone = 'Asia/Tokyo'")
    db.execute("SELECT cron.schedule('30 4 29 2 *', 'SELECT'); SELECT cron.schedule(to_char(now() AT TIME ZONE 'Asia/Tokyo' + '5 min', 'MI HH24 * * *'), 'SELECT')")
    schedule = f"FROM holdfast_schedules WHERE label LIKE 'pg_cron: {db.info.dbname} [%'"
    eventually(lambda: one(db, f"SELECT jobsrunning = 0 AND next_run BETWEEN now() + '1 second' AND now() + '5 min' {schedule}"))
    db.execute(f"ALTER DATABASE {db.info.dbname} SET cron.timezone = 'Nowhere'")
    eventually(lambda: "Nowhere" in str(db.execute(f"SELECT * {schedule}").fetchall()))


@pytest.mark.long
def test_a_job_of_each_minute_runs_and_leaves_no_launcher(fresh_node):
    with fresh_node.connect() as db:
        db.execute("CREATE EXTENSION pg_cron")
        job = one(db, "SELECT cron.schedule('* * * * *', 'SELECT')")
        eventually(lambda: one(db, "SELECT count(end_time) FROM cron.job_run_details"), 120, interval=0.5)
        assert first_run(db, job) == ("succeeded", "1 row")
        eventually(lambda: not db.execute(LAUNCHERS).fetchall())


@pytest.mark.long
def test_a_job_of_each_second_keeps_few_records(fresh_node):
    with fresh_node.connect() as db:
        db.execute("SET CLUSTER SETTING cron.max_run_details = 10")
        db.execute("CREATE EXTENSION pg_cron")
        each_second(db, "SELECT")
        eventually(lambda: fresh_node.metrics()['holdfast_cron_runs_total{outcome="succeeded"}'] >= 15, interval=0.5)
        assert 10 <= one(db, "SELECT count(*) FROM cron.job_run_details") <= 11
        assert one(db, "SELECT count(*) FROM holdfast_jobs WHERE kind = 'scheduled sql'") <= 3


@pytest.mark.long
def test_a_database_has_at_most_1000_jobs(db):
    # The triggers for each row would only make the test slow.
    db.execute("ALTER TABLE cron.job DISABLE TRIGGER check_row; ALTER TABLE cron.job DISABLE TRIGGER start_progress")
    db.execute("INSERT INTO cron.job (schedule, command, active) SELECT '@yearly', '', false FROM generate_series(1, 1000)")
    refused(db, "54000", "SELECT cron.schedule('@yearly', '')")


@pytest.mark.long
def test_cr5_copies_and_restored_databases_have_inactive_jobs(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "external")])
    node.sql("CREATE DATABASE source")
    psql(node.url("source"), "-c", """CREATE EXTENSION pg_cron; CREATE TABLE ticks (place text DEFAULT current_database());
                                      SELECT cron.schedule('tick', '1 seconds', 'INSERT INTO ticks DEFAULT VALUES')""")
    with node.connect() as root:
        warnings = []
        root.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
        root.execute("CREATE DATABASE copied TEMPLATE source")
        root.execute("BACKUP DATABASE source INTO 'nodelocal://1/b'")
        root.execute("RESTORE DATABASE source FROM LATEST IN 'nodelocal://1/b' WITH new_db_name = 'restored'")
        assert warnings.count('the jobs of pg_cron from database "source" are not active') == 2
    for name in "copied", "restored":
        with psycopg.connect(node.url(name), autocommit=True) as db:
            eventually(lambda db=db, name=name: db.execute("SELECT active, database FROM cron.job").fetchall() == [(False, name)])
            assert one(db, "SELECT count(*) FROM ticks WHERE place <> 'source'") == 0
            db.execute("SELECT cron.alter_job(jobid, active => true) FROM cron.job")
            eventually(lambda db=db, name=name: one(db, "SELECT count(*) FROM ticks WHERE place = %s", name))


def dump(url):
    return subprocess.run(["pg_dump", url], capture_output=True, text=True, timeout=120, check=True).stdout


@pytest.mark.long
def test_a_dump_has_the_jobs_and_not_the_members(db, database):
    job = each_second(db, "SELECT")
    first_run(db, job)
    jobs, text = db.execute("TABLE cron.job").fetchall(), dump(database)
    assert "CREATE TABLE cron." not in text and "job_progress" not in text
    db.execute("DROP EXTENSION pg_cron; DROP TABLE ticks")
    psql(database, stdin=text)
    assert db.execute("TABLE cron.job").fetchall() == jobs and each_second(db, "SELECT 2") > job
    runs = one(db, "SELECT count(*) FROM cron.job_run_details WHERE jobid = %s", job)
    eventually(lambda: one(db, "SELECT count(*) FROM cron.job_run_details WHERE jobid = %s", job) > runs)


@pytest.mark.long
def test_the_tables_the_messages_and_the_dump_of_the_real_extension(fresh_node):
    if not (program("initdb").parents[1] / "lib/pg_cron.so").exists():
        raise Missing("needs pg_cron: apt-get install postgresql-15-cron")
    columns = """SELECT attrelid::regclass::text, attname::text, format_type(atttypid, NULL) FROM pg_attribute
                 WHERE attrelid IN ('cron.job'::regclass, 'cron.job_run_details'::regclass) AND attnum > 0 AND attname <> 'jobname' ORDER BY 1, attnum"""
    rights = """SELECT has_schema_privilege('public', 'cron', 'USAGE'), array_agg(has_table_privilege('public', t, p) ORDER BY t, p)
                FROM unnest('{cron.job,cron.job_run_details}'::text[]) t, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) p"""
    functions = """SELECT proname::text, pronargs, pronargdefaults, has_function_privilege('public', oid, 'EXECUTE') FROM pg_proc
                   WHERE pronamespace = 'cron'::regnamespace AND proname ~ '^(un)?schedule|^alter_job' ORDER BY 1, 2"""
    with temporary_postgres(shared_preload_libraries="pg_cron") as real, real.connect() as theirs:
        theirs.execute(f"CREATE EXTENSION pg_cron; SELECT cron.schedule('nightly', '{NEVER}', 'VACUUM'), cron.schedule('@yearly', 'SELECT')")
        psql(fresh_node.url("postgres"), stdin=dump(real.url()))
        with psycopg.connect(fresh_node.url("postgres"), autocommit=True) as ours:
            ours.execute("SET enforce_privileges = on")
            for query in columns, rights, functions, "TABLE cron.job ORDER BY 1", "SELECT cron.schedule('@yearly', 'SELECT')":
                assert ours.execute(query).fetchall() == theirs.execute(query).fetchall(), query
            for call in "unschedule(70)", "unschedule('missing')", "alter_job(70, active => false)":
                errors = [pytest.raises(psycopg.Error, session.execute, f"SELECT cron.{call}").value for session in (ours, theirs)]
                assert len({(error.sqlstate, error.diag.message_primary) for error in errors}) == 1, errors


@pytest.mark.long
def test_cr3_no_second_has_two_rows_while_the_node_of_the_job_is_killed(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    nodes[0].sql("""CREATE EXTENSION pg_cron; CREATE TABLE ticks (at timestamptz DEFAULT now());
                    SELECT cron.schedule('tick', '1 seconds', 'INSERT INTO ticks DEFAULT VALUES')""")

    def await_rows(witness):
        def count():
            return int(psql(witness.url(), "-c", "SELECT count(*) FROM ticks", check=False) or 0)

        eventually(count)
        before = count()
        eventually(lambda: count() >= max(before, 1) + 3, interval=0.2)

    await_rows(nodes[0])
    for _ in range(3):
        [(number,)] = nodes[0].sql(LAUNCHERS)
        [lost] = [node for node in nodes if node.id == number]
        assert lost.metrics()['holdfast_cron_runs_total{outcome="succeeded"}'] > 0
        lost.kill()
        await_rows(next(node for node in nodes if node is not lost))
        lost.start()
        nodes.await_replicas()
    nodes[0].sql("SELECT cron.unschedule('tick')")
    eventually(lambda: not nodes[0].sql(LAUNCHERS))
    assert nodes[0].sql("SELECT date_trunc('second', at) FROM ticks GROUP BY 1 HAVING count(*) > 1") == []
    [(rows, succeeded, runs, ended)] = nodes[0].sql(
        "SELECT (SELECT count(*) FROM ticks), count(*) FILTER (WHERE status = 'succeeded'), count(*), count(end_time) FROM cron.job_run_details")
    assert 12 <= rows <= runs == ended and succeeded <= rows
