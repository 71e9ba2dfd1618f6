"""What the HTTP port tells Kubernetes while a node starts, lacks a quorum, and stops."""

import select
import signal
import urllib.error
import urllib.request

import psycopg
import pytest

from harness import eventually, holdfast, psql


def probe(addr, path):
    """The status and the body; (0, "") if the port is closed."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{addr}{path}", timeout=30) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError:
        return 0, ""


def is_ready(node):
    return probe(node.http_addr, "/readyz") == (200, "ready\n")


@pytest.mark.long
def test_a_node_that_waits_for_others_is_alive_and_says_why_it_is_not_ready(cluster):
    first, *others = cluster(3, fixed_ports=True, start=False)
    first.launch()
    why = "starting: waiting for a cluster to join, or for 3 new nodes that can reach each other\n"
    eventually(lambda: probe(first.http_addr, "/startupz") == (503, why))
    assert probe(first.http_addr, "/healthz") == (200, "ok\n")
    assert probe(first.http_addr, "/readyz") == (503, f"not ready: {why}")
    assert probe(first.http_addr, "/") == (503, why)
    assert "node_ready 0\n" in first.get("/metrics")

    for node in others:
        node.launch()
    for node in [first, *others]:
        node.await_ready()
        assert probe(node.http_addr, "/startupz") == (200, "started\n")
        eventually(lambda node=node: is_ready(node))
    assert "node_ready 1\n" in first.get("/metrics")


@pytest.mark.long
def test_a_node_is_ready_only_with_a_quorum(cluster):
    nodes = cluster(3)
    survivor, second, third = nodes
    eventually(lambda: all(map(is_ready, nodes)))
    third.kill()
    eventually(lambda: 'nodes{state="silent"} 1\n' in survivor.get("/metrics"))
    assert is_ready(survivor)

    second.kill()
    eventually(lambda: not is_ready(survivor))
    status, why = probe(survivor.http_addr, "/readyz")
    assert status == 503 and why.startswith("not ready: no quorum: node ") and why.count("node ") == 2, why
    assert probe(survivor.http_addr, "/healthz") == (200, "ok\n")

    # A node that returns does not wait for the one that stays away.
    second.launch()
    second.await_ready()
    eventually(lambda: is_ready(survivor) and is_ready(second))


@pytest.mark.long
def test_a_draining_node_is_not_ready_and_accepts_clients_until_the_wait_ends(start):
    node = start(flags=["--drain-wait", "1h"])
    with psycopg.connect(node.url(), autocommit=True) as idle:
        node.process.send_signal(signal.SIGTERM)
        eventually(lambda: probe(node.http_addr, "/readyz") == (503, "not ready: the node is draining\n"))
        assert probe(node.http_addr, "/healthz") == (200, "ok\n")
        with psycopg.connect(node.url(), autocommit=True) as late:
            late.execute("CREATE TABLE t AS SELECT 1 AS a")
        assert idle.execute("TABLE t").fetchall() == [(1,)]

        # The second signal ends the wait.
        assert node.stop() == 0
        with pytest.raises(psycopg.errors.AdminShutdown):
            idle.execute("SELECT 1")


@pytest.mark.long
def test_the_drain_wait_ends_by_itself(start):
    assert start(flags=["--drain-wait", "200ms"]).stop() == 0


@pytest.mark.long
def test_a_transaction_that_ends_during_a_drain_is_followed_by_57p01(start):
    """libpq took the error for a notice if it came in one piece with the result of COMMIT."""
    node = start()
    connections = [psycopg.connect(node.url()) for _ in range(3)]
    for connection in connections:
        connection.execute("SELECT 1")
    with psycopg.connect(node.url(), autocommit=True) as idle:
        node.process.send_signal(signal.SIGTERM)
        select.select([idle], [], [], 60)
    for connection in connections:
        connection.pgconn.send_query(b"COMMIT")
        select.select([connection], [], [], 60)
        # Another round trip, so that all that the node has sent at once has arrived.
        probe(node.http_addr, "/healthz")
        assert connection.pgconn.get_result().command_status == b"COMMIT" and connection.pgconn.get_result() is None
        with connection, pytest.raises(psycopg.errors.AdminShutdown):
            connection.execute("SELECT 1")


@pytest.mark.long
def test_a_draining_node_gets_no_leaderships(cluster):
    """The planner gave back what the node had handed over, and clients then waited for its leases to expire."""
    nodes = cluster(3, flags=["--drain-wait", "1h"])
    leader, _, draining = sorted(nodes, key=lambda node: "leading range=r1" not in node.log.read_text())
    draining.logs("draining", lambda: draining.process.send_signal(signal.SIGTERM))
    psql(leader.url(), "-c", "CREATE TABLE t (a int PRIMARY KEY)",
         "-c", "ALTER TABLE t SPLIT AT VALUES " + ", ".join(f"({key})" for key in range(11)))
    # The planner counts the replicas, and then begins its moves.
    eventually(lambda: "12" in holdfast("node", "status", "--rpc-addr", leader.rpc_addr)[1].split())
    assert "move the leadership" not in leader.log.read_text()


def test_a_node_exits_without_the_destructors_of_libraries(cluster):
    """A thread that was still in RocksDB used its destroyed mutexes, and SIGTERM ended the node with SIGABRT."""
    [node] = cluster(1, start=False)
    # The dynamic loader then logs the constructors and destructors that it calls.
    node.env["LD_DEBUG"] = "files"
    node.start()
    assert node.stop() == 0
    log = node.log.read_text()
    assert "calling init" in log
    assert "calling fini" not in log
