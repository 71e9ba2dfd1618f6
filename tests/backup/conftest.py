"""Nodes that have a folder for backups."""

import pytest


@pytest.fixture
def folder(tmp_path):
    """What `nodelocal://` means at each node of the test."""
    return tmp_path / "external"


@pytest.fixture
def single(start, folder):
    """Starts a cluster of one node, with these flags."""
    return lambda *flags, **more: start(flags=["--external-io-dir", str(folder), *flags], **more)


@pytest.fixture
def three(cluster, folder):
    """Starts a cluster of three nodes."""
    return lambda: cluster(3, flags=["--external-io-dir", str(folder)]).nodes
