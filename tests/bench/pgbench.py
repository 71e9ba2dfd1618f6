"""One run of pgbench."""

import dataclasses
import os
import re
import subprocess

from .servers import Failed


@dataclasses.dataclass(frozen=True)
class Result:
    transactions: int
    # Without the time to connect.
    per_second: float
    # Transactions that the client had to repeat after a conflict.
    retried: int = 0


def run(conninfo: str, script: str, clients: int, limit: str) -> Result:
    """`limit` is `--time=…` or `--transactions=…`."""
    threads = min(clients, max(1, len(os.sched_getaffinity(0)) // 2))
    command = ["pgbench", "--no-vacuum", "--protocol=prepared", "--max-tries=10", f"--client={clients}", f"--jobs={threads}", limit]
    done = subprocess.run([*command, "--file=-", conninfo], input=script, capture_output=True, text=True)
    if done.returncode:
        raise Failed(f"pgbench: {done.stderr[-1000:]}")
    return parse(done.stdout)


def parse(report: str) -> Result:
    def number(label: str) -> str:
        if not (found := re.search(rf"^{label} ([\d.]+)", report, re.MULTILINE)):
            raise Failed(f"pgbench does not report `{label}`: {report}")
        return found[1]

    if failed := int(number("number of failed transactions:")):
        raise Failed(f"{failed} transactions failed")
    if not (transactions := int(number("number of transactions actually processed:"))):
        raise Failed("no transaction ended in time: raise --seconds")
    return Result(transactions, float(number("tps =")), int(number("number of transactions retried:")))
