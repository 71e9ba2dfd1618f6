"""Real nodes with wrong clocks, and each remedy of docs/operate/runbooks/wrong-clock.md."""

import itertools
import os
import re
import shutil
import signal
import struct
import subprocess
import time
import uuid

import psycopg
import pytest
from conftest import eventually

from .cluster import HERE, Cluster

HOUR = 3600
DAY = 24 * HOUR
KEYS = itertools.count()


class Machines(Cluster):
    """A cluster whose nodes run with `clock.c`."""

    def __init__(self, folder, count, options):
        self.options = options
        self.acknowledged = set()
        self.library = folder / "clock.so"
        subprocess.run(["gcc", "-O2", "-shared", "-fPIC", "-o", self.library, HERE / "clock.c"], check=True)
        super().__init__(folder, os.environ["HOLDFAST_BIN"], count)

    def start(self):
        for node in self.nodes:
            if "CHAOS_CLOCK" not in node.environment:
                clock = node.disk.with_suffix(".clock")
                clock.write_bytes(bytes(8))
                node.environment |= {"CHAOS_CLOCK": str(clock), "CHAOS_BOOT_ID": str(node.disk.with_suffix(".boot"))}
                node.environment["LD_PRELOAD"] += f" {self.library}"
                node.command += self.options
                reboot(node)
        super().start()

    def check(self, nodes, ahead=0):
        """Each of these nodes commits a row, sees all acknowledged ones, and is so many seconds ahead of true time."""
        for node in nodes:
            eventually(lambda node=node: self.serves(node, ahead))

    def serves(self, node, ahead):
        key = next(KEYS)
        try:
            with node.connect(autocommit=True, options="-c statement_timeout=15s") as c:
                c.execute("CREATE TABLE IF NOT EXISTS t (k int PRIMARY KEY)")
                c.execute("INSERT INTO t VALUES (%s)", [key])
                self.acknowledged.add(key)
                assert {k for k, in c.execute("SELECT k FROM t")} >= self.acknowledged
                return abs(c.execute("SELECT now()").fetchone()[0].timestamp() - time.time() - ahead) < 3
        except psycopg.OperationalError:
            return False


@pytest.fixture
def machines(tmp_path):
    started = []

    def start(count, *options):
        started.append(cluster := Machines(tmp_path, count, options))
        cluster.check(cluster.nodes)
        return cluster

    yield start
    for cluster in started:
        cluster.stop()


def set_clocks(nodes, seconds):
    for node in nodes:
        with open(node.environment["CHAOS_CLOCK"], "r+b") as file:
            file.write(struct.pack("=q", int(seconds * 1000)))


def reboot(node):
    if node.runs():
        node.kill()
    node.disk.with_suffix(".boot").write_text(f"{uuid.uuid4()}\n")


def logged(node, pattern):
    eventually(lambda: re.search(pattern, node.log.read_text()))
    return re.search(pattern, node.log.read_text())


@pytest.mark.parametrize(("round_trip_ms", "ahead"), [(80, -0.6), (300, -0.6), (300, 0.6)])
def test_a_far_leader_with_a_wrong_clock_stops_and_the_others_serve(machines, round_trip_ms, ahead):
    cluster = machines(3)
    for source, target in itertools.permutations([1, 2, 3], 2):
        cluster.network.rule(source, target, round_trip_ms // 2)
    cluster.check(cluster.nodes)
    wrong = cluster.leader()
    set_clocks([wrong], ahead)
    assert wrong.end() == 1
    logged(wrong, "the clock of this machine differs by")
    others = [node for node in cluster.nodes if node is not wrong]
    cluster.check(others)
    logged(others[0], f"the clock of node {wrong.id} is at least")


@pytest.mark.parametrize("step", [DAY, -DAY])
def test_a_single_node_keeps_its_time_across_a_step_and_restarts(machines, step):
    cluster = machines(1)
    [node] = cluster.nodes
    for ahead, how in [(step, signal.SIGTERM), (step, signal.SIGKILL), (0, signal.SIGKILL)]:
        set_clocks([node], ahead)
        assert cluster.serves(node, 0)
        logged(node, r"the clock of this machine is 86400\.0 s")
        node.signal(how)
        node.end()
        cluster.start()
        cluster.check([node])


def test_a_step_of_any_number_of_machines_stops_no_node(machines):
    cluster = machines(3)
    for count, step in itertools.product([1, 2, 3], [HOUR, -HOUR]):
        for ahead in (step, 0):
            set_clocks(cluster.nodes[:count], ahead)
            cluster.check(cluster.nodes)


@pytest.mark.parametrize(("count", "step"), [(1, HOUR), (3, HOUR), (3, -8)])
def test_a_lasting_step_of_all_machines_is_followed(machines, count, step):
    cluster = machines(count, "--clock-step-wait", "2s")
    for node in cluster.nodes:
        cluster.check(cluster.nodes)
        set_clocks([node], step)
    cluster.check(cluster.nodes, step)


def test_a_machine_that_boots_with_a_wrong_clock_stores_nothing(machines):
    cluster = machines(3)
    node = cluster.nodes[2]
    reboot(node)
    for ahead in (DAY, -DAY):
        set_clocks([node], ahead)
        node.start()
        assert node.end() == 1
    logged(node, "the clock of this machine differs by")
    set_clocks([node], 0)
    cluster.start()
    cluster.check(cluster.nodes)


def test_a_node_that_waits_for_its_bound_notices_the_repair_of_its_clock(machines):
    cluster = machines(1)
    [node] = cluster.nodes
    reboot(node)
    set_clocks([node], -DAY)
    node.start()
    logged(node, "until the clock has passed its stored bound")
    set_clocks([node], 0)
    node.wait()
    cluster.check([node])


def test_one_node_with_a_bound_in_the_future_is_replaced(machines):
    cluster = machines(3)
    *others, node = cluster.nodes
    # No other node can tell it that its clock is wrong.
    cluster.network.isolate(node.number)
    reboot(node)
    set_clocks([node], DAY)
    node.start()
    logged(node, "WARN server::node::start.* cannot be reached")
    node.kill()
    set_clocks([node], 0)
    cluster.network.heal()
    node.start()
    logged(node, "replace this node")
    cluster.check(others)
    node.kill()
    shutil.rmtree(node.data)
    cluster.start()
    cluster.check(cluster.nodes)


@pytest.mark.parametrize("count", [1, 3])
def test_a_cluster_with_rows_of_the_future_starts_with_a_lead(machines, count):
    cluster = machines(count, "--clock-step-wait", "1s")
    set_clocks(cluster.nodes, DAY)
    cluster.check(cluster.nodes, DAY)
    set_clocks(cluster.nodes, 0)
    cluster.check(cluster.nodes, DAY)

    for node in cluster.nodes:
        reboot(node)
    for node in cluster.nodes:
        node.start()
    lead = max(int(logged(node, r"--clock-lead (\d+)s")[1]) for node in cluster.nodes)
    for node in cluster.nodes:
        node.kill()
        node.environment["HOLDFAST_CLOCK_LEAD"] = f"{lead}s"
    cluster.start()
    cluster.check(cluster.nodes, lead)

    for node in cluster.nodes:
        del node.environment["HOLDFAST_CLOCK_LEAD"]
    for node in cluster.nodes[2:]:
        # It takes the lead from the others.
        reboot(node)
        cluster.start()
        cluster.check([node], lead)

    # The cluster is down for longer than the lead, and then has the time of its machines.
    for node in cluster.nodes:
        reboot(node)
    set_clocks(cluster.nodes, lead + HOUR)
    cluster.start()
    cluster.check(cluster.nodes, lead + HOUR)
