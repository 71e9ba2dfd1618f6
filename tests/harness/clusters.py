"""`cluster(3)`: nodes that form one cluster, and the options for it."""

import contextlib
import itertools
import os
import pathlib
import sys
import tempfile
from collections.abc import Mapping, Sequence
from typing import Any, Self, TypedDict, Unpack, overload

import psycopg

from .addresses import free_addr
from .certs import Certs
from .clock import Clock
from .commands import default_binary
from .cpu_limit import CpuLimit
from .disk import Disk
from .endpoints import Balancer
from .errors import Broken
from .network import Network
from .node import Node, await_all
from .relay import Relay
from .waiting import eventually


class Options(TypedDict, total=False):
    # Where `node1/`, `node1.log` and so on are kept. The default is a temporary directory that ends with the cluster.
    folder: pathlib.Path | None
    # The default is HOLDFAST_BIN.
    binary: str
    # More arguments of `holdfast start`, and more variables of the environment.
    flags: Sequence[str]
    env: Mapping[str, str]
    # One for each node, such as "zone=a".
    localities: Sequence[str]
    # Instead, the nodes take these regions in turn, each in a zone of its own. `delay_ms` then applies only between regions.
    regions: Sequence[str]
    # TLS and authentication, with new certificates or with the given ones.
    secure: bool
    certs: Certs | None
    # The delay of each direction between two nodes. Both options create `Cluster.network`.
    delay_ms: int
    partitions: bool
    # These create `Node.clock`, `Node.disk`, and a `Node.relay` through which the others reach the node.
    clocks: bool
    disks: bool
    relays: bool
    # The CPU time of each node, such as 0.15 of a core. It creates `Node.cpu_limit`.
    cores: float
    # All addresses are known before a node starts, and stay when it restarts. Default certificates do not cover them.
    fixed_ports: bool
    # How long a node may take from its launch until it serves.
    startup_seconds: float
    # With False no node is launched, so that the caller can change single nodes and choose the order.
    start: bool


def cluster(count: int = 1, **options: Unpack[Options]) -> "Cluster":
    """Starts a new cluster and waits until all nodes serve. Use the result in a `with` statement."""
    return Cluster(count, **options)


# The clusters of this process that have not been closed.
OPEN: list["Cluster"] = []


class Cluster(Sequence[Node]):
    """A sequence of nodes. `close` kills them, and fails if one has panicked or logged a violated invariant."""

    # It exists with the options `delay_ms` and `partitions`.
    network: Network

    def __init__(self, count: int, **options: Unpack[Options]) -> None:
        if unknown := options.keys() - Options.__annotations__.keys():
            raise TypeError(f"unknown options of a cluster: {sorted(unknown)}")
        self._options = options
        self.binary = options.get("binary") or default_binary()
        self.nodes: list[Node] = []
        self._cleanup = contextlib.ExitStack()
        self.folder = options.get("folder") or pathlib.Path(self._cleanup.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-test-")))
        self.certs = options.get("certs")
        OPEN.append(self)
        self._cleanup.callback(OPEN.remove, self)
        try:
            self._create(count)
            if options.get("start", True):
                self.start()
        except BaseException:
            self.close()
            raise

    def start(self) -> None:
        """Launches each node that does not run, and waits until all serve."""
        for node in self:
            if not node.runs():
                node.launch()
        await_all(self.nodes)

    def add(self, flags: Sequence[str] | None = None, locality: str = "", start: bool = True) -> Node:
        """Adds a node that joins the cluster. `flags` replace those of the cluster."""
        assert not hasattr(self, "network"), "the proxy knows only the first nodes"
        node = self._new_node(locality, has_peers=True)
        node.join = [other.advertise_addr or other.rpc_addr for other in self if other.founders]
        if flags is not None:
            node.flags = list(flags)
        if start:
            node.start()
        return node

    def region(self, name: str) -> list[Node]:
        return [node for node in self if node.region == name]

    def urls(self, database: str = "holdfast") -> list[str]:
        return [node.url(database) for node in self]

    def balancer(self) -> Balancer:
        """Opens a port that sends each connection to the next node."""
        return self._cleanup.enter_context(contextlib.closing(Balancer([node.sql_addr for node in self], self.certs)))

    def ranges(self) -> list[dict[str, Any]]:
        """The rows of SHOW RANGES from the first node that answers, or none."""
        for node in self:
            if node.ready.is_set():
                with contextlib.suppress(psycopg.Error):
                    return node.records("SHOW RANGES", connect_timeout=3)
        return []

    def leader(self) -> Node:
        """The node that holds the most leases."""
        holders = [row["leaseholder"] for row in self.ranges()]
        return max(self, key=lambda node: holders.count(node.id))

    def pin_leases(self) -> Node:
        """Makes all ranges prefer the node that leads now, and returns it. Each node needs a locality of its own."""
        leader = self.leader()
        for zone in ("default", "system"):
            leader.sql(f"ALTER RANGE {zone} CONFIGURE ZONE USING lease_preferences = '[[+{leader.locality}]]'")
        return leader

    def keep_raft_groups_apart(self) -> None:
        """For tests of ranges with Raft groups of their own. Otherwise placement joins those that commit together."""
        self.leader().sql("SET CLUSTER SETTING kv.raft_groups.enabled = off")

    def keep_reads_at_leaseholders(self) -> None:
        """For tests of what a read at another node costs. Otherwise followers serve long queries, and the tables that they mostly read."""
        allow_follower_reads([self.leader()], False)

    def await_replicas(self, seconds: float = 60) -> None:
        """Waits until each range has all its replicas. Only then does a new cluster survive the loss of any node."""
        eventually(lambda: {row["mode"] for row in self.ranges()} == {"target"}, seconds, "full replication", interval=0.1)

    def stop(self) -> None:
        """Checks that all nodes still run, and that each ends cleanly after SIGTERM."""
        for node in self:
            if not node.runs():
                raise Broken(f"node {node.number} died: {node.log_tail()}")
        for node in self:
            if status := node.stop():
                raise Broken(f"node {node.number} ends with status {status} after SIGTERM: {node.log_tail()}")

    def kill(self) -> None:
        for node in self:
            node.kill()

    def take_bugs(self) -> list[str]:
        return [line for node in self for line in node.take_bugs()]

    def close(self) -> None:
        if self in OPEN:
            with self._cleanup:
                self.kill()
                if bugs := self.take_bugs():
                    raise Broken("\n".join(bugs))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __len__(self) -> int:
        return len(self.nodes)

    @overload
    def __getitem__(self, index: int) -> Node: ...

    @overload
    def __getitem__(self, index: slice) -> list[Node]: ...

    def __getitem__(self, index: int | slice) -> Node | list[Node]:
        return self.nodes[index]

    def _create(self, count: int) -> None:
        options = self._options
        if drawn := thresholds_of({**os.environ, **options.get("env", {})}):
            print(f"The nodes run with {drawn}", file=sys.stderr)
        self.folder.mkdir(parents=True, exist_ok=True)
        if options.get("secure") and not self.certs:
            self.certs = Certs(self._unused("certs{}"), self.binary)
        has_network = "delay_ms" in options or options.get("partitions", False)
        has_peers = count > 1 or has_network or options.get("relays", False)
        for _, locality in zip(range(count), options.get("localities", [""] * count), strict=True):
            self._new_node(locality, has_peers).founders = count
        for node, region in zip(self, itertools.cycle(options.get("regions", []))):
            node.region, node.locality = region, f"region={region},zone={region}{node.number}"
        if has_network:
            self.network = Network(self._unused("network{}"), self.nodes, options.get("delay_ms", 0))
            self._cleanup.callback(self.network.close)
        if has_peers:
            for node in self:
                node.join = [other.advertise_addr or other.rpc_addr for other in self]

    def _new_node(self, locality: str, has_peers: bool) -> Node:
        options = self._options
        node = Node(len(self) + 1, self._unused("node{}.log").with_suffix(""), self.binary)
        self.nodes.append(node)
        node.certs = self.certs
        node.locality = locality
        node.startup_seconds = options.get("startup_seconds", node.startup_seconds)
        node.flags = list(options.get("flags", []))
        node.env = dict(options.get("env", {}))
        if options.get("fixed_ports"):
            node.listen(sql=free_addr(), rpc=free_addr(), http=free_addr())
        elif has_peers:
            node.listen(rpc=free_addr())
        if "cores" in options:
            node.cpu_limit = self._cleanup.enter_context(contextlib.closing(CpuLimit(options["cores"])))
        if options.get("clocks"):
            node.clock = Clock(node.directory)
            node.libraries.add(node.clock.library)
            node.env |= node.clock.env
        if options.get("disks"):
            node.disk = Disk(node.directory)
            node.libraries.add(node.disk.library)
            node.env |= node.disk.env
        if options.get("relays"):
            node.relay = self._cleanup.enter_context(contextlib.closing(Relay(node.rpc_addr)))
            node.advertise_addr = node.relay.addr
        return node

    def _unused(self, pattern: str) -> pathlib.Path:
        """The first free name in the folder, which several clusters may share."""
        return next(path for number in itertools.count(1) if not (path := self.folder / pattern.format(number)).exists())


def thresholds_of(env: Mapping[str, str]) -> str:
    """The variables that change the thresholds of a node, in the form that repeats a run."""
    return " ".join(f"{name}={value}" for name, value in sorted(env.items()) if name.startswith("HOLDFAST_TEST_THRESHOLD") and value)


def allow_follower_reads(nodes: Sequence[Node], is_allowed: bool) -> None:
    """Gives replica leases and marks their defaults, or turns them off. These nodes follow at once, and the others soon."""
    for node in nodes:
        for name in ["kv.replica_leases.enabled", "kv.follower_scans.enabled"]:
            node.sql(f"RESET CLUSTER SETTING {name}" if is_allowed else f"SET CLUSTER SETTING {name} = off")
