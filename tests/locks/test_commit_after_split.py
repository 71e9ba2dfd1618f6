"""A commit that meets a split begins anew, and keeps its row locks (K3b)."""

from harness import eventually


def test_a_split_before_commit_fails_no_transaction(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    leader = nodes.leader()
    leader.sql("SET CLUSTER SETTING kv.rebalancing.enabled = false")
    # It has no replica, so it learns of each split only from the answer to a prepare.
    gateway = nodes.add()
    leader.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 200), 0")
    leader.sql("ALTER TABLE t SPLIT AT VALUES (100)")
    with gateway.connect() as session:
        session.execute("SET isolation_levels = 'postgresql'")
        for split in 10, 20, 30:
            session.execute("BEGIN ISOLATION LEVEL READ COMMITTED")
            session.execute("SELECT FROM t WHERE id = 150 FOR UPDATE")
            session.execute(f"UPDATE t SET n = n + 1 WHERE id IN ({split - 1}, {split + 1}, 200)")
            leader.sql(f"ALTER TABLE t SPLIT AT VALUES ({split})")
            session.execute("COMMIT")
    # A replay would hide the 40001.
    assert gateway.metrics()["holdfast_txn_conflict_total"] == 0
    assert leader.sql("SELECT sum(n) FROM t") == [(9,)]
    eventually(lambda: len(leader.sql("SELECT id FROM t FOR UPDATE SKIP LOCKED")) == 200)
