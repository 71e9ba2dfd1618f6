"""Two short runs of the harness: what must hold, and that it would be seen if it did not."""

import os
import re

import pytest

from .run import run


@pytest.mark.long
def test_nothing_is_lost(tmp_path, monkeypatch):
    """A fault of each kind of world: a crash, a cut cable, a dead disk. With TLS; the other test is without."""
    # On a busy machine, the visitors of pages are too slow for the usual limits of replica leases.
    monkeypatch.setenv("HOLDFAST_TEST_THRESHOLDS", "leases.min_reads=1,leases.reads_per_write=1")
    monkeypatch.setenv("HOLDFAST_TEST_DISPOSABLE_NODE", "1")
    assert run(tmp_path, os.environ["HOLDFAST_BIN"], 1, 13, ["kill-leader", "isolate", "disk-fails"], patience=5, every=4,
               secure=True) == "pass"
    report = (tmp_path / "report.txt").read_text()
    assert "payments committed" in report
    assert re.search(r"followers have served [1-9]", report)


@pytest.mark.long
def test_a_loss_is_seen(tmp_path):
    assert run(tmp_path, os.environ["HOLDFAST_BIN"], 1, 1, ["forget"], patience=5, every=4, with_lists=True) == "fail"
    report = (tmp_path / "report.txt").read_text()
    assert "acknowledged transactions are lost" in report
    assert "acknowledged appends are missing" in report
    assert "rows readable 0 times" not in report
