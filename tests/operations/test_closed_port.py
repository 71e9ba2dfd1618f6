"""A node that can call the others, while they cannot call it (RE1 to RE4)."""

import psycopg
import pytest

from chaos.cluster import RPC_PORTS, own_host
from conftest import Founder, eventually, holdfast, psql
from harness import Relay


def is_ready(node):
    return node.metrics()["holdfast_node_ready"] == 1


def serves(node):
    url = node.url(options="-c statement_timeout=5s")
    return psql(url, "-c", "UPDATE t SET n = n + 1 RETURNING 'done'", check=False) == "done\n"


def test_the_others_take_over_from_a_leader_behind_a_closed_port(start, request):
    """The leader renewed its leases over its own connections, so the others served nothing."""
    relays = {addr: Relay(addr) for addr in [f"{own_host()}:{next(RPC_PORTS)}" for _ in range(3)]}
    join = ",".join(relay.addr for relay in relays.values())
    nodes = {}
    for addr, relay in relays.items():
        request.addfinalizer(relay.close)
        nodes[relay] = start("--rpc-addr", addr, "--advertise-addr", relay.addr, "--join", join,
                             "--bootstrap-expect", "3", kind=Founder)
    for node in nodes.values():
        node.await_ready()
    psql(node.url(), "-c", "CREATE TABLE t AS SELECT 0 AS n")
    eventually(lambda: "|target|" in psql(node.url(), "-c", "SHOW RANGES") and all(map(is_ready, nodes.values())))
    leader_id = psql(node.url(), "-c", "SHOW RANGES").split("|")[4]
    listed = map(str.split, holdfast("node", "ls", "--rpc-addr", node.rpc_addr)[1].splitlines())
    port = next(relay for words in listed for relay in nodes if words[0] == leader_id and relay.addr in words)
    leader = nodes.pop(port)
    second, third = nodes.values()

    with psycopg.connect(leader.url()) as holder:
        holder.execute("LOCK TABLE t; UPDATE t SET n = -1000")
        port.is_blocked = True
        eventually(lambda: serves(second) and serves(third))
        eventually(lambda: is_ready(second) and is_ready(third) and not is_ready(leader))
        eventually(lambda: "this node cannot connect to the peer" in second.log.read_text())

        # A healthy node that restarts does not wait for a connection to the closed port.
        third.kill()
        third.launch()
        third.await_ready()
        eventually(lambda: is_ready(third) and serves(third))

        port.is_blocked = False
        eventually(lambda: is_ready(leader))
        with pytest.raises(psycopg.errors.SerializationFailure):
            holder.commit()
    eventually(lambda: serves(leader))
    assert psql(leader.url(), "-c", "SELECT n >= 4 FROM t") == "t\n"
