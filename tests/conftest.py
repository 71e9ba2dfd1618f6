"""The fixtures of all suites. They start real nodes with `harness`; import helpers from there, not from this file.

HOLDFAST_BIN is the binary; `cargo xtask pytest` sets it.
With HOLDFAST_NODES=3 the shared node is a cluster of three, and each connection goes to the next of them.
"""

import contextlib
import os
import tarfile
import time

import pytest

import harness
from harness import ROOT, Certs, levels, psql
from harness.clusters import allow_follower_reads

pytest_plugins = ["harness.plugin", "backup.stores"]
# `package` needs built packages, and runs only if it is named. `fuzz` is written in Rust.
collect_ignore = ["package", "fuzz"]


def pytest_itemcollected(item):
    if item.nodeid.partition("[")[0] in levels.full_tests():
        item.add_marker(pytest.mark.full)


@pytest.fixture
def cluster(tmp_path):
    """Starts clusters that end with the test. It takes the arguments of `harness.cluster`."""
    with contextlib.ExitStack() as stack:
        yield lambda count=1, **options: stack.enter_context(harness.cluster(count, **{"folder": tmp_path, **options}))


@pytest.fixture
def start(cluster):
    """Starts a cluster of one node with these options, and returns the node."""
    return lambda **options: cluster(1, **options)[0]


@pytest.fixture
def recorded(start):
    """Starts a node on a data directory that an older version has written. `at` sets its clock to that Unix time."""

    def start_on(name, at=None):
        node = start(start=False, clocks=at is not None)
        with tarfile.open(ROOT / f"crates/holdfast/testdata/released/{name}.tar.gz") as archive:
            archive.extractall(node.directory, filter="data")
        node.flags += ["--external-io-dir", str(node.directory / "external")]
        if at is not None:
            node.clock.set(at - time.time())
        node.start()
        harness.eventually(lambda: node.metrics()["holdfast_cluster_version"] == 9)
        return node

    return start_on


@pytest.fixture
def fresh_node(start):
    """A node of the test's own, to be killed."""
    return start()


@pytest.fixture
def certs(tmp_path):
    """Certificates of the test's own."""
    return Certs(tmp_path / "certs")


@pytest.fixture(scope="session")
def node():
    """A node shared by the tests of one worker; tests make their own databases or tables in it."""
    with harness.cluster(int(os.environ.get("HOLDFAST_NODES", "1"))) as nodes:
        if len(nodes) == 1:
            yield nodes[0]
        else:
            with contextlib.closing(nodes.balancer()) as balancer:
                yield balancer
        nodes.stop()


@pytest.fixture
def database(node, request):
    """A new database of the shared node; its URL."""
    name = "t_" + "".join(c if c.isalnum() else "_" for c in request.node.name.lower())[:50]
    node.sql(f'CREATE DATABASE "{name}"')
    yield node.url(name)
    node.sql(f'DROP DATABASE "{name}"')


@pytest.fixture(scope="session")
def secure_node(tmp_path_factory):
    """A secure node shared by the tests of one worker. Its role ann has the password `pencil`."""
    with harness.cluster(secure=True, folder=tmp_path_factory.mktemp("secure")) as nodes:
        nodes[0].sql("CREATE ROLE ann LOGIN PASSWORD 'pencil'")
        yield nodes[0]
        nodes.stop()


@pytest.fixture(scope="session")
def trio(tmp_path_factory):
    """Three secure nodes shared by the tests of one worker. The first leads all ranges."""
    zones = ["zone=z0", "zone=z1", "zone=z2"]
    with harness.cluster(3, secure=True, localities=zones, folder=tmp_path_factory.mktemp("trio")) as nodes:
        nodes.await_replicas()
        first = nodes.index(nodes.pin_leases())
        yield nodes[first:] + nodes[:first]


@pytest.fixture(scope="module")
def reads_at_leaseholders(trio):
    """For a file that counts what reads through the other nodes of `trio` cost. No follower serves them meanwhile."""
    allow_follower_reads(trio, False)
    yield
    allow_follower_reads(trio, True)


@pytest.fixture
def urls(trio):
    """A new database of `trio`; its URL at each node. The roles that the test has created are dropped with it."""
    trio[0].sql("CREATE DATABASE own")
    yield [node.url("own") for node in trio]
    drops = "SELECT format('DROP ROLE %I', rolname) FROM pg_roles WHERE rolname <> 'root' AND rolname !~ '^pg_'"
    psql(trio[0].url(), stdin=f"DROP DATABASE own; {drops} \\gexec")


@pytest.fixture
def shared():
    """Finds a file of the third-party data that may lie beside the checkout. Without it the test is skipped."""

    def find(*parts):
        path = ROOT.parent.joinpath("shared", *parts)
        if not path.exists():
            pytest.skip(f"{path} is not there")  # noqa: TID251
        return path

    return find
