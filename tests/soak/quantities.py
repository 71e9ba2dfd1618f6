"""What is plotted, and the rule that each quantity must obey. The names are those of the metrics, without `holdfast_`."""

import bisect
import dataclasses
import itertools
from collections.abc import Sequence

from . import documents, reports, vectors
from .backups import FULL_EVERY_SECONDS
from .journal import NODES, STANDBY, SURVIVOR, Recording, Series
from .records import HISTORY_BYTES

MIB = 1 << 20
# Seconds until removal keeps up with the load. Records and versions stay for ten minutes, and dropped tables for thirty.
SETTLED, DISK_SETTLED = 15 * 60, 35 * 60
# The rows that an average transaction of TPC-C adds, with a share of the bank's history.
TRANSACTION_BYTES = 700
# The tables whose size stays the same. They must not raise the growth that is allowed as a share of the data.
FIXED_BYTES = documents.LIVE_BYTES + reports.LIVE_BYTES + vectors.LIVE_BYTES
# Table files are cut at the size of a memtable, and those of backups at 16 MiB. On average they have more than half of that.
TABLE_FILE_BYTES, BACKUP_FILE_BYTES = 2 * MIB, 8 * MIB
# A sixteenth of this is for changed keys. TPC-C lists 3 kB for each transaction, so a minute at 150 a second fits.
# With less, the backups and a slot that has fallen behind scan all tables again and again.
QUERY_BYTES = 800 * MIB
# A replica truncates its log at this size.
REPLICA_LOG_BYTES = 16 * MIB
# It keeps more while a node is away, and for 30 s after its return (CU4). So the smallest size in this time is judged.
LOG_KEPT_SECONDS = 120
# Of a backup, a changefeed, the subscriber and the standby.
LAG_SECONDS_MAX = 180


@dataclasses.dataclass(frozen=True)
class Level:
    """From `after` seconds on it may rise only by `slack`, or by `share` of itself if that is more."""

    slack: float
    share: float = 0.25
    after: float = SETTLED
    # The lines that are judged, if not all.
    only: Sequence[str] = ()


@dataclasses.dataclass(frozen=True)
class Ceiling:
    """No sample may be greater."""

    most: float


@dataclasses.dataclass(frozen=True)
class Progress:
    """It must still rise in the last third of a run that has passed `after` seconds."""

    after: float = SETTLED


@dataclasses.dataclass(frozen=True)
class Quantity:
    title: str
    lines: dict[str, Series]
    rule: Level | Ceiling | Progress | None = None


def quantities(recording: Recording) -> dict[str, list[Quantity]]:
    """By the sections of the page."""
    series, plan = recording.series, recording.plan
    cluster, done = series["cluster"], series["done"]

    def each(name: str, unit: float = 1) -> dict[str, Series]:
        return {node: [(at, value / unit) for at, value in series[node][name]] for node in NODES}

    def summed(name: str, unit: float = 1) -> dict[str, Series]:
        return {"cluster": total(list(each(name, unit).values()))}

    def counted(name: str) -> dict[str, Series]:
        return {"cluster": total([across_restarts(line) for line in each(name).values()])}

    def memory(name: str) -> dict[str, Series]:
        """In MiB, without the changed keys, which come and go with the leases."""
        return {node: minus(line, series[node]["export_changed_keys_bytes"], 1 / MIB) for node, line in each(name, MIB).items()}

    def heap(node: str) -> Series:
        """In MiB, without the changed keys and the cached columns, which writes remove. Both have ceilings."""
        bounded = total([series[node]["export_changed_keys_bytes"], series[node]["storage_stripes_bytes"]])
        return [(at, value / MIB) for at, value in minus(series[node]["memory_heap_bytes"], bounded, 1)]

    def of_process(slack: float, share: float = 0.1) -> Level:
        return Level(slack, share, only=[SURVIVOR])

    delay = Ceiling(LAG_SECONDS_MAX * plan.patience)
    return {
        "Clients": [
            Quantity("Transactions a second", {name: rate(done[name]) for name in ("TPC-C", "writes", "transfers")}),
            Quantity("Longest gap, s", {name: series["gap"][name] for name in ("TPC-C", "writes")}),
            Quantity("Longest gap of writes at a node, s", {node: series["gap"][f"writes at {node}"] for node in NODES}),
        ],
        "Processes": [
            Quantity("Resident memory, MiB", memory("process_resident_memory_bytes"), of_process(16)),
            Quantity("Peak memory, MiB", each("peak_bytes", MIB), Ceiling(plan.memory_mib)),
            Quantity("Heap without RocksDB, MiB", {node: heap(node) for node in NODES}, of_process(8)),
            Quantity("Heap of the standby, MiB", {STANDBY: heap(STANDBY)}, Level(8, 0.1)),
            Quantity("Cached columns, MiB", each("storage_stripes_bytes", MIB), Ceiling(reports.STRIPES_BYTES / MIB)),
            Quantity("Changed keys, MiB", each("export_changed_keys_bytes", MIB), Ceiling(QUERY_BYTES / 16 / MIB + 1)),
            Quantity("Memory of statements, MiB", each("memory_reserved_bytes", MIB), of_process(4)),
            Quantity("File descriptors without table files", each("other_descriptors"), of_process(20)),
            Quantity("Threads", each("process_threads"), of_process(8)),
            Quantity("Tasks", each("tasks"), of_process(40)),
            Quantity("Sessions", summed("sql_sessions"), Level(5)),
            Quantity("CPU, cores", {node: rate(across_restarts(line)) for node, line in each("process_cpu_seconds_total").items()}
                     | {"Python": rate(cluster["harness_cpu_seconds"])}),
            Quantity("Load average of the machine", {"machine": cluster["load_average"]}),
        ],
        "Disk": [
            Quantity("Data, MiB", each("data_bytes", MIB)),
            Quantity("Data without new rows, MiB",
                     {node: [(at, size - FIXED_BYTES / MIB) for at, size in minus(line, done["TPC-C"], TRANSACTION_BYTES / MIB)]
                      for node, line in each("data_bytes", MIB).items()},
                     Level(8, 0.15, after=DISK_SETTLED)),
            Quantity("Raft log of an average replica, MiB",
                     {node: lowest([(at, size / max(1, value_at(series[node]["range_replicas"], at))) for at, size in line], LOG_KEPT_SECONDS)
                      for node, line in each("raft_log_retained_bytes", MIB).items()}, Ceiling(REPLICA_LOG_BYTES / MIB)),
            Quantity("Log files without the kept entries, MiB",
                     {node: minus(line, series[node]["raft_log_retained_bytes"], 1 / MIB) for node, line in each("log_bytes", MIB).items()}, Level(32)),
            Quantity("Files without table files", each("other_files"), Level(20)),
            Quantity("Table files beyond those of the data",
                     {node: minus(line, series[node]["data_bytes"], 1 / TABLE_FILE_BYTES) for node, line in each("table_files").items()}, Level(20)),
            Quantity("Files of backups beyond those of the data", {"cluster": minus(cluster["backup_files"], cluster["backup_bytes"], 1 / BACKUP_FILE_BYTES)},
                     Level(50, after=SETTLED + FULL_EVERY_SECONDS)),
            Quantity("History, KiB", each("history_disk_bytes", 1024), Ceiling(HISTORY_BYTES / 1024)),
            Quantity("Replicas", each("range_replicas"), Level(5, after=DISK_SETTLED)),
        ],
        "Removal": [
            Quantity("Transaction records", summed("txn_records"), Level(500)),
            Quantity("Transaction records removed", counted("txn_records_collected_total"), Progress()),
            # Commits take longer as the checks of more rows fill the machine, so up to twice as many are under way.
            Quantity("Undecided intents", summed("txn_undecided_intents"), Level(100, share=1)),
            Quantity("Old versions, MiB", summed("gc_garbage_bytes", MIB), Level(4)),
            Quantity("Versions removed", counted("gc_versions_total"), Progress()),
            Quantity("Expired rows removed", counted('row_ttl_rows_total{result="deleted"}'), Progress(after=300)),
        ],
        "Jobs": [
            Quantity("Age of the last backup, s", each("backup_age_seconds"), delay),
            Quantity("Damaged chains of backups", each("backup_damaged_chains"), Ceiling(0)),
            Quantity("Lag of the changefeed, s", each("changefeed_lag_seconds"), delay),
            Quantity("Lag of the subscriber's slot, s",
                     {"cluster": sorted(itertools.chain(*each('replication_slot_lag_seconds{slot="soak"}').values()))}, delay),
            Quantity("Lag of the standby, s", {STANDBY: series[STANDBY]["standby_lag_seconds"]}, delay),
            Quantity("Age of the oldest protection, s", each("jobs_protected_age_seconds"), Ceiling(600 * plan.patience)),
            Quantity("Online migrations", {"cluster": cluster["online_migrations"]}, Progress()),
            # The record of a full backup stays for two weeks.
            Quantity("Records of scheduled jobs without full backups",
                     {"cluster": [(at, count - at // FULL_EVERY_SECONDS) for at, count in cluster["scheduled_jobs"]]}, Level(5)),
        ],
    }


def value_at(series: Series, at: float) -> float:
    """The last value up to this time, or 0."""
    index = bisect.bisect_right(series, at, key=lambda point: point[0])
    return series[index - 1][1] if index else 0


def total(lines: list[Series]) -> Series:
    return [(at, sum(value_at(line, at) for line in lines)) for at, _ in max(lines, key=len)]


def minus(series: Series, other: Series, factor: float) -> Series:
    return [(at, value - factor * value_at(other, at)) for at, value in series]


def lowest(series: Series, seconds: float) -> Series:
    """At each time, the smallest value of the last seconds."""
    return [(end, min(value for at, value in series if end - seconds <= at <= end)) for end, _ in series]


def across_restarts(counter: Series) -> Series:
    """A counter begins at 0 when its node starts. The result goes on counting."""
    values = [0, *(value for _, value in counter)]
    steps = (later - earlier if later >= earlier else later for earlier, later in itertools.pairwise(values))
    return list(zip((at for at, _ in counter), itertools.accumulate(steps)))


def rate(counter: Series) -> Series:
    return [(end, (last - first) / (end - begin)) for (begin, first), (end, last) in itertools.pairwise(counter) if end - begin >= 1]
