"""Controls callgrind, and reads its dumps."""

import dataclasses
import pathlib
import re
import subprocess
from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from bench.servers import Failed

# What callgrind adds to the name of a recursive function, and the hash in the symbols of releases up to 0.5.0.
SUFFIX = re.compile(r"(::h[0-9a-f]{16})?('\d+)?$")


class Instruction(NamedTuple):
    # The path of the program or library.
    file: str
    address: int
    function: str


@dataclasses.dataclass
class Profile:
    executions: Counter[Instruction] = dataclasses.field(default_factory=Counter)
    # By event and function, without callees.
    events: dict[str, Counter[str]] = dataclasses.field(default_factory=lambda: defaultdict(Counter))
    # By callee and caller.
    calls: dict[str, Counter[str]] = dataclasses.field(default_factory=lambda: defaultdict(Counter))

    def callers(self, callees: re.Pattern[str]) -> Counter[str]:
        """The calls of these functions by all others."""
        found: Counter[str] = Counter()
        for callee in filter(callees.search, self.calls):
            found.update({caller: count for caller, count in self.calls[callee].items() if not callees.search(caller)})
        return found


def launcher(folder: pathlib.Path) -> list[str]:
    """The words before a command that runs under callgrind. Nothing is counted until `instrumentation on`."""
    return ["valgrind", "--tool=callgrind", "--quiet", "--instr-atstart=no", "--fair-sched=yes", "--collect-bus=yes",
            "--collect-systime=yes", "--dump-instr=yes", "--dump-line=no", "--compress-pos=no",
            f"--callgrind-out-file={folder}/callgrind.out", f"--vgdb-prefix={folder}/vgdb"]


def control(folder: pathlib.Path, *words: str) -> None:
    """Returns when callgrind has carried out the command. The timers of a node wake it, so vgdb needs no ptrace."""
    done = subprocess.run(["vgdb", f"--vgdb-prefix={folder}/vgdb", "--max-invoke-ms=0", *words], capture_output=True, text=True, timeout=120)
    if done.returncode:
        raise Failed(f"vgdb: {done.stderr}")


def dump(folder: pathlib.Path, name: str) -> pathlib.Path:
    """Writes the counts since the last `zero`."""
    control(folder, "dump")
    [written] = folder.glob("callgrind.out.*")
    return written.rename(folder / f"{name}.callgrind")


def parse(lines: Iterable[str]) -> Profile:
    profile = Profile()
    events: list[str] = []
    # Only the first mention of a name has its text. Later ones have its number.
    names: dict[tuple[str, str], str] = {}
    current: dict[str, str] = {}
    system_calls: Counter[Instruction] = Counter()
    key = ""
    for line in lines:
        # The line after `calls=` repeats the costs of the callee.
        if line.startswith("0x") and key != "calls":
            address, *costs = line.split()
            instruction = Instruction(current["ob"], int(address, 16), current["fn"])
            for event, cost in zip(events, map(int, costs)):
                if event == "sysCount":
                    system_calls[instruction] += cost
                else:
                    profile.events[event][instruction.function] += cost
                if event == "Ir":
                    profile.executions[instruction] += cost
            continue
        key, _, value = line.rstrip().partition("=")
        if key in ("ob", "cob", "fn", "cfn"):
            number, _, text = value.partition(" ")
            current[key] = names.setdefault((key.removeprefix("c"), number), SUFFIX.sub("", text))
        elif key == "calls":
            profile.calls[current["cfn"]][current["fn"]] += int(value.split()[0])
        elif key.startswith("events:"):
            events = key.split()[1:]
    # In valgrind 3.19, `zero` keeps the counts of system calls. But an instruction makes at most one each time it runs.
    for instruction, count in system_calls.items():
        profile.events["sysCount"][instruction.function] += min(count, profile.executions[instruction])
    return profile
