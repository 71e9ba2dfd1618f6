"""Backups and restores on one node."""

import pathlib

import psycopg

from backup.client import dump, now, one, refused, rows, run
from harness import eventually, holdfast, psql

URL = "nodelocal://1/backups"
EVERYTHING = pathlib.Path(__file__).with_name("everything.sql")


def test_everything_returns(single):
    node = single()
    run(node, "CREATE DATABASE shop")
    run(node, f"BACKUP INTO '{URL}'")
    psql(node.url("shop"), "-f", EVERYTHING)
    run(node, f"BACKUP INTO LATEST IN '{URL}'")
    new = single()
    run(new, f"RESTORE FROM LATEST IN '{URL}'")
    assert dump(new) == dump(node)
    assert run(new, "SHOW ZONE CONFIGURATIONS") == run(node, "SHOW ZONE CONFIGURATIONS")

    # The full backup compares nothing here, but reads the backups before it.
    notices = []
    run(node, f"BACKUP DATABASE shop INTO '{URL}'", notices=notices)
    run(node, f"RESTORE DATABASE shop FROM LATEST IN '{URL}' WITH new_db_name = copy")
    assert dump(node, "copy") == dump(node, "shop") and notices == []
    for restored in (node, new):
        assert holdfast("debug", "check", "--rpc-addr", restored.rpc_addr)[0] == 0


def test_idempotency_keys_return_with_their_database(single):
    node, new = single(), single()
    run(node, "CREATE DATABASE shop")
    run(node, "CREATE ROLE ann; SELECT holdfast_once('at home')")
    run(node, "SELECT holdfast_once('paid'); SET ROLE ann; SELECT holdfast_once('of ann')", database="shop")
    run(node, f"BACKUP INTO '{URL}'")
    run(node, "SELECT holdfast_once('later')", database="shop")
    run(node, f"RESTORE DATABASE shop FROM LATEST IN '{URL}' WITH new_db_name = copy")
    run(new, f"RESTORE FROM LATEST IN '{URL}'")
    refused(new, "23H01", "at home", "SELECT holdfast_once('at home')")
    for restored, database in ((node, "copy"), (new, "shop")):
        refused(restored, "23H01", "paid", "SELECT holdfast_once('paid')", database=database)
        refused(restored, "23H01", "of ann", "SET ROLE ann; SELECT holdfast_once('of ann')", database=database)
        assert f"idempotency keys of {database}" in str(run(restored, "SHOW SCHEDULES"))
        run(restored, "SELECT holdfast_once('later'); SELECT holdfast_once('of ann')", database=database)


def test_overlapping_first_backups_check_each_other(single):
    node, jobs = single("--max-offset", "1s"), []
    run(node, "CREATE TABLE t AS SELECT 1 AS id")
    for _ in range(2):
        # A backup waits for --max-offset, so it has written nothing when it is paused.
        jobs.append(one(node, f"BACKUP INTO '{URL}' WITH detached, encryption_passphrase = 'sesame'").job_id)
        run(node, f"PAUSE JOB {jobs[-1]}")
    for job in jobs:
        run(node, f"RESUME JOB {job}")
        done = one(node, f"SHOW JOB WHEN COMPLETE {job}")
        assert done.status == "succeeded" and "not checked" not in str(done)


def test_nothing_is_restored_into_template0(single):
    node = single()
    run(node, "CREATE TABLE t (id int)")
    run(node, f"BACKUP INTO '{URL}'")
    for what, option in [("DATABASE holdfast", "new_db_name"), ("TABLE t", "into_db")]:
        refused(node, "55000", "template0", f"RESTORE {what} FROM LATEST IN '{URL}' WITH {option} = template0")


def test_each_moment_can_be_restored(single, folder):
    node, moments = single(), []
    run(node, "CREATE TABLE t (id serial PRIMARY KEY, v text UNIQUE)")
    run(node, f"BACKUP INTO '{URL}'")
    for statement in [
        "INSERT INTO t (v) SELECT i FROM generate_series(1, 500) i",
        "UPDATE t SET v = v || '!' WHERE id % 2 = 0",
        "DELETE FROM t WHERE id < 100",
        "ALTER TABLE t ADD COLUMN n int DEFAULT 7",
        "ALTER TABLE t ALTER COLUMN n TYPE bigint",
        "TRUNCATE t",
        "INSERT INTO t (v) VALUES ('last')",
    ]:
        run(node, statement)
        moments.append(now(node))
        if len(moments) % 3 == 0:
            run(node, f"BACKUP INTO LATEST IN '{URL}' WITH revision_history")
    run(node, "DROP TABLE t")
    run(node, f"BACKUP INTO LATEST IN '{URL}' WITH revision_history")
    for number, moment in enumerate(moments):
        done = one(node, f"RESTORE TABLE t AS t{number} FROM LATEST IN %s AS OF SYSTEM TIME %s", URL, moment)
        expected = rows(node, "t", moment)
        assert rows(node, f"t{number}") == expected and (done.rows, done.moment) == (len(expected), moment)
    assert one(node, "INSERT INTO t0 (v) VALUES ('new') RETURNING id").id > 500

    history = run(node, f"SHOW BACKUP HISTORY FOR TABLE t IN '{URL}'")
    assert [(it.event, it.rows_written, it.rows_deleted) for it in history[:3] + history[-1:]] == [
        ("transaction", 500, 0), ("transaction", 250, 0), ("transaction", 0, 99), ("DROP TABLE", None, None)]
    run(node, f"RESTORE TABLE t FROM LATEST IN '{URL}' AS OF SYSTEM TIME {history[-1].moment_before}")
    assert rows(node, "t") == rows(node, "t", moments[-1])

    # B5: a restore writes its rows before a descriptor names them.
    run(node, f"BACKUP INTO LATEST IN '{URL}'")
    run(node, f"RESTORE TABLE t1 AS again FROM LATEST IN '{URL}'")
    assert rows(node, "again") == rows(node, "t1")
    assert holdfast("backup", "verify", folder / "backups")[0] == 0


def test_a_table_that_leaves_the_backup_and_comes_back_has_no_old_rows(single):
    node = single()
    psql(node.url(), "-c", "CREATE TABLE t AS SELECT generate_series(1, 10) AS id; CREATE TABLE u (id int)")
    increment = f"BACKUP TABLE t INTO LATEST IN '{URL}' WITH revision_history"
    swap = "ALTER TABLE t RENAME TO x; ALTER TABLE u RENAME TO t; ALTER TABLE x RENAME TO u"
    run(node, f"BACKUP TABLE t INTO '{URL}'")
    for statement in [swap, "DELETE FROM u WHERE id > 2", swap]:
        psql(node.url(), "-c", statement)
        run(node, increment)
    run(node, f"RESTORE TABLE t AS copy FROM LATEST IN '{URL}'")
    assert rows(node, "copy") == [(1,), (2,)]


def test_a_warning_lists_what_cascade_has_dropped_with_a_table(single):
    node = single()
    psql(node.url(), "-c", """
        CREATE TABLE t (id serial PRIMARY KEY);
        CREATE TABLE u (id int DEFAULT nextval('t_id_seq'));
        CREATE POLICY known ON u AS RESTRICTIVE USING (id IN (SELECT id FROM t));
        CREATE POLICY unrelated ON u USING (id > 0);
        CREATE FUNCTION key_of(r t) RETURNS int LANGUAGE sql AS 'SELECT r.id'""")
    run(node, f"BACKUP INTO '{URL}'")
    psql(node.url(), "-c", "DROP POLICY unrelated ON u; DROP TABLE t CASCADE")
    details = []
    with psycopg.connect(node.url(), autocommit=True) as session:
        session.add_notice_handler(lambda notice: details.extend(notice.message_detail.splitlines()))
        session.execute(f"RESTORE TABLE t FROM LATEST IN '{URL}'")
    assert details[:2] == ['policy "known" of table holdfast.public.u', 'default of column "id" of table holdfast.public.u']
    assert len(details) == 3 and details[2].endswith(" holdfast.public.key_of")


def test_a_needed_table_is_looked_up_in_the_target_database(single):
    node = single()
    psql(node.url(), "-c", "CREATE TABLE t (id int); CREATE TABLE u (was t)", "-c", "CREATE DATABASE other")
    run(node, f"BACKUP INTO '{URL}'")
    refused(node, "42P01", 'in database "other"', f"RESTORE TABLE u FROM LATEST IN '{URL}' WITH into_db = other")
    run(node, f"RESTORE TABLE t, u FROM LATEST IN '{URL}' WITH into_db = other")
    assert rows(node, "u", database="other") == []


def test_mistakes_are_refused(single):
    node = single()
    before = now(node)
    run(node, "CREATE TABLE t AS SELECT 1 AS id")
    refused(node, "58P01", "no backup", f"RESTORE FROM LATEST IN '{URL}'")
    refused(node, "58P01", "Make a full backup first", f"BACKUP INTO LATEST IN '{URL}'")
    refused(node, "42P01", "does not exist", f"BACKUP TABLE t INTO '{URL}' AS OF SYSTEM TIME {before}")
    refused(node, "22023", "must not leave its folder", "BACKUP INTO 'nodelocal://1/../x'")
    refused(node, "0A000", "their DATABASE", f"RESTORE TABLE holdfast.* FROM LATEST IN '{URL}'")
    refused(node, "42704", "does not exist", "BACKUP INTO 'external://nowhere'")
    key = "WITH encryption_passphrase = 'right'"
    run(node, f"BACKUP INTO '{URL}' {key}")
    between = now(node)
    run(node, f"BACKUP INTO LATEST IN '{URL}' {key}")
    restore = f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'"
    refused(node, "22023", "no passphrase", restore)
    refused(node, "22023", "is wrong", f"{restore} WITH encryption_passphrase = 'wrong'")
    refused(node, "22023", "is wrong", f"BACKUP INTO LATEST IN '{URL}' WITH encryption_passphrase = 'wrong'")
    for moment, why in [(before, "The backups cover"), (between, "no revision_history"), (now(node), "The backups cover")]:
        refused(node, "22023", why, f"{restore} AS OF SYSTEM TIME {moment} {key}")
    refused(node, "55000", "other objects", f"BACKUP TABLE t INTO LATEST IN '{URL}' {key}")
    refused(single(), "55000", "another cluster", f"BACKUP INTO LATEST IN '{URL}' {key}")
    refused(node, "42P07", "already exists", f"RESTORE TABLE t FROM LATEST IN '{URL}' {key}")
    refused(node, "55000", "", f"RESTORE FROM LATEST IN '{URL}' {key}")
    assert {it.job_type for it in run(node, "SHOW JOBS")} == {"BACKUP"}


def test_verify_names_each_damaged_file_and_nothing_is_half_restored(single, folder):
    node = single()
    psql(node.url(), "-c", "CREATE TABLE t AS SELECT generate_series(1, 1000) AS id")
    run(node, f"BACKUP INTO '{URL}'")
    psql(node.url(), "-c", "DELETE FROM t WHERE id > 900; CREATE INDEX ON t (id)")
    run(node, f"BACKUP INTO LATEST IN '{URL}'")
    root = folder / "backups"
    files = sorted(path for path in root.rglob("*") if path.is_file())
    assert len(files) == 7
    for path in files:
        name, good = str(path.relative_to(root)), path.read_bytes()
        middle = len(good) // 2
        for bad, code in [(good[:middle] + bytes([good[middle] ^ 1]) + good[middle + 1:], "XX001"), (None, "58P01")]:
            path.write_bytes(bad) if bad else path.unlink()
            status, said = holdfast("backup", "verify", root)
            assert status == 3 and f'problem: backup file "{name}"' in said, said
            if name != "LATEST":
                refused(node, code, name, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'")
                assert one(node, "SELECT to_regclass('u') AS found").found is None
        path.write_bytes(good)
    status, said = holdfast("backup", "verify", URL, "--external-io-dir", folder)
    assert status == 0 and said.endswith("\nok\n"), said

    largest = max(files, key=lambda path: path.stat().st_size)
    largest.write_bytes(b"x" + largest.read_bytes()[1:])
    notices = []
    run(node, f"BACKUP INTO '{URL}'", notices=notices)
    assert len(notices) == 1 and "damaged" in notices[0] and largest.name in notices[0]
    assert one(node, f"RESTORE TABLE t AS u FROM LATEST IN '{URL}'").rows == 900


def test_no_secret_and_no_row_of_an_encrypted_backup_is_shown(single, folder, mock_s3):
    node, row, passphrase = single(), "kNoWn-r0w-7f3a91", "pass-4c1d"
    run(node, f"CREATE TABLE secret_table AS SELECT '{row}' AS v")
    run(node, "BACKUP INTO 'nodelocal://1/clear'")
    run(node, f"CREATE EXTERNAL CONNECTION vault AS '{mock_s3.url(AWS_SECRET_ACCESS_KEY='key-9e2b')}'")
    run(node, f"CREATE SCHEDULE s FOR BACKUP INTO 'external://vault/a' WITH encryption_passphrase = '{passphrase}' RECURRING '@every 1s'")
    eventually(lambda: any(name.endswith(".inc") for name in list(mock_s3.files)))
    run(node, "RESTORE TABLE secret_table AS copy FROM LATEST IN 'external://vault/a' WITH encryption_passphrase = %s", passphrase)
    assert rows(node, "copy") == [(row,)]
    assert any(row.encode() in path.read_bytes() for path in folder.rglob("*") if path.is_file())
    assert not any(text.encode() in content for content in list(mock_s3.files.values()) for text in (row, "secret_table"))
    views = ["SHOW JOBS", "SHOW SCHEDULES", "SHOW EXTERNAL CONNECTIONS", "TABLE holdfast_jobs", "TABLE pg_stat_statements"]
    shown = str([run(node, view) for view in views]) + node.get("/jobs") + node.log.read_text()
    assert "external://vault" in shown and passphrase not in shown and "key-9e2b" not in shown
    assert not any(passphrase.encode() in path.read_bytes() for path in node.directory.rglob("*") if path.is_file())
    refused(node, "2BP01", '"s"', "DROP EXTERNAL CONNECTION vault")
