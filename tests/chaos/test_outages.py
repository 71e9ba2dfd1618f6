"""Each fault has a form that never ends, and the cluster meets its fate."""

import os
import pathlib
import subprocess

import pytest

from harness import ROOT

from .faults import FAULTS
from .outages import OUTAGES
from .run import run
from .volume import Volume


def test_each_fault_has_a_form_that_never_ends():
    covered = {name for outage in OUTAGES.values() for name in outage.stands_for}
    assert covered == {name for name, fault in FAULTS.items() if not fault.planted}


def test_the_docs_state_each_fate():
    rows = [line for line in (ROOT / "docs/contributing/chaos.md").read_text().splitlines() if line.startswith("|")]
    for name, outage in OUTAGES.items():
        assert any(f"`{name}`" in row and row.startswith(f"| {outage.fate.value} |") for row in rows), name


@pytest.mark.long
@pytest.mark.parametrize("name", OUTAGES)
def test_the_fate_comes_true(tmp_path, name):
    assert run(tmp_path, os.environ["HOLDFAST_BIN"], 1, 1, [name], patience=2, every=12, clients=6) == "pass"
    assert str(tmp_path) not in pathlib.Path("/proc/mounts").read_text()


@pytest.mark.long
def test_a_volume_touches_no_other_file_system(tmp_path):
    volume = Volume(tmp_path / "volume")
    try:
        volume.freeze()
    finally:
        volume.close()
    assert not os.path.ismount(volume.directory)
    assert str(tmp_path) not in subprocess.run(["losetup", "--list"], capture_output=True, text=True, check=True).stdout
    with pytest.raises(RuntimeError, match="is not the file system in"):
        volume.empty()
    assert list(tmp_path.rglob("*")) == [volume.directory]
