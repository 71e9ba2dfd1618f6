"""A cluster of nodes with equal shares of a core, under a load that never pauses and grows with it."""

import contextlib
import dataclasses
import time
from collections.abc import Iterator

from bench import cpu
from harness import Broken, Cluster, Node, holdfast
from harness.workload import Load

CLIENTS_PER_NODE = 8


@dataclasses.dataclass(frozen=True)
class Workload:
    title: str
    # The arguments of `holdfast workload init` and `holdfast workload run`. The first is the name of the workload.
    init: list[str]
    run: list[str]


KV = ["kv", "--rows=20000"]
# One warehouse for each client of nine nodes.
TPCC = ["tpcc", "--warehouses=72", "--scale-down=100"]
WORKLOADS = {
    "reads": Workload("reads by key", KV, ["kv", "--read-percent=100"]),
    "updates": Workload("updates by key", KV, ["kv", "--read-percent=0"]),
    "transfers": Workload("transfers", ["bank", "--accounts=20000"], ["bank"]),
    "tpcc": Workload("tpcc", TPCC, ["tpcc"]),
    "tpcc-colocated": Workload("tpcc, colocated", [*TPCC, "--colocate"], ["tpcc"]),
}


@dataclasses.dataclass(frozen=True)
class Measurement:
    per_second: float
    # The cores that each node has used.
    used_cores: list[float]


class LoadedCluster:
    def __init__(self, nodes: Cluster, workload: Workload) -> None:
        self.nodes = nodes
        self.loads: list[Load] = []
        self._workload = workload

    def grow(self, count: int) -> None:
        """Adds nodes until there are so many, and then clients at the new nodes."""
        if added := [self.nodes.add(start=False) for _ in range(len(self.nodes), count)]:
            self.nodes.start()
            self.add_clients(added)

    def add_clients(self, gateways: list[Node]) -> None:
        urls = [node.url() for node in gateways]
        self.loads.append(Load(self.nodes.binary, self._workload.run, urls, CLIENTS_PER_NODE * len(urls)))

    def measure(self, seconds: float) -> Measurement:
        first = [load.progress() for load in self.loads]
        cpu_before = self._cpu_seconds()
        begun = time.monotonic()
        time.sleep(seconds)
        last = [load.progress() for load in self.loads]
        cpu_after = self._cpu_seconds()
        took = time.monotonic() - begun
        rate = sum((b.transactions - a.transactions) / (b.at - a.at) for a, b in zip(first, last) if b.at > a.at)
        return Measurement(rate, [(after - before) / took for before, after in zip(cpu_before, cpu_after)])

    def retries(self) -> int:
        """Of all clients so far."""
        return sum(load.progress().retries for load in self.loads)

    def check_no_errors(self) -> None:
        for load in self.loads:
            if errors := load.progress().errors:
                raise Broken(f"{errors} transactions have failed; {' '.join(load.messages[-3:])}")

    def _cpu_seconds(self) -> list[float]:
        pids = [node.process.pid for node in self.nodes]
        ticks = cpu.ticks(pids)
        if any(not node.runs() for node in self.nodes):
            raise Broken("a node has ended")
        return [ticks[pid] * cpu.TICK for pid in pids]


@contextlib.contextmanager
def under_load(nodes: Cluster, workload: Workload) -> Iterator[LoadedCluster]:
    """Loads the data and starts the clients. At the end, no transaction may have failed, and the data must be consistent."""
    nodes.await_replicas()
    run_unlimited(nodes, "init", *workload.init)
    loaded = LoadedCluster(nodes, workload)
    try:
        loaded.add_clients(list(nodes))
        yield loaded
        loaded.check_no_errors()
    finally:
        for load in loaded.loads:
            load.close()
    run_unlimited(nodes, "check", workload.init[0])


def run_unlimited(nodes: Cluster, *arguments: str) -> None:
    """Runs a command of `holdfast workload` that is not measured. Meanwhile each node has at least a whole core."""
    limits = [(node.cpu_limit, node.cpu_limit.cores) for node in nodes if node.cpu_limit]
    for limit, cores in limits:
        limit.set(max(cores, 1))
    status, printed = holdfast("workload", *arguments, "--url", nodes[0].url(), binary=nodes.binary, timeout=None)
    if status:
        raise Broken(printed)
    for limit, cores in limits:
        limit.set(cores)
