"""The golden sessions of `exec` give their recorded answers on three nodes with tiny thresholds."""

import os
import zlib

import pytest

import harness

from . import registry, sessions
from .suites import PARTS
from .transcripts import difference, without_plans

# This draw has tiny batches, pages and commits, but no online schema changes, which take a second each.
LANDING_SEED = 1
SEED = int(os.environ.get(registry.SEED) or LANDING_SEED)
# These have thousands of rows or calls, which take long with tiny thresholds.
LARGE = ["bigger", "effects", "functions_writing", "inverted_indexes", "plan_safety", "plpgsql_control",
         "table_counters", "table_samples", "temporary", "windows"]
SMALL = sorted(set(sessions.NAMES) - set(LARGE))
# These sessions show a documented effect of a threshold. Each gets a cluster of its own, with these pins.
OWN_PINS = {
    # A serial column that is added online has gaps.
    "objects": "ddl.online_rows=default",
    # A row can take the unique key of a later row only if both are in one batch.
    "referential_actions": "sql.batch_*=default,sql.scan_page_bytes=default,sql.nested_loop_pairs=default,pushdown.*=default",
}
# These have most ways to write a row.
WRITERS = ["basics", "copy", "current_of", "cursors", "indexes", "materialized_views", "merge", "partitions", "referential_actions",
           "returned_rows", "triggers", "unique_keys"]
HAS_SHARDS = "test.forced_shard_count" in os.environ.get(registry.PINS, "")
# These sessions rely on scans that return rows in the order of their keys without ORDER BY.
KEY_ORDER = ["copy", "dependencies_by_hand", "effects", "functions_sql", "indexes", "inheritance", "records",
             "referential_actions", "subqueries", "volatile_writes"]
if HAS_SHARDS:
    OWN_PINS |= {name: f"{OWN_PINS.get(name, '')},test.merge_all_shard_scans=1" for name in KEY_ORDER}


def chosen_sessions():
    """The sessions that this seed plays."""
    small_step, large_step = map(int, os.environ.get(PARTS, "1,1").split(","))
    large = [pytest.param(name, marks=pytest.mark.long) for name in LARGE]
    return SMALL[SEED % small_step :: small_step] + large[SEED % large_step :: large_step]


def drawn_cluster(pins=""):
    return sessions.three_nodes(registry.draw(SEED, os.environ.get(registry.PINS, ""), pins))


@pytest.fixture(scope="module")
def shared_nodes():
    with drawn_cluster() as nodes:
        yield nodes


@pytest.fixture
def nodes(request, name):
    if name in OWN_PINS:
        with drawn_cluster(OWN_PINS[name]) as nodes:
            yield nodes
    else:
        yield request.getfixturevalue("shared_nodes")


@pytest.fixture
def url(nodes, name):
    """An empty database. The seed chooses whether the session runs on the leaseholder or on another node."""
    node = nodes[(nodes.index(nodes.leader()) + zlib.crc32(f"{name} {SEED}".encode())) % 3]
    with sessions.empty_database(nodes, node, name) as url:
        yield url


def play(url, name, has_shards):
    """How the output of a session differs from the recorded one."""
    outputs = [sessions.recorded(name), sessions.play(url, name)]
    return difference(sessions.script(name), *(map(without_plans, outputs) if has_shards else outputs))


@pytest.mark.parametrize("bug", ["", pytest.param("ScanSkipsShard", marks=[pytest.mark.long, pytest.mark.debug_build])], ids=["sound", "planted"])
def test_some_sessions_with_all_tables_in_shards(cluster, bug):
    # The few keys of these sessions reach the last of four shards.
    env = {**registry.draw(SEED, "*=default", registry.IN_SHARDS, "test.forced_shard_count=4"), "HOLDFAST_TEST_PLANT": bug}
    node = cluster(1, secure=True, env=env)[0]
    diff = ""
    for name in ["cursors", "foreign_keys", "unique_keys", "xmin"]:
        node.sql(f'CREATE DATABASE "{name}"')
        diff += play(node.url(name), name, has_shards=True)
    assert bool(diff) == bool(bug), diff


@pytest.fixture(scope="module")
def node_with_tiny_values():
    with harness.cluster(1, secure=True, env=registry.draw(SEED, "*=default", "sql.large_value_bytes=8")) as nodes:
        harness.eventually(lambda: nodes[0].metrics()["holdfast_cluster_version"] >= 9)
        yield nodes


@pytest.mark.parametrize("name", [name if name in WRITERS else pytest.param(name, marks=pytest.mark.long) for name in SMALL])
def test_session_with_nearly_all_values_apart(node_with_tiny_values, name):
    """The check finds the values that a writer has left behind (LV4), which no answer shows."""
    [node] = node_with_tiny_values
    with sessions.empty_database(node_with_tiny_values, node, name) as url:
        assert play(url, name, has_shards=False) == ""
        status, said = harness.holdfast("debug", "check", "--only", "indexes", "--rpc-addr", node.rpc_addr, *node.certs.flags)
        assert status == 0, said


@pytest.fixture(scope="module")
def node_with_tiny_stripes():
    with harness.cluster(1, secure=True, env=registry.draw(SEED, "*=default", registry.TINY_STRIPES)) as nodes:
        yield nodes


@pytest.mark.parametrize("name", [name if name == "queries" else pytest.param(name, marks=pytest.mark.long) for name in sessions.NAMES])
def test_session_with_stripes_of_three_rows(node_with_tiny_stripes, name):
    """The second scan of a table fills its stripes, and the later ones read them."""
    [node] = node_with_tiny_stripes
    with sessions.empty_database(node_with_tiny_stripes, node, name) as url:
        assert play(url, name, has_shards=False) == ""
    assert name != "queries" or node.metrics()["holdfast_scan_cached_rows_total"] > 0


@pytest.mark.parametrize("name", chosen_sessions())
def test_session(url, name):
    if diff := play(url, name, HAS_SHARDS):
        pytest.fail(f"{diff}\n\nTo find the cause: cargo xtask thresholds golden --seed {SEED} -k {name} --blame", pytrace=False)
