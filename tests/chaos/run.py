"""One run: a cluster, its load, faults one after the other, and what is to be said of it."""

import contextlib
import dataclasses
import json
import pathlib
import random
import threading
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

import psycopg

from harness import Broken, Cluster, Node

from . import anomalies, elle, fates, verdict
from .faults import FAULTS, Fault
from .lists import Lists
from .load import Attempt, Load
from .nodes import connect, mend, usage_of, wait_until_whole
from .outages import OUTAGES, Outage
from .pages import Pages
from .payments import Payments
from .volume import Volume

# Seconds of processor time per second that an idle cluster's node may take.
IDLE = 0.5
KINDS: dict[str, type[Fault]] = {**FAULTS, **OUTAGES}


class Usage(threading.Thread):
    """Notes what the processes take."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(daemon=True)
        self.cluster, self.stop = cluster, threading.Event()
        # When, which node, and what `usage_of` says.
        self.samples: list[tuple[float, int, float, int, int, int]] = []

    def run(self) -> None:
        while not self.stop.wait(1):
            self.samples += [(time.monotonic(), node.number, *usage) for node in self.cluster.nodes if (usage := usage_of(node))]


def run(
    folder: str | pathlib.Path, binary: str, seed: int, seconds: float, names: list[str], patience: float = 1.0, every: float = 10,
    nodes: int = 3, clients: int = 16, say: Callable[[str], object] = print, secure: bool = False, with_lists: bool = False,
    all_wait: bool = False,
) -> str:
    """Runs so long, and leaves everything in `folder`. `patience` multiplies the gaps that are wanted, `every` is
    the time from one fault to the next. The verdict."""
    folder = pathlib.Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    chance, began = random.Random(seed), time.monotonic()
    findings, struck, report = [], [], []

    def tell(line: str) -> None:
        report.append(line)
        say(line)

    tell(f"seed {seed}, faults {','.join(names)}, in {folder}")
    cluster = Cluster(nodes, folder=folder, binary=binary, secure=secure, partitions=True, disks=True, startup_seconds=60, start=False)
    load, usage = Load(cluster, seed, clients), Usage(cluster)
    lists = Lists(load, seed, began, all_wait) if with_lists else None
    payments, pages = Payments(load, seed), Pages(load, seed)
    outages = [OUTAGES[name] for name in names if name in OUTAGES]
    volumes: dict[Node, Volume] = {}
    mounts = contextlib.ExitStack()
    try:
        if any(outage.needs_volumes for outage in outages):
            for node in cluster:
                volumes[node] = mounts.enter_context(contextlib.closing(Volume(folder / f"volume{node.number}")))
                (volumes[node].directory / "data").mkdir()
                node.directory.symlink_to(volumes[node].directory / "data")
        cluster.start()
        payments.create()
        pages.create()
        for statement in fates.TABLES if outages else []:
            cluster[0].sql(statement)
        if lists:
            lists.create()
        load.begin()
        usage.start()
        # Clients get going, and no fault is the measure for the others.
        time.sleep(every / 2)
        begun = time.monotonic()
        order: list[str] = []
        while time.monotonic() - begun < seconds:
            order = order or chance.sample(names, len(names))
            fault = KINDS[order.pop()](cluster, chance)
            if isinstance(fault, Outage):
                fault.patience, fault.volumes = patience, volumes
            struck.append(fault)
            try:
                fault.strike()
            finally:
                fault.end = time.monotonic()
            while time.monotonic() < fault.begin + every or time.monotonic() < fault.end + 3:
                load.watch()
                time.sleep(0.05)
        # Under some outages nothing is acknowledged, and a verdict needs transactions.
        until = time.monotonic() + (fates.BACK_WITHIN * patience if outages else 0)
        while load.acknowledged < verdict.ENOUGH and time.monotonic() < until:
            load.watch()
            time.sleep(0.05)
        done = time.monotonic()
        mend(cluster)
        took, missing = wait_until_whole(cluster)
        findings += [f"not whole {took:.0f} s after the last fault: {what}" for what in missing]
        load.end()
        findings += payments.finish() + pages.finish()
        findings += look(cluster, load)
        findings += lists.read_all() if lists else []
        findings += idle(cluster)
    except Broken as broken:
        done = time.monotonic()
        findings.append(str(broken))
        load.end()
    finally:
        load.stop.set()
        usage.stop.set()
        with mounts:
            # A process cannot end while it waits for a frozen file system.
            for volume in volumes.values():
                volume.thaw()
            cluster.kill()
            findings += cluster.take_bugs()
            cluster.close()
    findings += load.hangs + load.broken
    if lists:
        elle.write(folder / "history.edn", lists.history)
        findings += anomalies.find(lists.history)
    gaps, rows = table(load, struck, began, done, patience)
    findings += gaps + verdict.of_durations([a for a in load.attempts if not is_excused(a, struck)], patience)
    good = sum(a.outcome == "acknowledged" for a in load.attempts)
    passed, readable = cluster.network.seen()
    if secure and readable:
        findings.append("rows have passed between the nodes in clear text")
    if not secure and nodes > 1 and good and not readable:
        findings.append("the proxy sees no rows even without TLS, so it cannot tell whether they are encrypted")
    has_read = any(not read.code for read in load.reads) and payments.proves_enough() and (not lists or lists.proves_enough())
    result = verdict.verdict(findings, good, has_read and pages.proves_enough())
    for row in rows:
        tell(row)
    tell(f"{good} transactions acknowledged, {Counter(a.outcome for a in load.attempts)['unknown']} unknown, "
         f"{len(load.reads)} snapshots read")
    if payments.is_active:
        tell(payments.summary())
    tell(pages.summary())
    if lists:
        tell(f"on lists: {lists.count('ok')} transactions acknowledged, {lists.count('fail')} refused, {lists.count('info')} unknown")
    tell(f"{passed / 1e6:.1f} MB between the nodes, rows readable {readable} times")
    for node in cluster.nodes:
        mine = [sample for sample in usage.samples if sample[1] == node.number]
        if mine:
            tell(f"node {node.number}: {max(s[3] for s in mine)} MiB, {max(s[4] for s in mine)} threads, "
                 f"{max(s[5] for s in mine)} files at most")
    for finding in findings:
        tell(f"WRONG: {finding}")
    tell(f"verdict: {result}")
    keep(folder, report, load, struck, usage, began)
    return result


def is_excused(attempt: Attempt, struck: list[Fault]) -> bool:
    """Whether a transaction was at the victim of an outage, which may keep it waiting for as long as that lasts."""
    return any(isinstance(fault, Outage) and fault.fate in (fates.Fate.OUT, fates.Fate.HALTS) and attempt.node in fault.struck
               and attempt.begin < fault.end and attempt.end > fault.begin for fault in struck)


def look(cluster: Cluster, load: Load) -> list[str]:
    """The end: every node shows the same, and it is what the clients' transactions make."""
    seen = []
    for node in cluster.nodes:
        try:
            with connect(node) as c:
                tables = [c.execute(f"SELECT id, balance FROM {table}").fetchall() for table in ("accounts", "tellers", "branches")]
                history = c.execute("SELECT client, n, account, teller, branch, delta, turn, balance FROM history").fetchall()
        except psycopg.Error as e:
            return [f"node {node.number} cannot be read at the end: {e}"]
        seen.append([{(row[0], row[1]): row[2:] for row in history}, *map(dict, tables)])
    found = [f"nodes 1 and {node.number} differ at the end" for node, rows in zip(cluster.nodes, seen) if rows != seen[0]]
    return (found + verdict.of_outcomes(load.attempts, seen[0][0]) + verdict.of_balances(*seen[0])
            + verdict.of_order(load.attempts) + verdict.of_reads(load.reads))


def idle(cluster: Cluster) -> list[str]:
    """Whoever has nothing to do does next to nothing."""
    before = [usage_of(node) for node in cluster.nodes]
    time.sleep(2)
    found = []
    for node, was in zip(cluster.nodes, before):
        now = usage_of(node)
        if was and now and (now[0] - was[0]) / 2 > IDLE:
            found.append(f"node {node.number} is idle and takes {(now[0] - was[0]) / 2:.1f} processors")
    return found


def table(load: Load, struck: list[Fault], began: float, done: float, patience: float) -> tuple[list[str], list[str]]:
    """A line for each fault: gaps, and errors that clients saw, at the nodes that were struck and elsewhere."""
    findings = []
    everyone = {node.number for node in load.cluster.nodes}
    rows = [f"{'at':>5}  {'gap':>6}  {'wanted':>6}  {'one node':>8}  {'per s':>5}  fault; errors at other nodes | at its own"]
    ends = [(a.end, a.node) for a in load.attempts if a.outcome == "acknowledged"]
    first = struck[0].begin if struck else done
    start = min((end for end, _ in ends), default=began)
    spans: list[tuple[float, float, float, Fault | None]] = [(start, start, first, None)]
    spans += [(f.begin, f.since, n, f) for f, n in zip(struck, [f.begin for f in struck[1:]] + [done])]
    for begin, since, end, fault in spans:
        hit: set[int] = fault.struck if fault else set()
        gap = verdict.longest_gap([at for at, _ in ends], since, end)
        others = [verdict.longest_gap([at for at, node in ends if node == number], since, end) for number in everyone - hit]
        rate = sum(begin < at <= end for at, _ in ends) / max(end - begin, 0.001)
        here, there = errors(load, begin, end, hit)
        what = fault.what if fault else "none"
        wanted = fault.gap_wanted if fault else 1.0
        rows.append(f"{begin - began:5.0f}  {gap:6.2f}  {wanted:6.1f}  {max(others, default=0):8.2f}  {rate:5.0f}  "
                    f"{what}; {there} | {here}")
        if gap > wanted * patience:
            findings.append(f"{gap:.1f} s without an acknowledgement after: {what}")
    return findings, rows


def errors(load: Load, begin: float, end: float, hit: set[int]) -> list[str]:
    """What clients were told in this time: at the nodes that were struck, and at the others."""
    told: list[Counter[str]] = [Counter(), Counter()]
    for a in load.attempts:
        if a.code and begin < a.end <= end:
            told[a.node not in hit][f"{a.code} at {a.phase}"] += 1
    for read in load.reads:
        if read.code and begin < read.end <= end:
            told[read.node not in hit][f"{read.code} at a read"] += 1
    return [", ".join(f"{count}× {what}" for what, count in counter.most_common()) or "none" for counter in told]


def keep(folder: pathlib.Path, report: list[str], load: Load, struck: list[Fault], usage: Usage, began: float) -> None:
    """What a later look needs: times are seconds since the start of the run."""
    (folder / "report.txt").write_text("\n".join(report) + "\n")

    def write(name: str, items: list[dict[str, Any]]) -> None:
        with open(folder / name, "w") as file:
            for item in items:
                for key in ("begin", "end"):
                    item[key] = round(item[key] - began, 4)
                file.write(json.dumps(item) + "\n")

    write("history.jsonl", [dataclasses.asdict(a) for a in load.attempts])
    write("reads.jsonl", [dataclasses.asdict(read) for read in load.reads])
    write("faults.jsonl", [{"begin": f.begin, "end": f.end, "what": f.what} for f in struck])
    with open(folder / "usage.csv", "w") as file:
        file.write("at,node,processor_seconds,mib,threads,files\n")
        for at, *rest in usage.samples:
            file.write(",".join(map(str, [round(at - began, 1), *rest])) + "\n")
