"""The counts that callgrind gives, for one client and all threads of a single node."""

import contextlib
import pathlib
import re
from collections import Counter
from collections.abc import Iterator

import harness
from harness import Node

from . import callgrind
from .allocations import Allocations
from .callgrind import Profile
from .workloads import Client, Workload, load

COLUMNS = ["instructions", "code_bytes", "atomics", "allocations", "task_polls", "system_calls", "clock_readings", "seeks"]
CACHE_LINE_BYTES = 64
# tokio calls it through a table, so it is never inlined.
POLL = re.compile(r"^tokio::runtime::task::raw::poll\b")
SEEK = re.compile(r"^rocksdb_(iter_seek|get_pinned|get_cf|get$|multi_get|batched_multi_get)")
# Under valgrind each of these is a system call. Without it, only those for CPU time are.
CLOCK = re.compile(r"^_*(clock_gettime|gettimeofday|time)(_syscall)?(@|$)")


@contextlib.contextmanager
def start(binary: str) -> Iterator[Node]:
    """Loads the tables at full speed, and then restarts the node under callgrind."""
    with harness.cluster(binary=binary, flags=["--range-max-requests", "0"]) as nodes:
        node = nodes[0]
        load(node)
        nodes.stop()
        node.launcher = callgrind.launcher(nodes.folder)
        node.start()
        callgrind.control(nodes.folder, "instrumentation", "on")
        yield node


def record(node: Node, workload: Workload, transactions: int) -> pathlib.Path:
    """Runs the same transactions twice. Returns the dump of the second run, which finds the caches filled."""
    folder = node.directory.parent
    with node.connect() as session:
        client = Client(session, workload)
        for number in range(transactions):
            client.run(number)
        callgrind.control(folder, "zero")
        for number in range(transactions):
            client.run(number)
        return callgrind.dump(folder, workload.name)


def count(profile: Profile, allocations: Allocations, transactions: int) -> dict[str, dict[str, float]]:
    """The counts of one transaction, by column and function."""
    totals = {
        "instructions": profile.events["Ir"],
        "atomics": profile.events["Ge"],
        "allocations": allocations.count(profile),
        "task_polls": profile.callers(POLL),
        "system_calls": Counter({function: calls for function, calls in profile.events["sysCount"].items() if not CLOCK.search(function)}),
        "clock_readings": profile.callers(CLOCK),
        "seeks": profile.callers(SEEK),
    }
    counts = {column: {function: total / transactions for function, total in shares.items() if total} for column, shares in totals.items()}
    counts["code_bytes"] = code_bytes(profile, transactions)
    return counts


def code_bytes(profile: Profile, transactions: int) -> dict[str, float]:
    """The size of the cache lines that have an instruction which runs at least nine times in ten transactions."""
    lines = {(instruction.file, instruction.address // CACHE_LINE_BYTES): instruction.function
             for instruction, executions in profile.executions.items() if 10 * executions >= 9 * transactions}
    return {function: number * CACHE_LINE_BYTES for function, number in Counter(lines.values()).items()}
