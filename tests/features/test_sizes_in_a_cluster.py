"""What takes many seconds: the widest rows, slow links, and notifications for nodes that do not take them."""

import hashlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from features.notifying import SMALL_QUEUES, fill, heard, listener, notify
from harness import eventually, psql


def start_three(cluster, **options):
    nodes = cluster(3, **options)
    nodes.await_replicas()
    return nodes


@pytest.mark.long
def test_the_widest_row_is_copied_streamed_and_restored(start, tmp_path):
    value = os.urandom(1 << 19).hex() * 99
    node = start(flags=["--external-io-dir", str(tmp_path / "external")])
    with psycopg.connect(node.url(), autocommit=True) as c:
        c.execute("CREATE TABLE t (k int PRIMARY KEY, v text)")
        c.execute("SELECT pg_create_logical_replication_slot('wide', 'test_decoding')")
        with c.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write(f"1\t{value}\n")
        changes = c.execute("SELECT data FROM pg_logical_slot_get_changes('wide', NULL, NULL)")
        assert sum(value in data for (data,) in changes) == 1
        c.execute("BACKUP TABLE t INTO 'nodelocal://1/wide'")
        c.execute("RESTORE TABLE t AS restored FROM LATEST IN 'nodelocal://1/wide'")
        with c.cursor().copy("COPY restored TO STDOUT") as copy:
            assert hashlib.md5(b"".join(copy)).digest() == hashlib.md5(f"1\t{value}\n".encode()).digest()


@pytest.mark.long
def test_a_row_of_64_mib_reaches_a_node_that_was_away(cluster):
    value = os.urandom(64 << 20)
    nodes = start_three(cluster)
    psql(nodes[0].url(), "-c", "CREATE TABLE t (k int PRIMARY KEY, v bytea)")
    assert nodes[2].stop() == 0
    with psycopg.connect(nodes[1].url(), autocommit=True) as c:
        c.execute("INSERT INTO t VALUES (1, %b)", [value])
    nodes[2].start()
    assert nodes[0].stop() == 0
    # The write needs the node that was away.
    eventually(lambda: psql(nodes[2].url(), "-c", "INSERT INTO t VALUES (2, '') ON CONFLICT DO NOTHING", check=False) == "")
    for node in nodes[1:]:
        with psycopg.connect(node.url(), autocommit=True) as c:
            (found,) = c.execute("SELECT v FROM t WHERE k = 1", binary=True).fetchone()
            assert hashlib.md5(found).digest() == hashlib.md5(value).digest()


@pytest.mark.long
def test_a_wide_row_on_a_slow_link_breaks_no_connection(cluster):
    nodes = start_three(cluster, relays=True)
    relays = [node.relay for node in nodes]
    for relay in relays:
        relay.bytes_per_second = 4_000_000
    psql(nodes[0].url(), "-c", "CREATE TABLE wide (v text); CREATE TABLE small (n int)")
    connections = [len(relay.streams) for relay in relays]

    def write_and_read():
        psql(nodes[1].url(), "-c", "INSERT INTO wide VALUES (repeat('x', 10000000))")
        return [len(psql(node.url(), "-c", "SELECT v FROM wide").strip()) for node in nodes]

    with ThreadPoolExecutor() as pool, psycopg.connect(nodes[2].url(), autocommit=True) as other:
        lengths = pool.submit(write_and_read)
        eventually(lambda: other.execute("INSERT INTO small VALUES (1)") and lengths.done())
        assert lengths.result() == [10_000_000] * 3
    assert [len(relay.streams) for relay in relays] == connections


@pytest.mark.long
def test_nt2_notifications_for_a_full_node_wait_at_their_sender(cluster):
    nodes = start_three(cluster, flags=SMALL_QUEUES)
    with psycopg.connect(nodes[0].url(), autocommit=True) as sender, listener(nodes[1].url()) as slow:
        slow.execute("BEGIN")
        sent = fill(sender)
        slow.execute("COMMIT")
        assert heard(slow, sent) == list(range(sent))


@pytest.mark.long
def test_nt3_a_silent_node_gets_its_notifications_later_or_ends_its_listeners(cluster):
    nodes = start_three(cluster, flags=SMALL_QUEUES)

    def freeze():
        nodes[0].logs("disconnected", lambda: nodes[2].process.send_signal(signal.SIGSTOP))

    with psycopg.connect(nodes[0].url(), autocommit=True) as sender, listener(nodes[2].url()) as far:
        freeze()
        notify(sender, 0, 11_000)
        nodes[2].process.send_signal(signal.SIGCONT)
        assert heard(far, 11_000) == list(range(11_000))

        eventually(lambda: sender.execute("SELECT pg_notification_queue_usage()").fetchone() == (0,))
        freeze()
        nodes[0].logs("have missed notifications", lambda: notify(sender, 0, 1500, padding=7000))
        notify(sender, 1500, 1)
        reasons = []
        far.add_notice_handler(lambda notice: reasons.append(notice.sqlstate))
        nodes[2].process.send_signal(signal.SIGCONT)
        with pytest.raises(psycopg.OperationalError):
            heard(far, 1)
        assert reasons == ["08006"]
