"""`--backups`: backups and restores beside pg_dump and pg_restore, and what continuous backup and encryption cost."""

import argparse
import contextlib
import os
import pathlib
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from . import cpu, measure, pgbench
from .servers import Failed, Holdfast, Postgres, Server, temporary, wait_until
from .tables import Table
from .workloads import WORKLOADS

WIDTH = 500
SCHEDULE = "CREATE SCHEDULE s FOR BACKUP INTO 'nodelocal://1/continuous' WITH revision_history RECURRING '@every 10s'"
AGE = "SELECT extract(epoch FROM now() - restorable_until)::float FROM holdfast_schedules WHERE restorable_until IS NOT NULL"
# Each run of the load has one increment.
SECONDS = 10


def timed(server: Server, work: Callable[[], object]) -> float:
    cpu.becomes_quiet(server.pids, measure.AFTER_LOAD)
    begun = time.monotonic()
    work()
    return time.monotonic() - begun


def megabytes(pid: int, field: str) -> int:
    lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(field)) // 1024


def with_peak(server: Holdfast, statement: str, peaks: list[int]) -> None:
    """Runs a statement, and notes by how much the memory of the first node has grown at most."""
    pid = server.pids[0]
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
    before = megabytes(pid, "VmRSS")
    server.sql(statement)
    peaks.append(megabytes(pid, "VmHWM") - before)


def program(*command: str) -> None:
    if (done := subprocess.run(command, capture_output=True, text=True)).returncode:
        raise Failed(f"{command[0]}: {done.stderr}")


def ratio(ours: list[float], theirs: list[float]) -> str:
    ratios = [a / b for a, b in zip(ours, theirs)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f})"


def copies(options: argparse.Namespace, size: int) -> None:
    table = Table("large", size * 1_000_000 // (WIDTH + 12), WIDTH, random_filler=True)
    with contextlib.ExitStack() as stack:
        folder = temporary(stack)
        ours = Holdfast(stack, options.binary, options.nodes, None, False, "--external-io-dir", str(folder))
        theirs = Postgres(stack, options.postgres, options.nodes, None, 1)
        for server in (ours, theirs):
            table.load(server)
            server.finish_load()
        seconds: dict[str, list[float]] = {"BACKUP": [], "pg_dump": [], "RESTORE": [], "pg_restore": []}
        peaks: dict[str, list[int]] = {"BACKUP": [], "RESTORE": []}
        for _ in range(options.pairs):
            dump = str(folder / "dump")
            seconds["BACKUP"].append(timed(ours, partial(with_peak, ours, "BACKUP INTO 'nodelocal://1/full'", peaks["BACKUP"])))
            seconds["pg_dump"].append(timed(theirs, partial(program, "pg_dump", "-Fd", "-j2", "-f", dump, theirs.admin())))
            for server in (ours, theirs):
                server.sql("DROP TABLE large")
            restore = "RESTORE TABLE large FROM LATEST IN 'nodelocal://1/full'"
            seconds["RESTORE"].append(timed(ours, partial(with_peak, ours, restore, peaks["RESTORE"])))
            seconds["pg_restore"].append(timed(theirs, partial(program, "pg_restore", "-j2", "-d", theirs.admin(), dump)))
            for server in (ours, theirs):
                table.check_loaded(server)
            for name in ("dump", "full"):
                shutil.rmtree(folder / name)
        for name, other in (("BACKUP", "pg_dump"), ("RESTORE", "pg_restore")):
            print(f"| {name} of {size} MB | {ratio(seconds[other], seconds[name])} | {statistics.median(seconds[name]):.1f} s, "
                  f"{other} {statistics.median(seconds[other]):.1f} s; memory grew by up to {max(peaks[name])} MiB |", flush=True)


def costs(options: argparse.Namespace) -> None:
    workload = WORKLOADS["tpcb"](options.rows, None)
    with contextlib.ExitStack() as stack:
        folder = temporary(stack)
        (folder / "key").write_bytes(os.urandom(32))
        (folder / "key").chmod(0o600)
        flags = [[], ["--external-io-dir", str(folder / "external")], ["--encryption-key-file", str(folder / "key")]]
        plain, backed_up, encrypted = servers = [Holdfast(stack, options.binary, options.nodes, None, False, *own) for own in flags]
        for server in servers:
            measure.prepare(server, [workload])
        backed_up.sql(SCHEDULE)
        wait_until(lambda: backed_up.sql(AGE), "the first backup is done")

        def load(server: Holdfast, seconds: int = SECONDS) -> float:
            return pgbench.run(server.client(), workload.script, 16, f"--time={seconds}").per_second

        ages = []
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(load, backed_up, 4 * SECONDS)
            while not running.done():
                ages.append(backed_up.sql(AGE)[0][0])
                time.sleep(0.1)
            running.result()
        print(f"| age of the last restorable moment under TPC-B | | at most {max(ages):.1f} s |", flush=True)
        rates: dict[Holdfast, list[float]] = {server: [] for server in servers}
        for _ in range(options.pairs):
            for server in servers:
                # So that its increments fall into its own runs.
                backed_up.sql(f"{'RESUME' if server is backed_up else 'PAUSE'} SCHEDULE s")
                rates[server].append(load(server))
        for name, server in (("continuous backup", backed_up), ("encryption at rest", encrypted)):
            print(f"| TPC-B with {name}, beside itself without | {ratio(rates[server], rates[plain])} | |")


def run(options: argparse.Namespace) -> None:
    print("| case | rate | |\n|---|---|---|")
    for size in options.megabytes:
        copies(options, size)
    costs(options)
