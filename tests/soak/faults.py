"""One fault after the other."""

import math
import random
from collections.abc import Iterator

import psycopg

from chaos.faults import FAULTS, Fault
from chaos.nodes import mend
from chaos.outages import OUTAGES
from harness import Broken, Cluster

from .journal import Plan
from .records import Records, now
from .tasks import Tasks

# A restart would hide a leak, so these spare the first node.
RESTARTS = ["kill", "kill-leader", "power-leader", "disk-fails", "rolling"]
OTHER_FAULTS = ["pause", "pause-leader", "one-way", "isolate", "slow", "stall", "slow-disk"]
# These last until the node has withdrawn, and the others have served without it.
SICK_DISKS = ["hung-disk", "full-disk"]
# Chaos allows 10 s on a cluster with little load. Here the others have the 15 s that any gap may take.
FATE_PATIENCE = 1.5
# Seconds after a full disk in which a statement may still report it.
FULL_DISK_ECHO = 10


class Faults:
    """The cluster needs the tables of `chaos.fates`."""

    def __init__(self, cluster: Cluster, plan: Plan, tasks: Tasks, records: Records) -> None:
        self.cluster, self.plan, self.tasks, self.records = cluster, plan, tasks, records
        self.chance = random.Random(plan.seed)
        self.names = self._names()

    def strike(self) -> None:
        journal, name = self.tasks.journal, next(self.names)
        fault, begin, since = self._fault(name), journal.now(), now()
        try:
            self._strike(name, fault)
            if name in SICK_DISKS:
                journal.seen(name.replace("-", " "), fault.what)
            struck = [node for node in self.cluster if node.number in fault.struck]
            self.records.await_events(name, struck, since, 30 * self.plan.patience)
        except (Broken, psycopg.Error) as error:
            journal.found(f"nodes: after {name}: {error}")
            mend(self.cluster)
        journal.event("fault", fault.what, at=begin)

    def _strike(self, name: str, fault: Fault) -> None:
        if name == "full-disk":
            self.tasks.disk_full_until = math.inf
        try:
            fault.strike()
        finally:
            if name == "full-disk":
                self.tasks.disk_full_until = self.tasks.journal.now() + FULL_DISK_ECHO * self.plan.patience

    def _names(self) -> Iterator[str]:
        names = RESTARTS + OTHER_FAULTS + SICK_DISKS
        while True:
            yield from self.chance.sample(names, len(names))

    def _fault(self, name: str) -> Fault:
        if name not in SICK_DISKS:
            return FAULTS[name](self.cluster, self.chance, spared=self.cluster[0] if name in RESTARTS else None)
        outage = OUTAGES[name](self.cluster, self.chance)
        outage.patience, outage.chosen = FATE_PATIENCE * self.plan.patience, self.cluster.leader()
        return outage
