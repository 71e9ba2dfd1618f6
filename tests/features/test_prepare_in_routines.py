"""Routines beside the statements of the protocol, and under conflicts. crates/exec/testdata/prepare_in_routines.sql has the rest."""

import concurrent.futures

import psycopg
import pytest

SCHEMA = """
    CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0); CREATE TABLE log (n int);
    CREATE FUNCTION run(statement text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE statement; END $$"""


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True, prepare_threshold=None) as session:
        session.execute(SCHEMA)
        yield session


def names(session):
    return [name for name, in session.execute("SELECT name FROM pg_prepared_statements ORDER BY name")]


def test_routines_and_the_protocol_share_their_statements(session):
    session.pgconn.prepare(b"noted", b"INSERT INTO log VALUES ($1)")
    session.pgconn.prepare(b"ending", b"COMMIT")
    session.execute("SELECT run('EXECUTE noted (7); PREPARE total AS SELECT sum(n) FROM log')")
    assert session.pgconn.exec_prepared(b"total", []).get_value(0, 0) == b"7"
    with pytest.raises(psycopg.errors.FeatureNotSupported):
        session.execute("SELECT run('EXECUTE ending')")
    session.execute("SELECT run(%s)", ["DEALLOCATE ALL"])
    assert names(session) == []


def test_a_failed_retry_leaves_the_statements_of_the_client(session, database):
    session.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
    session.execute("INSERT INTO log VALUES (1)")
    session.execute("SELECT n FROM counter")
    session.execute("SELECT run('PREPARE by_routine AS SELECT 1')")
    session.pgconn.prepare(b"by_client", b"SELECT 2")
    with psycopg.connect(database, autocommit=True) as other:
        # Each transaction has read what the other one writes, and a retry would read another n.
        other.execute("UPDATE counter SET n = 1 + (SELECT count(*) FROM log)")
    with pytest.raises(psycopg.errors.SerializationFailure):
        session.execute("COMMIT")
    assert names(session) == ["by_client", "by_routine"]


@pytest.mark.parametrize("level", ["serializable", "read committed"])
def test_contended_statements_prepare_once(session, database, level):
    """A statement that runs again must not meet what its first run has prepared, nor miss what that has deallocated."""

    def work(_):
        with psycopg.connect(database, autocommit=True, prepare_threshold=None) as own:
            own.execute(f"SET isolation_levels = 'postgresql'; SET default_transaction_isolation = '{level}'; PREPARE p0 AS SELECT")
            for turn in range(15):
                text = f"DEALLOCATE p{turn}; PREPARE p{turn + 1} AS SELECT"
                own.execute("UPDATE counter SET n = n + 1 WHERE (SELECT run(%s) IS NULL) IS NOT NULL", [text])
            return names(own)

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert list(pool.map(work, range(4))) == [["p15"]] * 4
    assert session.execute("SELECT n FROM counter").fetchone() == (60,)
