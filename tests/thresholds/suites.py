"""The suites whose results must not depend on a draw, and how each is run."""

import dataclasses
import os
import subprocess
import sys
from collections.abc import Sequence

from harness import ROOT

from .registry import PINS, draw

# With "N,M" in this variable, a seed plays each Nth of the small golden sessions, and each Mth of the large ones.
PARTS = "HOLDFAST_TEST_GOLDEN_PARTS"
# Beyond these limits other sessions wait or conflict in another way, so a test of who waits keeps their defaults.
SAME_WAITS = "contention.*=default,ddl.online_rows=default"
PYTEST = ("pytest", "-q", "--tb=short", "-p", "no:cacheprovider")


@dataclasses.dataclass(frozen=True)
class Suite:
    # The arguments of `python -m`, in which {seed} is replaced.
    command: Sequence[str]
    pins: str = ""
    needs_postgres: bool = False

    def with_arguments(self, *arguments: str) -> "Suite":
        return dataclasses.replace(self, command=[*self.command, *arguments])

    def environment(self, seed: int, pins: str = "") -> dict[str, str]:
        return {**os.environ, "HOLDFAST_NODES": "3", **draw(seed, self.pins, os.environ.get(PINS, ""), pins)}

    def run(self, seed: int, pins: str = "") -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", *(word.replace("{seed}", str(seed)) for word in self.command)]
        env = self.environment(seed, pins)
        return subprocess.run(command, cwd=ROOT / "tests", env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


SUITES = {
    "golden": Suite([*PYTEST, "thresholds/test_golden.py::test_session"]),
    "locks": Suite([*PYTEST, "locks/test_schedules.py", "locks/test_read_committed.py::test_schedule",
                    "locks/test_repeatable_read.py::test_schedule"], SAME_WAITS),
    "writers": Suite([*PYTEST, "features/test_concurrent_writers.py"], SAME_WAITS),
    "compare": Suite(["compare", "--seed", "{seed}", "--minutes", "0.25"], needs_postgres=True),
    "sessions": Suite(["compare.sessions", "--seed", "{seed}000", "--schedules", "10", "--no-shrink"], SAME_WAITS),
}
