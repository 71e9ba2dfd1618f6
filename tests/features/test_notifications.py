"""LISTEN and NOTIFY lose nothing: between nodes, in large transactions, and with listeners that do not read."""

import psycopg
import pytest

from features.notifying import SMALL_QUEUES, fill, heard, listener, notify
from harness import eventually


def test_all_notifications_of_a_large_transaction_reach_each_node(urls):
    """Only the last 10,000 were kept, and only 500 a minute reached another node."""
    with psycopg.connect(urls[0], autocommit=True) as sender, listener(urls[0]) as near, listener(urls[1]) as far:
        notify(sender, 0, 12_000)
        for number in range(12_000, 12_020):
            notify(sender, number, 1)
        assert heard(near, 12_020) == heard(far, 12_020) == list(range(12_020))


def test_a_healthy_cluster_relays_nothing(trio, urls):
    """Notifications and closed timestamps have empty answers, which counted as "not sent"."""

    def relayed():
        return [node.metrics()["holdfast_rpc_relayed_calls_total"] for node in trio]

    with psycopg.connect(urls[0], autocommit=True) as sender, listener(urls[2]) as far:
        before = relayed()
        sender.execute("CREATE TABLE t (n int); INSERT INTO t VALUES (0)")
        (token,) = sender.execute("SHOW last_commit_timestamp").fetchone()
        leaseholder = sender.execute("SHOW RANGES FROM TABLE t").fetchone()[4]
        notify(sender, 0, 1)
        assert heard(far, 1) == [0]
        far.execute(f"SET read_after = '{token}'; SET default_transaction_use_follower_reads = on")

        def has_a_later_closed_timestamp():
            sender.execute("UPDATE t SET n = n + 1")
            far.execute("SELECT n FROM t")
            return far.execute("SELECT nodes FROM holdfast_last_read()").fetchone() != ([leaseholder],)

        eventually(has_a_later_closed_timestamp)
        assert relayed() == before


def test_nt2_a_full_queue_fails_the_commit_and_keeps_what_it_has(start):
    url = start(flags=SMALL_QUEUES).url()
    with psycopg.connect(url, autocommit=True) as sender, listener(url) as slow:
        sender.execute("CREATE TABLE t (n int)")
        slow.execute("BEGIN")
        sent = fill(sender)
        assert sender.execute("SELECT pg_notification_queue_usage()").fetchone() == (1,)
        with pytest.raises(psycopg.errors.ProgramLimitExceeded, match=f"PID {slow.info.backend_pid} has {sent} unread"):
            sender.execute("INSERT INTO t VALUES (1); NOTIFY numbers, '-1'")
        sender.execute("NOTIFY without_listeners")
        # All of them arrive before the COMMIT is answered.
        slow.execute("COMMIT")
        assert sender.execute("SELECT pg_notification_queue_usage(), count(*) FROM t").fetchone() == (0, 0)
        assert heard(slow, sent) == list(range(sent))

        # Now the session is outside of a transaction, but its client does not read.
        fill(sender)
        sender.execute("SELECT pg_terminate_backend(%s)", [slow.info.backend_pid])
        assert sender.execute("SELECT pg_notification_queue_usage()").fetchone() == (0,)
        slow.close()
