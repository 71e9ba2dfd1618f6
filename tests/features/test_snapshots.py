"""pg_export_snapshot(), and pg_current_snapshot() as the reader of an outbox uses it (XS1 to XS3)."""

import psycopg
import pytest

from harness import eventually

LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]
OUTBOX = "CREATE TABLE outbox (n int PRIMARY KEY, writer xid8 DEFAULT pg_current_xact_id())"
POLL = "SELECT array_agg(n ORDER BY n) FROM outbox WHERE writer < pg_snapshot_xmin(pg_current_snapshot())"


def connect(url):
    return psycopg.connect(url, autocommit=True, options="-c compatibility=postgresql-18")


def value(connection, query, *params):
    return connection.execute(query, params or None).fetchone()[0]


@pytest.mark.parametrize("level", LEVELS)
def test_a_writer_exports_its_snapshot(urls, level):
    with connect(urls[1]) as exporter, connect(urls[2]) as worker:
        exporter.execute("CREATE TABLE t (n int); CREATE TABLE own (n int); INSERT INTO t VALUES (1)")
        exporter.execute(f"BEGIN ISOLATION LEVEL {level}; INSERT INTO own VALUES (1)")
        name = value(exporter, "SELECT pg_export_snapshot()")
        worker.execute("INSERT INTO t VALUES (2)")
        if level != "SERIALIZABLE":
            assert value(exporter, "SELECT count(*) FROM t") == (2 if level == "READ COMMITTED" else 1)
        exporter.execute("INSERT INTO own VALUES (2); CREATE TABLE later (n int); COMMIT")
        worker.execute(f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{name}'")
        assert worker.execute("TABLE t UNION ALL TABLE own").fetchall() == [(1,)]
        assert value(exporter, "SELECT count(*) FROM own") == 2


def test_an_importer_writes_unless_the_catalog_has_changed(urls):
    with connect(urls[0]) as other, connect(urls[1]) as worker:
        other.execute("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)")
        begin = f"BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{value(other, 'SELECT pg_export_snapshot()')}'"
        other.execute("UPDATE t SET v = 20 WHERE id = 2")
        with pytest.raises(psycopg.errors.SerializationFailure):
            worker.execute(f"{begin}; DELETE FROM t WHERE id = 2")
        worker.execute(f"ROLLBACK; {begin}; UPDATE t SET v = 10 WHERE id = 1; CREATE TABLE copy AS TABLE t; COMMIT")
        assert value(other, "SELECT ARRAY[(SELECT sum(v) FROM t), (SELECT sum(v) FROM copy)]") == [30, 12]
        worker.execute(begin)
        assert value(worker, "SELECT sum(v) FROM t") == 3
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            worker.execute("INSERT INTO t VALUES (3, 3)")


def test_the_types(database):
    with connect(database) as c:
        for prefix, id_type in [("pg", "xid8"), ("txid", "bigint")]:
            snapshot = f"'10:20:10,14,14'::{prefix}_snapshot"
            assert value(c, f"SELECT concat_ws(' ', {snapshot}, {prefix}_snapshot_xmin({snapshot}), {prefix}_snapshot_xmax({snapshot}))") == "10:20:10,14 10 20"
            assert value(c, f"SELECT array_agg(id::text) FROM {prefix}_snapshot_xip({snapshot}) id") == ["10", "14"]
            hidden = f"SELECT array_agg(n) FROM generate_series(9, 21) n WHERE NOT {prefix}_visible_in_snapshot(n::text::{id_type}, {snapshot})"
            assert value(c, hidden) == [10, 14, 20, 21]
        for text in ["", "0:1:", "3:2:", "1:5", "1:5:5", "1:5:3,2", "1:5:x"]:
            with pytest.raises(psycopg.errors.InvalidTextRepresentation):
                c.execute("SELECT %s::pg_snapshot", [text])


@pytest.mark.parametrize("level", LEVELS)
def test_an_open_writer_at_another_node_holds_back_xmin(urls, level):
    with connect(urls[0]) as slow, connect(urls[1]) as fast, connect(urls[2]) as poller:
        slow.execute(OUTBOX)
        slow.execute(f"BEGIN ISOLATION LEVEL {level}")
        writer = value(slow, "INSERT INTO outbox VALUES (1) RETURNING writer::text")
        fast.execute("INSERT INTO outbox VALUES (2)")
        assert value(poller, POLL) is None
        assert value(poller, "SELECT pg_xact_status(%s)", writer) == "in progress"
        poller.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        slow.execute("COMMIT")
        assert value(poller, POLL) is None, "the writer has ended above the snapshot"
        poller.execute("COMMIT")
        assert value(poller, POLL) == [1, 2]
        assert value(poller, "SELECT pg_xact_status(%s)", writer) == "committed"


@pytest.mark.long
@pytest.mark.parametrize("level", LEVELS)
def test_the_first_poll_of_a_cluster_shows_no_error(cluster, level):
    with connect(cluster(2)[1].url()) as poller:
        poller.execute(f"{OUTBOX}; CREATE TABLE progress AS SELECT 0 AS n; INSERT INTO outbox VALUES (1)")
        poller.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT n FROM progress FOR UPDATE")
        assert value(poller, POLL) == [1]
        poller.execute("UPDATE progress SET n = 1; COMMIT")


@pytest.mark.long
def test_a_poller_passes_a_silent_node_whose_writer_then_fails(cluster):
    nodes = cluster(3, partitions=True)
    nodes.await_replicas()
    near = nodes.leader()
    far = next(node for node in nodes if node is not near)
    with connect(near.url()) as poller, connect(far.url()) as writer:
        poller.execute(OUTBOX)
        writer.execute("BEGIN; INSERT INTO outbox VALUES (1) RETURNING writer")
        poller.execute("INSERT INTO outbox VALUES (2)")
        assert value(poller, POLL) is None
        nodes.network.isolate(far)
        assert value(poller, POLL) == [2]
        nodes.network.heal()
        far.await_ready()
        with pytest.raises(psycopg.errors.SerializationFailure):
            writer.execute("COMMIT")
        writer.execute("BEGIN; INSERT INTO outbox VALUES (3) RETURNING writer")
        writer.execute("COMMIT")
        far.kill()
        assert value(poller, POLL) == [2, 3]
        far.start()
        with far.connect(autocommit=False) as restarted:
            restarted.execute("INSERT INTO outbox VALUES (4) RETURNING writer")
        eventually(lambda: value(poller, POLL) == [2, 3, 4])


def test_a_new_table_or_view_can_store_the_snapshot(database):
    with psycopg.connect(database, autocommit=True) as session, session.transaction():
        session.execute("CREATE TABLE seen AS SELECT pg_current_snapshot()::text AS s")
        session.execute("CREATE MATERIALIZED VIEW kept AS SELECT txid_current_snapshot()::text AS s")
        session.execute("REFRESH MATERIALIZED VIEW kept")
        session.execute("ALTER TABLE seen ADD n serial, ADD later text DEFAULT pg_current_snapshot()")
        valid = "SELECT count(*) FROM seen, kept WHERE pg_snapshot_xmin(seen.s::pg_snapshot) <= pg_snapshot_xmax(later::pg_snapshot) AND kept.s <> ''"
        assert session.execute(valid).fetchall() == [(1,)]
