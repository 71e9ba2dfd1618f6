"""Three nodes under a checked load, with continuous backup: a table is dropped, and then all nodes and disks are lost."""

import contextlib
import random
import shutil
import threading

import psycopg
import pytest

from backup.client import now, one, rows, run
from harness import eventually, holdfast, psql

ACCOUNTS = 200
SCHEMA = f"""
    CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL);
    CREATE TABLE transfer (id serial PRIMARY KEY, source int REFERENCES account, target int REFERENCES account, amount int);
    CREATE INDEX ON transfer (source);
    CREATE TABLE note (id int PRIMARY KEY, n int);
    INSERT INTO account SELECT i, 0 FROM generate_series(1, {ACCOUNTS}) i"""


@contextlib.contextmanager
def load(nodes):
    """Transfers and upserts through all nodes. Gives the number of commits so far, as a function."""
    stop, commits, errors = threading.Event(), [], []

    def client(node):
        with psycopg.connect(node.url(), autocommit=True) as session:
            while not stop.is_set():
                source, target = sorted(random.sample(range(1, ACCOUNTS + 1), 2))
                try:
                    with session.transaction():
                        session.execute("UPDATE account SET balance = balance - 5 WHERE id = %s", [source])
                        session.execute("UPDATE account SET balance = balance + 5 WHERE id = %s", [target])
                        session.execute("INSERT INTO transfer (source, target, amount) VALUES (%s, %s, 5)", [source, target])
                    commits.append(None)
                    session.execute("INSERT INTO note VALUES (%s, 1) ON CONFLICT (id) DO UPDATE SET n = note.n + 1", [source])
                except (psycopg.errors.UndefinedTable, psycopg.errors.SerializationFailure):
                    pass
                except psycopg.Error as error:
                    errors.append(error)

    threads = [threading.Thread(target=client, args=[node]) for node in nodes]
    for thread in threads:
        thread.start()
    try:
        yield lambda: len(commits)
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert errors == []


@pytest.mark.long
@pytest.mark.parametrize("store", ["folder", "seaweedfs"])
def test_a_dropped_table_and_a_lost_cluster_come_back(three, single, folder, store, request):
    url = "nodelocal://2/backups" if store == "folder" else request.getfixturevalue("bucket").url()
    nodes = three()
    psql(nodes[0].url(), "-c", SCHEMA, "-c", "ALTER TABLE account SPLIT AT VALUES (70), (140)")
    key = "encryption_passphrase = 'open sesame'"
    with load(nodes) as commits:

        def more_commits():
            # Each commit has its own deadline: a busy machine is slow, but only a load that stands still is a fault.
            first = commits()
            for count in range(first, first + 100):
                eventually(lambda count=count: commits() > count, what="a commit")

        run(nodes[1], f"CREATE SCHEDULE s FOR BACKUP INTO '{url}' WITH revision_history, {key} RECURRING '@every 1s' FULL BACKUP '@every 4s'")
        eventually(lambda: one(nodes[2], "SHOW SCHEDULES").moment)
        more_commits()
        run(nodes[0], "DROP TABLE note")

        def drops():
            return [it for it in run(nodes[2], "SHOW BACKUP HISTORY FOR TABLE note") if it.event == "DROP TABLE"]

        eventually(drops)
        before = drops()[0].moment_before
        run(nodes[2], f"RESTORE TABLE note AS note_before FROM LATEST IN '{url}' AS OF SYSTEM TIME {before} WITH {key}")
        assert rows(nodes[1], "note_before") == rows(nodes[1], "note", before) != []
        run(nodes[2], f"RESTORE TABLE note FROM LATEST IN '{url}' AS OF SYSTEM TIME {before} WITH {key}")
        more_commits()
        restored = now(nodes[2])
        eventually(lambda: run(nodes[0], f"SHOW BACKUPS IN '{url}'")[-1].first_moment > restored)
        # So that the last backed-up moment is known while the cluster can still read it.
        run(nodes[0], "PAUSE SCHEDULE s")
        eventually(lambda: one(nodes[0], "SHOW SCHEDULES").jobsrunning == 0)
        schedule = one(nodes[0], "SHOW SCHEDULES")
        more_commits()
    assert schedule.state is None
    tables = ["account", "transfer", "note", "note_before"]
    expected = [rows(nodes[0], table, schedule.moment) for table in tables]
    for node in nodes:
        node.kill()
        shutil.rmtree(node.directory)

    status, said = holdfast("backup", "verify", url, "--external-io-dir", folder, "--encryption-passphrase", "open sesame")
    assert status == 0 and "(0 compared" not in said, said
    new = single()
    assert one(new, f"RESTORE FROM LATEST IN '{url.replace('nodelocal://2', 'nodelocal://1')}' WITH {key}").moment == schedule.moment
    assert [rows(new, table) for table in tables] == expected
    sent = "SELECT sum(CASE a.id WHEN target THEN amount ELSE -amount END) FROM transfer WHERE a.id IN (source, target)"
    assert run(new, f"SELECT id FROM account a WHERE balance <> coalesce(({sent}), 0)") == []
    run(new, "INSERT INTO transfer (source, target, amount) VALUES (1, 2, 0)")
    assert holdfast("debug", "check", "--rpc-addr", new.rpc_addr)[0] == 0
