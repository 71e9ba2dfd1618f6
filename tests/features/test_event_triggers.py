"""Event triggers beside other sessions and nodes. A golden session of `exec` compares their rows with PostgreSQL's."""

import concurrent.futures

import psycopg
import pytest

from harness import Node, psql

JOURNAL = """
    CREATE TABLE journal (n serial PRIMARY KEY, tag text, object text);
    CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO journal (tag, object) SELECT command_tag, object_identity FROM pg_event_trigger_ddl_commands();
        NOTIFY api, 'reload schema';
    END $$;
    CREATE EVENT TRIGGER note ON ddl_command_end EXECUTE FUNCTION note()"""
FILLED = "CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t SELECT n, n % 100 FROM generate_series(1, 3000) n"
CHANGES = {
    "CREATE INDEX a ON t (v)": "CREATE INDEX|public.a",
    "CREATE INDEX CONCURRENTLY b ON t (v, k)": "CREATE INDEX|public.b",
    "ALTER TABLE t ADD CHECK (v >= 0)": "ALTER TABLE|public.t",
    "ALTER TABLE t ADD r float8 DEFAULT random()": "ALTER TABLE|public.t",
    "ALTER TABLE t ALTER v TYPE bigint": "ALTER TABLE|public.t",
    "REINDEX INDEX a": "REINDEX|public.a",
}


def journal(url: str) -> list[str]:
    return psql(url, "-c", "SELECT tag, object FROM journal ORDER BY n").splitlines()


def test_each_committed_change_is_noted_once_and_announced(urls: list[str]) -> None:
    psql(urls[0], "-c", FILLED, "-c", JOURNAL)
    with psycopg.connect(urls[2], autocommit=True) as listener:
        listener.execute("LISTEN api")
        assert "could not create unique index" in psql(urls[1], "-c", "CREATE UNIQUE INDEX ON t (v)", check=False)
        psql(urls[1], "-c", "BEGIN; SAVEPOINT s; ALTER TABLE t ADD x int; ROLLBACK TO s; COMMIT")
        psql(urls[1], stdin=";\n".join(CHANGES))
        heard = [it.payload for it in listener.notifies(timeout=30, stop_after=len(CHANGES))]
    assert heard == ["reload schema"] * len(CHANGES)
    assert journal(urls[0]) == list(CHANGES.values())


def test_a_refusal_at_the_end_undoes_an_online_change(database: str) -> None:
    psql(database, "-c", FILLED, "-c", JOURNAL.replace("NOTIFY api, 'reload schema'", "RAISE 'frozen'"))
    before = psql(database, "-c", r"\d t")
    for change in list(CHANGES)[:-1]:
        assert "frozen" in psql(database, "-c", change, check=False), change
    assert psql(database, "-c", r"\d t") == before
    assert psql(database, "-c", "SELECT indexname FROM pg_indexes WHERE tablename = 't'") == "t_pkey\n"
    psql(database, "-c", "SET event_triggers = off", "-c", "DROP TABLE t")
    assert journal(database) == []


@pytest.mark.long
def test_triggers_that_conflict_count_each_statement(urls: list[str]) -> None:
    counting = JOURNAL.replace("NOTIFY api, 'reload schema'", "UPDATE version SET n = n + 1")
    psql(urls[0], "-c", "CREATE TABLE version AS SELECT 0 AS n", "-c", counting)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda at: psql(urls[at], stdin="".join(f"CREATE TABLE t{at}{n} (k int);\n" for n in range(5))), range(3)))
    assert psql(urls[0], "-c", "TABLE version") == "15\n"
    assert sorted(journal(urls[0])) == [f"CREATE TABLE|public.t{at}{n}" for at in range(3) for n in range(5)]


def test_a_prepared_statement_fires_at_each_execution(database: str) -> None:
    psql(database, "-c", JOURNAL)
    with psycopg.connect(database) as session:
        for _ in range(3):
            session.execute("COMMENT ON TABLE journal IS 'same'", prepare=True)
    assert journal(database) == ["COMMENT|public.journal"] * 3


def test_a_login_trigger_prepares_or_refuses_the_session(database: str) -> None:
    psql(database, "-c", """
        CREATE TABLE visits (program text CHECK (program <> 'unwanted'));
        CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            INSERT INTO visits VALUES (current_setting('application_name'));
            SET timezone = 'Asia/Tokyo';
        END $$;
        CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet()""")
    with psycopg.connect(database, application_name="wanted") as session:
        assert session.info.parameter_status("TimeZone") == "Asia/Tokyo"
    with pytest.raises(psycopg.OperationalError, match="visits_program_check"):
        psycopg.connect(database, application_name="unwanted")
    with psycopg.connect(database, application_name="unwanted", options="-c event_triggers=off") as session:
        assert session.execute("TABLE visits").fetchall() == [("wanted",)]


def test_a_login_trigger_reads_the_present_and_leaves_the_settings_of_the_client(database: str) -> None:
    psql(database, "-c", """
        CREATE TABLE closed (program text); CREATE TABLE visits (program text);
        CREATE FUNCTION guard() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            IF current_setting('application_name') IN (TABLE closed) THEN RAISE 'closed for you'; END IF;
            INSERT INTO visits VALUES (current_setting('application_name'));
        END $$;
        CREATE EVENT TRIGGER guard ON login EXECUTE FUNCTION guard(); INSERT INTO closed VALUES ('unwanted')""")
    # A few seconds ago there was neither the trigger nor the row.
    in_the_past = "-c default_transaction_use_follower_reads=on"
    with pytest.raises(psycopg.OperationalError, match="closed for you"):
        psycopg.connect(database, application_name="unwanted", options=in_the_past)
    with psycopg.connect(database, application_name="reader", options=in_the_past) as session:
        assert session.execute("SHOW transaction_read_only").fetchone() == ("on",)
    assert psql(database, "-c", "SELECT count(*) FROM visits WHERE program = 'reader'") == "1\n"


def test_only_a_superuser_avoids_a_login_trigger(secure_node: Node) -> None:
    secure_node.sql("CREATE DATABASE guarded")
    psql(secure_node.url("guarded"), "-c", """
        CREATE FUNCTION guard() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'closed'; END $$;
        CREATE EVENT TRIGGER guard ON login EXECUTE FUNCTION guard()""")
    for option in ["work_mem=1MB", "default_transaction_read_only=on", "event_triggers=off", "session_replication_role=replica"]:
        with pytest.raises(psycopg.OperationalError, match=r"FATAL: +(closed|permission denied)"):
            psycopg.connect(secure_node.url("guarded", "ann"), password="pencil", options=f"-c {option}")
    secure_node.sql("DROP DATABASE guarded")
