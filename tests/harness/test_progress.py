"""A run with `--progress` repeats exactly the tests that have not passed."""

import os
import subprocess
import sys

from harness import ROOT

SUITE = """
import os, pytest

@pytest.fixture
def checked_afterwards():
    yield
    assert os.path.exists("mended")

def test_good(): pass
def test_bad(): assert os.path.exists("mended")
def test_bad_teardown(checked_afterwards): pass
"""


def test_only_what_has_not_passed_runs_again(tmp_path):
    (tmp_path / "test_suite.py").write_text(SUITE)

    def run():
        command = [sys.executable, "-m", "pytest", "-q", "-n", "1", "-p", "harness.plugin", "--progress=progress"]
        done = subprocess.run(command, cwd=tmp_path, env={**os.environ, "PYTHONPATH": str(ROOT / "tests")}, capture_output=True, text=True)
        return done.returncode, done.stdout.splitlines()[-1].split(" in ")[0]

    assert run() == (1, "1 failed, 2 passed, 1 error")
    assert (tmp_path / "progress/failures").read_text().count("==== test_suite.py::test_bad") == 2
    (tmp_path / "mended").touch()
    assert run() == (0, "2 passed")
    assert run() == (0, "no tests ran")
    timed = [line.split("::")[1] for line in (tmp_path / "progress/durations").read_text().splitlines()]
    assert sorted(timed) == ["test_bad", "test_bad", "test_bad_teardown", "test_bad_teardown", "test_good"]
