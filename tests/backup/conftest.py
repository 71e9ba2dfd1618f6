"""Nodes that have a folder for backups."""

import pytest
from chaos.cluster import RPC_PORTS, own_host
from conftest import Founder


@pytest.fixture
def folder(tmp_path):
    """What `nodelocal://` means at each node of the test."""
    return tmp_path / "external"


@pytest.fixture
def single(start, folder):
    """Starts a cluster of one node, with these flags."""
    return lambda *flags, **more: start(flags=["--external-io-dir", str(folder), *flags], **more)


@pytest.fixture
def three(start, folder):
    """Starts a cluster of three nodes."""

    def three():
        addrs = [f"{own_host()}:{next(RPC_PORTS)}" for _ in range(3)]
        options = ["--join", ",".join(addrs), "--bootstrap-expect", "3"]
        nodes = [start("--rpc-addr", addr, *options, kind=Founder, flags=["--external-io-dir", str(folder)]) for addr in addrs]
        for node in nodes:
            node.await_ready()
        return nodes

    return three
