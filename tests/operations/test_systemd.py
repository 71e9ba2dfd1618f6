"""A node in a unit with Type=notify. A socket of the test stands in for systemd."""

import signal
import socket
import tempfile

import pytest

from harness import psql
from streams.database import Database


@pytest.fixture
def systemd():
    # The path of a socket must be short.
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind(f"{folder}/notify")
        listener.settimeout(60)
        yield listener


def test_a_node_reports_that_it_serves_even_without_its_backup_volume(start, systemd, tmp_path):
    (tmp_path / "volume").symlink_to(tmp_path / "not/mounted")
    node = start(start=False, flags=["--external-io-dir", str(tmp_path / "volume/backups")])
    node.env["NOTIFY_SOCKET"] = systemd.getsockname()
    node.start()
    assert [systemd.recv(200), systemd.recv(200)] == [b"STATUS=joining the cluster", b"READY=1\nSTATUS=serving clients"]
    assert "cannot create --external-io-dir" in node.log.read_text()
    (tmp_path / "not/mounted").mkdir(parents=True)
    assert "succeeded" in psql(node.url(), "-c", "BACKUP INTO 'nodelocal://1/b'")
    assert node.stop() == 0 and systemd.recv(200) == b"STATUS=draining"


@pytest.mark.long
def test_founders_start_one_by_one_and_a_restart_keeps_the_quorum(cluster, systemd):
    first, second, third = nodes = cluster(3, start=False, fixed_ports=True)
    first.env["NOTIFY_SOCKET"] = systemd.getsockname()
    first.launch()
    assert systemd.recv(200).startswith(b"READY=1\nSTATUS=waiting")
    second.launch()
    third.launch()
    for node in nodes:
        node.await_ready()
    Database(nodes.nodes, "holdfast").await_replicas()
    assert second.stop() == 0
    first.logs("waiting to stop", lambda: first.signal(signal.SIGTERM))
    psql(third.url(), "-c", "CREATE TABLE t (a int)")
    second.start()
    assert first.await_exit() == 0
