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
