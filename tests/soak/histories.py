"""The lists of `chaos`, in rounds. Each round has keys of its own and is checked alone, so the cost does not grow with the run."""

import pathlib

from chaos import anomalies, elle
from chaos.lists import KEYS_OF_SLOT, Appender, Lists
from chaos.load import Sessions
from harness import Cluster
from streams.database import PASSING

from .tasks import NotYet, Pulse, Tasks

KEYS_OF_ROUND = 100
# Seconds between two transactions of a client.
PERIOD = 1.5
# The longest gaps, in seconds: in the whole cluster, and at one node, which may be the one that is down.
GAP_MAX, NODE_GAP_MAX = 15, 60


class Round(Lists):
    def __init__(self, histories: "Histories", number: int) -> None:
        super().__init__(Sessions(histories.cluster), histories.seed + number, histories.journal.began, all_wait=False,
                         first_key=number * KEYS_OF_ROUND % KEYS_OF_SLOT, period=PERIOD)
        self.histories, self.number = histories, number

    def record(self, type_: str, client: Appender, steps: elle.Steps, error: str = "") -> None:
        super().record(type_, client, steps, error)
        if type_ == "ok" and any(isinstance(step, elle.Append) for step in steps):
            self.histories.writes.beat()
            self.histories.writes_at[client.node.number].beat()
        if error and error != "lost" and error not in PASSING and not self.histories.tasks.is_of_full_disk(error):
            self.histories.journal.found(f"histories: a transaction has failed with {error} at node {client.node.number}")


class Histories:
    def __init__(self, cluster: Cluster, seed: int, tasks: Tasks, folder: pathlib.Path) -> None:
        self.cluster, self.seed, self.journal, self.folder = cluster, seed, tasks.journal, folder
        self.tasks = tasks
        self.writes = tasks.pulse("writes", GAP_MAX)
        self.writes_at: dict[int, Pulse] = {node.number: tasks.pulse(f"writes at node {node.number}", NODE_GAP_MAX) for node in cluster}
        # Those that have not been checked, the oldest first.
        self.rounds = [Round(self, 0)]
        self.rounds[0].create()
        self.rounds[0].load.begin()

    def next_round(self) -> None:
        """The new clients begin before the old ones end, so that each gap is the cluster's."""
        if len(self.rounds) == 1:
            self.rounds.append(Round(self, self.rounds[0].number + 1))
            self.rounds[1].load.begin()
        self._check_oldest()

    def finish(self) -> None:
        while self.rounds:
            self._check_oldest()

    def close(self) -> None:
        for lists in self.rounds:
            lists.load.stop.set()

    def _check_oldest(self) -> None:
        lists = self.rounds[0]
        lists.load.end()
        if failures := lists.read_all():
            raise NotYet(*failures)
        del self.rounds[0]
        if findings := lists.load.hangs + lists.load.broken + anomalies.find(lists.history):
            file = self.folder / f"history-{lists.number}.edn"
            elle.write(file, lists.history)
            raise AssertionError(f"{'; '.join(findings)} (see {file.name})")
        self.cluster[0].sql(f"DELETE FROM lists WHERE id % {KEYS_OF_SLOT} - {lists.first_key} BETWEEN 0 AND {KEYS_OF_ROUND - 1}")
