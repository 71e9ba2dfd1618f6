"""The file with all that a run has seen, one JSON object a line. The verdict and the page are made from it alone."""

import dataclasses
import json
import pathlib
import threading
import time
from collections import defaultdict
from collections.abc import Mapping
from typing import Any

FILE = "journal.jsonl"
NODES = ["node 1", "node 2", "node 3"]
# The node that is never restarted.
SURVIVOR = NODES[0]
STANDBY = "standby"
# What a run must have seen at least once.
EVIDENCE = ["hung disk", "full disk", "join", "leave", "limits", "history of statements", "history of events", "replica lease",
            "report at a follower", "full cache of columns", "large values apart", "large values removed", "vector search", "scheduled SQL",
            "standby's own check", "standby's rows"]

# Seconds since the start of the load, and a value.
Series = list[tuple[float, float]]


@dataclasses.dataclass(frozen=True)
class Plan:
    """The options of a run."""

    binary: str
    seed: int
    minutes: float = 90
    # Without it, the rate follows from the capacity.
    rate: int | None = None
    every: float = 60
    memory_mib: int = 512
    patience: float = 1
    warehouses: int = 48
    measure_seconds: float = 120


class Journal:
    """Any thread may write."""

    def __init__(self, folder: pathlib.Path, plan: Plan) -> None:
        self.began = time.monotonic()
        self.has_findings = False
        self._path = folder / FILE
        self._lock = threading.Lock()
        self._is_closed = False
        self._path.write_text(json.dumps(dataclasses.asdict(plan)) + "\n")

    def now(self) -> float:
        return time.monotonic() - self.began

    def sample(self, source: str, values: Mapping[str, float]) -> None:
        self._write({"at": round(self.now(), 1), "kind": "sample", "source": source, "values": values})

    def event(self, kind: str, text: str, at: float | None = None) -> None:
        """The kinds are fault, finding, note, retry (an error that a fault explains), end, and those of `EVIDENCE`."""
        at = self.now() if at is None else at
        self._write({"at": round(at, 1), "kind": kind, "text": text})
        if kind not in ("retry", *EVIDENCE) and not self._is_closed:
            print(f"{clock(at):>7} {kind}: {text}", flush=True)

    def found(self, *findings: str) -> None:
        for finding in findings:
            self.has_findings = True
            self.event("finding", finding)

    def seen(self, kind: str, text: str) -> None:
        assert kind in EVIDENCE, kind
        self.event(kind, text)

    def close(self) -> None:
        """Ignores what clients say from now on, while their servers are taken away."""
        self._is_closed = True

    def _write(self, entry: dict[str, Any]) -> None:
        if not self._is_closed:
            with self._lock, open(self._path, "a") as file:
                file.write(json.dumps(entry) + "\n")


class Recording:
    """The content of a journal."""

    def __init__(self, plan: Plan) -> None:
        self.plan = plan
        # The time of the last sample under load.
        self.seconds = 0.0
        # By source and name.
        self.series: dict[str, dict[str, Series]] = defaultdict(lambda: defaultdict(list))
        # Times and texts, by kind.
        self.events: dict[str, list[tuple[float, str]]] = defaultdict(list)

    def add(self, at: float, source: str, values: Mapping[str, float]) -> None:
        # The last checks sample the jobs once more, long after the load.
        if source != "cluster":
            self.seconds = max(self.seconds, at)
        for name, value in values.items():
            self.series[source][name].append((at, value))


def read(folder: pathlib.Path) -> Recording:
    with open(folder / FILE) as file:
        recording = Recording(Plan(**json.loads(file.readline())))
        # The run may be in the middle of its last line, or have been killed there.
        for entry in (json.loads(line) for line in file if line.endswith("\n")):
            if entry["kind"] == "sample":
                recording.add(entry["at"], entry["source"], entry["values"])
            else:
                recording.events[entry["kind"]].append((entry["at"], entry["text"]))
    return recording


def clock(seconds: float) -> str:
    return f"{int(seconds // 60)}:{int(seconds % 60):02}"
