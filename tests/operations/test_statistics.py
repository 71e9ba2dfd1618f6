"""Sizes, counters and locks are those of the whole cluster, through each node."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually, psql

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

FILL = """CREATE TABLE t (id int PRIMARY KEY, a int, b int, filler text);
    CREATE INDEX used ON t (a); CREATE INDEX unused ON t (b);
    INSERT INTO t SELECT i, i, i, repeat('x', 1000) FROM generate_series(1, 2000) i"""
SCANS = "SELECT idx_scan FROM pg_stat_user_indexes WHERE indexrelname IN ('used', 'unused') ORDER BY indexrelname DESC"


def connect(url):
    return psycopg.connect(url, autocommit=True)


def column(session, query):
    return [row[0] for row in session.execute(query)]


@pytest.mark.long
def test_sizes_count_unflushed_rows_through_each_node(urls):
    psql(urls[1], "-c", FILL, "-c", "CREATE TABLE small AS SELECT 1 AS a")
    sizes = "SELECT pg_relation_size('t'), pg_indexes_size('t'), pg_total_relation_size('small'), relpages FROM pg_class WHERE relname = 't'"
    for url in urls:
        with connect(url) as session:
            # The INSERT leaves intents, which are larger than versions.
            eventually(lambda: column(session, "SELECT pg_indexes_size('t')")[0] < 400_000)
            rows, indexes, small, pages = session.execute(sizes).fetchone()
            assert 2_000_000 < rows < 2_400_000 and 80_000 < indexes < 400_000 and 0 < small < 200
            assert abs(pages - rows / 8192) < 30
            assert sum(row[6] for row in session.execute("SHOW RANGES FROM TABLE t")) > 2_000_000


@pytest.mark.long
def test_counters_are_the_sums_of_all_nodes(urls):
    psql(urls[0], "-c", FILL, "-c", "CREATE TABLE hits (id int PRIMARY KEY, n int)", "-c", "ANALYZE t")
    psql(urls[1], "-c", "SELECT pg_stat_reset()")
    for url in urls:
        with connect(url) as session:
            session.execute("SELECT filler FROM t WHERE a = 5")
            session.execute("SELECT count(*) FROM t WHERE length(filler) = 1")
            session.execute("INSERT INTO hits VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = hits.n + 1")
    tables = "SELECT seq_scan, seq_tup_read, n_tup_ins, n_tup_upd, n_live_tup FROM pg_stat_user_tables ORDER BY relname"
    for url in urls:
        with connect(url) as session:
            assert column(session, SCANS) == [3, 0]
            assert session.execute(tables).fetchall() == [(0, 0, 1, 2, 1), (3, 6000, 0, 0, 0)]
    psql(urls[2], "-c", "ANALYZE t")
    psql(urls[1], "-c", "DELETE FROM t WHERE id <= 10")
    assert psql(urls[0], "-c", "SELECT n_live_tup, n_mod_since_analyze FROM pg_stat_user_tables WHERE relname = 't'") == "1990|10\n"


@pytest.mark.long
def test_locks_and_waits_are_seen_across_nodes(urls):
    psql(urls[0], "-c", "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
    pairs = """SELECT w.pid, h.pid, w.relation::regclass::text, w.waitstart IS NOT NULL FROM pg_locks w JOIN pg_locks h
        USING (locktype, database, relation, page, tuple) WHERE NOT w.granted AND h.granted"""
    with connect(urls[1]) as holder, connect(urls[2]) as waiter, ThreadPoolExecutor(1) as thread:
        holding, waiting = holder.info.backend_pid, waiter.info.backend_pid
        holder.execute("SELECT pg_advisory_lock(7)")
        with holder.transaction():
            holder.execute("SELECT * FROM t FOR UPDATE")
            deleted = thread.submit(waiter.execute, "DELETE FROM t WHERE id + 0 = 1")
            for url in urls:
                with connect(url) as watcher:
                    eventually(lambda: column(watcher, f"SELECT pg_blocking_pids({waiting})") == [[holding]])
                    eventually(lambda: watcher.execute(pairs).fetchall() == [(waiting, holding, "t", True)])
                    assert column(watcher, f"SELECT locktype FROM pg_locks WHERE pid = {holding} ORDER BY 1") == ["advisory", "relation", "tuple", "tuple", "virtualxid"]
                    assert column(watcher, f"SELECT wait_event_type FROM pg_stat_activity WHERE pid = {waiting}") == ["Lock"]
        assert deleted.result().rowcount == 1


@pytest.mark.long
def test_the_use_of_an_index_outlasts_the_stop_of_its_node(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    psql(nodes[2].url(), "-c", FILL, "-c", "SELECT filler FROM t WHERE a = 5")
    assert nodes[2].stop() == 0
    with connect(nodes[0].url()) as session:
        warnings = []
        session.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
        # The stopped node may have used the other index after it last saved its counts.
        assert column(session, SCANS) == [1, None]
        assert len(warnings) == 1 and "has not answered" in warnings[0]
        assert column(session, "SELECT pg_relation_size('t') > 2000000") == [True]
        nodes[2].launch()
        nodes[2].await_ready()
        psql(nodes[2].url(), "-c", "SELECT filler FROM t WHERE a = 5")
        eventually(lambda: column(session, SCANS) == [2, 0])
