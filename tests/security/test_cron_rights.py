"""A job of pg_cron has the rights of its role, and gives no role further ones (CR1, CR2). A role holds up only its own jobs (CR7)."""

import contextlib
import json

import psycopg
import pytest

from features.test_cron import NEVER, each_second, first_run, one, refused
from harness import eventually

SETUP = """
    CREATE EXTENSION pg_cron; GRANT USAGE ON SCHEMA cron TO PUBLIC;
    CREATE ROLE ann LOGIN PASSWORD 'p'; CREATE ROLE bob LOGIN PASSWORD 'p'; CREATE ROLE team;
    CREATE TABLE seen (session_name name DEFAULT session_user, current_name name DEFAULT current_user); GRANT ALL ON seen TO PUBLIC;
    CREATE TABLE closed (word text); INSERT INTO closed VALUES ('hush'); GRANT CREATE ON SCHEMA public TO PUBLIC"""
NOTE = "INSERT INTO seen DEFAULT VALUES"


@pytest.fixture
def log_in(start):
    """Opens a session of a role at a secure node with the extension."""
    node = start(secure=True)
    node.sql(SETUP)
    with contextlib.ExitStack() as stack:
        yield lambda user: stack.enter_context(psycopg.connect(node.url(user=user, password="p"), autocommit=True))


def test_cr2_a_role_has_only_its_own_jobs(log_in):
    root, ann, bob = map(log_in, ("root", "ann", "bob"))
    job = one(ann, "SELECT cron.schedule('n', '1 seconds', 'TABLE closed')")
    assert first_run(ann, job) == ("failed", "ERROR:  permission denied for table closed\n")
    assert one(bob, "SELECT (SELECT count(*) FROM cron.job) + (SELECT count(*) FROM cron.job_run_details)") == 0
    assert bob.execute("DELETE FROM cron.job_run_details").rowcount == 0
    for call in f"unschedule({job})", "unschedule('n')":
        refused(bob, "XX000", f"SELECT cron.{call}")
    assert one(bob, "SELECT cron.schedule('n', %s, 'SELECT')", NEVER) != job
    for statement in ["UPDATE cron.job SET active = false", "TABLE cron.job_name", f"SELECT cron.alter_job({job}, active => false)",
                      "SELECT cron.store_job(10, 'n', '1 seconds', 'SELECT', 'holdfast', 'root', true)", "DROP EXTENSION pg_cron"]:
        refused(ann, "42501", statement)
    root.execute("REVOKE USAGE ON SCHEMA cron FROM PUBLIC")
    refused(bob, "42501", "SELECT cron.schedule('@daily', 'SELECT')")


@pytest.mark.long
def test_cr1_all_privileges_on_the_schema_give_no_job_of_another_role(log_in):
    root, ann = log_in("root"), log_in("ann")
    root.execute("""GRANT ALL ON ALL TABLES IN SCHEMA cron TO ann; GRANT ALL ON ALL SEQUENCES IN SCHEMA cron TO ann;
                    GRANT ALL ON ALL FUNCTIONS IN SCHEMA cron TO ann; ALTER ROLE ann BYPASSRLS""")
    theirs, own = (one(session, "SELECT cron.schedule(%s, 'SELECT')", NEVER) for session in (root, ann))
    ann.execute("CREATE FUNCTION mine() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'")
    for statement in [
        "INSERT INTO cron.job (schedule, command, username) VALUES ('1 seconds', 'SELECT', 'root')",
        f"UPDATE cron.job SET username = 'root' WHERE jobid = {own}",
        f"UPDATE cron.job SET command = 'SELECT 2' WHERE jobid = {theirs}",
        f"SELECT cron.alter_job({own}, username => 'root')",
        "SELECT cron.schedule_in_database('n', '1 seconds', 'SELECT', 'holdfast', 'root')",
        "SELECT cron.store_job(10, 'n', '1 seconds', 'SELECT', 'holdfast', 'root', true)",
        "UPDATE cron.job_name SET id = 10", "TRUNCATE cron.job_name", "DELETE FROM cron.job_progress",
        "CREATE TRIGGER mine BEFORE INSERT ON cron.job_run_details FOR EACH ROW EXECUTE FUNCTION mine()",
        "CREATE TABLE own (n int); CREATE TRIGGER lent BEFORE INSERT ON own FOR EACH ROW EXECUTE FUNCTION cron.check_row()",
        "CREATE TABLE child (runid bigint REFERENCES cron.job_run_details ON DELETE CASCADE)",
        "SET enforce_privileges = off",
    ]:
        with pytest.raises(psycopg.Error) as caught:
            ann.execute(statement)
        assert caught.value.sqlstate in ("42501", "55P02"), f"{statement}: {caught.value}"


@pytest.mark.long
def test_cr1_a_run_is_a_session_of_the_current_role(log_in):
    root, ann, bob = map(log_in, ("root", "ann", "bob"))
    # The owner of the database chooses its search path.
    root.execute("ALTER DATABASE holdfast OWNER TO ann; GRANT team TO ann")
    ann.execute("""CREATE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE sql AS 'SELECT min(word)::timestamptz FROM closed';
                   ALTER DATABASE holdfast SET search_path = public, pg_catalog; SET search_path = public, pg_catalog""")
    bob.execute(f"CREATE FUNCTION plan() RETURNS bigint SECURITY DEFINER RETURN cron.schedule('1 seconds', 'RESET ROLE; {NOTE}')")
    assert first_run(bob, one(ann, "SELECT plan()"))[0] == "succeeded"
    assert ann.execute("SELECT DISTINCT * FROM seen").fetchall() == [("bob", "bob")]
    assert "permission denied" in first_run(ann, each_second(ann, "SET ROLE root"))[1]
    ann.execute("SET ROLE team")
    refused(ann, "42501", "SELECT cron.schedule('@daily', 'SELECT')")


@pytest.mark.long
def test_cr1_a_run_has_the_policies_settings_and_login_of_its_role(log_in):
    root, ann = log_in("root"), log_in("ann")
    root.execute("ALTER ROLE ann SET statement_timeout = '3s'")
    ann.execute("CREATE TABLE own AS SELECT 1 AS n; ALTER TABLE own ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY")
    job, slow = each_second(ann, "TABLE own"), each_second(ann, "SELECT pg_sleep(600)")
    assert first_run(ann, job) == ("succeeded", "0 rows") and "statement timeout" in first_run(ann, slow)[1]
    for change, undo, message in [
        ("ALTER ROLE ann NOLOGIN", "ALTER ROLE ann LOGIN", "not permitted to log in"),
        ("ALTER ROLE ann CONNECTION LIMIT 0", "ALTER ROLE ann CONNECTION LIMIT -1", "too many connections"),
        ("REVOKE CONNECT ON DATABASE holdfast FROM PUBLIC", "SELECT", "permission denied for database"),
    ]:
        root.execute(change)
        eventually(lambda message=message: one(root, "SELECT count(*) FROM cron.job_run_details WHERE return_message ~ %s", message))
        root.execute(undo)


@pytest.mark.long
def test_cr2_jobs_follow_a_renamed_role_and_end_with_a_dropped_one(log_in):
    root = log_in("root")
    for role in "ann", "bob":
        first_run(root, one(root, "SELECT cron.schedule_in_database('n', '1 seconds', %s, 'holdfast', %s)", f"{NOTE} -- of {role}", role))
    [(schedule,)] = root.execute("SELECT id FROM holdfast_schedules").fetchall()
    # So no launcher renames the rows yet.
    root.execute(f"PAUSE SCHEDULE {schedule}")
    eventually(lambda: one(root, "SELECT jobsrunning FROM holdfast_schedules") == 0)
    root.execute("DROP ROLE bob; ALTER ROLE ann RENAME TO bob; CREATE ROLE ann LOGIN PASSWORD 'p'; ALTER ROLE bob PASSWORD 'p'; TRUNCATE seen")
    visible = "SELECT command FROM cron.job UNION SELECT command FROM cron.job_run_details"
    ann, bob = log_in("ann"), log_in("bob")
    assert ann.execute(visible).fetchall() == bob.execute(visible).fetchall() == []

    root.execute(f"RESUME SCHEDULE {schedule}")
    eventually(lambda: one(root, "SELECT count(*) FROM seen") >= 2)
    assert root.execute("SELECT DISTINCT session_name FROM seen").fetchall() == [("bob",)]
    assert (ann.execute(visible).fetchall(), bob.execute(visible).fetchall()) == ([], [(f"{NOTE} -- of ann",)])
    assert root.execute("SELECT left(username, 14), active FROM cron.job ORDER BY jobid").fetchall() == [("bob", True), ("pg_dropped_bob", False)]


@pytest.mark.long
def test_cr2_a_job_does_not_run_in_a_new_database_with_the_name_of_its_own(log_in):
    root = log_in("root")
    root.execute("CREATE DATABASE first")
    job = one(root, "SELECT cron.schedule_in_database('n', '1 seconds', 'SELECT', 'first')")
    assert first_run(root, job)[0] == "succeeded"
    root.execute(f"SELECT cron.alter_job({job}, '{NEVER}')")
    root.execute("ALTER DATABASE first RENAME TO second")
    eventually(lambda: one(root, "SELECT database FROM cron.job") == "second")
    root.execute("DROP DATABASE second")
    root.execute("CREATE DATABASE second OWNER ann")
    eventually(lambda: not one(root, "SELECT active FROM cron.job"))


@pytest.mark.long
def test_cr1_a_run_is_audited_as_its_role(start, tmp_path):
    audit = tmp_path / "audit.jsonl"
    node = start(secure=True, flags=["--audit-file", str(audit)])
    node.sql(f"""{SETUP}; ALTER ROLE ann SET audit_log = 'login, write';
                 SELECT cron.schedule_in_database('n', '1 seconds', '{NOTE}', 'holdfast', 'ann')""")
    eventually(lambda: audit.read_text().count(NOTE) >= 2)
    records = map(json.loads, audit.read_text().split("\n")[:-1])
    assert {it["class"] for it in records if it.get("user") == "ann"} == {"login", "write"}


def test_cr7_only_a_superuser_locks_the_runs(log_in):
    root, ann = log_in("root"), log_in("ann")
    ann.execute("CREATE VIEW runs AS TABLE cron.job_run_details")
    for target in "cron.job_run_details", "cron.job_run_details IN SHARE MODE", "runs IN EXCLUSIVE MODE":
        refused(ann, "42501", f"LOCK {target}; SELECT")
        root.execute(f"LOCK {target}; SELECT")
    # pg_dump takes this one.
    ann.execute("LOCK cron.job_run_details IN ACCESS SHARE MODE; SELECT")


def test_cr7_a_row_with_the_id_of_another_job_does_not_move_that(log_in):
    root, ann = log_in("root"), log_in("ann")
    root.execute("GRANT INSERT ON cron.job TO ann")
    job = one(root, "SELECT cron.schedule(%s, 'SELECT')", NEVER)
    before = one(root, "SELECT done_until FROM cron.job_progress")
    assert ann.execute(f"INSERT INTO cron.job (jobid, schedule, command) VALUES ({job}, '@daily', 'SELECT') ON CONFLICT (jobid) DO NOTHING").rowcount == 0
    assert one(root, "SELECT done_until FROM cron.job_progress") == before


@pytest.mark.long
def test_cr7_one_role_does_not_get_all_places(log_in):
    root, ann, bob = map(log_in, ("root", "ann", "bob"))
    root.execute("SET CLUSTER SETTING cron.max_running_jobs = 4")
    ann.execute("SELECT cron.schedule('1 seconds', 'SELECT pg_sleep(600)') FROM generate_series(1, 5)")
    eventually(lambda: one(ann, "SELECT count(*) FROM cron.job_run_details") >= 3)
    assert first_run(bob, each_second(bob, "SELECT")) == ("succeeded", "1 row")
    assert one(ann, "SELECT count(*) FROM cron.job_run_details") == 3


@pytest.mark.long
def test_cr7_locked_runs_hold_up_no_other_role(log_in):
    root, ann, bob = map(log_in, ("root", "ann", "bob"))
    first_run(ann, each_second(ann, "SELECT"))
    job = one(bob, "SELECT cron.schedule('n', %s, 'SELECT')", NEVER)
    # Runs of two jobs that are long gone, and an open one with the id of bob's job.
    root.execute(f"""INSERT INTO cron.job_run_details (jobid, username, end_time) VALUES (-1, 'ann', now()), (-2, 'bob', now()), ({job}, 'ann', NULL)""")
    old = "SELECT jobid FROM cron.job_run_details WHERE jobid < 0 UNION ALL SELECT jobid FROM cron.job_progress WHERE jobid < 0"
    with ann.transaction(force_rollback=True):
        ann.execute("DELETE FROM cron.job_run_details")
        root.execute("INSERT INTO cron.job_progress VALUES (-1, now() - interval '15 days'), (-2, now() - interval '15 days')")
        bob.execute("SELECT cron.schedule('n', '1 seconds', 'SELECT')")
        assert first_run(bob, job) == ("succeeded", "1 row")
        eventually(lambda: root.execute(old).fetchall() == [(-1,), (-1,)])
    root.execute("SELECT cron.unschedule(jobid) FROM cron.job")
    eventually(lambda: not root.execute(old).fetchall() and one(root, "SELECT count(*) FROM cron.job_run_details WHERE end_time IS NULL") == 0)
