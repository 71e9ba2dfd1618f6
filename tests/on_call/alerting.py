"""Says which alerts an incident of a few seconds would have fired, had it lasted.

    with Alerting(cluster) as alerting:
        ...  # the incident
    assert "HoldfastLockWaitLong" in alerting.fired()

The rules are those of deploy/monitoring/alerts.yml, unchanged, and promtool evaluates them. The values are scraped from
the nodes. But the rules wait for minutes, so time is stretched: a second of the test becomes five minutes.

- A counter keeps its rate: what it has gained between two scrapes is multiplied by 300, and spread evenly. So one failed
  statement becomes 300. The duration of each statement, and so its bucket, stays as it was measured.
- The three ages in `AGES` are multiplied by 300: a transaction that is 2 s old counts as 10 minutes old.
- Each other gauge keeps its value until the next scrape. So does `up`, which is 0 after a scrape that has failed.

This does not show that a node would have behaved the same for that long. There is no past before the first scrape: an
alert that compares with the usual values needs about 3 s of them. To outlast a rule's `for`, an incident needs about 5 s.
"""

import bisect
import concurrent.futures
import http.client
import itertools
import pathlib
import re
import tempfile
import threading
import time
from collections.abc import Sequence
from typing import NamedTuple, Self

import yaml

from harness import ROOT, Broken, HttpEndpoint, promtool

RULES = ROOT / "deploy/monitoring/alerts.yml"
STRETCH = 300
SCRAPE_SECONDS = 0.4
AGES = {"holdfast_sql_oldest_transaction_seconds", "holdfast_sql_oldest_statement_seconds", "holdfast_sql_longest_lock_wait_seconds"}
COUNTER_SUFFIXES = ("_total", "_sum", "_count", "_bucket")


class Scrape(NamedTuple):
    # In stretched minutes since the beginning.
    minute: float
    values: dict[str, float]


class Alerting:
    """Scrapes the nodes while it is entered. A node may be stopped and started meanwhile."""

    def __init__(self, cluster: Sequence[HttpEndpoint]) -> None:
        self._nodes = list(cluster)
        self._scrapes: list[list[Scrape]] = [[] for _ in self._nodes]
        self._names = set(re.findall(r"\b(?:holdfast|process)_\w+", RULES.read_text()))
        self._stop = threading.Event()
        self._pool = concurrent.futures.ThreadPoolExecutor(len(self._nodes))

    def __enter__(self) -> Self:
        self._began = time.monotonic()
        for node, scrapes in zip(self._nodes, self._scrapes):
            scrapes.append(self._scrape(node))
        self._scrapers = [self._pool.submit(self._follow, node, scrapes) for node, scrapes in zip(self._nodes, self._scrapes)]
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._pool.shutdown()
        for scraper in self._scrapers:
            scraper.result()

    def fired(self) -> set[str]:
        """The names of the alerts that have fired at some moment so far."""
        pages = [list(scrapes) for scrapes in self._scrapes]
        minutes = int(max(scrapes[-1].minute for scrapes in pages)) + 1
        series = [
            {"series": labelled(name, f"node{number}"), "values": " ".join(stretched(name, scrapes, minutes))}
            for number, scrapes in enumerate(pages, 1) for name in sorted({name for scrape in scrapes for name in scrape.values})]
        # promtool prints a result only if it differs from the expected one, so none is expected.
        query = f'count by (alertname) (count_over_time(ALERTS{{alertstate="firing"}}[{minutes + 1}m]))'
        test = {"interval": "1m", "input_series": series, "promql_expr_test": [{"expr": query, "eval_time": f"{minutes}m", "exp_samples": []}]}
        with tempfile.TemporaryDirectory() as folder:
            path = pathlib.Path(folder, "test.yml")
            path.write_text(yaml.safe_dump({"rule_files": [str(RULES)], "tests": [test]}))
            status, output = promtool("test", "rules", path)
        names = set(re.findall(r'alertname="(\w+)"', output.partition("got:")[2]))
        if status != 0 and not names:
            raise Broken(f"promtool cannot evaluate the rules: {output}")
        return names

    def _follow(self, node: HttpEndpoint, scrapes: list[Scrape]) -> None:
        while not self._stop.wait(SCRAPE_SECONDS):
            scrapes.append(self._scrape(node))
        scrapes.append(self._scrape(node))

    def _scrape(self, node: HttpEndpoint) -> Scrape:
        try:
            values = {name: value for name, value in node.metrics().items() if name.partition("{")[0] in self._names} | {"up": 1.0}
        except (OSError, http.client.HTTPException):
            values = {"up": 0.0}
        return Scrape((time.monotonic() - self._began) * STRETCH / 60, values)


def labelled(name: str, instance: str) -> str:
    """With the labels that Prometheus adds."""
    metric, _, labels = name.removesuffix("}").partition("{")
    return f'{metric}{{job="holdfast", instance="{instance}", {labels}}}'


def stretched(name: str, scrapes: list[Scrape], minutes: int) -> list[str]:
    """The value of one series at each minute, as promtool reads it."""
    metric = name.partition("{")[0]
    times = [scrape.minute for scrape in scrapes]
    seen = [(scrape.minute, scrape.values[name]) for scrape in scrapes if name in scrape.values]
    # A counter that has fallen has begun again at 0.
    gains = (after - before if after >= before else after for (_, before), (_, after) in itertools.pairwise(seen))
    totals = list(itertools.accumulate(gains, initial=0.0))

    def total_at(minute: float) -> float:
        at = bisect.bisect_right(seen, minute, key=lambda point: point[0])
        if at in (0, len(seen)):
            return totals[-1] if at else 0.0
        share = (minute - seen[at - 1][0]) / (seen[at][0] - seen[at - 1][0])
        return totals[at - 1] + share * (totals[at] - totals[at - 1])

    def value_at(minute: int) -> str:
        value = scrapes[max(bisect.bisect_right(times, minute) - 1, 0)].values.get(name)
        if value is None:
            return "stale"
        if metric.endswith(COUNTER_SUFFIXES):
            return f"{seen[0][1] + total_at(minute) * STRETCH:f}"
        return f"{value * STRETCH if metric in AGES else value:f}"

    return [value_at(minute) for minute in range(minutes + 1)]
