"""`pytest --progress FOLDER`: a run that goes on where an earlier one failed or was interrupted."""

from collections import defaultdict
from pathlib import Path
from typing import Any

import pytest


class Progress:
    """Leaves out the tests that the file `passed` names, and adds to it. The file `failures` gets each report at once.

    The file `durations` gets the seconds of each test, with its setup and teardown.
    """

    def __init__(self, folder: Path, passed: list[str] | None) -> None:
        """A worker of pytest-xdist gets `passed` from the controller, because all workers must collect the same tests."""
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "passed").touch()
        self.folder = folder
        self.is_worker = passed is not None
        self.passed = set((folder / "passed").read_text().splitlines() if passed is None else passed)
        self.not_passed: set[str] = set()
        self.seconds: defaultdict[str, float] = defaultdict(float)

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput["passed"] = list(self.passed)

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid in self.passed])
        items[:] = [item for item in items if item.nodeid not in self.passed]

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if self.is_worker:
            return
        self.seconds[report.nodeid] += report.duration
        if report.when == "teardown":
            self.append("durations", f"{self.seconds.pop(report.nodeid):.2f} {report.nodeid}")
        if not report.passed:
            self.not_passed.add(report.nodeid)
        if report.failed:
            self.append("failures", f"==== {report.nodeid}\n{report.longreprtext}\n{report.capstdout}{report.capstderr}")
        # The harness reads the logs of the nodes in the teardown.
        if report.when == "teardown" and report.nodeid not in self.not_passed:
            self.append("passed", report.nodeid)

    def pytest_sessionfinish(self, session: pytest.Session, exitstatus: int) -> None:
        if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and self.passed:
            session.exitstatus = pytest.ExitCode.OK

    def append(self, name: str, text: str) -> None:
        with (self.folder / name).open("a", errors="backslashreplace") as file:
            print(text, file=file)
