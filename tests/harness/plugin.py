"""What pytest does around every test: it checks the logs of nodes, and decides what a missing program means."""

import os
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from .clusters import OPEN, thresholds_of
from .errors import Broken, Missing
from .progress import Progress


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--require-programs", action="store_true", help="fail the tests that a missing package or program would skip")
    parser.addoption("--progress", type=Path, metavar="FOLDER", help="record the results there, and leave out the tests that have passed")


def pytest_configure(config: pytest.Config) -> None:
    if folder := config.getoption("--progress"):
        config.pluginmanager.register(Progress(folder.absolute(), getattr(config, "workerinput", {}).get("passed")))


def pytest_report_header() -> list[str]:
    drawn = thresholds_of(os.environ)
    return [f"thresholds: {drawn}"] if drawn else []


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    # `-q` hides the header.
    for line in pytest_report_header():
        terminalreporter.write_line(line)


@pytest.fixture(autouse=True)
def logs_have_no_bugs() -> Iterator[None]:
    """Blames a panic or a violated invariant of a shared node on the test during which it was logged."""
    yield
    if bugs := [line for nodes in OPEN for line in nodes.take_bugs()]:
        raise Broken("\n".join(bugs))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None, None, None]:
    try:
        yield
    except Missing as missing:
        if item.config.getoption("--require-programs"):
            raise
        pytest.skip(str(missing))  # noqa: TID251


pytest_runtest_call = pytest_runtest_setup
