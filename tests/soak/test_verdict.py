"""Each rule can fail, and a healthy run passes. These tests need no node."""

import datetime
import threading

import psycopg
import pytest

from streams.mirror import Mirror, differences

from .expiry import of_tokens
from .journal import EVIDENCE, FILE, NODES, STANDBY, Journal, Plan, Recording, read
from .limits import check_write_rate
from .migrations import check_state
from .quantities import BACKUP_FILE_BYTES, FIXED_BYTES, MIB, TABLE_FILE_BYTES, TRANSACTION_BYTES
from .report import report
from .samples import of_jobs
from .tasks import NotYet, Task, Tasks
from .verdict import judge
from .vectors import recall

PLAN = Plan("holdfast", seed=1)
# The title of each quantity with a rule: its sample, the healthy value of that, and a rise per minute that is too much.
LEVELS = {
    "Resident memory, MiB": ("process_resident_memory_bytes", 200 * MIB, MIB / 2),
    "Peak memory, MiB": ("peak_bytes", 250 * MIB, 4 * MIB),
    "Heap without RocksDB, MiB": ("memory_heap_bytes", 40 * MIB, MIB / 5),
    "Heap of the standby, MiB": ("memory_heap_bytes", 40 * MIB, MIB / 5),
    "Cached columns, MiB": ("storage_stripes_bytes", 4 * MIB, MIB / 10),
    "Changed keys, MiB": ("export_changed_keys_bytes", 20 * MIB, MIB / 2),
    "Memory of statements, MiB": ("memory_reserved_bytes", 0, MIB / 10),
    "File descriptors without table files": ("other_descriptors", 80, 0.5),
    "Threads": ("process_threads", 30, 0.2),
    "Tasks": ("tasks", 200, 1),
    "Sessions": ("sql_sessions", 6, 0.2),
    "Data without new rows, MiB": ("data_bytes", 40 * MIB, MIB / 2),
    "Raft log of an average replica, MiB": ("raft_log_retained_bytes", 5 * MIB, 2 * MIB),
    "Log files without the kept entries, MiB": ("log_bytes", 20 * MIB, MIB),
    "Files without table files": ("other_files", 40, 0.5),
    "Table files beyond those of the data": ("table_files", 40, 0.5),
    "Files of backups beyond those of the data": ("backup_files", 200, 12),
    "History, KiB": ("history_disk_bytes", MIB, MIB / 20),
    "Replicas": ("range_replicas", 10, 0.2),
    "Transaction records": ("txn_records", 1500, 50),
    "Undecided intents": ("txn_undecided_intents", 0, 3),
    "Old versions, MiB": ("gc_garbage_bytes", 3 * MIB, MIB / 5),
    "Age of the last backup, s": ("backup_age_seconds", 10, 3),
    "Damaged chains of backups": ("backup_damaged_chains", 0, 0.02),
    "Lag of the changefeed, s": ("changefeed_lag_seconds", 3, 3),
    "Lag of the subscriber's slot, s": ('replication_slot_lag_seconds{slot="soak"}', 5, 3),
    "Lag of the standby, s": ("standby_lag_seconds", 10, 3),
    "Age of the oldest protection, s": ("jobs_protected_age_seconds", 20, 60),
    "Records of scheduled jobs without full backups": ("scheduled_jobs", 20, 1),
}
COUNTERS = {
    "Transaction records removed": "txn_records_collected_total",
    "Versions removed": "gc_versions_total",
    "Expired rows removed": 'row_ttl_rows_total{result="deleted"}',
    "Online migrations": "online_migrations",
}


def recorded(minutes=90, rising=None, stopping=None, capacity=100):
    """Levels fill for ten minutes and have peaks, the data grows with the transactions, and node 2 restarts."""
    recording = Recording(PLAN)
    recording.events |= {"fault": [(30, "kill")], "end": [(minutes * 60, "")]} | {kind: [(60, "")] for kind in EVIDENCE}
    recording.add(0, "load", {"capacity": capacity, "cores": 1.5, "clients": 16, "offered": 55})
    for minute in range(minutes + 1):
        recording.add(minute * 60, "done", {"TPC-C": minute * 3000})
        for source in [*NODES, STANDBY, "cluster"]:
            factor = min(minute / 10, 1) * (2 if minute % 9 == 0 else 1)
            values = {name: value * factor for name, value, _ in LEVELS.values()}
            if rising and source in ([STANDBY] if "standby" in rising else [NODES[0], "cluster"]):
                name, _, rise = LEVELS[rising]
                values[name] += rise * minute
            values["data_bytes"] += FIXED_BYTES + minute * 3000 * TRANSACTION_BYTES
            values["table_files"] += values["data_bytes"] / TABLE_FILE_BYTES
            values["backup_bytes"] = 4 * values["data_bytes"]
            values["backup_files"] += values["backup_bytes"] / BACKUP_FILE_BYTES
            for title, name in COUNTERS.items():
                count = min(minute, 40) if title == stopping else minute
                values[name] = count % 7 if source == "node 2" else count
            recording.add(minute * 60, source, values)
    return recording


def failed(recording):
    return [finding.partition(":")[0] for finding in judge(recording).findings]


@pytest.fixture
def journal(tmp_path):
    return Journal(tmp_path, PLAN)


def test_a_healthy_run_passes():
    verdict = judge(recorded())
    assert verdict.result == "pass"
    assert verdict.judgements.keys() == LEVELS.keys() | COUNTERS.keys()


@pytest.mark.parametrize("title", LEVELS)
def test_growth_fails(title):
    assert failed(recorded(rising=title)) == [title]


@pytest.mark.parametrize(("mib_a_minute", "result"), [(0.1, "pass"), (0.3, "fail")])
def test_an_hour_tells_a_leak_from_a_cache_of_columns_that_fills_late(mib_a_minute, result):
    recording = recorded(60)
    node = recording.series["node 1"]
    node["storage_stripes_bytes"] = [(at, 8 * MIB * (at > 2000)) for at, _ in node["storage_stripes_bytes"]]
    node["memory_heap_bytes"] = [(at, heap + cached + mib_a_minute * MIB * at / 60)
                                 for (at, heap), (_, cached) in zip(node["memory_heap_bytes"], node["storage_stripes_bytes"])]
    assert judge(recording).result == result


@pytest.mark.parametrize(("minutes", "findings"), [(2, []), (3, ["Raft log of an average replica, MiB"])])
def test_a_log_that_was_kept_for_an_absent_node_must_shrink_again(minutes, findings):
    recording = recorded()
    recording.series["node 1"]["raft_log_retained_bytes"][50:50 + minutes] = [((50 + minute) * 60, 200 * MIB) for minute in range(minutes)]
    assert failed(recording) == findings


@pytest.mark.parametrize("title", COUNTERS)
def test_work_that_stops_fails(title):
    assert failed(recorded(stopping=title)) == [title]


def test_a_run_that_proves_too_little_does_not_pass():
    unfinished, unmeasured = recorded(), recorded()
    del unfinished.events["end"], unmeasured.series["node 1"]["other_descriptors"]
    assert [judge(run).result for run in (unfinished, unmeasured, recorded(40), recorded(45))] == ["unknown"] * 3 + ["pass"]


@pytest.mark.parametrize("kind", EVIDENCE)
def test_a_run_that_lacks_a_fault_or_a_feature_does_not_pass(kind):
    recording = recorded()
    del recording.events[kind]
    assert judge(recording).unproven == [f"{kind[0].upper()}{kind[1:]}: needs to be seen once"]


def test_a_run_below_half_of_the_capacity_does_not_pass():
    assert judge(recorded(capacity=101)).unproven == [
        "Load: needs 50%: capacity 101.0 transactions a second (16 clients, 1.5 cores of the nodes), offered 55, achieved 50.0 or 49.5%"]


def test_only_a_full_disk_explains_53100(journal):
    tasks = Tasks(journal, patience=1)
    assert not tasks.is_of_full_disk("53100")
    tasks.disk_full_until = journal.now() + 1000
    assert tasks.is_of_full_disk("53100") and not tasks.is_of_full_disk("53200")


def test_faults_wait_for_a_long_step_that_is_repeated_until_it_is_overdue(journal):
    tasks, needs = Tasks(journal, patience=1), []

    def step():
        needs.append(tasks.needs_calm())
        if len(needs) == 4:
            journal.began -= 1000
            tasks.sample()
        if len(needs) == 5:
            tasks.stop.set()
        if len(needs) != 2:
            raise NotYet

    tasks.repeat(Task("check", step, pause=0, is_long=True))
    tasks.stop.wait()
    tasks.finish()
    assert needs == [False, True, False, True, False]


@pytest.mark.parametrize(
    "seconds, is_long, fails",
    [([90, 90], True, False), ([90, 90], False, True), ([110, 1], True, True), ([90, 110], True, True), ([90, 60, 60], True, True)],
)
def test_a_long_step_gets_back_the_time_of_its_first_interrupted_attempt(journal, seconds, is_long, fails):
    tasks, left = Tasks(journal, patience=1), list(seconds)

    def step():
        journal.began -= left.pop(0)
        if left:
            raise NotYet
        tasks.stop.set()

    tasks.repeat(Task("check", step, pause=0, within=100, is_long=is_long))
    tasks.stop.wait()
    tasks.finish()
    assert journal.has_findings == fails


def test_a_gap_fails_once_and_before_its_end(journal, tmp_path):
    pulse = Tasks(journal, patience=2).pulse("writes", within=100)
    journal.began -= 150
    pulse.beat()
    assert not journal.has_findings
    journal.began -= 250
    assert pulse.take_gap() >= 250 and journal.has_findings
    pulse.beat()
    assert len(read(tmp_path).events["finding"]) == 1


def test_a_task_goes_on_after_errors(journal, tmp_path):
    tasks, errors = Tasks(journal, patience=1), [AssertionError("<wrong>"), psycopg.errors.SerializationFailure(), psycopg.errors.InternalError_()]

    def step():
        if errors:
            raise errors.pop()
        tasks.stop.set()

    tasks.repeat(Task("check", step, pause=0))
    tasks.stop.wait()
    tasks.finish()
    released = threading.Event()
    tasks.once(Task("hang", released.wait, pause=0, within=0))
    released.set()
    with open(tmp_path / FILE, "a") as file:
        file.write('{"at": 7, "kind": "sam')
    verdict = report(tmp_path)
    assert [text.partition(", ")[2] for text in verdict.findings] == [
        "check: XX000: ", "check: AssertionError: <wrong>", "hang: no result within 0 s at the end"]
    assert verdict.result == "fail" and "&lt;wrong&gt;" in (tmp_path / "report.html").read_text()


@pytest.mark.parametrize("kind, status, age, is_found", [
    ("BACKUP", "running", 10, False), ("BACKUP", "succeeded", 900, False), ("CHANGEFEED", "running", 900, False), ("SCHEMA CHANGE", "canceled", 10, False),
    ("SCHEMA CHANGE", "failed", 10, True), ("SCHEMA CHANGE", "paused", 10, True), ("BACKUP", "paused", 10, True),
    ("SCHEDULED SQL", "running", 900, False), ("SCHEDULED SQL", "failed", 10, True),
    ("BACKUP", "running", 900, True), ("ROW LEVEL TTL", "failed", 10, True), ("CHANGEFEED", "paused", 10, True), ("SCHEMA CHANGE", "reverting", 900, True),
])
def test_jobs(kind, status, age, is_found):
    created = datetime.datetime.fromtimestamp(0, datetime.UTC)
    job = {"job_id": 7, "job_type": kind, "status": status, "created": created, "error": None, "running_status": None}
    assert (7 in of_jobs([job], now=age, seconds_max=300)) == is_found


@pytest.mark.parametrize("kind, is_found", [("SCHEMA CHANGE", False), ("BACKUP", True)])
def test_only_a_migration_may_fail_on_a_full_disk(kind, is_found):
    job = {"job_id": 7, "job_type": kind, "status": "failed", "created": datetime.datetime.now(datetime.UTC), "error": "disk full"}
    assert bool(of_jobs([job], now=0, seconds_max=300)) == is_found


@pytest.mark.parametrize("kind, age, is_found", [("SCHEMA CHANGE", 10, False), ("SCHEMA CHANGE", 900, True), ("BACKUP", 10, True)])
def test_only_a_migration_may_pause_on_a_full_disk(kind, age, is_found):
    created = datetime.datetime.fromtimestamp(0, datetime.UTC)
    job = {"job_id": 7, "job_type": kind, "status": "paused", "created": created, "error": None, "running_status": None}
    assert bool(of_jobs([job], now=age, seconds_max=300, had_full_disk=True)) == is_found


def test_tokens():
    assert of_tokens({1: 90, 2: 95, 3: 110}, {2: 95, 3: 120}, now=100, overdue_max=50) == []
    assert of_tokens({1: 110, 2: 110, 3: 10}, {2: 95, 3: 10}, now=100, overdue_max=50) == [
        "1 tokens are gone before their time: 1", "1 renewals are lost: 2", "1 expired tokens are still there: 3"]


def test_recall():
    exact = [(1, 0), (2, 1), (3, 2), (4, 3)]
    assert recall(exact, exact) == 1 and recall([(1, 0), (2, 1), (4, 3), (5, 4)], exact) == 0.75
    for wrong in (exact[:3], [*exact[1:], (5, 4)], [(1, 0), (3, 2), (2, 1), (4, 3)], [(1, 0), (9, 1), (3, 2), (4, 3)]):
        with pytest.raises(AssertionError):
            recall(wrong, exact)


def test_write_rate():
    check_write_rate(2.5)
    with pytest.raises(AssertionError, match="limited role"):
        check_write_rate(1)


def test_migrations():
    check_state(12, 13, [False, True, True, True])
    with pytest.raises(AssertionError, match="acknowledged"):
        check_state(14, 13, [False, True, True, True])
    with pytest.raises(AssertionError, match="in effect"):
        check_state(13, 13, [True, True, True, True])


@pytest.mark.parametrize("messages, is_right", [("1 2 3 2 4 R 1", True), ("1 3 R", False), ("1 2 R", False), ("1 2 3 R 0", False)])
def test_a_feed_may_repeat_but_not_lose_or_delay(messages, is_right):
    """A number is a version of the row, and R resolves version 3."""
    mirror = Mirror()
    for word in messages.split():
        if word == "R":
            mirror.receive({"resolved": "3"})
        else:
            before = None if word == "1" else {"n": int(word) - 1}
            mirror.receive({"topic": "t", "key": [1], "updated": word, "before": before, "after": {"n": int(word)}})
    assert (mirror.gaps + differences("t", {(1,): {"n": 3}}, mirror.tables["t"]) == []) == is_right


@pytest.mark.parametrize("keys", [[2], [1, 2]])
def test_a_feed_must_send_a_row_under_its_key_and_no_other(keys):
    assert differences("t", {(1,): {"id": 1}}, {(key,): {"id": 1} for key in keys})
