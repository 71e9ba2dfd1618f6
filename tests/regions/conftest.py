import os
from collections.abc import Iterator

import pytest

import harness
from regions.shop import IN_ALL_REGIONS, REGIONS, Client, Shop


@pytest.fixture(scope="module")
def shop(tmp_path_factory) -> Iterator[Shop]:
    files = tmp_path_factory.mktemp("external")
    # Tests wait for the claims of a row's unique keys, of which each region has a copy.
    pins = ",".join(filter(None, [os.environ.get("HOLDFAST_TEST_THRESHOLDS"), "contention.claimed_keys=default"]))
    env = {"HOLDFAST_TEST_THRESHOLDS": pins, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
    with harness.cluster(3, regions=REGIONS, env=env, flags=["--external-io-dir", str(files)]) as nodes:
        harness.eventually(lambda: len(nodes[0].sql("SHOW REGIONS")) == 3)
        nodes[0].sql(f"CREATE DATABASE shop {IN_ALL_REGIONS}")
        yield Shop(nodes, files)


@pytest.fixture
def clients(shop) -> Iterator[list[Client]]:
    """A session in each region, in an empty database."""
    with shop.clients() as clients:
        clients[0]("DROP SCHEMA IF EXISTS public, plain CASCADE; CREATE SCHEMA public")
        yield clients
