"""A real node for tests that drive the binary from outside.

HOLDFAST_BIN is the binary; `cargo xtask test` sets it. Every node has its own directory and free ports.
With HOLDFAST_NODES=3 the shared node is a cluster of three, and each connection goes to the next of them.
"""

import contextlib
import fcntl
import os
import pathlib
import signal
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor, as_completed

import pytest

import harness
from harness import Certs
from chaos.cluster import RPC_PORTS, own_host

ROOT = pathlib.Path(__file__).resolve().parent.parent

pytest_plugins = ["backup.stores"]


class Node:
    """One `holdfast start`, which can be killed and started again on the same directory.

    With `certs` it is secure. `options` replace those for a cluster of one node, and `flags` are added.
    """

    def __init__(self, directory, *options, certs=None, flags=(), sql_host="127.0.0.1", sql_port=0, http_addr="127.0.0.1:0"):
        self.host, self.port_flag, self.http_addr, self.http_flag = sql_host, sql_port, http_addr, http_addr
        self.certs, self.flags = certs, [*(certs.flags if certs else ["--insecure"]), *flags]
        self.directory = pathlib.Path(directory)
        self.options = options
        self.log = self.directory.with_suffix(".log")
        self.process = None
        self.start()

    def start(self):
        self.launch()
        self.await_ready()

    def launch(self):
        binary = os.environ.get("HOLDFAST_BIN")
        assert binary, "HOLDFAST_BIN names no binary: run `cargo xtask test`"
        options = self.options or ["--bootstrap-expect", "1", "--rpc-addr", "127.0.0.1:0"]
        command = [binary, "start", "--data-dir", str(self.directory), *self.flags,
                   "--sql-addr", f"{self.host}:{self.port_flag}", "--http-addr", self.http_flag, *options]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True)

    def await_ready(self):
        said = {}
        for line in self.process.stdout:
            name, eq, value = line.strip().partition("=")
            if not eq:
                assert name == "ready", line
                break
            said[name] = value
        else:
            raise AssertionError(f"the node did not start: {self.log.read_text()[-2000:]}")
        self.sql_addr, self.http_addr, self.rpc_addr = said["sql_addr"], said["http_addr"], said["rpc_addr"]
        self.host, _, port = self.sql_addr.rpartition(":")
        self.port = int(port)

    def url(self, database="holdfast", user="root", **settings):
        """At a secure node it has verify-full, and for root the certificate."""
        if self.certs:
            settings = {**self.certs.settings("root" if user == "root" else None), **settings}
        query = urllib.parse.urlencode(settings, quote_via=urllib.parse.quote)
        return f"postgres://{user}@{self.sql_addr}/{database}" + (f"?{query}" if query else "")

    def get(self, path):
        """A page of the HTTP port."""
        context = self.certs and ssl.create_default_context(cafile=self.certs.authority)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        with opener.open(f"{'https' if self.certs else 'http'}://{self.http_addr}{path}", timeout=30) as answer:
            return answer.read().decode()

    def metrics(self):
        """Each value by its name and labels."""
        lines = (line.rpartition(" ") for line in self.get("/metrics").splitlines() if not line.startswith("#"))
        return {name: float(value) for name, _, value in lines}

    def logs(self, text, cause):
        """Calls `cause`, and waits until the node has logged this text."""
        before = self.log.stat().st_size
        cause()
        eventually(lambda: text.encode() in self.log.read_bytes()[before:])

    def hang_up(self):
        """SIGHUP"""
        self.process.send_signal(signal.SIGHUP)

    def kill(self):
        """kill -9"""
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def stop(self, timeout=60):
        """SIGTERM; the exit status."""
        self.process.send_signal(signal.SIGTERM)
        status = self.process.wait(timeout)
        self.process.stdout.close()
        return status

    def panics(self):
        """Lines of the log that tell of a panic: no input may cause one."""
        return [line for line in self.log.read_text(errors="replace").splitlines() if "panicked at" in line]


class Founder(Node):
    """One of several nodes that wait for each other: all are started before the first is awaited."""

    def start(self):
        self.launch()


class Cluster:
    """Several nodes behind one port, which sends each connection to the next of them."""

    certs = None

    def __init__(self, directory, count):
        addrs = [f"{own_host()}:{next(RPC_PORTS)}" for _ in range(count)]
        self.nodes = [Founder(directory / f"node{i}", "--rpc-addr", addr, "--join", ",".join(addrs),
                              "--bootstrap-expect", str(count)) for i, addr in enumerate(addrs)]
        with ThreadPoolExecutor(count) as waiting:
            for ready in as_completed([waiting.submit(node.await_ready) for node in self.nodes]):
                if ready.exception():
                    # The others would wait for it for ever.
                    for node in self.nodes:
                        node.process.kill()
                ready.result()
        balancer = [sys.executable, ROOT / "tests/harness/balancer.py", *(node.sql_addr for node in self.nodes)]
        self.balancer = subprocess.Popen(balancer, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.host, self.port = "127.0.0.1", int(self.balancer.stdout.readline())
        self.sql_addr = f"{self.host}:{self.port}"

    url = Node.url

    def close(self):
        """Nobody is led to the nodes any more."""
        self.balancer.communicate()


@pytest.fixture(scope="session")
def node():
    """A node shared by the tests of one worker; tests make their own databases or tables in it."""
    count = int(os.environ.get("HOLDFAST_NODES", "1"))
    with tempfile.TemporaryDirectory(prefix="holdfast-test-") as directory:
        shared = Node(pathlib.Path(directory) / "node") if count == 1 else Cluster(pathlib.Path(directory), count)
        yield shared
        nodes = [shared] if count == 1 else shared.nodes
        if count > 1:
            shared.close()
        for node in nodes:
            assert node.process.poll() is None, f"the node died: {node.log.read_text()[-2000:]}"
        for node in nodes:
            # Without a quorum the last of several gives up its leaderships to nobody, which takes a moment longer.
            assert node.stop() == 0
            assert node.panics() == []


@pytest.fixture
def fresh_node(tmp_path):
    """A node of the test's own, to be killed."""
    node = Node(tmp_path / "node")
    yield node
    if node.process.poll() is None:
        node.kill()
    assert node.panics() == []


@pytest.fixture(scope="session")
def secure_node(tmp_path_factory):
    """A secure node shared by the tests of one worker. Its role ann has the password `pencil`."""
    directory = tmp_path_factory.mktemp("secure")
    node = Node(directory / "node", certs=make_certs(directory / "certs"))
    try:
        psql(node.url(), "-c", "CREATE ROLE ann LOGIN PASSWORD 'pencil'")
        yield node
    finally:
        assert node.stop() == 0
    assert node.panics() == []


@pytest.fixture(scope="session")
def trio(tmp_path_factory):
    """Three secure nodes shared by the tests of one worker. The first leads all ranges."""
    directory = tmp_path_factory.mktemp("trio")
    certs, addrs = make_certs(directory / "certs"), [f"{own_host()}:{next(RPC_PORTS)}" for _ in range(3)]
    nodes = [Founder(directory / f"node{i}", "--rpc-addr", addr, "--join", ",".join(addrs), "--bootstrap-expect", "3",
                     "--locality", f"zone=z{i}", certs=certs) for i, addr in enumerate(addrs)]

    def leader():
        return psql(nodes[0].url(), "-c", "SHOW RANGES").split("|")[4]

    try:
        for node in nodes:
            node.await_ready()
        eventually(lambda: "|target|" in psql(nodes[0].url(), "-c", "SHOW RANGES"))
        listed = holdfast("node", "ls", "--rpc-addr", addrs[0], *certs.flags)[1].splitlines()
        first = next(addrs.index(words[-1]) for words in map(str.split, listed) if words[0] == leader())
        for zone in ("default", "system"):
            psql(nodes[0].url(), "-c", f"ALTER RANGE {zone} CONFIGURE ZONE USING lease_preferences = '[[+zone=z{first}]]'")
        yield nodes[first:] + nodes[:first]
    finally:
        for node in nodes:
            node.kill()
    assert [line for node in nodes for line in node.panics()] == []


@pytest.fixture
def urls(trio):
    """A new database of `trio`; its URL at each node. The roles that the test has created are dropped with it."""
    root = trio[0].url()
    psql(root, "-c", "CREATE DATABASE own")
    yield [node.url("own") for node in trio]
    drops = "SELECT format('DROP ROLE %I', rolname) FROM pg_roles WHERE rolname <> 'root' AND rolname !~ '^pg_'"
    psql(root, stdin=f"DROP DATABASE own; {drops} \\gexec")


def make_certs(directory):
    return Certs(directory, os.environ["HOLDFAST_BIN"])


@pytest.fixture
def certs(tmp_path):
    """Certificates of the test's own."""
    return make_certs(tmp_path / "certs")


@pytest.fixture
def cluster(tmp_path):
    """Starts clusters that end with the test. It takes the arguments of `harness.cluster`."""
    with contextlib.ExitStack() as stack:
        yield lambda count=1, **options: stack.enter_context(harness.cluster(count, **{"folder": tmp_path, **options}))


@pytest.fixture
def start(tmp_path):
    """Starts nodes of the test's own, with the arguments of `Node`."""
    nodes = []

    def start(*options, kind=Node, **more):
        nodes.append(kind(tmp_path / f"node{len(nodes)}", *options, **more))
        return nodes[-1]

    yield start
    for node in nodes:
        node.kill()
    assert [line for node in nodes for line in node.panics()] == []


@pytest.fixture
def database(node, request):
    """A new database of the shared node; its URL."""
    name = "t_" + "".join(c if c.isalnum() else "_" for c in request.node.name.lower())[:50]
    psql(node.url(), "-c", f'CREATE DATABASE "{name}"')
    yield node.url(name)
    psql(node.url(), "-c", f'DROP DATABASE "{name}"')


def psql(url, *arguments, check=True, stdin=None):
    """Runs psql; its standard output (and error, with check=False)."""
    command = ["psql", "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", url, *arguments]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120)
    if check:
        assert done.returncode == 0, done.stderr
        return done.stdout
    return done.stdout + done.stderr


def holdfast(*arguments, **options):
    """Runs a command of the binary; its exit status, and all that it prints."""
    command = [os.environ["HOLDFAST_BIN"], *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, **options)
    return done.returncode, done.stdout + done.stderr


def node_js(script, *arguments):
    """Runs a script of `drivers` with node; what it prints. node-postgres is installed once, outside the checkout."""
    drivers = ROOT / "tests" / "drivers"
    cache = pathlib.Path(os.environ.get("HOLDFAST_CACHE", pathlib.Path.home() / ".cache/holdfast")) / "node-postgres"
    cache.mkdir(parents=True, exist_ok=True)
    wanted, installed = (drivers / "package.json").read_text(), cache / "installed.json"
    with open(cache / "install.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != wanted:
            (cache / "package.json").write_text(wanted)
            subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund"], cwd=cache, check=True, timeout=300)
            installed.write_text(wanted)
    env = {**os.environ, "NODE_PATH": str(cache / "node_modules")}
    done = subprocess.run(["node", drivers / script, *arguments], env=env, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout


def eventually(condition, seconds=60):
    """Waits for an event that nothing announces."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, "it has not happened"
        time.sleep(0.02)


def shared(*parts):
    """A file of the data that lie beside the checkout; a skip with a message where they do not."""
    path = ROOT.parent.joinpath("shared", *parts)
    if not path.exists():
        pytest.skip(f"{path} is not there")
    return path
