"""The calls between the nodes of a healthy cluster."""

import time

from harness import eventually


def test_calls_are_counted_by_kind_and_none_is_relayed(cluster):
    nodes = cluster(3)
    nodes.await_replicas()

    def calls(kind):
        return sum(node.metrics()[f'holdfast_rpc_calls_total{{kind="{kind}"}}'] for node in nodes)

    eventually(lambda: all(node.metrics()['holdfast_nodes{state="live"}'] == 3 for node in nodes))
    before = {kind: calls(kind) for kind in ("relay", "range", "raft_append")}
    for node in nodes:
        node.sql(f"CREATE TABLE t{node.number} AS SELECT 1 AS a")
    assert calls("range") > before["range"] and calls("raft_append") >= before["raft_append"] + 3
    busy = {kind: calls(kind) for kind in ("raft_heartbeat", "closed_timestamp")}
    eventually(lambda: all(calls(kind) > count + 2 for kind, count in busy.items()), interval=0.2)
    assert calls("relay") == before["relay"]


def test_the_heartbeats_of_awake_ranges_share_their_calls(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    nodes[0].sql("CREATE TABLE t (k int PRIMARY KEY)")
    nodes[0].sql("ALTER TABLE t SPLIT AT VALUES " + ", ".join(f"({key})" for key in range(40)))

    def heartbeats():
        return sum(node.metrics()['holdfast_rpc_calls_total{kind="raft_heartbeat"}'] for node in nodes)

    def rate_while_all_are_read():
        begun, before = time.monotonic(), heartbeats()
        while time.monotonic() < begun + 1:
            nodes[0].sql("SELECT count(*) FROM t")
        return (heartbeats() - before) / (time.monotonic() - begun)

    # With calls of their own, these ranges would need 530 a second.
    eventually(lambda: rate_while_all_are_read() < 100)
