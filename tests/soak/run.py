"""One run: the cluster, a fault after the other, and the end."""

import contextlib
import pathlib
import secrets
import shutil
import subprocess
import time
import traceback

from chaos.nodes import mend, wait_until_whole
from harness import Certs, Cluster, holdfast, own_host
from streams.sinks import Webhook, serving

from .activities import Activities
from .faults import Faults
from .journal import Journal, Plan, read
from .quantities import QUERY_BYTES
from .records import HISTORY_BYTES
from .reports import CACHE_BYTES
from .verdict import judge

FLAGS = [
    "--gc-ttl=10min",
    # Large buffers would take hours to fill, and hide a leak meanwhile.
    f"--cache-bytes={CACHE_BYTES}",
    f"--memtable-bytes={4 << 20}",
    f"--memory-bytes={QUERY_BYTES}",
    f"--history-bytes={HISTORY_BYTES}",
]


def run(folder: pathlib.Path, plan: Plan) -> None:
    """Leaves the journal and the logs in `folder`, and after a failure also the data."""
    journal = Journal(folder, plan)
    journal.event("note", f"seed {plan.seed}, in {folder}")
    external = folder / "external"
    with contextlib.ExitStack() as stack:
        webhook = stack.enter_context(serving(Webhook()))
        cluster = stack.enter_context(new_cluster(folder, plan, [f"--external-io-dir={external}", f"--allowed-destinations=127.0.0.1:{webhook.port}"]))
        standby = stack.enter_context(new_standby(folder / "standby", plan, external))
        try:
            cluster.start()
            standby.start()
            cluster.await_replicas(120 * plan.patience)
            activities = Activities(stack, plan, journal, cluster, standby[0], webhook, external)
            strike(cluster, plan, journal, activities)
            activities.finish()
            revive(cluster, journal)
            journal.event("end", "the last checks are done")
        except KeyboardInterrupt:
            journal.event("note", "interrupted")
        except Exception:  # noqa: BLE001 - the run still gets its bundle and its page
            journal.found(f"the run cannot go on: {traceback.format_exc()}")
        journal.found(*cluster.take_bugs(), *standby.take_bugs())
        if has_failed := judge(read(folder)).result == "fail":
            take_bundle(cluster, journal, "bundle-end.tar.gz")
        journal.close()
    if not has_failed:
        for data in [external, *(node.directory for node in [*cluster, *standby])]:
            shutil.rmtree(data, ignore_errors=True)


def new_cluster(folder: pathlib.Path, plan: Plan, flags: list[str]) -> Cluster:
    certs = Certs(folder / "certs", plan.binary)
    certs.create("node", own_host(), "--overwrite")
    key = folder / "store.key"
    key.touch(0o600)
    key.write_text(secrets.token_hex(32))
    flags = [*FLAGS, *flags, f"--encryption-key-file={key}", "--data-key-lifetime=20min", f"--process-bytes={plan.memory_mib << 20}"]
    return Cluster(3, folder=folder, binary=plan.binary, flags=flags, certs=certs, partitions=True, disks=True, fixed_ports=True,
                   localities=[f"zone={name}" for name in "abc"], start=False)


def new_standby(folder: pathlib.Path, plan: Plan, external: pathlib.Path) -> Cluster:
    folder.mkdir()
    return Cluster(1, folder=folder, binary=plan.binary, flags=[*FLAGS, f"--external-io-dir={external}"], start=False)


def strike(cluster: Cluster, plan: Plan, journal: Journal, activities: Activities) -> None:
    """Makes faults until the time is over. The cluster must be whole again before each."""
    faults = Faults(cluster, plan, activities.tasks, activities.records)
    due, end, has_bundle = plan.every / 2, plan.minutes * 60, False
    while True:
        while journal.now() < min(due, end):
            time.sleep(0.5)
            revive(cluster, journal)
            if journal.has_findings and not has_bundle:
                has_bundle = True
                take_bundle(cluster, journal, "bundle-first.tar.gz")
        took, missing = wait_until_whole(cluster, 60 * plan.patience)
        journal.found(*(f"nodes: not whole after {took:.0f} s: {what}" for what in missing[:1]), *cluster.take_bugs())
        if journal.now() >= end:
            return
        if not missing and not activities.tasks.needs_calm():
            faults.strike()
        # The migrations begin at these times too.
        while due < journal.now() + plan.every / 4:
            due += plan.every


def revive(cluster: Cluster, journal: Journal) -> None:
    for node in cluster:
        if not node.runs():
            journal.found(f"nodes: node {node.number} has ended by itself with status {node.process.returncode}: {node.log_tail()}")
            mend(cluster)


def take_bundle(cluster: Cluster, journal: Journal, name: str) -> None:
    assert cluster.certs
    printed = "no node answers"
    for node in cluster:
        with contextlib.suppress(subprocess.TimeoutExpired):
            status, printed = holdfast("debug", "bundle", cluster.folder / name, "--rpc-addr", node.rpc_addr, *cluster.certs.flags, binary=cluster.binary)
            if status == 0:
                journal.event("note", f"{name} has the state of the cluster")
                return
    journal.event("note", f"cannot write {name}: {printed.strip()}")
