"""A job of pg_cron beside online migrations, logical replication, and backups. backup/test_drill.py has the standby."""

import psycopg
import pytest

from features.test_cron import LAUNCHERS, each_second, one
from harness import eventually
from schema.client import Session

TICK = """INSERT INTO ticks (run) SELECT runid FROM cron.job_run_details
          WHERE job_pid = pg_backend_pid() AND end_time IS NULL"""


@pytest.fixture
def shop_node(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "external")])
    node.sql("CREATE DATABASE shop")
    return node


@pytest.fixture
def shop(shop_node):
    with psycopg.connect(shop_node.url("shop"), autocommit=True) as session:
        session.execute("CREATE EXTENSION pg_cron; CREATE TABLE ticks (id serial PRIMARY KEY, run int, place text DEFAULT current_database())")
        yield session


def await_tick(db):
    before = one(db, "SELECT count(run) FROM ticks")
    eventually(lambda: one(db, "SELECT count(run) FROM ticks") > before)


def stop(db):
    """Ends the jobs without canceling a run. Returns the ids of the runs, which must all have succeeded."""
    db.execute("SELECT cron.alter_job(jobid, '0 0 30 2 *') FROM cron.job")
    eventually(lambda: not db.execute(LAUNCHERS).fetchall())
    runs = db.execute("SELECT runid, status, return_message FROM cron.job_run_details ORDER BY 1").fetchall()
    assert {(status, message) for _, status, message in runs} == {("succeeded", "INSERT 0 1")}
    return [(run,) for run, _, _ in runs]


def test_a_job_writes_during_online_migrations(shop_node, shop):
    each_second(shop, TICK)
    await_tick(shop)
    with Session(shop_node.url("shop")) as ddl, Session(shop_node.url("shop")) as holder:
        for migration in "CREATE UNIQUE INDEX ON ticks (run)", "ALTER TABLE ticks ALTER run TYPE bigint":
            # The migration cannot end before this block does.
            holder.run("BEGIN; LOCK TABLE ticks IN ROW EXCLUSIVE MODE")
            running = ddl.start(migration)
            eventually(lambda: holder.pid in one(shop, f"SELECT pg_blocking_pids({ddl.pid})"))
            await_tick(shop)
            assert not running.done()
            holder.run("COMMIT")
            running.result()
        assert ddl.outcomes() == ["succeeded", "succeeded"]
    await_tick(shop)
    runs = stop(shop)
    assert shop.execute("SELECT run FROM ticks ORDER BY 1").fetchall() == runs


def test_cr5_a_publication_of_all_tables_has_the_rows_that_jobs_write_and_not_the_jobs(shop):
    shop.execute("""CREATE PUBLICATION everything FOR ALL TABLES; CREATE PUBLICATION of_schema FOR TABLES IN SCHEMA cron;
                    CREATE PUBLICATION named FOR TABLE cron.job_run_details""")
    published = shop.execute("SELECT pubname, tablename FROM pg_publication_tables ORDER BY 1").fetchall()
    assert published == [("everything", "ticks"), ("named", "job_run_details")]
    shop.execute("SELECT pg_create_logical_replication_slot('slot', 'pgoutput')")
    each_second(shop, TICK)
    await_tick(shop)
    runs = len(stop(shop))
    changes = """SELECT chr(get_byte(data, 0)), count(*)
                 FROM pg_logical_slot_peek_binary_changes('slot', NULL, NULL, 'proto_version', '1', 'publication_names', %s)
                 WHERE chr(get_byte(data, 0)) IN ('I', 'U', 'D') GROUP BY 1 ORDER BY 1"""
    assert shop.execute(changes, ["everything"]).fetchall() == [("I", runs)]
    assert shop.execute(changes, ["named"]).fetchall() == [("I", runs), ("U", runs)]


def test_cr5_a_restored_database_neither_starts_a_job_nor_repeats_a_run(shop_node, shop):
    each_second(shop, TICK)
    slow = each_second(shop, "SELECT pg_sleep(600)")
    status = f"SELECT status FROM cron.job_run_details WHERE jobid = {slow}"
    eventually(lambda: shop.execute(status).fetchall())
    await_tick(shop)
    shop.execute("BACKUP DATABASE shop INTO 'nodelocal://1/b'")
    shop.execute("RESTORE DATABASE shop FROM LATEST IN 'nodelocal://1/b' WITH new_db_name = 'restored'")
    with psycopg.connect(shop_node.url("restored"), autocommit=True) as restored:
        eventually(lambda: one(restored, "SELECT count(*) FROM cron.job WHERE NOT active") == 2)
        # The jobs are due meanwhile.
        await_tick(shop)
        await_tick(shop)
        assert one(restored, "SELECT count(*) FROM cron.job_run_details WHERE database <> 'shop' OR end_time IS NULL") == 0
        assert (one(restored, status), one(shop, status)) == ("failed", "running")
        for db in restored, shop:
            assert one(db, "SELECT count(*) > 0 AND count(*) = count(DISTINCT run) AND every(place = 'shop') FROM ticks")
