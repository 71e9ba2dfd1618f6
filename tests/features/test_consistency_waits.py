"""What takes seconds: reads that a follower can answer, and commit_wait while a node is down."""

import psycopg
import pytest

from harness import eventually

WAITS = 'holdfast_txn_commit_wait_total{ended_by="%s"}'


@pytest.mark.long
def test_the_evidence_names_the_follower_once_the_token_is_closed(urls):
    with psycopg.connect(urls[0], autocommit=True) as writer, psycopg.connect(urls[2], autocommit=True) as reader:
        writer.execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 7), (2, 0)")
        (token,) = writer.execute("SHOW last_commit_timestamp").fetchone()
        leaseholder = writer.execute("SHOW RANGES FROM TABLE t").fetchone()[4]
        reader.execute(f"SET read_after = '{token}'; SET default_transaction_use_follower_reads = on")

        def is_answered_by_follower():
            # An idle range closes timestamps less often.
            writer.execute("UPDATE t SET n = n + 1 WHERE id = 2")
            assert reader.execute("SELECT n FROM t WHERE id = 1").fetchall() == [(7,)]
            return reader.execute("SELECT nodes FROM holdfast_last_read()").fetchone() != ([leaseholder],)

        eventually(is_answered_by_follower)


@pytest.mark.long
def test_commit_wait_uses_the_timer_while_a_node_is_down(cluster):
    nodes = cluster(3)
    with psycopg.connect(nodes[0].url(), autocommit=True, options="-c commit_wait=on") as c:
        c.execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")

        def ends_by(end):
            before = nodes[0].metrics()[WAITS % end]
            c.execute("UPDATE t SET n = n + 1 WHERE id = 1")
            return nodes[0].metrics()[WAITS % end] > before

        eventually(lambda: ends_by("round"))
        assert nodes[2].stop() == 0
        assert not ends_by("round")
        past = "SELECT extract(epoch FROM clock_timestamp()) - current_setting('last_commit_timestamp')::numeric / 1e9"
        assert c.execute(past).fetchone()[0] > 0.249
        eventually(lambda: ends_by("timer"))
        nodes[2].start()
        eventually(lambda: ends_by("round"))
