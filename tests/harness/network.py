"""Delays and partitions between nodes. `proxy.c` carries their connections, and follows rules in a mapped file."""

import itertools
import mmap
import pathlib
import struct
import subprocess

from .addresses import own_host
from .commands import compiled, pipe
from .disk import preload_library
from .node import Node

# The proxy counts how often it can read this text. With TLS it never can.
MARKER = "in-clear-text"
# `proxy.c` has the same two constants.
WIDTH = 16
HOLD = -1


class Network:
    """The links between these nodes, which have not started yet. Connections of clients are not affected."""

    def __init__(self, rules: pathlib.Path, nodes: list[Node], delay_ms: int) -> None:
        assert len(nodes) < WIDTH, f"the proxy has rules for {WIDTH - 1} nodes"
        self._nodes = list(nodes)
        self._delay_ms = delay_ms
        self._distances = {frozenset([node.region]): 0 for node in nodes if node.region}
        rules.write_bytes(bytes(4 * WIDTH**2 + 16))
        with open(rules, "r+b") as file:
            self._rules = mmap.mmap(file.fileno(), 0)
        proxy = compiled("proxy.c", "-pthread", f'-DMARKER="{MARKER}"')
        ports = [node.rpc_addr.rpartition(":")[2] for node in nodes]
        self._process = subprocess.Popen([proxy, rules, own_host(), *ports], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for node in nodes:
            node.advertise_addr = f"127.0.0.1:{int(pipe(self._process.stdout).readline())}"
            node.libraries.add(preload_library())
            node.env["CHAOS_FROM"] = str(10 + node.number)
        self.heal()

    def delay(self, source: Node, target: Node, ms: int) -> None:
        """Delays the bytes that one node sends to another."""
        struct.pack_into("=i", self._rules, 4 * (source.number * WIDTH + target.number), ms)

    def delay_all(self, ms: int) -> None:
        """Delays each direction of each link, so a round trip takes twice as long."""
        for source, target in itertools.permutations(self._nodes, 2):
            self.delay(source, target, ms)

    def set_distance(self, region: str, other: str, ms: int) -> None:
        """Gives each direction between two regions this delay from now on. It also ends all partitions."""
        self._distances[frozenset([region, other])] = ms
        self.heal()

    def cut(self, source: Node, target: Node) -> None:
        """Holds back the bytes that one node sends to another. The opposite direction still works."""
        self.delay(source, target, HOLD)

    def isolate(self, *group: Node) -> None:
        """Cuts both directions between these nodes and all others."""
        for inside, outside in itertools.product(group, self._nodes):
            if outside not in group:
                self.cut(inside, outside)
                self.cut(outside, inside)

    def heal(self) -> None:
        """Ends all partitions, and returns to the delay that the cluster was created with."""
        for source, target in itertools.product(self._nodes, repeat=2):
            usual = self._distances.get(frozenset([source.region, target.region]), self._delay_ms)
            self.delay(source, target, 0 if source is target else usual)

    def seen(self) -> tuple[int, int]:
        """How many bytes have passed, and how often `MARKER` could be read in them."""
        return struct.unpack_from("=qq", self._rules, 4 * WIDTH**2)

    def close(self) -> None:
        self._process.communicate()
