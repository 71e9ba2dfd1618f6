"""What the log tells an operator about the other nodes."""

from conftest import Founder, eventually

from chaos.cluster import RPC_PORTS, own_host


def lines(node, level, text):
    return sum(f" {level} " in line and text in line for line in node.log.read_text().splitlines())


def test_losses_and_another_max_offset_are_logged_once(start):
    addrs = [f"{own_host()}:{next(RPC_PORTS)}" for _ in range(3)]
    first, second, third = nodes = [
        start("--rpc-addr", addr, "--join", ",".join(addrs), "--bootstrap-expect", "3", "--max-offset", offset, kind=Founder)
        for addr, offset in zip(addrs, ["250ms", "250ms", "300ms"], strict=True)
    ]
    for node in nodes:
        node.await_ready()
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
