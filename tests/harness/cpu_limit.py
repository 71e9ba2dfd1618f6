"""A share of a core for one node, so that one machine can stand for a cluster of small ones. It needs root."""

import os
import pathlib
import tempfile

from .errors import Missing

CGROUPS = pathlib.Path("/sys/fs/cgroup")
# A node that has used up its quota stands still for the rest of the period, so the period is short.
PERIOD_US = 20_000
# The kernel takes no quota below a millisecond.
CORES_MIN = 1_000 / PERIOD_US


class CpuLimit:
    """A new cgroup of version 1 or 2. `close` removes it, after its processes have ended."""

    def __init__(self, cores: float) -> None:
        self._is_version_2 = (CGROUPS / "cgroup.controllers").exists()
        parent = CGROUPS if self._is_version_2 else CGROUPS / "cpu"
        if not os.access(parent, os.W_OK):
            raise Missing(f"limits on CPU time need the right to write to {parent}")
        if self._is_version_2 and "cpu" not in (parent / "cgroup.subtree_control").read_text().split():
            raise Missing(f"limits on CPU time need the controller cpu in {parent}/cgroup.subtree_control")
        self._group = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-test-", dir=parent))
        # The words before a command that run it in the group from its start.
        self.launcher = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self._group / "cgroup.procs")]
        self.set(cores)

    def set(self, cores: float) -> None:
        self.cores = cores
        quota_us = round(cores * PERIOD_US)
        if self._is_version_2:
            (self._group / "cpu.max").write_text(f"{quota_us} {PERIOD_US}")
        else:
            (self._group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (self._group / "cpu.cfs_quota_us").write_text(str(quota_us))

    def close(self) -> None:
        self._group.rmdir()
