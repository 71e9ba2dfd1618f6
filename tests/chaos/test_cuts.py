"""A client at a node that keeps its quorum waits for a failover, and no longer."""

import time

import psycopg
import pytest

# The deadline of a command is 10 s.
FAILOVER_WITHIN = 8


@pytest.mark.long
@pytest.mark.parametrize(("statement", "expected"), [
    ("INSERT INTO t VALUES (1, 0)", "23505"),
    ("UPDATE t SET n = 1 WHERE k = 2", "UPDATE 0"),
])
def test_a_write_that_is_lost_in_a_cut_and_then_refused_does_not_wait_for_its_deadline(cluster, statement, expected):
    """The first send could still take effect, so the answer to the second one was held back for 10 s (T9)."""
    nodes = cluster(3, partitions=True, localities=["zone=a", "zone=b", "zone=c"])
    nodes.await_replicas()
    leader = nodes.pin_leases()
    leader.sql("CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
    with next(node for node in nodes if node is not leader).connect() as session:

        def answer():
            try:
                return session.execute(statement).statusmessage
            except psycopg.Error as error:
                return error.sqlstate

        # The gateway learns the table and gets its read lease, so the write is its first request after the cut.
        assert [answer() for _ in range(3)] == [expected] * 3
        nodes.network.isolate(leader)
        begun = time.monotonic()
        assert answer() == expected
        assert time.monotonic() - begun < FAILOVER_WITHIN


@pytest.mark.long
def test_a_commit_that_is_lost_in_a_cut_and_then_conflicts_does_not_wait_for_its_deadline(cluster):
    """The same for a block that has been idle for longer than a read lease. Its conflict is there before the cut."""
    nodes = cluster(3, partitions=True, localities=["zone=a", "zone=b", "zone=c"])
    nodes.await_replicas()
    leader = nodes.pin_leases()
    leader.sql("CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
    with next(node for node in nodes if node is not leader).connect() as session:
        session.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM t WHERE k = 1")
        leader.sql("UPDATE t SET n = (SELECT count(*) FROM t) WHERE k = 1")
        session.execute("INSERT INTO t VALUES (3, 0); SELECT pg_sleep(1)")
        nodes.network.isolate(leader)
        begun = time.monotonic()
        with pytest.raises(psycopg.errors.SerializationFailure):
            session.execute("COMMIT")
        assert time.monotonic() - begun < FAILOVER_WITHIN
