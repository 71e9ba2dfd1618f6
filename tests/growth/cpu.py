"""The CPU time of nodes, and a limit for it.

Nodes on one machine share its cores, so one busy node can use all of them, and spreading its load gains nothing.
With a limit, each node has a fixed capacity, as on a machine of its own. The limit uses signals, so it needs no privileges.
"""

import contextlib
import os
import signal
import threading
import time
from collections.abc import Iterator

# Seconds between two checks of the limit.
PERIOD = 0.004
# A node saves the CPU time that it has not used for at most this many seconds.
SAVED_MAX = 0.05


def seconds(pid: int) -> float:
    """The CPU time of all threads of a process."""
    # The id of that clock in Linux, as clock_getcpuclockid(3) computes it. /proc counts only in steps of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


@contextlib.contextmanager
def limited(pids: list[int], cores: float) -> Iterator[None]:
    """Stops each process whenever it has used more than this share of a core."""
    done = threading.Event()

    def watch() -> None:
        allowed, stopped, last = {pid: seconds(pid) for pid in pids}, set[int](), time.monotonic()
        while not done.wait(PERIOD):
            now = time.monotonic()
            for pid in pids:
                used = seconds(pid)
                allowed[pid] = min(allowed[pid] + (now - last) * cores, used + SAVED_MAX * cores)
                if (used > allowed[pid]) != (pid in stopped):
                    stopped ^= {pid}
                    os.kill(pid, signal.SIGSTOP if pid in stopped else signal.SIGCONT)
            last = now
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield
    finally:
        done.set()
        watcher.join()
