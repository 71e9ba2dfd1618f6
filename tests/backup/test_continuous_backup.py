"""Nothing holds up the increments of a schedule, and one for a standby keeps its paths short."""

import bisect
from concurrent.futures import ThreadPoolExecutor

import pytest

from backup.client import now, one, refused, rows, run
from harness import eventually, holdfast
from schema.client import Session, check_indexes

URL = "nodelocal://1/backups"
ROWS = 2000
TABLE = f"CREATE TABLE t (id int PRIMARY KEY, word text); INSERT INTO t SELECT i, md5(i::text) FROM generate_series(1, {ROWS}) i"
# Each row and each index entry is larger.
KEY_BYTES = 32
SECRET = "encryption_passphrase = 'open sesame'"
STANDBY = f"CREATE OR REPLACE SCHEDULE s FOR BACKUP INTO '{URL}' WITH standby, {SECRET} RECURRING '@every 1s'"


def schedule(node):
    return one(node, "SHOW SCHEDULE s")


def caught_up(node):
    moment = now(node)
    eventually(lambda: (schedule(node).moment or 0) >= moment)


def manifests(folder, pattern):
    return list((folder / "backups/manifests").glob(f"*/{pattern}"))


def check_build(node, ddl, full, target=""):
    """Backs up a build that waits for its COMMIT, and then the commit."""
    run(node, TABLE)
    increment = f"BACKUP {target} INTO LATEST IN '{URL}'"
    if full == "before":
        run(node, f"BACKUP {target} INTO '{URL}'")
    with Session(node.url()) as session:
        session.run("BEGIN")
        session.run(ddl)
        run(node, increment if full == "before" else f"BACKUP {target} INTO '{URL}'")
        session.run("COMMIT")
    run(node, "DELETE FROM t WHERE id = 1")
    assert one(node, increment).bytes < ROWS * KEY_BYTES / 4
    restored = one(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'")
    assert (restored.rows, restored.index_entries) == (ROWS - 1, (ROWS - 1) * ("INDEX" in ddl))
    assert rows(node, "u") == rows(node, "t")
    check_indexes(node)


@pytest.mark.parametrize("ddl, full, target", [
    ("CREATE INDEX ON t (word)", "before", ""),
    ("CREATE INDEX ON t (word)", "during", "DATABASE holdfast"),
    ("ALTER TABLE t ALTER id TYPE numeric", "before", "TABLE t"),
    ("ALTER TABLE t ALTER id TYPE numeric", "during", ""),
])
def test_the_increment_with_the_commit_of_a_build_is_small(single, ddl, full, target):
    check_build(single(), ddl, full, target)


@pytest.mark.long
@pytest.mark.debug_build
def test_a_full_backup_without_the_build_is_found(single, monkeypatch):
    monkeypatch.setenv("HOLDFAST_TEST_PLANT", "FullSkipsUnpublished")
    with pytest.raises(AssertionError):
        check_build(single(), "CREATE INDEX ON t (word)", "during")


@pytest.mark.parametrize("ddl, options", [
    ("CREATE INDEX ON t (id, word)", ""),
    ("ALTER TABLE t SET (distribution_column = 'id', shard_count = 3)", "WITH revision_history"),
])
def test_what_a_build_has_deleted_after_an_increment_stays_deleted(single, ddl, options):
    node, increment = single(), f"BACKUP INTO LATEST IN '{URL}' {options}"
    run(node, TABLE)
    run(node, f"BACKUP INTO '{URL}' {options}")
    with Session(node.url()) as session, Session(node.url()) as writer, Session(node.url()) as watcher:
        session.run("BEGIN")
        session.run(ddl)
        assert one(node, increment).bytes > ROWS * KEY_BYTES
        session.run("ROLLBACK")
        run(node, "DELETE FROM t WHERE id <= 10")
        writer.run("BEGIN; DELETE FROM t WHERE id <= 20; UPDATE t SET word = 'new' WHERE id = 21")
        building = session.start(ddl)
        watcher.sees_waiting(session, writer, building)
        assert one(node, increment).bytes > ROWS * KEY_BYTES
        writer.run("COMMIT")
        building.result()
    moment = now(node)
    run(node, "DELETE FROM t WHERE id <= 30")
    assert one(node, increment).bytes < ROWS * KEY_BYTES / 4
    at = moment if options else None
    restored = one(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}' {f'AS OF SYSTEM TIME {at}' if at else ''}")
    assert (restored.rows, restored.index_entries) == ((ROWS - 20, 0) if at else (ROWS - 30, ROWS - 30))
    assert rows(node, "u") == rows(node, "t", at)
    check_indexes(node)


def test_the_increment_with_the_commit_of_a_load_is_small(single, monkeypatch):
    monkeypatch.setenv("HOLDFAST_TEST_THRESHOLDS", "load.private_bytes=20000")
    monkeypatch.setenv("HOLDFAST_TEST_DISPOSABLE_NODE", "1")
    node, (create, insert) = single(), TABLE.split(";")
    run(node, f"{create}; CREATE INDEX ON t (word)")
    run(node, f"BACKUP TABLE t INTO '{URL}'")
    first = int(now(node)) + 1
    run(node, insert)
    assert node.metrics()['holdfast_sql_private_loads_total{outcome="published"}'] == 1
    moments = range(first, int(now(node)))

    def is_loaded(at):
        return bool(run(node, f"SELECT 1 FROM t AS OF SYSTEM TIME {at} LIMIT 1"))

    before_commit = moments[bisect.bisect_left(moments, True, key=is_loaded) - 1]
    run(node, f"BACKUP TABLE t INTO LATEST IN '{URL}' AS OF SYSTEM TIME {before_commit}")
    assert one(node, f"RESTORE TABLE t AS empty FROM LATEST IN '{URL}'").rows == 0
    run(node, "DELETE FROM t WHERE id = 1")
    assert one(node, f"BACKUP TABLE t INTO LATEST IN '{URL}'").bytes < ROWS * KEY_BYTES / 4
    restored = one(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'")
    assert (restored.rows, restored.index_entries) == (ROWS - 1, ROWS - 1)
    assert rows(node, "u") == rows(node, "t")


def test_a_backup_of_one_table_lacks_the_builds_of_others(single):
    node = single()
    run(node, f"{TABLE}; CREATE TABLE small ()")
    with Session(node.url()) as session:
        session.run("BEGIN")
        session.run("CREATE INDEX ON t (word)")
        assert one(node, f"BACKUP TABLE small INTO '{URL}'").bytes < ROWS


def test_the_increment_with_the_publication_of_a_restore_is_small(single):
    node = single()
    run(node, TABLE)
    run(node, f"BACKUP INTO '{URL}'")
    with node.connect(autocommit=False) as holder:
        # The restore waits for this name.
        holder.execute("CREATE TABLE u ()")
        job = one(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}' WITH detached").job_id
        eventually(lambda: one(node, f"SHOW JOB {job}").fraction_completed > 0.9)
        run(node, f"BACKUP INTO LATEST IN '{URL}'")
        holder.rollback()
    assert one(node, f"SHOW JOB WHEN COMPLETE {job}").status == "succeeded"
    assert one(node, f"BACKUP INTO LATEST IN '{URL}'").bytes < ROWS * KEY_BYTES / 4
    run(node, f"RESTORE TABLE u AS v FROM LATEST IN '{URL}'")
    assert rows(node, "v") == rows(node, "t")


@pytest.mark.long
def test_a_schedule_for_a_standby_does_not_wait_for_its_full_backup(single, folder):
    node = single()
    run(node, "CREATE TABLE t AS SELECT i AS id, repeat(md5(i::text), 10) AS word FROM generate_series(1, 5000) i")
    # The increments are too small to be slowed down.
    run(node, "SET CLUSTER SETTING backup.max_rate = '32kB'")
    run(node, STANDBY)
    eventually(lambda: len(manifests(folder, "*.inc")) >= 4)
    assert not manifests(folder, "*.full") and schedule(node).moment is None
    refused(node, "58P01", "before the first full backup", f"RESTORE TABLE t AS u FROM LATEST IN '{URL}' WITH {SECRET}")
    run(node, "DELETE FROM t WHERE id <= 10")
    run(node, "RESET CLUSTER SETTING backup.max_rate")
    caught_up(node)
    assert schedule(node).state is None
    assert one(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}' WITH {SECRET}").rows == 4990


@pytest.mark.long
def test_coarse_increments_replace_the_small_ones(single, folder, monkeypatch):
    monkeypatch.setenv("HOLDFAST_TEST_THRESHOLDS", "backup.coarse_increment_time=3000,backup.small_increment_age=0")
    monkeypatch.setenv("HOLDFAST_TEST_DISPOSABLE_NODE", "1")
    node, seen = single(), set()
    run(node, "CREATE TABLE t (id serial PRIMARY KEY)")
    run(node, STANDBY)

    def has_deleted_some():
        run(node, "INSERT INTO t DEFAULT VALUES; DELETE FROM t WHERE id % 3 = 0")
        present = set(manifests(folder, "*.inc"))
        seen.update(present)
        return len(seen - present) >= 4

    eventually(has_deleted_some, interval=0.1)
    caught_up(node)
    run(node, "PAUSE SCHEDULE s")
    eventually(lambda: schedule(node).jobsrunning == 0)
    run(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}' WITH {SECRET}")
    assert rows(node, "u") == rows(node, "t")
    status, said = holdfast("backup", "verify", folder / "backups", "--encryption-passphrase", "open sesame")
    assert status == 0, said


@pytest.mark.long
def test_mistakes_in_a_schedule_for_a_standby_are_refused(single):
    node = single()
    refused(node, "22023", "whole cluster", STANDBY.replace("BACKUP", "BACKUP DATABASE holdfast"))
    refused(node, "22023", "passphrase", STANDBY.replace(f", {SECRET}", ""))
    refused(node, "22023", "increments", f"{STANDBY} FULL BACKUP ALWAYS")
    refused(node, "42601", "not recognized", f"BACKUP INTO '{URL}' WITH standby")
    run(node, STANDBY)
    run(node, STANDBY.replace("1s", "2s"))
    refused(node, "42710", "already has", STANDBY.replace("SCHEDULE s", "SCHEDULE other"))
    refused(node, "55000", "keeps", STANDBY.replace("standby, ", ""))
    refused(node, "55000", "keeps", STANDBY.replace("sesame", "barley"))


def test_only_one_of_two_concurrent_schedules_is_for_a_standby(single):
    # Both passed the check before they derived their keys, and both were created.
    node = single()
    with ThreadPoolExecutor() as pool:
        creations = [pool.submit(run, node, STANDBY.replace("SCHEDULE s", f"SCHEDULE {name}")) for name in "ab"]
    assert [it.exception().sqlstate for it in creations if it.exception()] == ["42710"]
    assert len(run(node, "SHOW SCHEDULES")) == 1
