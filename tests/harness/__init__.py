"""Starts real nodes, for tests and for programs. It does not depend on pytest.

    with cluster(3, delay_ms=25) as nodes:
        nodes[0].sql("CREATE TABLE t (k int PRIMARY KEY)")
        nodes[0].kill()
        assert nodes[1].sql("SELECT count(*) FROM t") == [(0,)]

A test uses the fixture `cluster`, which takes the same arguments and needs no `with`. `Options` describes them.
"""

from .addresses import free_addr, free_port, own_host
from .certs import Certs
from .clusters import Cluster, Options, cluster
from .commands import ROOT, cache_dir, default_binary, holdfast, node_js, pipe, promtool, psql, require_node_js
from .endpoints import HttpEndpoint, SqlEndpoint
from .errors import Broken, Missing
from .network import MARKER
from .node import Node
from .relay import Relay
from .waiting import eventually

__all__ = [
    "MARKER", "ROOT", "Broken", "Certs", "Cluster", "HttpEndpoint", "Missing", "Node", "Options", "Relay", "SqlEndpoint",
    "cache_dir", "cluster", "default_binary", "eventually", "free_addr", "free_port", "holdfast", "node_js", "own_host",
    "pipe", "promtool", "psql", "require_node_js",
]
