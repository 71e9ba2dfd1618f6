"""A history of appends to lists and of reads, and its form for Elle: one EDN map a line."""

import dataclasses
import json
import pathlib
from collections.abc import Iterable


@dataclasses.dataclass(frozen=True)
class Append:
    key: int
    # No two appends have the same.
    element: int


@dataclasses.dataclass(frozen=True)
class Get:
    """A read of a whole list."""

    key: int
    # Empty if the key has no row, and in each event but `ok`.
    elements: tuple[int, ...] = ()


Steps = tuple[Append | Get, ...]


@dataclasses.dataclass(frozen=True)
class Event:
    """The start or the end of a transaction. A history is a list of them, in the order of time."""

    # invoke; then ok (acknowledged), fail (refused) or info (unknown).
    type: str
    # It has one transaction at a time. After `info` that one may still commit, so the process has no further one.
    process: int
    steps: Steps
    # Nanoseconds since the start of the run.
    time: int = 0
    node: int = 0
    error: str = ""
    # Its session has commit_wait.
    waits: bool = False


def step_text(step: Append | Get) -> str:
    if isinstance(step, Append):
        return f"[:append {step.key} {step.element}]"
    elements = f"[{' '.join(map(str, step.elements))}]" if step.elements else "nil"
    return f"[:r {step.key} {elements}]"


def line(index: int, event: Event) -> str:
    error = f", :error {json.dumps(event.error)}" if event.error else ""
    waits = ", :commit-wait true" if event.waits else ""
    return (f"{{:index {index}, :time {event.time}, :type :{event.type}, :process {event.process}, :f :txn, "
            f":value [{' '.join(map(step_text, event.steps))}], :node {event.node}{waits}{error}}}")


def write(path: pathlib.Path, history: Iterable[Event]) -> None:
    with open(path, "w") as file:
        file.writelines(line(index, event) + "\n" for index, event in enumerate(history))
