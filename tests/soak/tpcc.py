"""TPC-C by `holdfast workload`. Its keying and think times limit the rate, so the number of warehouses sets it."""

import subprocess

from harness import Broken, Cluster, holdfast
from harness.workload import Load

from .tasks import NotYet, Pulse

# Transactions a second of ten terminals.
RATE_OF_WAREHOUSE = 0.477
# The oldest connections stay, so that what a session leaks adds up.
MOVE_CLIENTS = """
    SELECT pg_terminate_backend(pid) FROM (
        SELECT pid FROM pg_stat_activity WHERE application_name = 'tpcc' ORDER BY backend_start OFFSET 2) younger"""


def init(binary: str, url: str, rate: float) -> None:
    warehouses = max(1, round(rate / RATE_OF_WAREHOUSE))
    status, printed = holdfast("workload", "init", "tpcc", f"--warehouses={warehouses}", "--scale-down=100", "--url", url, binary=binary, timeout=None)
    assert status == 0, printed


def check(binary: str, url: str) -> None:
    """Checks the consistency conditions at one snapshot."""
    try:
        status, printed = holdfast("workload", "check", "tpcc", "--url", url, binary=binary, timeout=600)
    except subprocess.TimeoutExpired as error:
        raise NotYet(error) from None
    problems = "; ".join(line for line in printed.splitlines() if not line.startswith("ok"))
    if status == 1:
        raise NotYet(problems)
    assert status == 0, problems


class Terminals:
    # The transactions of the present process that the pulse has counted.
    counted: int

    def __init__(self, cluster: Cluster, pulse: Pulse) -> None:
        self.cluster, self.pulse = cluster, pulse
        self._start()

    def watch(self) -> None:
        """An error that no outage explains ends the workload. It is reported, and the workload starts again."""
        try:
            count = self.load.progress().transactions
        except Broken:
            self.close()
            self._start()
            raise
        if count > self.counted:
            self.pulse.beat(count - self.counted)
            self.counted = count

    def move(self) -> None:
        """Sends clients to their next node. Otherwise all would end up at the one that is never killed."""
        self.cluster[0].sql(MOVE_CLIENTS)

    def close(self) -> None:
        self.load.close()

    def _start(self) -> None:
        urls = [node.url(application_name="tpcc") for node in self.cluster if node.ready.is_set()]
        self.load = Load(self.cluster.binary, ["tpcc", "--wait"], urls or self.cluster.urls(), clients=9)
        self.counted = 0
