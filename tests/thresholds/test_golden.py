"""The golden sessions of `exec` give their recorded answers on three nodes with tiny thresholds."""

import contextlib
import os
import subprocess
import zlib

import pytest

import harness
from harness import ROOT

from . import registry
from .suites import PARTS
from .transcripts import difference, without_plans

# This draw has tiny batches, pages and commits, but no online schema changes, which take a second each.
LANDING_SEED = 1
SEED = int(os.environ.get(registry.SEED) or LANDING_SEED)
TESTDATA = ROOT / "crates/exec/testdata"
# `past` moves the clocks by hand, `timeouts` needs answers within 2 ms, and `zones` asks for more replicas than there are nodes.
ONLY_IN_PROCESS = {"past", "timeouts", "zones"}
# These have thousands of rows or calls, which take long with tiny thresholds.
LARGE = ["bigger", "effects", "functions_writing", "inverted_indexes", "plan_safety", "plpgsql_control",
         "table_counters", "table_samples", "temporary", "windows"]
SMALL = sorted({path.stem for path in TESTDATA.glob("*.sql")} - ONLY_IN_PROCESS - set(LARGE))
# These sessions show a documented effect of a threshold. Each gets a cluster of its own, with these pins.
OWN_PINS = {
    # A serial column that is added online has gaps.
    "objects": "ddl.online_rows=default",
    # A row can take the unique key of a later row only if both are in one batch.
    "referential_actions": "sql.batch_*=default,sql.scan_page_bytes=default,sql.nested_loop_pairs=default,pushdown.*=default",
}
HAS_SHARDS = "test.forced_shard_count" in os.environ.get(registry.PINS, "")
# These sessions rely on scans that return rows in the order of their keys without ORDER BY.
KEY_ORDER = ["copy", "dependencies_by_hand", "effects", "functions_sql", "indexes", "inheritance", "records",
             "referential_actions", "subqueries", "volatile_writes"]
if HAS_SHARDS:
    OWN_PINS |= {name: f"{OWN_PINS.get(name, '')},test.merge_all_shard_scans=1" for name in KEY_ORDER}
ROLES = "SELECT quote_ident(rolname) FROM pg_roles"


def sessions():
    """The sessions that this seed plays."""
    small_step, large_step = map(int, os.environ.get(PARTS, "1,1").split(","))
    large = [pytest.param(name, marks=pytest.mark.long) for name in LARGE]
    return SMALL[SEED % small_step :: small_step] + large[SEED % large_step :: large_step]


@contextlib.contextmanager
def drawn_cluster(pins=""):
    env = registry.draw(SEED, os.environ.get(registry.PINS, ""), pins)
    # The answers were recorded with privileges checked, which only a secure node does.
    with harness.cluster(3, secure=True, localities=["zone=a", "zone=b", "zone=c"], env=env) as nodes:
        nodes.await_replicas()
        nodes.pin_leases()
        yield nodes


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
    leader = nodes.leader()
    node = nodes[(nodes.index(leader) + zlib.crc32(f"{name} {SEED}".encode())) % 3]
    if name == "dumps":
        # It expects the schema `public` to have PostgreSQL's OID, as it has in the first database.
        yield node.url()
        return
    with leader.connect() as admin:
        roles = set(admin.execute(ROLES))
        admin.execute("CREATE DATABASE golden")
        yield node.url("golden")
        admin.execute("DROP DATABASE golden WITH (FORCE)")
        for (role,) in set(admin.execute(ROLES)) - roles:
            admin.execute(f"DROP ROLE {role}")


def play(url, name, has_shards):
    """How the output of a session differs from the recorded one."""
    script = (TESTDATA / f"{name}.sql").read_text()
    # The command is that of record.sh.
    command = ["psql", "-X", "-A", "-a", "-v", "VERBOSITY=verbose", url]
    done = subprocess.run(command, input=script, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=400)
    outputs = [(TESTDATA / f"{name}.out").read_text(), done.stdout]
    return difference(script, *(map(without_plans, outputs) if has_shards else outputs))


@pytest.mark.parametrize("bug", ["", pytest.param("ScanSkipsShard", marks=pytest.mark.long)], ids=["sound", "planted"])
def test_some_sessions_with_all_tables_in_shards(cluster, bug):
    # The few keys of these sessions reach the last of four shards.
    env = {**registry.draw(SEED, "*=default", registry.IN_SHARDS, "test.forced_shard_count=4"), "HOLDFAST_TEST_PLANT": bug}
    node = cluster(1, secure=True, env=env)[0]
    diff = ""
    for name in ["cursors", "foreign_keys", "unique_keys", "xmin"]:
        node.sql(f'CREATE DATABASE "{name}"')
        diff += play(node.url(name), name, has_shards=True)
    assert bool(diff) == bool(bug), diff


@pytest.mark.parametrize("name", sessions())
def test_session(url, name):
    if diff := play(url, name, HAS_SHARDS):
        pytest.fail(f"{diff}\n\nTo find the cause: cargo xtask thresholds golden --seed {SEED} -k {name} --blame", pytrace=False)
