"""The recall and the CPU time of searches."""

import argparse
import bisect
import dataclasses
import itertools
import statistics
import time

from .. import cpu
from ..report import figure
from ..servers import Failed, Holdfast
from .data import Truth
from .sides import Side

RECALL = 0.95
EF_SEARCH_MAX = 1000
# Searches that take longer than this in all leave out the remaining queries.
PASS_SECONDS_MAX = 3


@dataclasses.dataclass
class Way:
    """A way to answer the queries of a `Truth`."""

    name: str
    side: Side
    truth: Truth
    condition: str = "true"
    settings: dict[str, object] = dataclasses.field(default_factory=dict)

    def __post_init__(self) -> None:
        self.statement = self.side.search(self.condition)
        self.targets = [self.truth.data.text(query) for query in self.truth.queries]

    def ask(self, target: str) -> list[int]:
        return [row for row, in self.side.session.execute(self.statement, [target])]

    def quality(self, seconds_max: float = PASS_SECONDS_MAX) -> tuple[float, float]:
        """The mean number of rows, and the recall. This also warms the caches."""
        self.side.configure(self.settings, self.condition)
        deadline, answers = time.monotonic() + seconds_max, []
        for target in self.targets:
            answers.append(self.ask(target))
            if time.monotonic() > deadline:
                break
        if isinstance(self.side.server, Holdfast) and any(len(answer) != self.truth.count for answer in answers):
            raise Failed(f"{self.name}: an answer lacks rows")
        return statistics.mean(map(len, answers)), self.truth.recall(answers)

    def run(self, seconds: int) -> tuple[float, float]:
        """The CPU time of the server, and the time that the client waits, for one search."""
        self.side.configure(self.settings, self.condition)
        pids, targets, count = self.side.server.pids, itertools.cycle(self.targets), 0
        before, begun = cpu.seconds(pids), time.monotonic()
        while (took := time.monotonic() - begun) < seconds:
            self.ask(next(targets))
            count += 1
        return max(cpu.seconds(pids) - before, cpu.TICK) / count, took / count


@dataclasses.dataclass(frozen=True)
class Result:
    way: Way
    rows: float
    recall: float
    # For one search, in each run.
    cpu_seconds: list[float]
    seconds: list[float]

    def cells(self) -> list[str]:
        return [self.way.name, f"{self.rows:.1f}", f"{self.recall:.3f}", *map(milliseconds, (self.cpu_seconds, self.seconds))]


COLUMNS = ["search", "rows", "recall", "CPU time", "time"]


def milliseconds(runs: list[float]) -> str:
    return f"{figure(1e3 * statistics.median(runs))} ms"


def measure(ways: list[Way], options: argparse.Namespace, pass_seconds_max: float = PASS_SECONDS_MAX) -> list[Result]:
    """The runs of all ways alternate."""
    qualities = [way.quality(pass_seconds_max) for way in ways]
    rounds = [[way.run(options.seconds) for way in ways] for _ in range(options.pairs)]
    return [Result(way, *quality, [used for used, _ in runs], [took for _, took in runs])
            for way, quality, runs in zip(ways, qualities, zip(*rounds))]


def at_equal_recall(side: Side, truth: Truth) -> Way:
    """The way with the lowest `hnsw.ef_search` that reaches RECALL with all queries, or with the highest one."""
    way = Way(side.name, side, truth)

    def is_enough(value: int) -> bool:
        way.settings = {"hnsw.ef_search": value}
        return way.quality(float("inf"))[1] >= RECALL

    low, high = 0, 20
    while high < EF_SEARCH_MAX and not is_enough(high):
        low, high = high, min(2 * high, EF_SEARCH_MAX)
    values = [*range(low + 1, high, max(1, high // 20)), high]
    value = values[bisect.bisect_left(values, True, hi=len(values) - 1, key=is_enough)]
    return Way(f"{side.name}, `hnsw.ef_search = {value}`", side, truth, settings={"hnsw.ef_search": value})
