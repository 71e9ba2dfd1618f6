"""Suites that lie beside the checkout: anomalies, and part of SQLite's corpus."""

import os
import re
import subprocess
import sys

import pytest

from harness import ROOT
from harness.far import ALWAYS_LEASED


def run(*arguments, timeout=900):
    done = subprocess.run([sys.executable, *map(str, arguments)], capture_output=True, text=True, timeout=timeout,
                          env={**os.environ})
    total = re.search(r"TOTAL.*?(\d+)/(\d+)/(\d+)", done.stdout)
    assert total, done.stdout[-2000:] + done.stderr[-2000:]
    return tuple(map(int, total.groups())), done.stdout


@pytest.mark.long
def test_hermitage(database, shared):
    (passed, failed, total), out = run(shared("suites", "hermitage"), database)
    assert (passed, failed, total) == (16, 0, 16), out


@pytest.mark.long
def test_hermitage_at_read_committed_permits_what_postgresql_does(database, monkeypatch, shared):
    monkeypatch.setenv("PGOPTIONS", "-c isolation_levels=postgresql")
    _, out = run(shared("suites", "hermitage"), database, "--level", "read committed")
    verdicts = dict(re.findall(r"^(\S+) +\d/\d/1 +\S+ (prevented|allowed);", out, re.MULTILINE))
    assert len(verdicts) == 15 and "refused with" not in out, out
    assert [name for name, verdict in verdicts.items() if verdict == "prevented"] == ["G0", "G1a", "G1b", "G1c", "OTV"], out


@pytest.mark.long
def test_hermitage_at_repeatable_read_permits_what_postgresql_does(database, monkeypatch, shared):
    monkeypatch.setenv("PGOPTIONS", "-c compatibility=postgresql-18")
    _, out = run(shared("suites", "hermitage"), database, "--level", "repeatable read")
    verdicts = dict(re.findall(r"^(\S+) +\d/\d/1 +\S+ (prevented|allowed);", out, re.MULTILINE))
    assert len(verdicts) == 15, out
    assert {name for name, verdict in verdicts.items() if verdict == "allowed"} == {name for name in verdicts if name.startswith("G2")}, out


# The suite as it is, with one more step whenever it has created its table. An error of that step ends it.
WITH_STEP = """
import os, runpy, sys
tool, sys.argv = sys.argv[1], sys.argv[1:]
sys.path.insert(0, os.path.join(os.path.dirname(tool), "lib"))
import common
inner = common.admin_exec
def admin_exec(url, *statements):
    made = any("create table test" in statement for statement in statements)
    return inner(url, *statements) or (STEP if made else None)
common.admin_exec = admin_exec
runpy.run_path(tool, run_name="__main__")
"""
APART = WITH_STEP.replace("STEP", 'inner(url, "ALTER TABLE test SPLIT AT VALUES (2)")')
# Each connection goes to the next node.
LEASED = "from harness.far import await_leases" + WITH_STEP.replace("STEP", 'await_leases([url] * 3, ["test"])')


@pytest.mark.long
def test_hermitage_over_two_ranges(database, shared):
    (passed, failed, total), out = run("-c", APART, shared("suites", "hermitage"), database)
    assert (passed, failed, total) == (16, 0, 16), out


@pytest.mark.long
def test_hermitage_through_followers_that_hold_leases(cluster, monkeypatch, shared):
    tool = shared("suites", "hermitage")
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    nodes = cluster(3, env=ALWAYS_LEASED)
    nodes.await_replicas()
    (passed, failed, total), out = run("-c", LEASED, tool, nodes.balancer().url())
    assert (passed, failed, total) == (16, 0, 16), out
    assert sum(node.metrics()["holdfast_range_replica_lease_announcements_total"] for node in nodes) > 0


@pytest.mark.long
def test_sqllogictest(database, shared):
    (passed, failed, total), out = run(shared("suites", "sqllogictest"), database, "--files", "select1.test", "select2.test", "select3.test")
    assert failed == 0 and total > 3000, out
