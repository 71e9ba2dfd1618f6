"""Loads make no needless pass over their rows, and COPY uses two cores. The tests count keys and lines."""

import signal

import psycopg
import pytest

import harness

ROWS = 20_000
PINS = "load.private_bytes=20000,sql.copy_batch_rows=100,sql.copy_ahead_bytes=100"


@pytest.fixture
def node():
    with harness.cluster(env={"HOLDFAST_TEST_THRESHOLDS": f"*=default,{PINS}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}) as [node]:
        node.sql("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false")
        yield node


def lines_ahead(node):
    return node.metrics().get("holdfast_sql_copy_lines_ahead_total", 0)


def copy(session, changes, options=""):
    """Sends 1,000 lines in one message, some of them changed."""
    with session.cursor().copy(f"COPY t FROM STDIN {options}") as stream:
        stream.write("".join(changes.get(n, f"{n}\t2026-01-01 12:00") + "\n" for n in range(1, 1001)))


def test_create_table_as_reads_an_unchanged_table_once(node):
    # Any write to a range ends the shortcut there, so the source gets a range of its own.
    for table in "t", "after":
        node.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, note text)")
        node.sql(f"ALTER TABLE {table} SPLIT AT VALUES (0)")
    node.sql(f"INSERT INTO t SELECT i, md5(i::text) FROM generate_series(1, {ROWS}) i")
    counts = []
    # So does a move between Raft groups, which placement may make at any time.
    for attempt in range(3):
        before = node.metrics()["holdfast_scan_keys_total"]
        node.sql(f"CREATE TABLE twin{attempt} AS TABLE t")
        counts.append(node.metrics()["holdfast_scan_keys_total"] - before)
    assert ROWS <= min(counts) < 1.6 * ROWS, counts


def test_copy_reads_ahead_with_the_settings_of_its_session(node):
    with node.connect() as session:
        session.execute("CREATE TABLE t (id int PRIMARY KEY, at timestamptz); SET timezone = 'Asia/Tokyo'")
        copy(session, {})
        assert lines_ahead(node) == 900
        assert session.execute("SELECT count(*), sum(id) FROM t WHERE at = '2026-01-01 03:00Z'").fetchall() == [(1000, 500500)]

        session.execute("TRUNCATE t")
        copy(session, {250: "x\t\\N"}, "(ON_ERROR ignore)")
        assert (lines_ahead(node), node.sql("SELECT count(*) FROM t")) == (900, [(999,)])


def test_an_error_of_the_next_batch_does_not_overtake(node):
    cases = [
        ({150: "\\N\t\\N", 201: "1"}, "23502", 'COPY t, line 150: "\\N\t\\N"'),
        ({250: "x\t\\N", 350: "1\t\\N"}, "22P02", 'COPY t, line 250, column id: "x"'),
        ({250: "250"}, "22P04", 'COPY t, line 250: "250"'),
    ]
    with node.connect() as session:
        session.execute("CREATE TABLE t (id int PRIMARY KEY, at timestamptz)")
        with pytest.raises(psycopg.errors.UniqueViolation):
            copy(session, {150: "1\t\\N", 201: "x\t\\N"})
        for changes, code, context in cases:
            with pytest.raises(psycopg.Error) as raised:
                copy(session, changes)
            assert (raised.value.sqlstate, raised.value.diag.context) == (code, context)
    assert lines_ahead(node) > 0 and node.sql("TABLE t") == []


def test_copy_joins_the_messages_that_have_arrived(node):
    with node.connect() as session:
        session.execute("CREATE TABLE t (id int)")
        with session.cursor().copy("COPY t FROM STDIN"):
            node.signal(signal.SIGSTOP)
            try:
                for n in range(1, 1001):
                    session.pgconn.put_copy_data(b"%d\n" % n)
                session.pgconn.flush()
            finally:
                node.signal(signal.SIGCONT)
    assert lines_ahead(node) >= 500
    assert node.sql("SELECT count(*), sum(id) FROM t") == [(1000, 500500)]
