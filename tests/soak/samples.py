"""Reads the figures of the nodes, their directories and the jobs into the journal."""

import contextlib
import http.client
import os
import pathlib
import re
import time
from collections.abc import Iterable
from typing import Any

from harness import Cluster, Node

from .journal import Journal
from .tasks import NotYet, Tasks

JOB_SECONDS_MAX = 300
# A migration is rolled back with its connection, or with 53100. Its client fails the run if no disk was full then.
ROLLBACK_CAUSES = ["the session of the schema change is gone", "disk full", "could not write"]


def metric(node: Node, name: str) -> float:
    """A node that is still starting lacks its counters."""
    try:
        return node.metrics().get(name, 0)
    except (OSError, http.client.HTTPException) as error:
        raise NotYet(error) from None


def sample_node(journal: Journal, source: str, node: Node) -> None:
    """Keeps all metrics but the buckets of histograms, because any of them may explain a finding."""
    try:
        if not node.ready.is_set():
            raise NotYet("it is down")
        values = {name.removeprefix("holdfast_"): value for name, value in node.metrics().items() if "_bucket{" not in name}
        peak = re.search(r"VmHWM:\s*(\d+) kB", pathlib.Path(f"/proc/{node.process.pid}/status").read_text())
        descriptors = count_descriptors(node)
    except (OSError, http.client.HTTPException) as error:
        raise NotYet(error) from None
    if not peak:
        raise NotYet("it has ended")
    # The history has a limit of its own.
    sizes = {path: size for path, size in file_sizes(node.directory).items() if not path.is_relative_to(node.directory / "engine" / "history")}
    log_bytes = sum(size for path, size in sizes.items() if path.is_relative_to(node.directory / "engine" / "log"))
    tables = sum(path.suffix == ".sst" for path in sizes)
    values |= {"peak_bytes": int(peak[1]) << 10, "data_bytes": sum(sizes.values()) - log_bytes, "log_bytes": log_bytes,
               "table_files": tables, "other_files": len(sizes) - tables, "other_descriptors": descriptors}
    journal.sample(source, values)


def count_descriptors(node: Node) -> int:
    """Without those of RocksDB's table files, which grow in number with the data. One that was deleted has another ending, and counts."""
    count = 0
    for link in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += link.readlink().suffix != ".sst"
    return count


def file_sizes(folder: pathlib.Path) -> dict[pathlib.Path, int]:
    sizes = {}
    for parent, _, names in os.walk(folder):
        for path in (pathlib.Path(parent, name) for name in names):
            with contextlib.suppress(FileNotFoundError):
                sizes[path] = path.stat().st_size
    return sizes


class Jobs:
    def __init__(self, tasks: Tasks, cluster: Cluster, external: pathlib.Path) -> None:
        self.tasks, self.journal, self.cluster, self.external = tasks, tasks.journal, cluster, external
        self.reported: set[int] = set()

    def check(self) -> None:
        asked = self.journal.now()
        jobs = self.cluster[0].records("SHOW JOBS")
        had_full_disk = asked <= self.tasks.disk_full_until
        for job_id, finding in of_jobs(jobs, time.time(), JOB_SECONDS_MAX * self.tasks.patience, had_full_disk).items():
            if job_id not in self.reported:
                self.reported.add(job_id)
                self.journal.found(finding)
        sizes = file_sizes(self.external)
        self.journal.sample("cluster", {
            "scheduled_jobs": sum(job["schedule_id"] is not None for job in jobs),
            "online_migrations": sum(job["job_type"] == "SCHEMA CHANGE" and job["status"] == "succeeded" for job in jobs),
            "backup_files": len(sizes),
            "backup_bytes": sum(sizes.values()),
            "harness_cpu_seconds": time.process_time(),
            "load_average": os.getloadavg()[0],
        })


def of_jobs(jobs: Iterable[dict[str, Any]], now: float, seconds_max: float, had_full_disk: bool = False) -> dict[int, str]:
    """A finding for each row of SHOW JOBS that is stuck or has failed, by its id."""
    findings = {}
    for job in jobs:
        kind, status, age = job["job_type"], job["status"], now - job["created"].timestamp()
        if kind == "CHANGEFEED":
            is_fine = status == "running"
        # A launcher does not end while a job is scheduled in seconds.
        elif kind == "SCHEDULED SQL":
            is_fine = status in ("running", "succeeded")
        # A full disk pauses a migration, and its session then ends it.
        elif status in ("running", "reverting") or (had_full_disk and (kind, status) == ("SCHEMA CHANGE", "paused")):
            is_fine = age <= seconds_max
        else:
            is_abandoned = status == "canceled" or any(cause in (job["error"] or "") for cause in ROLLBACK_CAUSES)
            is_fine = status == "succeeded" or (kind == "SCHEMA CHANGE" and is_abandoned)
        if not is_fine:
            findings[job["job_id"]] = f"jobs: {kind} {job['job_id']} is {status} after {age:.0f} s: {job['error'] or job['running_status']}"
    return findings
