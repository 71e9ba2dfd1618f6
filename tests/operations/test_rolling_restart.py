"""A node stops only while its ranges keep a quorum, and is ready only when it has caught up (R1 to R5)."""

import signal

import pytest

from harness import eventually, psql
from operations.test_health import is_ready, probe

PATIENT = ("--drain-quorum-timeout", "1h")


def whole(cluster, *flags, count=3):
    nodes = list(cluster(count, flags=flags))
    psql(nodes[0].url(), "-c", "CREATE TABLE t (a int, b bytea)")
    eventually(lambda: all(map(is_ready, nodes)) and "|target|" in psql(nodes[0].url(), "-c", "SHOW RANGES"))
    return nodes


def terminate(*nodes):
    for node in nodes:
        node.process.send_signal(signal.SIGTERM)


def restart(*nodes):
    for node in nodes:
        node.launch()
    for node in nodes:
        node.await_ready()


@pytest.mark.long
def test_a_node_serves_until_the_one_that_is_down_has_returned(cluster):
    first, second, third = whole(cluster, *PATIENT)
    third.kill()
    first.logs("waiting to stop: range 1 is left without a quorum if this node stops", lambda: terminate(first))
    assert "does not answer" in first.log.read_text()
    for node in (first, second):
        psql(node.url(), "-c", "INSERT INTO t VALUES (1)")
    assert is_ready(first)
    restart(third)
    assert first.process.wait(60) == 0
    assert psql(third.url(), "-c", "INSERT INTO t VALUES (1)", "-c", "SELECT count(*) FROM t") == "3\n"


@pytest.mark.long
def test_nodes_that_get_sigterm_together_stop_one_after_the_other(cluster):
    waiting = whole(cluster, *PATIENT)
    terminate(*waiting)
    while waiting:
        eventually(lambda: any(node.process.poll() is not None for node in waiting))
        (gone,) = [node for node in waiting if node.process.poll() is not None]
        assert gone.process.returncode == 0
        waiting.remove(gone)
        for node in waiting:
            psql(node.url(), "-c", "INSERT INTO t VALUES (1)")
        restart(gone)


@pytest.mark.long
@pytest.mark.parametrize("flags, gives_up", [((), False), (("--drain-quorum-timeout", "3s"), True)])
def test_the_wait_is_bounded_and_off_by_default(cluster, flags, gives_up):
    first, _, third = whole(cluster, *flags)
    third.kill()
    assert first.stop() == 0
    assert ("stopping, although range 1 is left without a quorum" in first.log.read_text()) == gives_up


@pytest.mark.long
@pytest.mark.parametrize("count", [1, 2])
def test_a_cluster_that_cannot_spare_a_node_does_not_wait(cluster, count):
    nodes = cluster(count, flags=PATIENT)
    assert [node.stop() for node in nodes] == [0] * count


@pytest.mark.long
def test_a_node_that_is_behind_is_not_ready_and_counts_in_no_quorum(cluster):
    first, second, third = whole(cluster)
    third.kill()
    # 25 MB that cannot be compressed.
    noise = "SELECT decode(string_agg(md5(g::text), ''), 'hex') AS b FROM generate_series(1, 8000) g"
    psql(first.url(), "-c", f"CREATE TABLE noise AS {noise}",
         *["-c", "INSERT INTO t SELECT g, b FROM noise, generate_series(1, 8) g"] * 25)

    def restart_both(*flags):
        for node in (first, second):
            if node.process.poll() is None:
                node.stop()
            node.flags = list(flags)
        restart(first, second)
        eventually(lambda: is_ready(first) and is_ready(second))

    # After a clean stop the log is truncated. So the third node needs a snapshot, which takes hours at this rate.
    restart_both("--rebalance-rate", "1000", *PATIENT)
    eventually(lambda: all(node.metrics()["holdfast_raft_log_truncation_total"] for node in (first, second)))
    restart(third)
    eventually(lambda: probe(third.http_addr, "/readyz") == (503, "not ready: catching up: range 1 is behind\n"))
    for node in (first, second):
        node.logs("has not caught up", lambda node=node: terminate(node))
    assert not is_ready(third)

    # The second SIGTERM ends the wait.
    restart_both()
    eventually(lambda: is_ready(third))
