"""The CPU time of a server, with all its processes."""

import os
import pathlib
import time
from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

TICK = 1 / os.sysconf("SC_CLK_TCK")
# A server is quiet if it uses at most this share of a core for so many seconds.
QUIET_SHARE, QUIET_FOR = 0.12, 0.2


class Stat(NamedTuple):
    """Of a process or a thread."""

    pid: int
    parent: int
    ticks: int
    ticks_of_ended_children: int


def stats(folder: str) -> Iterator[Stat]:
    """For the processes or the threads in this folder of /proc, unless they end meanwhile."""
    for path in pathlib.Path(folder).glob("[0-9]*"):
        try:
            fields = (path / "stat").read_bytes().rpartition(b")")[2].split()
        except OSError:
            continue
        if fields:
            yield Stat(int(path.name), int(fields[1]), sum(map(int, fields[11:13])), sum(map(int, fields[13:15])))


def ticks(roots: list[int]) -> dict[int, int]:
    """For these processes and their descendants: the ticks of each, with those of its children that have ended."""
    children: dict[int, list[int]] = {}
    used = {}
    for stat in stats("/proc"):
        children.setdefault(stat.parent, []).append(stat.pid)
        used[stat.pid] = stat.ticks + stat.ticks_of_ended_children
    family = [pid for pid in roots if pid in used]
    for pid in family:
        family += children.get(pid, [])
    return {pid: used[pid] for pid in family}


def ticks_of_threads(pid: int) -> Counter[int]:
    """For each thread that the process has now."""
    return Counter({stat.pid: stat.ticks for stat in stats(f"/proc/{pid}/task")})


def seconds(roots: list[int]) -> float:
    """The CPU time so far. A child that ends between two reads of /proc could be missed, so two passes must agree."""
    now = ticks(roots)
    while True:
        before, now = now, ticks(roots)
        if before.keys() == now.keys():
            return sum(now.values()) * TICK


def of_each(roots: list[int]) -> list[float]:
    return [seconds([root]) for root in roots]


def becomes_quiet(roots: list[int], patience: float) -> bool:
    """Waits for the end of background work, `patience` seconds at most."""
    deadline = time.monotonic() + patience
    now = seconds(roots)
    while time.monotonic() <= deadline:
        time.sleep(QUIET_FOR)
        before, now = now, seconds(roots)
        if now - before <= QUIET_SHARE * QUIET_FOR * len(roots):
            return True
    return False


def when_quiet(roots: list[int], patience: float) -> float:
    """The CPU time after `becomes_quiet`."""
    becomes_quiet(roots, patience)
    return seconds(roots)


def seconds_of_others() -> float:
    """The CPU time of the machine so far, without that of this process and of its descendants that have ended."""
    user, nice, system = map(int, pathlib.Path("/proc/stat").read_text().split()[1:4])
    return (user + nice + system) * TICK - sum(os.times()[:4])
