"""The views of the history without a quorum, blocks that are read from files, and the analysis after a restart."""

import psycopg
import pytest

from harness import eventually

STARTS = "SELECT DISTINCT node_id FROM holdfast_event_history WHERE kind = %s AND recorded_at > now() - interval '1 hour'"
FILL = "INSERT INTO t SELECT i, i, repeat('x', 200) FROM generate_series(1, 3000) i"
CREATE = "CREATE TABLE t (id int PRIMARY KEY, kind int, filler text); CREATE INDEX by_kind ON t (kind)"


@pytest.mark.long
def test_the_history_is_read_without_a_quorum_and_tables_are_not(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    survivor = nodes[0]
    survivor.sql("CREATE TABLE t (id int PRIMARY KEY)")
    with survivor.connect() as session:
        eventually(lambda: len(session.execute(STARTS, ["node started"]).fetchall()) == 3)
    nodes[1].kill()
    nodes[2].kill()
    eventually(lambda: survivor.sql("SELECT 1 FROM holdfast_event_history WHERE kind = 'quorum lost'"))
    for autocommit in (True, False):
        with survivor.connect(autocommit) as session:
            warnings = []
            session.add_notice_handler(lambda notice, said=warnings: said.append(notice.message_primary))
            assert len(session.execute(STARTS, ["node started"]).fetchall()) == 1
            assert len(warnings) == 2 and all("has not answered" in warning for warning in warnings)
    with pytest.raises(psycopg.errors.CannotConnectNow):
        survivor.sql("SELECT count(*) FROM holdfast_event_history, t")


def test_blocks_count_for_the_table_and_the_index_that_were_read_from_files(fresh_node):
    fresh_node.sql(f"{CREATE}; CREATE TABLE unread (id int)")
    # This gives the table a storage with another id than its own.
    fresh_node.sql("TRUNCATE t")
    fresh_node.sql(FILL)
    assert fresh_node.stop() == 0
    fresh_node.start()
    blocks = "SELECT heap_blks_read, idx_blks_read, heap_blks_hit FROM pg_statio_user_tables ORDER BY relname"
    fresh_node.sql("SELECT id FROM t WHERE kind = 1500")
    fresh_node.sql("SELECT max(length(filler)) FROM t")
    (rows, entries, hits), unread = fresh_node.sql(blocks)
    # The rows have 600 kB, and a block has 16 kB.
    assert rows > 30 and entries > 0 and hits > 6000 and unread == (0, None, 0)
    [(of_database,)] = fresh_node.sql("SELECT blks_read FROM pg_stat_database WHERE datname = current_database()")
    assert of_database >= rows + entries


@pytest.mark.long
def test_a_table_that_was_due_at_a_restart_is_analyzed(fresh_node):
    fresh_node.sql(CREATE)
    fresh_node.sql(FILL)
    assert fresh_node.stop() == 0
    fresh_node.start()
    analyzed = "SELECT 1 FROM pg_stat_user_tables WHERE autoanalyze_count = 1 AND n_mod_since_analyze = 0"
    eventually(lambda: fresh_node.sql(analyzed), seconds=150, interval=1)
