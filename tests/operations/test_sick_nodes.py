"""A node whose disk hangs or is full is no worse for the others than a dead one (SN1 to SN6)."""

import concurrent.futures
import subprocess

import psycopg
import pytest

from harness import eventually, psql

FAULTS = {
    "hung_disk": (lambda disk: disk.trouble("stall"), "its disk does not answer"),
    "full_disk": (lambda disk: disk.fill(), "its disk is full"),
}


def is_ready(node):
    return node.metrics()["holdfast_node_ready"] == 1


def is_sick(node, cause):
    return node.metrics()[f'holdfast_node_sick{{cause="{cause}"}}'] == 1


def succeeds(node, statement):
    url = node.url(options="-c statement_timeout=2s", connect_timeout=2)
    return psql(url, "-c", f"{statement} RETURNING 'done'", check=False) == "done\n"


def leaseholders(nodes):
    return [row["leaseholder"] for row in nodes.ranges()]


def start(cluster):
    """A cluster with the tables `busy` and `idle` in ranges of their own, all led by one node. Returns it and the others."""
    hibernating = {"HOLDFAST_TEST_THRESHOLDS": "node.hibernate_after=200", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
    nodes = cluster(3, disks=True, localities=["zone=a", "zone=b", "zone=c"], env=hibernating)
    for table in ("busy", "idle"):
        nodes[0].sql(f"CREATE TABLE {table} (id int PRIMARY KEY, n int); INSERT INTO {table} VALUES (1, 0), (2, 0)")
        nodes[0].sql(f"ALTER TABLE {table} SPLIT AT VALUES (1)")
    nodes.await_replicas()
    leader = nodes.pin_leases()
    eventually(lambda: all(map(is_ready, nodes)) and len(set(leaseholders(nodes))) == 1)
    return nodes, leader, [node for node in nodes if node is not leader]


@pytest.mark.long
@pytest.mark.parametrize("cause", FAULTS)
def test_the_others_take_over_and_the_node_returns_by_itself(cluster, cause):
    """The node kept its leaderships and its locks, and all three said that they were ready."""
    nodes, victim, others = start(cluster)
    cause_fault, why = FAULTS[cause]
    holder = victim.connect()
    holder.execute("BEGIN; UPDATE busy SET n = -1000 WHERE id = 1; SELECT pg_advisory_lock(7)")
    eventually(lambda: all(node.metrics()["holdfast_range_replicas_hibernating"] > 0 for node in others))

    cause_fault(victim.disk)
    for node in others:
        eventually(lambda node=node: succeeds(node, "UPDATE busy SET n = n + 1 WHERE id = 1"), 30)
        eventually(lambda node=node: succeeds(node, "UPDATE idle SET n = n + 1 WHERE id = 1"), 5)
    assert all(map(is_ready, others)) and not is_ready(victim) and is_sick(victim, cause)
    with pytest.raises(psycopg.OperationalError, match=why):
        holder.execute("COMMIT")
    with pytest.raises(psycopg.OperationalError, match=f"is sick: {why}"):
        victim.connect()
    eventually(lambda: others[0].sql("SELECT pg_try_advisory_lock(7)") == [(True,)], 30)

    said = f"is sick: {why}, and it has withdrawn"
    assert f"this node {said}" in victim.log.read_text() and f"a peer {said}" in others[0].log.read_text()
    assert said in others[0].admin("status")[1] and said in victim.admin("status")[1]
    assert " sick " in others[0].admin("ls")[1]
    assert f"is sick now ({why}, and it has withdrawn from the cluster)" in others[0].get("/")

    # A healthy node that restarts does not wait for the sick one.
    others[1].kill()
    others[1].start()
    eventually(lambda: is_ready(others[1]) and not is_ready(victim))

    victim.disk.heal()
    eventually(lambda: is_ready(victim) and succeeds(victim, "UPDATE busy SET n = n + 1 WHERE id = 2"))
    assert victim.sql("SELECT n >= 2 FROM busy WHERE id = 1") == [(True,)]
    nodes.await_replicas()


@pytest.mark.long
def test_the_others_decide_a_commit_that_the_hung_node_has_prepared(cluster):
    nodes, victim, others = start(cluster)
    for node in others:
        # A commit then spends nearly all its time between its prepares and their answers.
        node.disk.slow(700)
    victim.disk.trouble("stall")
    acknowledged = 0
    with victim.connect() as client, pytest.raises(psycopg.Error) as failed:
        while True:
            client.execute("UPDATE busy SET n = n + 1; UPDATE idle SET n = n + 1")
            acknowledged += 1
    assert failed.value.sqlstate in (None, "40003", "57P01", "57P03")
    for node in others:
        node.disk.heal()
    eventually(lambda: succeeds(others[0], "UPDATE idle SET n = n WHERE id = 1"), 30)
    assert others[0].sql("SELECT n FROM busy UNION SELECT n FROM idle") in ([(acknowledged,)], [(acknowledged + 1,)])
    victim.disk.heal()
    nodes.await_replicas()


@pytest.mark.long
def test_a_slow_disk_moves_no_range(cluster):
    nodes, leader, _ = start(cluster)
    before, syncs = leaseholders(nodes), "holdfast_raft_log_sync_duration_seconds_sum"
    enough = leader.metrics()[syncs] + 12
    leader.disk.slow(3000)
    with leader.connect() as client:
        eventually(lambda: client.execute("UPDATE busy SET n = n + 1") and leader.metrics()[syncs] > enough, interval=0.5)
    assert leaseholders(nodes) == before and "is sick" not in "".join(node.log.read_text() for node in nodes)
    leader.disk.heal()


def test_a_flush_that_waits_for_the_disk_stops_no_statement(cluster):
    [node] = cluster(1, disks=True)
    node.sql("CREATE TABLE t (id int PRIMARY KEY)")

    def work_beside_a_flush():
        # A flush follows each split.
        node.sql("ALTER TABLE t SPLIT AT VALUES (2)")
        eventually(node.disk.holds_a_flush)
        node.sql("INSERT INTO t VALUES (1), (2)")
        return node.sql("SELECT count(*) FROM t")

    node.disk.hold_flushes()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            assert pool.submit(work_beside_a_flush).result(timeout=30) == [(2,)]
        finally:
            node.disk.heal()


@pytest.mark.long
def test_disks_that_fill_together_serve_reads_until_the_ballast_is_deleted(cluster):
    """The steps of docs/operate/runbooks/full-disk.md."""
    nodes, leader, (first, second) = start(cluster)
    for node in nodes:
        subprocess.run(["fallocate", "--length", "100M", node.disk.ballast], check=True)

    first.disk.fill(300 << 20)
    eventually(lambda: not is_ready(first))
    second.disk.fill(300 << 20)
    # The leader has space, but its writes would use up the reserve of the others.
    eventually(lambda: is_ready(first) and not succeeds(leader, "UPDATE busy SET n = n + 1 WHERE id = 1"))
    leader.disk.fill(300 << 20)
    eventually(lambda: all(is_sick(node, "full_disk") and is_ready(node) for node in nodes))
    for node in nodes:
        assert node.sql("SELECT count(*) FROM busy, idle") == [(4,)]
        with pytest.raises(psycopg.errors.DiskFull):
            node.sql("DELETE FROM idle")

    for node in nodes:
        node.disk.ballast.unlink()
    for node in nodes:
        eventually(lambda node=node: is_ready(node) and succeeds(node, "UPDATE busy SET n = n + 1 WHERE id = 1"), 10)
    leader.sql("DROP TABLE idle")


@pytest.mark.long
def test_a_full_node_returns_while_another_one_is_dead(cluster):
    _, victim, (survivor, dead) = start(cluster)
    victim.disk.fill()
    eventually(lambda: not is_ready(victim) and succeeds(survivor, "UPDATE busy SET n = 7 WHERE id = 1"))
    dead.kill()
    eventually(lambda: is_ready(victim) and is_ready(survivor))
    eventually(lambda: psql(survivor.url(), "-c", "SELECT n FROM busy WHERE id = 1", check=False) == "7\n")
