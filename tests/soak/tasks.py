"""Work that is repeated throughout a run. An error or a long silence becomes a finding, and the run goes on."""

import dataclasses
import math
import threading
import time
from collections.abc import Callable

from streams.database import is_passing

from .journal import Journal, clock

# Seconds until a step is repeated after an error that a fault explains.
RETRY_AFTER = 3


class NotYet(Exception):
    """The step cannot be done now. That is a finding only if it lasts."""


class Pulse:
    """Counts the successes of one activity, and notices a gap of more than `gap_max` seconds between them."""

    def __init__(self, journal: Journal, name: str, gap_max: float) -> None:
        self.journal, self.name, self.gap_max = journal, name, gap_max
        self.count = 0
        self._last = journal.now()
        self._longest = 0.0
        self._extension = 0.0
        self._is_reported = False
        self._lock = threading.Lock()

    def beat(self, count: int = 1) -> None:
        with self._lock:
            self._measure()
            self.count += count
            self._last, self._extension, self._is_reported = self.journal.now(), 0.0, False

    def extend(self, seconds: float) -> None:
        """Lets the current gap be so much longer."""
        with self._lock:
            self._measure()
            self._extension = seconds

    @property
    def is_overdue(self) -> bool:
        return self._is_reported

    def take_gap(self) -> float:
        """The longest gap since the last call, which may not have ended yet."""
        with self._lock:
            self._measure()
            longest, self._longest = self._longest, 0.0
            return round(longest, 2)

    def _measure(self) -> None:
        gap, allowed = self.journal.now() - self._last, self.gap_max + self._extension
        self._longest = max(self._longest, gap)
        if gap > allowed and not self._is_reported:
            self._is_reported = True
            self.journal.found(f"{self.name}: no success for {gap:.0f} s after {clock(self._last)}; at most {allowed:.0f} s are allowed")


@dataclasses.dataclass
class Task:
    name: str
    # It raises an exception if something is wrong.
    step: Callable[[], object]
    # The seconds before each step, and the further seconds within which it must succeed.
    pause: float
    within: float = 120
    # If it is set, steps begin at this time of the run and at multiples of `pause` after it.
    phase: float | None = None
    # A step may take longer than from one fault to the next. So the faults wait for one that is repeated.
    is_long: bool = False

    def pause_at(self, now: float) -> float:
        return self.pause if self.phase is None else (self.phase - now) % self.pause


class Tasks:
    def __init__(self, journal: Journal, patience: float) -> None:
        self.journal, self.patience = journal, patience
        self.pulses: list[Pulse] = []
        self.stop = threading.Event()
        # Up to this time of the run, a full disk explains the error 53100.
        self.disk_full_until = -math.inf
        self._interrupted: set[Pulse] = set()
        self._threads: list[tuple[Task, threading.Thread]] = []

    def pulse(self, name: str, within: float, pause: float = 0) -> Pulse:
        self.pulses.append(Pulse(self.journal, name, pause + within * self.patience))
        return self.pulses[-1]

    def repeat(self, task: Task) -> None:
        pulse = self.pulse(task.name, task.within, task.pause)

        def work() -> None:
            pause = task.pause_at(self.journal.now())
            while not self.stop.wait(pause):
                began = self.journal.now()
                is_done = self._attempt(task)
                pause = task.pause_at(self.journal.now()) if is_done else min(task.pause, RETRY_AFTER)
                if is_done:
                    pulse.beat()
                    self._interrupted.discard(pulse)
                elif task.is_long and pulse not in self._interrupted:
                    # `within` is the time for one attempt. Faults come more often than a long step takes, and it may
                    # tell of one only at its end. So the first attempt is usually lost, and its time does not count.
                    pulse.extend(self.journal.now() - began)
                    self._interrupted.add(pulse)

        self._threads.append((task, spawn(work)))

    def needs_calm(self) -> bool:
        """Whether a long step is being repeated, and may still succeed in time."""
        return any(not pulse.is_overdue for pulse in self._interrupted.copy())

    def is_of_full_disk(self, sqlstate: str | None) -> bool:
        return sqlstate == "53100" and self.journal.now() <= self.disk_full_until

    def finish(self) -> None:
        """Lets each task end its step."""
        self.stop.set()
        for task, thread in self._threads:
            self._join(task, thread)

    def once(self, task: Task) -> None:
        """Runs one step to its end, without the pause."""

        def work() -> None:
            while not self._attempt(task):
                time.sleep(RETRY_AFTER)

        self._join(task, spawn(work))

    def sample(self) -> None:
        self.journal.sample("gap", {pulse.name: pulse.take_gap() for pulse in self.pulses})
        self.journal.sample("done", {pulse.name: pulse.count for pulse in self.pulses})

    def _attempt(self, task: Task) -> bool:
        """False if the step must be repeated."""
        try:
            task.step()
        except Exception as error:  # noqa: BLE001 - one failed check must not end a run of hours
            sqlstate = getattr(error, "sqlstate", None)
            text = f"{task.name}: {sqlstate or type(error).__name__}: {str(error)[:2000]}"
            if isinstance(error, NotYet) or is_passing(error) or self.is_of_full_disk(sqlstate):
                self.journal.event("retry", text)
                return False
            self.journal.found(text)
        return True

    def _join(self, task: Task, thread: threading.Thread) -> None:
        thread.join(task.within * self.patience)
        if thread.is_alive():
            self.journal.found(f"{task.name}: no result within {task.within * self.patience:.0f} s at the end")


def spawn(work: Callable[[], None]) -> threading.Thread:
    """The thread does not keep the process alive, because it may wait for a node that hangs."""
    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    return thread
