"""Real nodes with wrong clocks, and each remedy of docs/operate/runbooks/wrong-clock.md."""

import itertools
import re
import shutil
import signal
import time

import psycopg
import pytest

from harness import Cluster, eventually

from .nodes import connect

HOUR = 3600
DAY = 24 * HOUR
KEYS = itertools.count()


class Machines(Cluster):
    """A cluster whose clocks can be set, and the rows that it has acknowledged."""

    def __init__(self, folder, count, flags):
        super().__init__(count, folder=folder, flags=flags, clocks=True, partitions=True, startup_seconds=60)
        self.acknowledged = set()

    def check(self, nodes, ahead=0):
        """Each of these nodes commits a row, sees all acknowledged ones, and is so many seconds ahead of true time."""
        for node in nodes:
            eventually(lambda node=node: self.serves(node, ahead))

    def serves(self, node, ahead):
        key = next(KEYS)
        try:
            with connect(node, autocommit=True, options="-c statement_timeout=15s") as c:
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
        cluster.close()


def set_clocks(nodes, seconds):
    for node in nodes:
        node.clock.set(seconds)


def reboot(node):
    node.kill()
    node.clock.reboot()


def logged(node, pattern):
    eventually(lambda: re.search(pattern, node.log.read_text()))
    return re.search(pattern, node.log.read_text())


@pytest.mark.long
@pytest.mark.parametrize(("round_trip_ms", "ahead"), [(80, -0.6), (300, -0.6), (300, 0.6)])
def test_a_far_leader_with_a_wrong_clock_stops_and_the_others_serve(machines, round_trip_ms, ahead):
    cluster = machines(3)
    cluster.network.delay_all(round_trip_ms // 2)
    cluster.check(cluster.nodes)
    wrong = cluster.leader()
    set_clocks([wrong], ahead)
    assert wrong.await_exit() == 1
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
        node.await_exit()
        cluster.start()
        cluster.check([node])


@pytest.mark.long
def test_a_step_of_any_number_of_machines_stops_no_node(machines):
    cluster = machines(3)
    for count, step in itertools.product([1, 2, 3], [HOUR, -HOUR]):
        for ahead in (step, 0):
            set_clocks(cluster.nodes[:count], ahead)
            cluster.check(cluster.nodes)


@pytest.mark.long
@pytest.mark.parametrize(("count", "step"), [(1, HOUR), (3, HOUR), (3, -8)])
def test_a_lasting_step_of_all_machines_is_followed(machines, count, step):
    cluster = machines(count, "--clock-step-wait", "2s")
    for node in cluster.nodes:
        cluster.check(cluster.nodes)
        set_clocks([node], step)
    cluster.check(cluster.nodes, step)


@pytest.mark.long
def test_a_machine_that_boots_with_a_wrong_clock_stores_nothing(machines):
    cluster = machines(3)
    node = cluster.nodes[2]
    reboot(node)
    for ahead in (DAY, -DAY):
        set_clocks([node], ahead)
        node.launch()
        assert node.await_exit() == 1
    logged(node, "the clock of this machine differs by")
    set_clocks([node], 0)
    cluster.start()
    cluster.check(cluster.nodes)


@pytest.mark.long
def test_a_node_that_waits_for_its_bound_notices_the_repair_of_its_clock(machines):
    cluster = machines(1)
    [node] = cluster.nodes
    reboot(node)
    set_clocks([node], -DAY)
    node.launch()
    logged(node, "until the clock has passed its stored bound")
    set_clocks([node], 0)
    node.await_ready()
    cluster.check([node])


@pytest.mark.long
def test_one_node_with_a_bound_in_the_future_is_replaced(machines):
    cluster = machines(3)
    *others, node = cluster.nodes
    # No other node can tell it that its clock is wrong.
    cluster.network.isolate(node)
    reboot(node)
    set_clocks([node], DAY)
    node.launch()
    logged(node, "WARN server::node::start.* cannot be reached")
    node.kill()
    set_clocks([node], 0)
    cluster.network.heal()
    node.launch()
    logged(node, "replace this node")
    cluster.check(others)
    node.kill()
    shutil.rmtree(node.directory)
    cluster.start()
    cluster.check(cluster.nodes)


@pytest.mark.long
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
        node.launch()
    lead = max(int(logged(node, r"--clock-lead (\d+)s")[1]) for node in cluster.nodes)
    for node in cluster.nodes:
        node.kill()
        node.env["HOLDFAST_CLOCK_LEAD"] = f"{lead}s"
    cluster.start()
    cluster.check(cluster.nodes, lead)

    for node in cluster.nodes:
        del node.env["HOLDFAST_CLOCK_LEAD"]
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
