"""Clients that work without a pause. The programs in `orms` use this too, so it imports no package."""

import contextlib
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor


@contextlib.contextmanager
def load(clients: int, transact: Callable[[int, int], object]) -> Iterator[list[int]]:
    """Each client has a thread that calls `transact(client, turn)`, from before the block until after it.

    Yields the number of turns that each has finished. An error of a client is raised at the end.
    """
    turns, stop, progress = [0] * clients, threading.Event(), threading.Condition()

    def work(client: int) -> None:
        try:
            while not stop.is_set():
                transact(client, turns[client])
                with progress:
                    turns[client] += 1
                    progress.notify()
        finally:
            with progress:
                stop.set()
                progress.notify()

    def two_more_turns() -> None:
        with progress:
            before = list(turns)
            progress.wait_for(lambda: stop.is_set() or all(now >= was + 2 for now, was in zip(turns, before)))

    with ThreadPoolExecutor(clients) as pool:
        running = [pool.submit(work, client) for client in range(clients)]
        try:
            two_more_turns()
            yield turns
            two_more_turns()
        finally:
            stop.set()
    for each in running:
        each.result()
