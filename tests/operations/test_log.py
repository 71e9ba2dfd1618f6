"""What the log tells an operator about the other nodes."""

import pytest

from harness import eventually


def lines(node, level, text):
    return sum(f" {level} " in line and text in line for line in node.log.read_text().splitlines())


@pytest.mark.long
def test_losses_and_another_max_offset_are_logged_once(cluster):
    first, second, third = nodes = cluster(3, flags=["--max-offset", "250ms"], start=False)
    third.flags = ["--max-offset", "300ms"]
    nodes.start()
    eventually(lambda: lines(first, "WARN", "has --max-offset 300ms, and this node has 250ms") == 1)
    eventually(lambda: lines(third, "WARN", "has --max-offset 250ms, and this node has 300ms") == 2)
    third.kill()
    eventually(lambda: lines(first, "WARN", "lost a peer") == 1)
    assert lines(first, "WARN", "lost the quorum") == 0
    second.kill()
    eventually(lambda: lines(first, "WARN", "lost the quorum") == 1)
    second.launch()
    eventually(lambda: lines(first, "INFO", "the quorum is back") == 1)
    assert lines(first, "INFO", "the peer is back") == 1
    assert (lines(first, "WARN", "lost a peer"), lines(first, "WARN", "lost the quorum")) == (2, 1)


def test_other_flags_are_logged_at_both_nodes(cluster):
    first, second = nodes = cluster(2, flags=["--dead-after", "5min"], start=False)
    second.flags = ["--dead-after", "300s", "--compatibility", "postgresql-18", "--gc-ttl", "1h"]
    nodes.start()
    for node, compatibility, ttl in (
        (first, "postgresql-18, and this node has holdfast", "3600s, and this node has 14400s"),
        (second, "holdfast, and this node has postgresql-18", "14400s, and this node has 3600s"),
    ):
        assert lines(node, "WARN", f"has --compatibility {compatibility}") == 1
        assert lines(node, "WARN", f"has --gc-ttl {ttl}") == 1
        assert lines(node, "WARN", "Give all nodes the same value") == 2


def test_a_node_of_another_cluster_in_join_is_logged(start):
    real, trial = start(fixed_ports=True), start(fixed_ports=True)
    for node in (real, trial):
        node.kill()
        node.listen(rpc=node.rpc_addr)
    # The other cluster need not run when the node starts.
    trial.join = [trial.rpc_addr, real.rpc_addr]
    trial.start()
    real.start()
    eventually(lambda: lines(trial, "WARN", f"{real.rpc_addr} in --join belongs to cluster"))
    assert lines(trial, "WARN", "in --join belongs to cluster") == 1


def test_a_start_deletes_no_file_of_its_user(start):
    node = start(start=False)
    kept = node.directory / "tmp/kept"
    kept.parent.mkdir(parents=True)
    kept.write_text("mine")
    node.launch()
    assert node.await_exit(30) == 1 and "it contains tmp" in node.log_tail()
    assert kept.read_text() == "mine"
    node.flags = ["--audit-file", str(kept)]
    node.launch()
    assert node.await_exit(30) == 2 and "which each start empties" in node.log_tail()
