"""A node stops while its sessions hold locks: the other nodes get them, and no lock has two holders."""

import signal

import psycopg
import pytest

from harness import eventually, psql

# More than one transaction removes.
LOCKS = 1_100


@pytest.fixture
def nodes(cluster):
    made = cluster(3)
    made.await_replicas()
    psql(made[0].url(), "-c", "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0)")
    return made


def connect(node):
    return psycopg.connect(node.url(), autocommit=True, options="-c lock_timeout=40s")


def value(session, call):
    return session.execute(f"SELECT {call}").fetchone()[0]


def test_all_locks_of_a_lost_node_are_freed_and_no_others(nodes):
    survivor, taker, lost = map(connect, nodes)
    value(survivor, "pg_advisory_lock_shared(0)")
    value(lost, "pg_advisory_lock_shared(0)")
    value(lost, f"pg_advisory_lock(i) FROM generate_series(1, {LOCKS}) i")
    value(lost, "pg_create_logical_replication_slot('s', 'pgoutput', true)")
    lost.execute("BEGIN; LOCK TABLE t; SELECT FROM t FOR UPDATE")
    nodes[2].kill()
    # Nobody has asked for a lock yet.
    eventually(lambda: any("freeing them" in node.log.read_text() for node in nodes))
    value(taker, f"pg_advisory_lock(1), pg_advisory_lock({LOCKS})")
    taker.execute("UPDATE t SET v = 1")
    value(taker, "pg_create_logical_replication_slot('s', 'pgoutput', true)")
    assert not value(taker, "pg_try_advisory_lock(0)")
    assert value(survivor, "pg_try_advisory_lock(0)")


def test_the_holders_of_a_paused_node_commit_nothing(nodes):
    taker, bystander, in_block, idle = map(connect, [nodes[0], nodes[2], nodes[2], nodes[2]])
    in_block.execute("BEGIN; SELECT pg_advisory_xact_lock(1); INSERT INTO t VALUES (2, 2)")
    value(idle, "pg_advisory_lock(2)")
    nodes[2].process.send_signal(signal.SIGSTOP)
    value(taker, "pg_advisory_lock(1), pg_advisory_lock(2)")
    nodes[2].process.send_signal(signal.SIGCONT)
    for session, statement in [(in_block, "COMMIT"), (idle, "UPDATE t SET v = 1 WHERE id = 1")]:
        with pytest.raises(psycopg.OperationalError, match="advisory locks are lost"):
            session.execute(statement)
    assert taker.execute("SELECT * FROM t").fetchall() == [(1, 0)]
    eventually(lambda: psql(nodes[2].url(), "-c", "SELECT pg_try_advisory_lock(1)", check=False) == "f\n")
    value(taker, "pg_advisory_unlock(1)")
    value(bystander, "pg_advisory_lock(1)")


@pytest.mark.parametrize("statement", ["TRUNCATE t", "DROP TABLE t", "TRUNCATE parent CASCADE", "DROP SCHEMA public CASCADE"])
def test_a_block_that_has_lost_its_lock_destroys_no_later_row(nodes, statement):
    writer, migration = connect(nodes[0]), connect(nodes[2])
    migration.execute("CREATE TABLE parent (id int PRIMARY KEY); ALTER TABLE t ADD parent int REFERENCES parent")
    migration.execute(f"BEGIN; {statement}")
    nodes[2].process.send_signal(signal.SIGSTOP)
    writer.execute("INSERT INTO t VALUES (2, 2)")
    nodes[2].process.send_signal(signal.SIGCONT)
    with pytest.raises(psycopg.errors.SerializationFailure):
        migration.execute("COMMIT")
    assert value(writer, "count(*) FROM t") == 2
    migration.execute(f"BEGIN; {statement}; COMMIT")


def test_a_node_that_stops_cleanly_frees_its_locks_at_once(nodes):
    taker, holder = connect(nodes[0]), connect(nodes[2])
    value(holder, "pg_advisory_lock(1)")
    assert nodes[2].stop() == 0
    assert value(taker, "pg_try_advisory_lock(1)")
