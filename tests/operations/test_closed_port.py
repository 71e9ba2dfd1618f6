"""A node that can call the others, while they cannot call it (RE1 to RE4)."""

import psycopg
import pytest

from harness import eventually, psql


def is_ready(node):
    return node.metrics()["holdfast_node_ready"] == 1


def serves(node):
    url = node.url(options="-c statement_timeout=5s")
    return psql(url, "-c", "UPDATE t SET n = n + 1 RETURNING 'done'", check=False) == "done\n"


@pytest.mark.long
def test_the_others_take_over_from_a_leader_behind_a_closed_port(cluster):
    """The leader renewed its leases over its own connections, so the others served nothing."""
    nodes = cluster(3, relays=True)
    nodes[2].sql("CREATE TABLE t AS SELECT 0 AS n")
    nodes.await_replicas()
    eventually(lambda: all(map(is_ready, nodes)))
    leader = nodes.leader()
    second, third = (node for node in nodes if node is not leader)

    with psycopg.connect(leader.url()) as holder:
        holder.execute("LOCK TABLE t; UPDATE t SET n = -1000")
        leader.relay.is_blocked = True
        eventually(lambda: serves(second) and serves(third))
        eventually(lambda: is_ready(second) and is_ready(third) and not is_ready(leader))
        eventually(lambda: "this node cannot connect to the peer" in second.log.read_text())

        # A healthy node that restarts does not wait for a connection to the closed port.
        third.kill()
        third.launch()
        third.await_ready()
        eventually(lambda: is_ready(third) and serves(third))

        leader.relay.is_blocked = False
        eventually(lambda: is_ready(leader))
        with pytest.raises(psycopg.errors.SerializationFailure):
            holder.commit()
    eventually(lambda: serves(leader))
    assert psql(leader.url(), "-c", "SELECT n >= 4 FROM t") == "t\n"
