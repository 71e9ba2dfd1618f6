"""The faults of `faults.py` in forms that do not end until their fate has been checked.

A node survives a short fault on its reserves: a lease, the stored bound of its clock, a timeout that has not come yet.
"""

import signal
import time

from harness import Broken, Node

from .fates import WITHIN, Check, Fate
from .faults import Fault, LostIdentity, SetBack
from .volume import Volume


class Outage(Fault):
    """Begins, checks its fate, ends, and checks that all nodes are back."""

    gap_wanted = WITHIN
    fate: Fate
    # The faults whose endless form it is.
    stands_for: tuple[str, ...] = ()
    # It strikes all nodes, and not only the one that leads the first range.
    strikes_all = False
    needs_volumes = False

    # The run sets these.
    patience = 1.0
    volumes: dict[Node, Volume]
    # The victim, if it is not the node that leads the first range.
    chosen: Node | None = None

    def strike(self) -> None:
        holder = next((row["leaseholder"] for row in self.cluster.ranges()), None)
        self.victim = self.chosen or next((node for node in self.cluster if node.id == holder), self.cluster[0])
        self.others = [node for node in self.cluster if node is not self.victim]
        self.nodes = self.cluster.nodes if self.strikes_all else [self.victim]
        self.strikes(*self.nodes)
        check = Check(self.fate, self.cluster.nodes, self.victim, self.patience)
        self.begin = self.since = time.monotonic()
        try:
            try:
                self.set_in()
                slowest = check.during(self.tick)
            finally:
                check.release()
                self.lift()
            self.cluster.start()
            check.afterwards()
        except Broken as broken:
            raise Broken(f"{self.what}: {broken}") from None
        if self.fate in (Fate.READS, Fate.HALTS):
            self.since = time.monotonic()
        if self.fate is not Fate.HALTS:
            self.what += f", served within {slowest:.1f} s"

    def set_in(self) -> None:
        raise NotImplementedError

    def tick(self) -> None:
        """Called between two probes."""

    def lift(self) -> None:
        """Afterwards the nodes that do not run are started."""
        self.cluster.network.heal()
        for node in self.nodes:
            node.disk.heal()


class Dead(Outage):
    """a node loses power, and stays off"""

    fate, stands_for = Fate.OUT, ("kill", "kill-leader", "power-leader")

    def set_in(self) -> None:
        self.victim.kill()
        self.victim.disk.lose_power(self.random)


class NoQuorum(Outage):
    """all nodes lose power, and only one comes back"""

    fate, stands_for, strikes_all = Fate.HALTS, ("kill-all", "power"), True

    def set_in(self) -> None:
        self.cluster.kill()
        for node in self.nodes:
            node.disk.lose_power(self.random)
        self.victim.launch()


class Stopped(Outage):
    """a node gets SIGSTOP, and no SIGCONT"""

    fate, stands_for = Fate.OUT, ("pause", "pause-leader")

    def set_in(self) -> None:
        self.victim.signal(signal.SIGSTOP)

    def lift(self) -> None:
        self.victim.signal(signal.SIGCONT)


class CutOff(Outage):
    """a node stays cut off"""

    fate, stands_for = Fate.OUT, ("isolate",)

    def set_in(self) -> None:
        self.cluster.network.isolate(self.victim)


class CutLink(Outage):
    """nothing more arrives that a node sends one other"""

    fate, stands_for = Fate.SERVES, ("one-way",)

    def set_in(self) -> None:
        self.cluster.network.cut(self.victim, self.random.choice(self.others))


class Far(Outage):
    """everything that a node sends and gets stays late by 50 ms"""

    fate, stands_for = Fate.SERVES, ("slow",)

    def set_in(self) -> None:
        for other in self.others:
            self.cluster.network.delay(self.victim, other, 50)
            self.cluster.network.delay(other, self.victim, 50)


class HungDisk(Outage):
    """the syncs of a node never return"""

    fate, stands_for = Fate.OUT, ("stall",)

    def set_in(self) -> None:
        for node in self.nodes:
            node.disk.trouble("stall")


class AllDisksHung(HungDisk):
    """the syncs of all nodes never return"""

    fate, strikes_all = Fate.HALTS, True


class CrawlingDisk(Outage):
    """each sync of a node takes 2 s, for good"""

    fate, stands_for = Fate.KEEPS, ("slow-disk",)

    def set_in(self) -> None:
        self.victim.disk.slow(2000)


class FullDisk(Outage):
    """a node has only a part of its reserve left"""

    fate = Fate.OUT

    def set_in(self) -> None:
        for node in self.nodes:
            node.disk.fill(100 << 20)


class AllDisksFull(FullDisk):
    """all nodes have only a part of their reserve left"""

    fate, strikes_all = Fate.READS, True


class DeadDisk(Outage):
    """a disk fails for good (EIO), and its node is started again and again"""

    fate, stands_for = Fate.OUT, ("disk-fails",)

    def set_in(self) -> None:
        self.victim.disk.trouble("fail")

    def tick(self) -> None:
        if not self.victim.runs():
            self.victim.launch()

    def lift(self) -> None:
        # The process may have met the fault already, and be about to stop.
        self.victim.kill()
        super().lift()


class RestartLoop(Outage):
    """a node gets SIGTERM whenever it serves, and is started again"""

    fate, stands_for = Fate.WAVERS, ("rolling",)

    def set_in(self) -> None:
        self.tick()

    def tick(self) -> None:
        if not self.victim.runs():
            self.victim.launch()
        elif self.victim.ready.is_set():
            self.victim.ready.clear()
            self.victim.signal(signal.SIGTERM)

    def lift(self) -> None:
        self.victim.kill()


class Damaged(Outage):
    """a follower gets back an old disk, a node loses its IDENTITY, and nobody repairs either"""

    fate, stands_for = Fate.SERVES, ("set-back", "lost-identity")

    def set_in(self) -> None:
        for kind in (SetBack, LostIdentity):
            fault = kind(self.cluster, self.random)
            fault.strike()
            self.struck |= fault.struck


class Freeze(Outage):
    """the real file system of a node is frozen (fsfreeze)"""

    fate, needs_volumes = Fate.OUT, True

    def set_in(self) -> None:
        self.volumes[self.victim].freeze()

    def lift(self) -> None:
        self.volumes[self.victim].thaw()


class Fill(Outage):
    """another program takes all space of the real file system of a node; in the end its ballast is deleted"""

    fate, needs_volumes = Fate.OUT, True
    left = 0

    def strike(self) -> None:
        super().strike()
        for node in self.nodes:
            self.volumes[node].empty()

    def set_in(self) -> None:
        for node in self.nodes:
            self.volumes[node].fill(self.left)

    def lift(self) -> None:
        for node in self.nodes:
            self.volumes[node].delete_ballast()


class FillAll(Fill):
    """the real file systems of all nodes fill up to a part of the reserve; in the end their ballast is deleted"""

    fate, strikes_all = Fate.READS, True
    left = 100 << 20


OUTAGES: dict[str, type[Outage]] = {
    "dead": Dead,
    "no-quorum": NoQuorum,
    "stopped": Stopped,
    "cut-off": CutOff,
    "cut-link": CutLink,
    "far": Far,
    "hung-disk": HungDisk,
    "all-disks-hung": AllDisksHung,
    "crawling-disk": CrawlingDisk,
    "full-disk": FullDisk,
    "all-disks-full": AllDisksFull,
    "dead-disk": DeadDisk,
    "restart-loop": RestartLoop,
    "damaged": Damaged,
    "freeze": Freeze,
    "fill": Fill,
    "fill-all": FillAll,
}
