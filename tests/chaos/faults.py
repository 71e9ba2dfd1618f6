"""What can go wrong, a class each. The line that describes it stands in the report."""

import pathlib
import random
import shutil
import signal
import time
from collections.abc import Callable

from harness import Broken, Cluster, Node

from .nodes import wait_until_whole


class Fault:
    """Strikes and mends. What clients feel counts from `since`, and errors at the nodes `struck` are to be expected."""

    # The longest time without any acknowledgement, in seconds.
    gap_wanted = 5.0
    # Strikes only if asked for by name.
    planted = False
    # What it is good for where there is but one node.
    alone = False

    def __init__(self, cluster: Cluster, random: random.Random, spared: Node | None = None) -> None:
        """`one`, `first` and a rolling restart leave out the node `spared`."""
        self.cluster, self.random = cluster, random
        self.victims = [node for node in cluster if node is not spared]
        self.begin = self.since = time.monotonic()
        self.end = 0.0
        # Numbers of nodes.
        self.struck: set[int] = set()
        self.what = ""

    def one(self) -> Node:
        node = self.random.choice(self.victims)
        return self.strikes(node)

    def first(self) -> Node:
        """The node that leads most ranges. Finding it takes a moment, which is not counted."""
        leader = self.cluster.leader()
        node = self.strikes(leader) if leader in self.victims else self.one()
        self.begin = self.since = time.monotonic()
        return node

    def strikes(self, *nodes: Node) -> Node:
        self.struck |= {node.number for node in nodes}
        self.what = f"{type(self).__doc__} (node {', '.join(str(node.number) for node in nodes)})"
        return nodes[0]

    def strike(self) -> None:
        raise NotImplementedError


class Kill(Fault):
    """kill -9, back after 3 s"""

    gap_wanted = 3.0

    def strike(self) -> None:
        node = self.one()
        node.kill()
        time.sleep(3)
        node.start()


class KillLeader(Fault):
    """kill -9 of the node that leads most ranges, back after 3 s"""

    gap_wanted = 3.0

    def strike(self) -> None:
        node = self.first()
        node.kill()
        time.sleep(3)
        node.start()


class KillAll(Fault):
    """kill -9 of all nodes at once, and a start; counted from when a majority serves"""

    alone = True

    def strike(self) -> None:
        nodes = self.cluster.nodes
        self.strikes(*nodes)
        for node in nodes:
            node.process.kill()
        for node in nodes:
            node.kill()
        self.meanwhile()
        for node in nodes:
            node.launch()
        while sum(node.ready.is_set() for node in nodes) <= len(nodes) // 2:
            if time.monotonic() - self.begin > 60:
                raise Broken("no majority serves within 60 s after all were killed")
            time.sleep(0.01)
        self.since = time.monotonic()
        for node in nodes:
            node.await_ready()

    def meanwhile(self) -> None:
        pass


class Power(KillAll):
    """all nodes lose power at once, and what they had not synced; counted from when a majority serves"""

    def meanwhile(self) -> None:
        lost = [node.disk.lose_power(self.random) for node in self.cluster.nodes]
        self.what += f", {sum(lost)} bytes lost"


class PowerOfLeader(Fault):
    """the node that leads most ranges loses power, and what it had not synced; back after 3 s"""

    gap_wanted = 3.0

    def strike(self) -> None:
        node = self.first()
        node.kill()
        self.what += f", {node.disk.lose_power(self.random)} bytes lost"
        time.sleep(3)
        node.start()


class Pause(Fault):
    """SIGSTOP for 5 s"""

    def strike(self) -> None:
        node = self.one()
        node.signal(signal.SIGSTOP)
        time.sleep(5)
        node.signal(signal.SIGCONT)


class PauseLeader(Fault):
    """SIGSTOP of the node that leads most ranges for 5 s"""

    def strike(self) -> None:
        node = self.first()
        node.signal(signal.SIGSTOP)
        time.sleep(5)
        node.signal(signal.SIGCONT)


class OneWay(Fault):
    """for 6 s nothing arrives that one node sends another"""

    def strike(self) -> None:
        source, target = self.random.sample(self.cluster.nodes, 2)
        self.strikes(source, target)
        self.cluster.network.cut(source, target)
        time.sleep(6)
        self.cluster.network.heal()


class Isolate(Fault):
    """the node that leads most ranges is cut off for 6 s"""

    def strike(self) -> None:
        node = self.first()
        self.cluster.network.isolate(node)
        time.sleep(6)
        self.cluster.network.heal()


class Slow(Fault):
    """for 6 s everything that a node sends and gets is late, by what lies between cities or continents"""

    def strike(self) -> None:
        node, late = self.one(), self.random.choice([20, 50, 120])
        self.what += f", {late} ms"
        for other in self.cluster.nodes:
            self.cluster.network.delay(node, other, late)
            self.cluster.network.delay(other, node, late)
        time.sleep(6)
        self.cluster.network.heal()


class Stall(Fault):
    """the disk of the node that leads most ranges stands still for 5 s"""

    def strike(self) -> None:
        node = self.first()
        node.disk.trouble("stall")
        time.sleep(5)
        node.disk.heal()


class SlowDisk(Fault):
    """each sync of the disk of the node that leads most ranges takes 2 s, for 12 s"""

    def strike(self) -> None:
        node = self.first()
        node.disk.slow(2000)
        time.sleep(12)
        node.disk.heal()


class SetBack(Fault):
    """a follower is stopped, gets back its disk of some seconds ago, and is rebuilt by the others"""

    def strike(self) -> None:
        leader = self.cluster.leader()
        node = self.strikes(self.random.choice([node for node in self.cluster.nodes if node is not leader]))
        self.begin = self.since = time.monotonic()
        node.kill()
        copy = node.directory.with_suffix(".copy")
        shutil.copytree(node.directory, copy)
        node.start()
        time.sleep(3)
        node.kill()
        shutil.rmtree(node.directory)
        copy.rename(node.directory)
        node.disk.settle()
        node.start()
        # Until then no other node may be missed.
        took, missing = wait_until_whole(self.cluster)
        if missing:
            raise Broken(f"a follower that was set back is not whole after {took:.0f} s: {missing[0]}")
        self.what += f", whole after {took:.1f} s"


class LostIdentity(Fault):
    """a node is stopped, and a check of its file system moves IDENTITY to lost+found before it is started"""

    alone = True

    def strike(self) -> None:
        node = self.one()
        node.stop(40)
        found = node.directory / "lost+found"
        found.mkdir(exist_ok=True)
        (node.directory / "IDENTITY").rename(found / "#12")
        node.start()


class DiskFails(Fault):
    """a disk fails (EIO): the node stops by itself, and is started with a good one"""

    def strike(self) -> None:
        node = self.one()
        node.disk.trouble("fail")
        try:
            status = node.await_exit(15)
        finally:
            node.disk.heal()
        self.what += f", exit status {status}"
        node.start()


class Rolling(Fault):
    """SIGTERM and a start, one node after the other"""

    alone = True

    def strike(self) -> None:
        self.strikes(*self.victims)
        for node in self.random.sample(self.victims, len(self.victims)):
            status = node.stop(40)
            if status != 0:
                raise Broken(f"node {node.number} ends with status {status} after SIGTERM")
            node.start()


class Forget(Fault):
    """planted: all disks are set back by some seconds, as if nothing had been synced; the verdict must be `fail`"""

    planted, alone = True, True

    def strike(self) -> None:
        nodes = self.cluster.nodes
        self.strikes(*nodes)
        self.restart_all(lambda data, copy: shutil.copytree(data, copy))
        time.sleep(5)
        self.restart_all(self.set_back)
        self.since = time.monotonic()

    @staticmethod
    def set_back(data: pathlib.Path, copy: pathlib.Path) -> None:
        shutil.rmtree(data)
        copy.rename(data)

    def restart_all(self, meanwhile: Callable[[pathlib.Path, pathlib.Path], object]) -> None:
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            meanwhile(node.directory, node.directory.with_suffix(".copy"))
        self.cluster.start()


FAULTS = {
    "kill": Kill,
    "kill-leader": KillLeader,
    "kill-all": KillAll,
    "power": Power,
    "power-leader": PowerOfLeader,
    "pause": Pause,
    "pause-leader": PauseLeader,
    "one-way": OneWay,
    "isolate": Isolate,
    "slow": Slow,
    "stall": Stall,
    "slow-disk": SlowDisk,
    "set-back": SetBack,
    "lost-identity": LostIdentity,
    "disk-fails": DiskFails,
    "rolling": Rolling,
    "forget": Forget,
}
