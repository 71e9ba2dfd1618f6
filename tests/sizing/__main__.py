"""Loads one node with far more data than it has memory, indexes them, backs them up, runs TPC-B, kills the node, and checks it.

    python -m sizing PATH/TO/holdfast --gigabytes 15 --memory-mib 1024

It prints a table with one row for each step, and fails if data are lost or the node has exceeded its memory.
"""

import argparse
import contextlib
import pathlib
import shutil
import sys
import tempfile
import time
from collections.abc import Iterator

from harness import Broken, Node, cluster, eventually, holdfast

from . import bank, meter


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m sizing", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("--gigabytes", type=float, default=15, help="the size of the rows; at most two fifths of the free space in TMPDIR, because a backup needs as much")
    parser.add_argument("--row-bytes", type=int, default=4000)
    parser.add_argument("--memory-mib", type=int, default=1024, help="the node's --process-bytes")
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--seconds", type=int, default=30, help="how long TPC-B runs")
    parser.add_argument("--idle-seconds", type=float, default=30)
    options = parser.parse_args(words)
    if not bank.ROW_HEAD.size <= options.row_bytes <= options.gigabytes * 1e9:
        parser.error(f"--row-bytes must be at least {bank.ROW_HEAD.size}, and --gigabytes must hold a row")
    return options


def run(node: Node, backups: pathlib.Path, options: argparse.Namespace) -> list[meter.Usage]:
    steps = []

    @contextlib.contextmanager
    def step(name: str) -> Iterator[meter.Usage]:
        with meter.measure(node, name) as usage:
            yield usage
        steps.append(usage)
        print(usage.row(), flush=True)

    data_bytes = min(int(options.gigabytes * 1e9), shutil.disk_usage(tempfile.gettempdir()).free * 2 // 5)
    accounts = data_bytes // options.row_bytes
    print(f"{accounts:,} rows of {options.row_bytes:,} bytes, {options.memory_mib} MiB of memory\n\n{meter.HEADER}")
    with step("COPY") as usage:
        bank.load(node, accounts, options.row_bytes)
        metrics = node.metrics()
        usage.notes = stored(node, metrics)
    sizes = ratios(metrics, accounts * options.row_bytes, usage.written_bytes)
    with step("ANALYZE"):
        node.sql("ANALYZE accounts")
    with step("CREATE INDEX"):
        node.sql("CREATE INDEX ON accounts (bid)")
    with step("CREATE UNIQUE INDEX"):
        node.sql("CREATE UNIQUE INDEX ON accounts (md5(aid::text))")
    with step("BACKUP") as usage:
        node.sql("BACKUP INTO 'nodelocal://1/full'")
        usage.notes = f"{sum(path.stat().st_size for path in backups.rglob('*')) / 1e9:.2f} GB"
    shutil.rmtree(backups / "full")
    with step("idle"):
        time.sleep(options.idle_seconds)
    with step("TPC-B") as usage:
        acknowledged = bank.Transfers(node, accounts, options.clients, options.seconds).acknowledged()
        usage.notes = f"{acknowledged / options.seconds:,.0f} transactions a second, {options.clients} clients"
    interrupted = bank.Transfers(node, accounts, options.clients, 3600)
    eventually(lambda: bank.commits(node) > acknowledged + 100, what="more commits", interval=0.2)
    node.kill()
    acknowledged += interrupted.acknowledged(may_fail=True)
    with step("start after `kill -9`"):
        node.start()
    with step("sum of all rows"):
        bank.verify(node, accounts, acknowledged)
    with step("`holdfast debug check`"):
        status, output = holdfast("debug", "check", "--rpc-addr", node.rpc_addr, binary=node.binary, timeout=None)
        if status:
            raise Broken(output)
    with step("idle again") as usage:
        time.sleep(options.idle_seconds)
        usage.notes = stored(node, node.metrics())
    print(f"\n{sizes}")
    return steps


def stored(node: Node, metrics: dict[str, float]) -> str:
    data_bytes = metrics['holdfast_storage_disk_bytes{engine="data"}']
    return f"{data_bytes / 1e9:.2f} GB in {len(meter.table_files(node)):,} files and {metrics['holdfast_range_replicas']:,.0f} ranges"


def ratios(metrics: dict[str, float], loaded_bytes: int, written_bytes: int) -> str:
    data_bytes = metrics['holdfast_storage_disk_bytes{engine="data"}']
    return (f"For each byte of the rows, COPY wrote {written_bytes / loaded_bytes:.1f} bytes and left {data_bytes / loaded_bytes:.2f} on the disk. "
            f"There was then one range for {loaded_bytes / 1e6 / metrics['holdfast_range_replicas']:,.0f} MB of rows.")


def main(words: list[str]) -> None:
    options = parse(words)
    limit = options.memory_mib << 20
    with (tempfile.TemporaryDirectory() as backups,
          cluster(1, binary=options.binary, flags=["--process-bytes", str(limit), "--external-io-dir", backups]) as nodes,
          meter.without_page_cache(nodes[0])):
        steps = run(nodes[0], pathlib.Path(backups), options)
    if exceeded := [usage.step for usage in steps if usage.peak_bytes > limit]:
        raise Broken(f"the node has exceeded its memory in: {', '.join(exceeded)}")


if __name__ == "__main__":
    main(sys.argv[1:])
