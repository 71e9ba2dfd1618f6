"""The harness notices what it must notice, and its options have an effect."""

import os
import subprocess
import sys
import time

import psycopg
import pytest

from harness import ROOT, Broken, eventually

SUITE = """
import harness, pytest

@pytest.fixture(scope="module")
def shared():
    with harness.cluster(start=False) as [node]:
        yield node

@pytest.fixture
def program():
    raise harness.Missing("no such program")

def test_guilty(shared):
    shared.log.write_text("ERROR invariant violated: T1")

def test_innocent(shared):
    assert shared.take_bugs() == []

def test_fixture(program):
    pass

def test_body():
    raise harness.Missing("no such program")
"""


@pytest.mark.parametrize("flags, outcome", [([], "2 passed, 2 skipped, 1 error"), (["--require-programs"], "1 failed, 2 passed, 2 errors")])
def test_pytest_reports_bugs_missing_programs_and_the_seed(tmp_path, flags, outcome):
    (tmp_path / "test_suite.py").write_text(SUITE)
    env = {**os.environ, "PYTHONPATH": str(ROOT / "tests"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "HOLDFAST_TEST_THRESHOLD_SEED": "7"}
    command = [sys.executable, "-m", "pytest", "-q", "--tb=no", "-p", "harness.plugin", *flags]
    said = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True).stdout
    assert outcome in said and "ERROR test_suite.py::test_guilty" in said and "HOLDFAST_TEST_THRESHOLD_SEED=7" in said, said


def test_a_panic_fails_the_end_of_a_cluster(cluster):
    nodes = cluster(start=False)
    nodes[0].log.write_text("thread 'main' panicked at src/main.rs:1:1:\n")
    with pytest.raises(Broken, match="panicked at"):
        nodes.close()


def test_nobody_waits_for_a_node_that_cannot_start(cluster):
    nodes = cluster(2, start=False)
    nodes[1].flags = ["--no-such-flag"]
    with pytest.raises(Broken, match="node 2 did not start: .*--no-such-flag"):
        nodes.start()


def test_a_misspelled_option_is_refused(cluster):
    with pytest.raises(TypeError, match="delay"):
        cluster(3, delay=25)


@pytest.mark.long
def test_a_commit_feels_a_delay_and_a_partition(cluster):
    nodes = cluster(3, delay_ms=50)
    nodes.await_replicas()
    leader = nodes.leader()
    with leader.connect() as session:
        session.execute("CREATE TABLE t (k int)")
        begun = time.monotonic()
        session.execute("INSERT INTO t VALUES (1)")
        assert time.monotonic() - begun >= 0.1
        nodes.network.isolate(leader)
        with pytest.raises(psycopg.OperationalError):
            session.execute("INSERT INTO t VALUES (2)")
    nodes.network.heal()
    eventually(lambda: leader.metrics()["holdfast_node_ready"] == 1)
    assert leader.sql("SELECT k FROM t WHERE k = 1") == [(1,)]
