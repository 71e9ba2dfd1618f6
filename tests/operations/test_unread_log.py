"""Nothing waits for the reader of a node's log. What does not fit is dropped and counted."""

import os
import threading

import psycopg
import pytest

from harness import eventually

DROPPED = 'holdfast_log_dropped_lines_total{{class="{}"}}'
FILLER = "x" * (1 << 20)


@pytest.fixture
def unread(start, tmp_path):
    """A node whose standard error is a pipe, and the end of that pipe, which nobody reads yet."""
    path = tmp_path / "stderr"
    os.mkfifo(path)
    with open(os.open(path, os.O_RDWR), "rb", 0) as pipe:
        node = start(start=False)
        node.launcher = ["sh", "-c", f'exec "$@" 2>{path}', "sh"]
        node.start()
        yield node, pipe


def flood(node):
    """Writes audit records until one is dropped. Returns how many there were."""
    with node.connect() as session:
        session.execute("SET audit_log = 'read'")
        for count in range(1, 40):
            # A statement that hangs must fail the test, and a timeout would not end it.
            statement = threading.Thread(target=session.execute, args=[f"SELECT 'number {count}', length('{FILLER}')"], daemon=True)
            statement.start()
            statement.join(30)
            if statement.is_alive():
                node.kill()
                pytest.fail("a statement waits for the log")
            if node.metrics().get(DROPPED.format("audit")):
                return count
    pytest.fail("no record was dropped")


def test_a_node_serves_while_its_log_is_not_read_and_then_says_what_is_missing(unread):
    node, pipe = unread
    records = flood(node)
    with pytest.raises(psycopg.errors.DivisionByZero):
        node.sql("SELECT 'after the flood', 1 / 0")
    metrics = node.metrics()
    assert [metrics[DROPPED.format(name)] for name in ("audit", "error", "other")] == [1, 0, 0]

    text = bytearray()
    os.set_blocking(pipe.fileno(), False)

    def has_report():
        while piece := pipe.read(1 << 16):
            text.extend(piece)
        return b"standard error did not take them audit=1 errors=0 others=0\n" in text[-4096:]

    eventually(has_report, interval=0.001)
    assert [count for count in range(1, records + 1) if b"'number %d'" % count in text] == list(range(1, records))
    assert b"after the flood" in text


def test_a_node_stops_although_its_log_is_not_read(unread):
    node, _ = unread
    flood(node)
    assert node.stop() == 0
