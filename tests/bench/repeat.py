"""Statements that one session repeats: to measure them, or beside something else that is measured."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import psycopg

from . import cpu
from .measure import AFTER_RUN
from .servers import Server

# It gets the number of its calls so far.
Action = Callable[[psycopg.Connection, int], object]


class Cost(NamedTuple):
    calls: int
    # CPU seconds of each node for one call, with the background work that follows.
    of_nodes: list[float]


def cost(server: Server, conninfo: str, action: Action, seconds: float) -> Cost:
    with psycopg.connect(conninfo, autocommit=True) as session:
        cpu.becomes_quiet(server.pids, AFTER_RUN)
        before, deadline, calls = cpu.of_each(server.pids), time.monotonic() + seconds, 0
        while not calls or time.monotonic() < deadline:
            action(session, calls)
            calls += 1
        cpu.becomes_quiet(server.pids, AFTER_RUN)
        return Cost(calls, [max(now - was, cpu.TICK) / calls for was, now in zip(before, cpu.of_each(server.pids))])


@contextlib.contextmanager
def in_thread(work: Callable[[threading.Event], None]) -> Iterator[None]:
    """Runs `work` beside the block. Its event is set when the block ends. Then it must return, and its error is raised."""
    done = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        working = pool.submit(work, done)
        try:
            yield
        finally:
            done.set()
        working.result()


@contextlib.contextmanager
def meanwhile(server: Server, action: Action, every: float = 0) -> Iterator[list[float]]:
    """Starts `action` `every` so many seconds while the block runs, or later if it is slow. The list gets the seconds of each call."""
    def work(done: threading.Event) -> None:
        with psycopg.connect(server.admin(), autocommit=True) as session:
            while not took or not done.wait(every - took[-1]):
                begun = time.monotonic()
                action(session, len(took))
                took.append(time.monotonic() - begun)

    took = list[float]()
    with in_thread(work):
        yield took
