"""Questions about the placement of a cluster, and pgbench as its load."""

import subprocess
import time
from collections.abc import Callable
from typing import Any

import harness

from . import cpu


class Cluster(harness.Cluster):
    """A cluster that is asked through its first node."""

    def command(self, *words: str) -> str:
        """The output of `holdfast node …`."""
        status, said = self[0].admin(*words, timeout=None)
        assert status == 0, said
        return said

    def sql(self, statement: str) -> list[dict[str, Any]]:
        return self[0].records(statement)

    def stored(self) -> dict[int, int]:
        """The bytes of each node."""
        sums: dict[int, int] = {}
        for one in self.sql("SHOW RANGES"):
            for node in replicas(one):
                sums[node] = sums.get(node, 0) + one["bytes"]
        return sums

    def wait_until(self, is_done: Callable[[], bool], seconds: float = 900) -> float:
        """Returns how long it took."""
        begun = time.monotonic()
        while not is_done():
            if time.monotonic() - begun > seconds:
                raise TimeoutError(self.command("status"))
            time.sleep(1)
        return time.monotonic() - begun

    def is_calm(self) -> bool:
        """Whether all ranges have their replicas, and no replica has moved for 12 s: two plans."""
        moves = [event["time"].timestamp() for event in self.sql("SHOW RANGE LOG") if "replica" in event["change"]]
        whole = all(one["mode"] == "target" for one in self.sql("SHOW RANGES"))
        return whole and time.time() - max(moves, default=0) > 12

    def is_idle(self) -> bool:
        """Whether no node uses more than a tenth of a core in the next 2 s. A compaction needs more."""
        before = {node.process.pid: cpu.seconds(node.process.pid) for node in self.nodes}
        time.sleep(2)
        return all(cpu.seconds(pid) - earlier < 0.2 for pid, earlier in before.items())


def replicas(one: dict[str, Any]) -> list[int]:
    """The nodes in a row of SHOW RANGES."""
    return [int(node) for node in one["replicas"].strip("{}").split(",")]


class Load:
    """pgbench at some nodes, with scripts and their weights. `rate` limits the transactions per second of each node."""

    def __init__(self, cluster: Cluster, nodes: list[int], scripts: dict[str, int], rate: int | None = None, clients: int = 4) -> None:
        self.cluster, self.nodes = cluster, nodes
        self.command = ["pgbench", "-n", "-M", "prepared", "-c", str(clients), *(["-R", str(rate)] if rate else [])]
        for number, (script, weight) in enumerate(scripts.items()):
            path = cluster.folder / f"script{number}.sql"
            path.write_text(script)
            self.command += ["-f", f"{path}@{weight}"]

    def run(self, seconds: int) -> list[float]:
        """The duration of each transaction in seconds. Raises an error if one fails."""
        command = [*self.command, "-T", str(seconds), "-l", f"--log-prefix={self.cluster.folder / 'latency'}"]
        running = [
            subprocess.Popen([*command, self.cluster[node].url()], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            for node in self.nodes
        ]
        for process in running:
            said = process.communicate()[0]
            if process.returncode or "number of failed transactions: 0 " not in said:
                raise RuntimeError(said)
        durations = []
        for log in self.cluster.folder.glob("latency.*"):
            for line in log.read_text().splitlines():
                # With a rate, the last field is how long the transaction waited for its client.
                _, _, micros, _, _, _, *lag = line.split()
                durations.append((int(micros) - sum(map(int, lag))) / 1e6)
            log.unlink()
        return sorted(durations)
