"""Sweeps take old versions out of the way of scans, unasked and by VACUUM, and change no result."""

import psycopg
import pytest

from harness import eventually

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

SCANS = [
    "SELECT sum(length(note)) FROM t",
    "SELECT id, note FROM t ORDER BY id DESC",
    "SELECT count(*) FROM t WHERE score > 0",
]


def connect(url):
    return psycopg.connect(url, autocommit=True)


def create(session, rows):
    session.execute("CREATE TABLE t (id int PRIMARY KEY, score int, note text) WITH (autovacuum_enabled = false)")
    session.execute("CREATE INDEX ON t (score)")
    session.execute(f"INSERT INTO t SELECT id, id * 100, 'note' FROM generate_series(1, {rows}) id")


def update(session, times):
    """The dead entries of the index lie between the live ones."""
    for _ in range(times):
        session.execute("UPDATE t SET score = score + 1")


def explain(session, query):
    return session.execute(f"EXPLAIN (ANALYZE, FORMAT JSON) {query}").fetchone()[0][0]


def dead(session, query=SCANS[0]):
    return explain(session, query).get("Total Dead Entries", 0)


def is_clean_after_vacuum(session):
    """A version stays until the intent above it is resolved, so one VACUUM may come too early."""
    session.execute("VACUUM t")
    return [dead(session, query) for query in SCANS] == [0, 0, 0]


def moved(node):
    return node.metrics()["holdfast_sweep_moved_entries_total"]


def now(session):
    return session.execute("SELECT cluster_logical_timestamp()").fetchone()[0]


def test_explain_counts_dead_entries_through_each_node_until_vacuum(trio, urls):
    with connect(urls[0]) as near, connect(urls[1]) as far:
        create(near, 40)
        assert "Dead Entries" not in str(explain(near, SCANS[0]))
        update(near, 4)
        counted = trio[0].metrics()["holdfast_scan_dead_entries_total"]
        for session in near, far:
            for query in SCANS:
                assert dead(session, query) >= 3 * 40, query
        assert trio[0].metrics()["holdfast_scan_dead_entries_total"] - counted >= 6 * 3 * 40
        assert "Index" in str(explain(near, SCANS[2]))
        assert "'Dead Entries'" in str(explain(far, SCANS[0])["Plan"])
        eventually(lambda: is_clean_after_vacuum(far))
        assert far.execute("SELECT count(*), sum(score % 100) FROM t").fetchone() == (40, 4 * 40)


def test_only_a_monitor_without_hidden_rows_gets_the_count_and_a_reader_sweeps_nothing(urls):
    with connect(urls[0]) as session:
        create(session, 40)
        update(session, 4)
        session.execute("CREATE ROLE reader; GRANT SELECT ON t TO reader; SET ROLE reader")
        session.execute("VACUUM t")
        assert not any("Dead Entries" in str(explain(session, query)) for query in SCANS)
        session.execute("RESET ROLE; GRANT pg_monitor TO reader; SET ROLE reader")
        assert dead(session) >= 3 * 40
        session.execute("RESET ROLE; ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY first ON t USING (id = 1)")
        session.execute("CREATE FUNCTION total() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT sum(score) FROM t); END'")
        queries = [*SCANS, "SELECT * FROM t WHERE id BETWEEN 2 AND 9", "SELECT total()"]
        assert all(dead(session, query) > 0 for query in queries)
        session.execute("SET ROLE reader")
        assert not any("Dead Entries" in str(explain(session, query)) for query in queries)


def test_scans_and_analyze_have_their_spans_swept_unasked(fresh_node):
    with fresh_node.connect() as session:
        create(session, 1_000)
        session.execute("CREATE TABLE other (id int PRIMARY KEY, n int) WITH (autovacuum_enabled = false)")
        session.execute("INSERT INTO other SELECT generate_series(1, 1000), 0")
        # Updates by key scan nothing, so only ANALYZE can offer this table.
        for _ in range(5):
            session.execute("UPDATE other SET n = n + 1 WHERE id = ANY (%s::int[])", [list(range(1, 1001))])
        session.execute("ANALYZE other")
        eventually(lambda: moved(fresh_node) >= 4_000)
        assert dead(session, "SELECT sum(n) FROM other") <= 1_000

        update(session, 5)
        assert dead(session, SCANS[2]) >= 5_000
        # With fewer than two dead entries for each row, a scan makes no offer.
        eventually(lambda: all(dead(session, query) < 2_000 for query in SCANS), interval=0.2)
        assert session.execute("SELECT count(*), sum(score % 100) FROM t").fetchone() == (1_000, 5_000)


def test_the_index_of_a_purged_table_is_swept_without_a_scan(fresh_node):
    with fresh_node.connect() as session:
        session.execute("CREATE TABLE t (id int PRIMARY KEY, score int) WITH (autovacuum_enabled = false)")
        session.execute("CREATE INDEX ON t (score)")
        session.execute("INSERT INTO t SELECT id, id % 100 FROM generate_series(1, 10000) id")
        session.execute("DELETE FROM t WHERE id <= 9000")
        # The rows have only 18,000 dead entries.
        eventually(lambda: moved(fresh_node) > 19_000)
        assert session.execute("SELECT count(*) FROM t WHERE score < 50").fetchone() == (500,)


def test_the_past_is_the_same_after_vacuum_and_a_restart(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "external")])
    backup = "'nodelocal://1/past'"

    def rows(session, table="t", at=None):
        past = f"AS OF SYSTEM TIME {at}" if at else ""
        return session.execute(f"SELECT id, score FROM {table} {past} ORDER BY id").fetchall()

    def changes(session):
        feed = f"CREATE CHANGEFEED FOR t WITH diff, cursor = '{min(history)}', end_time = '{end}'"
        return sorted(session.execute(feed).fetchall())

    with node.connect() as session:
        create(session, 40)
        session.execute(f"BACKUP INTO {backup} WITH revision_history")
        history = {now(session): rows(session)}
        for change in "UPDATE t SET score = score + 1", "DELETE FROM t WHERE id % 4 = 0", "UPDATE t SET score = score + 1":
            session.execute(change)
            history[now(session)] = rows(session)
        end = now(session)
        before = changes(session)
        assert len(before) == 40 + 10 + 30
        assert dead(session) > 0
        eventually(lambda: is_clean_after_vacuum(session))
    node.stop()
    node.start()
    with node.connect() as session:
        assert dead(session) == 0
        assert changes(session) == before
        session.execute(f"BACKUP INTO LATEST IN {backup} WITH revision_history")
        for number, (at, expected) in enumerate(history.items()):
            assert rows(session, at=at) == expected
            session.execute(f"RESTORE TABLE t AS t{number} FROM LATEST IN {backup} AS OF SYSTEM TIME {at}")
            assert rows(session, f"t{number}") == expected


def test_vacuum_reaches_the_followers_and_leaves_out_a_dead_one(cluster):
    nodes = cluster(3, localities=["zone=a", "zone=b", "zone=c"])
    nodes.await_replicas()
    leader = nodes.pin_leases()
    follower, victim = (node for node in nodes if node is not leader)
    with leader.connect() as session:
        create(session, 40)
        update(session, 4)
        victim.kill()
        eventually(lambda: is_clean_after_vacuum(session) and moved(follower) >= 4 * 40)


def test_vacuum_warns_of_a_node_that_cannot_sweep(cluster):
    nodes = cluster(3, disks=True, localities=["zone=a", "zone=b", "zone=c"])
    nodes.await_replicas()
    leader = nodes.pin_leases()
    full = next(node for node in nodes if node is not leader)
    warnings = []
    with leader.connect() as session:
        session.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
        create(session, 40)
        session.execute("VACUUM t")
        assert warnings == []
        full.disk.fill()

        def warns():
            update(session, 1)
            session.execute("VACUUM t")
            return warnings

        eventually(warns)
        assert warnings == [f"VACUUM has not finished at node {full.id}"]


def test_vacuum_can_be_cancelled(start):
    pins = "*=default,storage.sweep_step_entries=8"
    node = start(env={"HOLDFAST_TEST_THRESHOLDS": pins, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})
    with node.connect() as session:
        create(session, 10_000)
        update(session, 1)
        session.execute("SET statement_timeout = 50")
        with pytest.raises(psycopg.errors.QueryCanceled):
            session.execute("VACUUM t")
        session.execute("RESET statement_timeout")
        eventually(lambda: is_clean_after_vacuum(session))


def test_nothing_is_swept_while_the_old_binary_may_return(start):
    node = start(flags=["--hold-version", "8"])
    with node.connect() as session:
        create(session, 40)
        update(session, 4)
        session.execute("VACUUM t")
        assert dead(session) >= 3 * 40
    assert node.metrics()["holdfast_sweep_read_entries_total"] == 0
