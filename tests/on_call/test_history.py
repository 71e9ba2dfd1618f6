"""The history of a node as an operator meets it: after restarts, without a quorum, on bad disks, and encrypted."""

import os

import psycopg
import pytest

from harness import eventually, holdfast

# It has no repetition, so compression leaves it as it is.
MARK = "Zq7Lm2Xv9Kd4Wp"


def folder(node):
    return node.directory / "engine/history"


def events(node, kind):
    """The recording node and the detail of each event of this kind, by time."""
    return node.sql(f"SELECT node_id, detail FROM holdfast_event_history WHERE kind = '{kind}' ORDER BY recorded_at")


def starts(node, count):
    """Waits for so many starts, and returns their details."""
    eventually(lambda: len(events(node, "node started")) == count, what=f"{count} starts")
    return [detail for _, detail in events(node, "node started")]


def await_event_on_disk(node, kind):
    eventually(lambda: events(node, kind), what=kind)
    eventually(lambda: node.metrics()["holdfast_history_buffer_bytes"] == 0, what="the write of the history")


def sample_each_second(node):
    node.sql("SET CLUSTER SETTING history.interval = '1s'")


def test_the_history_outlives_a_stop_a_kill_and_damage(fresh_node):
    node = fresh_node
    with pytest.raises(psycopg.errors.DivisionByZero):
        node.sql("SELECT 1 / 0")
    assert node.stop() == 0
    node.start()
    [(errors, statements, disk_bytes)] = node.sql("SELECT sum(errors), sum(statements), max(disk_bytes) FROM holdfast_metric_history")
    assert errors == 1 and statements >= 1 and disk_bytes > 0
    assert len(events(node, "node stopping")) == 1

    starts(node, 2)
    sample_each_second(node)
    await_event_on_disk(node, "node started")
    node.kill()
    node.start()
    first, second, third = starts(node, 3)
    assert first.startswith("version ") and "stop" not in first
    assert second.endswith("the last stop was clean") and third.endswith("the last stop was not clean")

    assert node.stop() == 0
    for path in folder(node).iterdir():
        path.write_bytes(os.urandom(40) + path.read_bytes()[40:])
    node.start()
    eventually(lambda: [detail for _, detail in events(node, "node started")] == [second, third, second])
    assert node.metrics()["holdfast_history_skipped_blocks_total"] > 0


def test_a_full_disk_is_left_alone_and_seen_afterwards(start):
    node = start(disks=True)
    sample_each_second(node)
    node.disk.fill()
    eventually(lambda: node.sql("SELECT 1 FROM holdfast_metric_history WHERE disk_full"))
    sizes = {path: path.stat().st_size for path in folder(node).iterdir()}
    eventually(lambda: len(node.sql("SELECT 1 FROM holdfast_metric_history WHERE disk_full")) >= 3)
    assert {path: path.stat().st_size for path in folder(node).iterdir()} == sizes
    node.disk.heal()
    await_event_on_disk(node, "disk has room")
    node.kill()
    node.start()
    assert len(events(node, "disk full")) == len(events(node, "disk has room")) == 1
    assert len(node.sql("SELECT 1 FROM holdfast_metric_history WHERE disk_full")) >= 3


def test_the_size_is_checked_and_zero_deletes_the_history(fresh_node):
    node = fresh_node
    assert node.stop() == 0 and any(folder(node).iterdir())
    status, said = holdfast(*node.arguments(), "--history-bytes", "10kB")
    assert status == 2 and "--history-bytes must be 0 or at least 1MB" in said
    node.flags = ["--history-bytes", "0"]
    node.start()
    node.sql("CREATE TABLE t (k int PRIMARY KEY)")
    assert node.sql("SELECT count(*) FROM holdfast_event_history") == [(0,)]
    assert node.stop() == 0 and not folder(node).exists()


@pytest.mark.long
def test_a_flood_of_statements_stays_within_the_size_and_displaces_no_event(start):
    node = start(flags=["--history-bytes", "1MB"])
    sample_each_second(node)
    eventually(lambda: any(folder(node).glob("statements-*")))
    [oldest] = folder(node).glob("statements-*")
    with node.connect() as session:

        def is_displaced():
            session.execute("SELECT " + ", ".join(f"1 AS x{os.urandom(30).hex()}" for _ in range(14)))
            return not oldest.exists()

        eventually(is_displaced, interval=0)
    assert len(events(node, "node started")) == 1
    assert len(node.sql("SELECT DISTINCT queryid FROM holdfast_statement_history")) > 100
    assert node.stop() == 0
    assert sum(path.stat().st_size for path in folder(node).glob("statements-*")) <= (1 << 20) * 6 // 16


@pytest.mark.long
def test_the_nodes_that_answer_are_read_without_a_quorum(cluster):
    first, second, third = nodes = cluster(3)
    nodes.await_replicas()
    eventually(lambda: {node for node, _ in events(first, "node started")} == {first.id, second.id, third.id})
    with first.connect() as session:
        warnings = []
        session.add_notice_handler(lambda notice: warnings.append(notice.message_primary))

        def kinds():
            return session.execute("SELECT node_id, kind FROM holdfast_event_history").fetchall()

        kinds()
        third.kill()
        eventually(lambda: {(first.id, "node lost"), (second.id, "node lost")} <= set(kinds()))
        assert any(f"node {third.id} has not answered" in warning for warning in warnings)
        second.kill()
        eventually(lambda: (first.id, "quorum lost") in kinds())
        assert {node for node, _ in kinds()} == {first.id}
    second.launch()
    third.launch()
    second.await_ready()
    third.await_ready()
    eventually(lambda: events(third, "node back") and events(third, "quorum back"))


@pytest.mark.long
def test_the_others_record_a_disk_that_hangs(cluster):
    first, _, third = nodes = cluster(3, disks=True)
    nodes.await_replicas()
    third.disk.trouble("stall")
    eventually(lambda: any(f"node {third.id}: its disk does not answer" in detail for _, detail in events(first, "node sick")))
    third.disk.heal()
    eventually(lambda: (first.id, f"node {third.id} can write again") in events(first, "node healthy"))


@pytest.mark.long
@pytest.mark.parametrize("is_encrypted", [False, True])
def test_an_encrypted_history_shows_no_name_and_follows_a_new_key(start, tmp_path, is_encrypted):
    old, new = tmp_path / "old.key", tmp_path / "new.key"
    for path in (old, new):
        path.write_text(os.urandom(32).hex())
    node = start(flags=[f"--encryption-key-file={old}"] if is_encrypted else [])
    node.sql(f'CREATE TABLE "{MARK}" (k int PRIMARY KEY)')
    assert node.stop() == 0
    assert any(MARK.encode() in path.read_bytes() for path in folder(node).iterdir()) != is_encrypted
    if is_encrypted:
        node.flags = [f"--encryption-key-file={new}", f"--old-encryption-key-file={old}"]
        node.start()
        assert node.stop() == 0
        node.flags = [f"--encryption-key-file={new}"]
    node.start()
    assert node.sql(f"SELECT count(*) FROM holdfast_event_history WHERE strpos(detail, '{MARK}') > 0") == [(1,)]


def test_changes_of_external_connections_are_events_without_their_urls(fresh_node):
    for statement in [
        "CREATE EXTERNAL CONNECTION vault AS 'nodelocal://1/hush'",
        "CREATE EXTERNAL CONNECTION IF NOT EXISTS vault AS 'nodelocal://1/hush'",
        "ALTER EXTERNAL CONNECTION vault AS 'nodelocal://1/hush'",
        "DROP EXTERNAL CONNECTION vault",
        "DROP EXTERNAL CONNECTION IF EXISTS vault",
    ]:
        fresh_node.sql(statement)
    details = [detail for _, detail in events(fresh_node, "schema changed")]
    assert details == [f'{verb} EXTERNAL CONNECTION "vault"' for verb in ("CREATE", "ALTER", "DROP")]
