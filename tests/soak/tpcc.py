"""TPC-C by `holdfast workload`: first as fast as it goes, and then at a fixed share of that."""

import contextlib
import math
import threading
import time
from typing import NamedTuple

from chaos.nodes import usage_of
from harness import Broken, Cluster, holdfast
from harness.workload import Load

from .journal import Plan
from .tasks import NotYet, Pulse

# A run must achieve half of the capacity. It offers more, because it cannot make up for all that faults and checks hold up.
OFFERED_SHARE = 0.55
# The oldest connections stay, so that what a session leaks adds up.
MOVE_CLIENTS = """
    SELECT pg_terminate_backend(pid) FROM (
        SELECT pid FROM pg_stat_activity WHERE application_name = 'tpcc' ORDER BY backend_start OFFSET 2) younger"""


class Capacity(NamedTuple):
    rate: float
    # The CPU time of all nodes at that rate. It shows whether other programs have taken the machine.
    cores: float

    def offered(self) -> int:
        return math.ceil(OFFERED_SHARE * self.rate)


def clients(plan: Plan) -> int:
    """With fewer warehouses for each, they would mostly wait for locks."""
    return max(3, plan.warehouses // 3)


def measure(cluster: Cluster, plan: Plan) -> Capacity:
    """The clients do not pause. The best of four periods counts, because Raft groups join and caches fill during the first ones."""

    def cpu_seconds() -> float:
        return sum(usage[0] for usage in map(usage_of, cluster) if usage)

    periods = []
    with contextlib.closing(Load(plan.binary, ["tpcc"], cluster.urls(), clients(plan))) as load:
        for _ in range(4):
            begun, count, cpu = time.monotonic(), load.progress().transactions, cpu_seconds()
            time.sleep(plan.measure_seconds / 4)
            seconds = time.monotonic() - begun
            periods.append(Capacity((load.progress().transactions - count) / seconds, (cpu_seconds() - cpu) / seconds))
    assert max(periods).rate > 0, f"no transaction of TPC-C has ended in {plan.measure_seconds:g} s"
    return max(periods)


def init(binary: str, url: str, warehouses: int) -> None:
    status, printed = holdfast("workload", "init", "tpcc", f"--warehouses={warehouses}", "--scale-down=100", "--url", url, binary=binary, timeout=None)
    assert status == 0, printed


def check(binary: str, url: str) -> None:
    """Checks the consistency conditions at one snapshot."""
    status, printed = holdfast("workload", "check", "tpcc", "--url", url, binary=binary, timeout=None)
    problems = "; ".join(line for line in printed.splitlines() if not line.startswith("ok"))
    if status == 1:
        raise NotYet(problems)
    assert status == 0, problems


class Terminals:
    # The transactions of the present process that the pulse has counted.
    counted: int

    def __init__(self, cluster: Cluster, plan: Plan, rate: int, pulse: Pulse) -> None:
        self.cluster, self.plan, self.rate, self.pulse = cluster, plan, rate, pulse
        self._lock, self._is_closed = threading.Lock(), False
        self._start()

    def watch(self) -> None:
        """An error that no outage explains ends the workload. It is reported, and the workload starts again."""
        try:
            count = self.load.progress().transactions
        except Broken:
            with self._lock:
                if self._is_closed:
                    return
                self.load.close()
                self._start()
            raise
        if count > self.counted:
            self.pulse.beat(count - self.counted)
            self.counted = count

    def move(self) -> None:
        """Sends clients to their next node. Otherwise all would end up at the one that is never killed."""
        self.cluster[0].sql(MOVE_CLIENTS)

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
            self.load.close()

    def _start(self) -> None:
        urls = [node.url(application_name="tpcc") for node in self.cluster if node.ready.is_set()]
        self.load = Load(self.cluster.binary, ["tpcc", f"--rate={self.rate}"], urls or self.cluster.urls(), clients(self.plan))
        self.counted = 0
