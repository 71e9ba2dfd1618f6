"""One run of pgbench."""

import dataclasses
import os
import pathlib
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from .servers import Failed


@dataclasses.dataclass(frozen=True)
class Result:
    transactions: int
    # Without the time to connect.
    per_second: float
    # Transactions that the client had to repeat after a conflict.
    retried: int = 0
    # Only of a run with a log.
    p99_ms: float | None = None


def run(conninfo: str, script: str, clients: int, limit: str, processes: int = 1, warms_up: bool = False, protocol: str = "prepared",
        log: pathlib.Path | None = None) -> Result:
    """`limit` is `--time=…` or `--transactions=…`. So many `processes` run at once. If it `warms_up`, the rate omits the first second.

    `log` is an empty directory for the time of each transaction.
    """
    threads = min(clients, max(1, len(os.sched_getaffinity(0)) // 2 // processes))
    command = ["pgbench", "--no-vacuum", f"--protocol={protocol}", "--max-tries=10", f"--client={clients}", f"--jobs={threads}", limit]
    command += ["--log", f"--log-prefix={log}/times"] if log else []
    done = subprocess.run([*command, *(["--progress=1"] if warms_up else []), "--file=-", conninfo], input=script, capture_output=True, text=True)
    if done.returncode:
        raise Failed(f"pgbench: {done.stderr[-1000:]}")
    result = after_first_second(parse(done.stdout), done.stderr) if warms_up else parse(done.stdout)
    if not log:
        return result
    microseconds = sorted(int(line.split()[2]) for file in log.iterdir() for line in file.read_text().splitlines())
    return dataclasses.replace(result, p99_ms=microseconds[len(microseconds) * 99 // 100] / 1000)


def spread(gateways: list[str], script: str, clients: int, seconds: int) -> Result:
    """Divides the clients evenly between the gateways. Fewer clients than gateways visit each for a part of the time.

    The new sessions have one more second, which the rate omits.
    """
    count = len(gateways)
    if clients < count:
        results = [run(gateway, script, clients, f"--time={-(-seconds // count)}") for gateway in gateways]
        rate = sum(one.per_second for one in results) / count
    else:
        with ThreadPoolExecutor(count) as pool:
            results = list(pool.map(lambda at: run(gateways[at], script, len(range(at, clients, count)), f"--time={seconds + 1}", count, True),
                                    range(count)))
        rate = sum(one.per_second for one in results)
    return Result(sum(one.transactions for one in results), rate, sum(one.retried for one in results))


def after_first_second(whole: Result, progress: str) -> Result:
    first, seconds = re.search(r"^progress: [\d.]+ s, ([\d.]+) tps", progress, re.MULTILINE), whole.transactions / whole.per_second
    if not first or seconds <= 1 or float(first[1]) >= whole.transactions:
        raise Failed("no transaction ended after the first second: raise --seconds")
    return dataclasses.replace(whole, per_second=(whole.transactions - float(first[1])) / (seconds - 1))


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
