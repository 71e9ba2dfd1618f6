"""Continuous backup on one node."""

import shutil

import pytest

from backup.client import now, one, rows, run
from harness import eventually, holdfast, psql

URL = "nodelocal://1/backups"


def schedule(node):
    return one(node, "SHOW SCHEDULE s")


def caught_up(node):
    """Waits until the present can be restored."""
    moment = now(node)
    eventually(lambda: (schedule(node).moment or 0) >= moment)


def test_retention_deletes_old_backups_after_they_were_checked(single, folder):
    node = single()
    run(node, "CREATE TABLE t (id serial PRIMARY KEY)")
    run(node, f"""CREATE SCHEDULE s FOR BACKUP INTO '{URL}' WITH revision_history RECURRING '@every 1s'
        FULL BACKUP '@every 2s' WITH SCHEDULE OPTIONS retention = '3 seconds'""")
    caught_up(node)
    first = run(node, f"SHOW BACKUPS IN '{URL}'")[0].path

    def has_expired():
        run(node, "INSERT INTO t DEFAULT VALUES")
        return run(node, f"SHOW BACKUPS IN '{URL}'")[0].path != first

    eventually(has_expired)
    # It waits for the increment with this moment.
    moment = now(node)
    run(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}' AS OF SYSTEM TIME {moment}")
    assert rows(node, "u") == rows(node, "t")
    run(node, "PAUSE SCHEDULE s")
    eventually(lambda: schedule(node).jobsrunning == 0)
    assert schedule(node).state is None and not (folder / "backups/data" / first).exists()
    status, said = holdfast("backup", "verify", folder / "backups")
    assert status == 0 and "(0 compared" not in said and "in no backup" not in said, said
    eventually(lambda: node.metrics()["holdfast_backup_overdue_seconds"] > 1)
    assert node.metrics()["holdfast_backup_age_seconds"] > 1


@pytest.mark.long
def test_a_schedule_mends_a_damaged_or_lost_chain(single, folder):
    node = single()
    run(node, "CREATE TABLE t AS SELECT generate_series(1, 100) AS id")
    create = f"CREATE OR REPLACE SCHEDULE s FOR BACKUP INTO '{URL}' RECURRING '@every 1s' FULL BACKUP "
    run(node, create + "'@yearly'")
    caught_up(node)
    [first] = run(node, f"SHOW BACKUPS IN '{URL}'")
    damaged = next((folder / "backups/data" / first.path).glob("0-*"))
    damaged.write_bytes(b"")
    run(node, create + "'@every 3s'")
    eventually(lambda: damaged.name in (schedule(node).state or ""))
    assert node.metrics()["holdfast_backup_damaged_chains"] == 1
    eventually(lambda: schedule(node).state is None)
    assert {it.path.split("/")[0] for it in run(node, f"SHOW BACKUPS IN '{URL}'")} == {first.path.split("/")[0]}

    run(node, "PAUSE SCHEDULE s")
    eventually(lambda: schedule(node).jobsrunning == 0)
    shutil.rmtree(folder / "backups")
    run(node, "RESUME SCHEDULE s")
    caught_up(node)
    assert one(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'").rows == 100


@pytest.mark.long
def test_an_increment_examines_the_changes_and_not_the_table(single):
    node = single()
    psql(node.url(), "-c", "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 20000) i")
    run(node, f"BACKUP INTO '{URL}'")

    def increment():
        run(node, "UPDATE t SET n = n + 1 WHERE id <= 10")
        before = node.metrics()
        assert one(node, f"BACKUP INTO LATEST IN '{URL}'").rows == 10
        return {name: value - before.get(name, 0) for name, value in node.metrics().items()}

    increment()
    costs = increment()
    assert sum(value for name, value in costs.items() if name.startswith("holdfast_export_keys")) < 100
    assert costs['holdfast_backup_bytes_total{direction="written"}'] < 2_000
