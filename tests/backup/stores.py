"""Fixtures with S3 servers on 127.0.0.1. Each URL has keys, so that no client asks a metadata address for them."""

import itertools
import shutil

import pytest

from backup.mock_s3 import MockS3
from backup.seaweed import PACKAGE, Bucket, Seaweed
from harness import conda_forge

NUMBERS = itertools.count()


@pytest.fixture(scope="session")
def seaweed(tmp_path_factory):
    """A SeaweedFS shared by the tests of one worker."""
    weed = shutil.which("weed") or conda_forge.install("seaweedfs", [PACKAGE], "weed of SeaweedFS") / "weed"
    server = Seaweed(str(weed), tmp_path_factory.mktemp("seaweed"))
    yield server
    server.close()


@pytest.fixture
def bucket(seaweed):
    """An empty bucket of SeaweedFS."""
    bucket = Bucket(seaweed, f"bucket-{next(NUMBERS)}")
    seaweed.request("PUT", f"/{bucket.name}")
    yield bucket
    seaweed.request("DELETE", f"/{bucket.name}")


@pytest.fixture
def mock_s3():
    """A server that can fail, hang, be full or be slow."""
    server = MockS3()
    yield server
    server.close()
