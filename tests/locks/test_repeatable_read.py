"""REPEATABLE READ as snapshot isolation (SI1 to SI5). The expectations of the schedules are PostgreSQL's own."""

import os
import pathlib
import socket

import psycopg
import pytest
from schedule import play

from harness import eventually

FOLDER = pathlib.Path(__file__).parent / "repeatable_read"
SCHEDULES = sorted(FOLDER.glob("*.steps"))
BEGIN = "BEGIN ISOLATION LEVEL REPEATABLE READ"


def compatible(url):
    return psycopg.conninfo.make_conninfo(url, options="-c compatibility=postgresql-18")


def check(url, schedule):
    assert play(compatible(url), schedule.read_text()) == schedule.with_suffix(".out").read_text()


@pytest.mark.parametrize("schedule", SCHEDULES, ids=lambda path: path.stem)
def test_schedule(database, schedule):
    check(database, schedule)


@pytest.mark.parametrize("name", ["own_ddl", "other_ddl"])
def test_with_online_builds(database, name):
    url = psycopg.conninfo.make_conninfo(database, options="-c compatibility=postgresql-18 -c schema_change_online_rows=1")
    assert play(url, (FOLDER / f"{name}.steps").read_text()) == (FOLDER / f"{name}.out").read_text()


@pytest.mark.long
@pytest.mark.parametrize("schedule", SCHEDULES, ids=lambda path: path.stem)
def test_through_a_far_node(urls, schedule):
    check(urls[1], schedule)


@pytest.mark.long
def test_beyond_the_limits_of_locks_and_claims(start):
    pins = "contention.read_committed_row_locks=8,contention.claimed_keys=4,sql.batch_rows=4,locks.guarded=2"
    node = start(env={"HOLDFAST_TEST_THRESHOLDS": pins, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})
    check(node.url(), FOLDER / "rows.steps")
    check(node.url(), FOLDER / "constraints.steps")


@pytest.mark.long
def test_beyond_the_limit_of_guards(start):
    """Joined guards also cover the odd rows. A change of one must neither be lost, nor reach the client as an error."""
    pins = "contention.exact_guards=8,contention.read_set_spans=4,sql.batch_rows=4"
    url = start(env={"HOLDFAST_TEST_THRESHOLDS": pins, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}).url()
    with psycopg.connect(compatible(url), autocommit=True) as a, psycopg.connect(url, autocommit=True) as b:
        b.execute("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 100) i")
        a.execute(f"{BEGIN}; SELECT 1")
        b.execute("UPDATE t SET v = 1000 WHERE id % 2 = 1")
        a.execute("UPDATE t SET v = v + 1 WHERE id % 2 = 0; COMMIT")
        assert b.execute("SELECT sum(v) FROM t").fetchall() == [(50_050,)]
        a.execute(f"{BEGIN}; SELECT 1")
        b.execute("UPDATE t SET v = 0 WHERE id = 98")
        with pytest.raises(psycopg.errors.SerializationFailure):
            a.execute("UPDATE t SET v = v + 1 WHERE id % 2 = 0")


def test_a_key_of_the_snapshot_is_not_inserted_again(database):
    with psycopg.connect(compatible(database), autocommit=True) as a, psycopg.connect(database, autocommit=True) as b:
        b.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
        a.execute(f"{BEGIN}; SELECT 1")
        b.execute("DELETE FROM t")
        with pytest.raises(psycopg.errors.SerializationFailure):
            a.execute("INSERT INTO t VALUES (1)")


@pytest.mark.parametrize("online_rows", [10, 10_000])
@pytest.mark.parametrize("ddl", ["CREATE UNIQUE INDEX ON t (v)", "ALTER TABLE t ADD CHECK (id = v)", "ALTER TABLE t ALTER w SET NOT NULL"])
def test_ddl_does_not_miss_rows_above_a_snapshot_that_cannot_move(database, online_rows, ddl):
    with psycopg.connect(compatible(database), autocommit=True) as a, psycopg.connect(database, autocommit=True) as b:
        b.execute("CREATE TABLE t (id int PRIMARY KEY, v int, w int); INSERT INTO t SELECT i, i, i FROM generate_series(1, 30) i")
        a.execute(f"SET schema_change_online_rows = {online_rows}")
        a.execute(f"{BEGIN}; SELECT count(*) FROM t")
        b.execute("INSERT INTO t VALUES (31, 1, NULL)")
        with pytest.raises((psycopg.errors.SerializationFailure, psycopg.IntegrityError)):
            a.execute(f"{ddl}; COMMIT")


@pytest.fixture
def pair(database):
    """Two sessions, and two tables with a row each."""
    with psycopg.connect(compatible(database), autocommit=True) as a, psycopg.connect(database, autocommit=True) as b:
        b.execute("CREATE TABLE t (n int); CREATE TABLE u (n int); INSERT INTO t VALUES (1); INSERT INTO u VALUES (1)")
        yield a, b


@pytest.mark.parametrize("ddl", ["TRUNCATE u", "ALTER TABLE u ALTER n TYPE text", "ALTER TABLE u ADD PRIMARY KEY (n)"])
def test_a_replaced_storage_is_read_but_not_written(pair, ddl):
    a, b = pair
    a.execute(f"{BEGIN}; TABLE t")
    b.execute(f"UPDATE t SET n = 2; {ddl}")
    assert a.execute("TABLE u").fetchall() == [(1,)]
    with pytest.raises(psycopg.errors.SerializationFailure):
        a.execute("INSERT INTO u VALUES ('2')")


def test_a_write_does_not_rely_on_a_newer_not_null(pair):
    a, b = pair
    b.execute("CREATE INDEX ON u (n); INSERT INTO u VALUES (NULL)")
    a.execute(f"{BEGIN}; SET LOCAL enable_seqscan = off; TABLE t")
    b.execute("UPDATE t SET n = 2; DELETE FROM u WHERE n IS NULL; ALTER TABLE u ALTER n SET NOT NULL")
    with pytest.raises(psycopg.errors.SerializationFailure):
        a.execute("UPDATE u SET n = 5 WHERE n = (SELECT n FROM u ORDER BY n NULLS FIRST LIMIT 1)")


def test_a_function_in_ddl_reads_the_present_storage(pair):
    a, b = pair
    b.execute("CREATE FUNCTION of_u() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT n FROM u); END'")
    a.execute(f"{BEGIN}; TABLE t")
    b.execute("UPDATE t SET n = 2; TRUNCATE u; INSERT INTO u VALUES (7)")
    a.execute("ALTER TABLE t ALTER n TYPE bigint USING of_u(); COMMIT")
    assert b.execute("TABLE t").fetchall() == [(7,)]


@pytest.mark.parametrize("cause", ["storage", "token"])
@pytest.mark.parametrize("has_cursor", [False, True])
def test_a_replay_takes_a_later_snapshot_unless_a_cursor_is_open(pair, cause, has_cursor):
    a, b = pair
    a.execute(f"{BEGIN}; {'DECLARE c CURSOR FOR TABLE t' if has_cursor else 'SELECT 1'}")
    b.execute("UPDATE t SET n = 2; ALTER TABLE u ALTER n TYPE bigint")
    if cause == "token":
        a.execute(f"SET LOCAL read_after = '{b.execute('SHOW last_commit_timestamp').fetchall()[0][0]}'")
    statement = "TABLE t" if cause == "token" else "INSERT INTO u TABLE t RETURNING n"
    if has_cursor:
        with pytest.raises(psycopg.errors.SerializationFailure):
            a.execute(statement)
    else:
        assert a.execute(statement).fetchall() == [(2,)]
        a.execute("COMMIT")


@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE"])
@pytest.mark.parametrize("watcher", ["DECLARE c CURSOR FOR TABLE t", "SELECT pg_current_snapshot()"])
@pytest.mark.parametrize("statement", ["TABLE u", "TABLE u FOR UPDATE SKIP LOCKED"])
def test_a_reader_does_not_move_a_snapshot_that_the_client_watches(pair, level, watcher, statement):
    a, b = pair
    a.execute(f"BEGIN ISOLATION LEVEL {level}; {watcher}")
    if level == "SERIALIZABLE":
        # An earlier commit is uncertain, and the read of t itself would move the snapshot.
        b.execute("SELECT pg_sleep(0.3)")
    b.execute("UPDATE t SET n = 2; ALTER TABLE u ADD note text")
    a.execute(statement)
    assert a.execute("FETCH ALL FROM c" if "CURSOR" in watcher else "TABLE t").fetchall() == [(1,)]
    a.execute("COMMIT")


def test_a_named_portal_takes_the_snapshot_when_it_is_bound(pair):
    a, b = pair
    a.execute(BEGIN)
    messages = [(b"P", b"\0TABLE t\0\0\0"), (b"B", b"c\0\0" + bytes(6)), (b"S", b"")]
    with socket.socket(fileno=os.dup(a.fileno())) as link:
        link.settimeout(30)
        link.sendall(b"".join(kind + (len(body) + 4).to_bytes(4, "big") + body for kind, body in messages))
        answers = b""
        while not answers.endswith(b"Z\0\0\0\5T"):
            answers += link.recv(1024) or pytest.fail("the connection has ended")
    b.execute("UPDATE t SET n = 2")
    a.execute("ALTER TABLE u ADD note text")
    assert a.execute("FETCH ALL FROM c").fetchall() == [(1,)]


def test_without_compatibility_it_is_serializable_and_the_operator_is_told(fresh_node):
    def write_skew(begin):
        with fresh_node.connect() as a, fresh_node.connect() as b:
            for session in a, b:
                session.execute(f"{begin}; SELECT count(*) FROM t; INSERT INTO t VALUES (1)")
            a.execute("COMMIT")
            with pytest.raises(psycopg.errors.SerializationFailure):
                b.execute("COMMIT")

    advice = "never asked for SERIALIZABLE"
    fresh_node.sql("CREATE TABLE t (n int)")
    write_skew("BEGIN ISOLATION LEVEL SERIALIZABLE")
    assert advice not in fresh_node.get("/")
    write_skew("BEGIN")
    write_skew(f"{BEGIN}; SET LOCAL isolation_levels = 'postgresql'")
    assert fresh_node.get("/").count(advice) == 1
    eventually(lambda: advice in fresh_node.log.read_text())
    assert fresh_node.log.read_text().count(advice) == 1
