"""Statements that need special care in the log and in the history."""

import psycopg
import pytest

import harness
from harness import eventually


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    flags = ["--log-min-duration-statement", "0ms"]
    with harness.cluster(1, flags=flags, folder=tmp_path_factory.mktemp("traces")) as nodes:
        yield nodes[0]


def executions(node, session):
    query = f"SELECT query, blocker_query FROM holdfast_execution_history WHERE pid = {session.info.backend_pid} AND sqlstate IS NOT NULL"
    eventually(lambda: node.sql(query), what="the failed statement")
    return node.sql(query)


def events(node, word):
    return [detail for (detail,) in node.sql(f"SELECT detail FROM holdfast_event_history WHERE detail ~ '{word}' ORDER BY recorded_at")]


@pytest.mark.parametrize("prepare", [False, True])
def test_a_block_with_a_syntax_error_loses_its_constants(alone, prepare):
    with alone.connect() as session:
        with pytest.raises(psycopg.errors.SyntaxError):
            session.execute("DO $$ BEGIN ALTER ROLE root PASWORD 'in_block'; END $$", prepare=prepare)
        assert executions(alone, session) == [("DO '<redacted>'", None)]
    assert "in_block" not in alone.log.read_text()


def test_so_does_the_last_statement_of_an_idle_blocker(alone):
    with alone.connect() as holder, alone.connect(options="-c lock_timeout=1s") as session:
        holder.execute("SELECT pg_advisory_lock(1)")
        with pytest.raises(psycopg.errors.SyntaxError):
            holder.execute("ALTER ROLE root PASWORD 'of_blocker'")
        with pytest.raises(psycopg.errors.LockNotAvailable):
            session.execute("SELECT pg_advisory_lock(1)")
        assert executions(alone, session) == [("SELECT pg_advisory_lock(1)", "ALTER ROLE root PASWORD '<redacted>'")]
    assert "of_blocker" not in alone.log.read_text()


def test_a_failed_implicit_commit_is_a_commit(alone):
    with alone.connect() as session:
        session.execute("CREATE TABLE late (v int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
        with pytest.raises(psycopg.errors.UniqueViolation), session.cursor().copy("COPY late FROM STDIN") as copy:
            copy.write("1\n1\n")
        assert executions(alone, session) == [("COMMIT", None)]


def test_the_event_of_a_table_from_a_prepared_query_names_the_table(alone):
    with alone.connect() as session:
        session.execute("PREPARE p (text) AS SELECT $1 AS v")
        session.execute("CREATE TABLE made AS EXECUTE p ('argument')")
    assert events(alone, "made") == ["CREATE TABLE made AS EXECUTE p ('<redacted>')"]


def test_a_committed_change_of_a_subscription_is_an_event(alone):
    create = "CREATE SUBSCRIPTION feed CONNECTION '{}' PUBLICATION p WITH (connect = false)"
    alone.sql(create.format(f"postgres://ann:in_url@{alone.sql_addr}/holdfast"))
    alone.sql("BEGIN; ALTER SUBSCRIPTION feed RENAME TO undone; ROLLBACK")
    alone.sql("DROP SUBSCRIPTION IF EXISTS missing")
    alone.sql("ALTER SUBSCRIPTION feed RENAME TO kept")
    assert events(alone, "SUBSCRIPTION") == [create.format("<redacted>"), "ALTER SUBSCRIPTION feed RENAME TO kept"]
    assert "in_url" not in alone.log.read_text()
