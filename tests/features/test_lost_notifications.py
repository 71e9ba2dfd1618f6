"""A listener gets the notification of each acknowledged commit, or its connection ends (NT4)."""

import psycopg
import pytest

from features.notifying import heard, listener, notify
from harness import eventually, psql

pytestmark = pytest.mark.long


def notify_once_it_serves(node, number):
    eventually(lambda: psql(node.url(), "-c", "SELECT count(*) FROM pg_class", check=False).strip().isdigit())
    with node.connect() as sender:
        notify(sender, number, 1)


@pytest.mark.parametrize("end", ["kill", "kill and start", "stop"])
def test_nt4_a_listener_ends_if_its_notification_is_gone_with_the_sender(cluster, end):
    nodes = cluster(3, partitions=True)
    nodes.await_replicas()
    absent, _, sender = nodes
    with listener(absent.url()) as listening:
        nodes.network.isolate(absent)
        eventually(lambda: "silent" in sender.admin("ls")[1])
        notify_once_it_serves(sender, 1)
        if end == "stop":
            assert sender.stop() == 0
        else:
            sender.kill()
        if end == "kill and start":
            sender.start()
        nodes.network.heal()
        with pytest.raises(psycopg.OperationalError):
            heard(listening, 1)


def test_a_listener_outlasts_nodes_that_owe_it_nothing(cluster):
    nodes = cluster(3, partitions=True)
    nodes.await_replicas()
    here, silent, sender = nodes
    with listener(here.url()) as listening:
        notify_once_it_serves(sender, 1)
        assert sender.stop() == 0
        sender.start()
        silent.kill()
        silent.start()
        nodes.network.isolate(here)
        eventually(lambda: "silent" in sender.admin("ls")[1])
        notify_once_it_serves(sender, 2)
        nodes.network.heal()
        assert heard(listening, 2) == [1, 2]
        # This stop leaves a backlog, but only for the node that is cut off.
        nodes.network.isolate(silent)
        notify_once_it_serves(sender, 3)
        assert heard(listening, 1) == [3]
        assert sender.stop() == 0
        nodes.network.heal()
        eventually(lambda: psql(here.url(), "-c", "SELECT count(*) FROM pg_class", check=False).strip().isdigit())
        # Nothing announces that the node has decided, so this outwaits the 5 s that it gives a silent sender.
        assert list(listening.notifies(timeout=8)) == []
        notify_once_it_serves(here, 4)
        assert heard(listening, 1) == [4]
