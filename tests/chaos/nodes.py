"""What a run asks of its nodes: a session, the end of all faults, whether they are whole, and what they consume."""

import os
import pathlib
import signal
import time
from typing import Any

import psycopg

from harness import Cluster, Node

PAGE = os.sysconf("SC_PAGE_SIZE")
# A client soon gives up on a node that a fault has struck.
CONNECT_SECONDS = 3


def connect(node: Node, autocommit: bool = False, **options: Any) -> psycopg.Connection[Any]:
    return node.connect(autocommit, connect_timeout=CONNECT_SECONDS, **options)


def mend(cluster: Cluster) -> None:
    """Ends all faults."""
    cluster.network.heal()
    for node in cluster:
        node.disk.heal()
        if node.runs():
            node.signal(signal.SIGCONT)
    cluster.start()


def wait_until_whole(cluster: Cluster, seconds: float = 60) -> tuple[float, list[str]]:
    """Waits for a replica of each range at each node, and nodes that see each other; how long that took, or what is missing."""
    begun = time.monotonic()
    while True:
        missing = [what for node in cluster for what in missing_at(node, len(cluster))]
        took = time.monotonic() - begun
        if not missing or took > seconds:
            return took, missing
        time.sleep(0.2)


def missing_at(node: Node, count: int) -> list[str]:
    everywhere = "{%s}" % ",".join(str(number) for number in range(1, count + 1))
    try:
        ranges = node.records("SHOW RANGES", connect_timeout=CONNECT_SECONDS)
    except psycopg.Error:
        ranges = []
    missing = [] if ranges else [f"node {node.number} does not list the ranges"]
    bad = [row for row in ranges if row["replicas"] != everywhere or row["mode"] != "target" or not row["leaseholder"]]
    missing += [f"node {node.number} sees {row}" for row in bad[:3]]
    _, listed = node.admin("ls")
    if listed.count(" live ") != count:
        missing.append(f"node {node.number} sees {listed}")
    return missing


def usage_of(node: Node) -> tuple[float, int, int, int] | None:
    """Seconds of processor time so far, MiB of memory, threads, and open files."""
    try:
        stat = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
        files = len(os.listdir(f"/proc/{node.process.pid}/fd"))
    except OSError:
        return None
    return (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK"), int(stat[21]) * PAGE >> 20, int(stat[17]), files
