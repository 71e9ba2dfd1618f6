"""Two sites with real processes: the drill of the manual, `holdfast standby switch`, and what an operator sees."""

import contextlib
import datetime
import random
import shutil
import subprocess

import psycopg
import pytest

from applications import steady
from backup import minio
from backup.client import dump, refused
from backup.sites import PASSPHRASE, Sites, Writer, local_folder
from harness import eventually, holdfast

ACCOUNTS = 50
BANK = f"""
    CREATE ROLE teller LOGIN;
    CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL);
    CREATE TABLE transfer (id serial PRIMARY KEY, number int UNIQUE, source int REFERENCES account, target int REFERENCES account);
    INSERT INTO account SELECT i, 0 FROM generate_series(1, {ACCOUNTS}) i;
    GRANT ALL ON account, transfer, transfer_id_seq TO teller"""
WRONG_BALANCES = """SELECT id FROM account a WHERE balance <> (SELECT count(*) FROM transfer WHERE target = a.id)
                                                             - (SELECT count(*) FROM transfer WHERE source = a.id)"""


@pytest.fixture
def pair(single):
    """Starts two clusters of one node that share a folder, with these options. The second is empty, and follows nothing yet."""
    return lambda **options: Sites([single(**options)], [single(**options)], local_folder)


@pytest.fixture
def sites(pair):
    sites = pair()
    sites.primary.sql(BANK)
    sites.schedule()
    sites.follow()
    return sites


def transfer(session, number):
    source, target = random.sample(range(1, ACCOUNTS + 1), 2)
    session.execute("UPDATE account SET balance = balance + CASE id WHEN %s THEN -1 ELSE 1 END WHERE id IN (%s, %s)", [source, source, target])
    session.execute("INSERT INTO transfer (number, source, target) VALUES (%s, %s, %s)", [number, source, target])


def numbers(site, past=""):
    return {number for (number,) in site.sql(f"SELECT number FROM transfer {past}")}


def assert_complete(site, writer, lost=frozenset()):
    acknowledged = {commit.number for commit in list(writer.commits)}
    assert acknowledged - lost <= numbers(site) and not lost & numbers(site)
    assert site.sql(WRONG_BALANCES) == []


@pytest.mark.long
def test_the_drill_on_minio(cluster):
    with minio.bucket() as store:
        east, west = cluster(3, fixed_ports=True), cluster(1, fixed_ports=True)
        sites = Sites(east, west, store)
        sites.primary.sql(BANK)
        sites.schedule()
        sites.follow()
        with Writer(sites.url("teller"), transfer).running() as writer:
            writer.await_commits(sites.primary)
            sites.primary.sql("""SET schema_change_online_rows = 1; ALTER TABLE transfer ADD token uuid DEFAULT gen_random_uuid();
                                 CREATE INDEX ON transfer (source)""")
            sites.await_present()
            assert sites.standby.sql("SELECT count(*) = count(token), pg_is_in_recovery() FROM transfer") == [(True, True)]
            assert sites.standby.sql(WRONG_BALANCES) == []
            refused(west[0], "25006", "read-only", "DELETE FROM transfer")

            for name in "west", "east":
                sites.switch()
                assert (sites.primary.name, sites.standby.status()["state"]) == (name, "following")
                writer.await_commits(sites.primary)
                assert_complete(sites.primary, writer)
                sites.await_present()

            # So that there are commits that no increment has.
            sites.primary.sql("PAUSE SCHEDULE standby")
            eventually(lambda: sites.primary.sql("SELECT FROM holdfast_schedules WHERE jobsrunning = 0"))
            writer.await_commits(sites.primary)
            east.kill()
            reached = sites.fail_over()
            writer.await_commits(sites.primary)

            east.start()
            sites.standby.await_state("replaced")
            assert sites.standby.status()["source_time"] == reached
            refused(east[0], "25006", "read-only", "DELETE FROM transfer")
            lost = numbers(sites.standby) - numbers(sites.standby, f"AS OF SYSTEM TIME '{reached}'")
            assert len(lost) >= 10
            assert_complete(sites.primary, writer, lost)
            refused(east[0], "55000", "", "ALTER CLUSTER FOLLOW 'external://west'")

            # The way back is a new cluster at the same addresses.
            east.kill()
            fresh = cluster(1, start=False)
            fresh[0].listen(sql=east[0].sql_addr)
            fresh.start()
            sites.standby = sites.site("east", fresh)
            sites.follow()
            sites.switch()
            writer.await_commits(sites.primary)
        assert_complete(sites.primary, writer, lost)
        sites.await_present()
        assert dump(fresh[0], "holdfast") == dump(west[0], "holdfast")
        # A lost connection has no SQLSTATE.
        assert {error.sqlstate for error in writer.errors} <= {None, "25006", "40001", "40003", "57P01"}


@pytest.mark.long
@pytest.mark.parametrize("steps", [1, 2, 3])
def test_an_interrupted_switch_can_be_repeated(sites, steps):
    old, new = sites.primary, sites.standby
    for table in "expiring", "kept":
        old.sql(f"CREATE TABLE {table} (id int PRIMARY KEY) WITH (ttl_expire_after = '1 day')")
    [(paused,)] = old.sql("SELECT id FROM holdfast_schedules WHERE command LIKE '%kept%'")
    old.sql(f"PAUSE SCHEDULE {paused}")
    schedules = "SELECT id, schedule_status FROM holdfast_schedules WHERE label <> 'standby' ORDER BY 1"
    before = old.sql(schedules)
    old.sql("UPDATE account SET balance = 7")
    if steps == 3:
        assert holdfast(*sites.switch_command())[0] == 0
    else:
        [(_, _, demoted_at)] = old.sql("ALTER CLUSTER DEMOTE")
    if steps == 2:
        new.sql(f"ALTER CLUSTER PROMOTE INTO '{new.into}' WITH demoted_at = '{demoted_at}'")
    assert sites.switch().endswith("NEW is the primary, and OLD follows it\n")
    assert new.sql("SELECT DISTINCT balance FROM account") == [(7,)] and new.sql(schedules) == before
    new.sql("UPDATE account SET balance = 8")
    sites.await_present()
    assert old.sql("SELECT DISTINCT balance FROM account") == [(8,)]


@pytest.mark.long
def test_a_switch_that_waits_says_that_no_site_takes_writes(sites, folder):
    old, new = sites.primary, sites.standby
    new.sql(f"PAUSE JOB {new.status()['job_id']}")
    new.sql(f"ALTER EXTERNAL CONNECTION east AS '{local_folder('late')}'")
    old.sql("UPDATE account SET balance = 7")
    old.sql("ALTER CLUSTER DEMOTE")
    # The standby finds the notes of the primary, but none of its increments.
    shutil.copytree(folder / "east/sites", folder / "late/sites")
    with subprocess.Popen([old.nodes[0].binary, *sites.switch_command()], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as command:
        warning = command.stderr.readline()
        command.kill()
    assert "neither cluster takes writes. " in warning and new.status()["state"] == "promoting"
    new.sql(f"ALTER EXTERNAL CONNECTION east AS '{local_folder('east')}'")
    sites.switch()
    assert new.sql("SELECT DISTINCT balance FROM account") == [(7,)]


@pytest.mark.long
def test_a_switch_that_cannot_succeed_demotes_nothing(sites, single):
    old, new, third = sites.primary.nodes[0], sites.standby.nodes[0], single()

    def is_refused(text, *urls, into="external://west", status=1):
        found, said = holdfast("standby", "switch", *(urls or [old.url(), new.url()]), "--into", into)
        assert found == status and text in said and "Hush" not in said, said
        assert sites.primary.status()["state"] == "primary"

    is_refused("the same cluster", old.url(), old.url())
    is_refused("`primary` and `primary`", old.url(), third.url())
    is_refused("`following` and `primary`", new.url(), third.url())
    is_refused("the standby of another cluster", third.url(), new.url())
    is_refused("NEW must be a URL", old.url(), "postgres://root:Hush@:x", status=2)
    is_refused("OLD must be a URL", "", new.url(), status=2)
    is_refused("--into cannot be read", into="external://north")
    is_refused("--into cannot be read", into="nowhere://a?AWS_SECRET_ACCESS_KEY=Hush")
    old.sql("SELECT pg_create_logical_replication_slot('outbox', 'pgoutput')")
    is_refused("drop outbox in OLD")
    old.sql("SELECT pg_drop_replication_slot('outbox')")
    new.sql(f"ALTER CLUSTER FOLLOW 'external://east' WITH {PASSPHRASE}, delay = '1h'")
    is_refused("NEW has a delay")


@pytest.mark.long
def test_the_view_the_metrics_and_the_console_show_the_lag(sites):
    primary, standby = sites.primary.nodes[0], sites.standby.nodes[0]
    status = sites.standby.status()
    assert status["source_cluster_id"] == sites.primary.status()["cluster_id"] != status["cluster_id"]
    assert (status["delay"], status["error"], sites.primary.status()["lag"]) == (datetime.timedelta(0), None, None)
    assert primary.metrics()['holdfast_standby_state{state="primary"}'] == 1 and primary.metrics()["holdfast_standby_lag_seconds"] == 0
    eventually(lambda: standby.metrics()['holdfast_standby_state{state="following"}'] == 1)
    assert "following" in standby.get("/") and "following" not in primary.get("/")

    # The lag grows also if nothing arrives.
    standby.sql(f"PAUSE JOB {status['job_id']}")
    before = standby.metrics()["holdfast_standby_lag_seconds"]
    eventually(lambda: standby.metrics()["holdfast_standby_lag_seconds"] > before + 3)
    assert sites.standby.status()["lag"].total_seconds() > 3 and "paused" in sites.standby.status()["error"]
    eventually(lambda: "Standby is stopped" in standby.get("/"))
    standby.sql(f"RESUME JOB {status['job_id']}")
    sites.switch()
    eventually(lambda: standby.metrics()["holdfast_standby_lag_seconds"] == 0 < primary.metrics()["holdfast_standby_lag_seconds"])


@pytest.mark.long
def test_only_monitors_see_the_view_and_only_superusers_change_roles(pair):
    sites = pair(secure=True)
    sites.primary.sql("""CREATE TABLE t (); CREATE ROLE ann LOGIN PASSWORD 'p' CREATEDB CREATEROLE REPLICATION;
                         CREATE ROLE monitor LOGIN PASSWORD 'p' IN ROLE pg_monitor""")
    sites.schedule()
    sites.follow()
    for node in sites.primary.nodes[0], sites.standby.nodes[0]:
        for user, count in ("ann", 0), ("monitor", 1):
            with psycopg.connect(node.url(user=user), password="p", autocommit=True) as session:
                assert len(session.execute("TABLE holdfast_standby").fetchall()) == count
                for statement in "FOLLOW 'external://east'", "DEMOTE", "PROMOTE WITH force":
                    with pytest.raises(psycopg.errors.InsufficientPrivilege):
                        session.execute(f"ALTER CLUSTER {statement}")
    command = sites.switch_command()
    command[2] = sites.primary.nodes[0].url(user="monitor", password="p")
    status, said = holdfast(*command)
    assert status == 1 and "OLD must name a superuser" in said, said
    sites.switch()
    for node in sites.primary.nodes[0], sites.standby.nodes[0]:
        shown = [node.sql(f"TABLE {view}") for view in ("holdfast_standby", "holdfast_jobs", "holdfast_schedules", "pg_stat_statements")]
        assert "sesame" not in f"{shown}{node.log.read_text()}"


@pytest.mark.long
def test_the_standby_compares_its_sums_after_each_full_backup(pair):
    sites = pair()
    sites.primary.sql(BANK)
    sites.schedule(full="@every 3s")
    backups = "SHOW BACKUPS IN 'external://east'"
    eventually(lambda: len(sites.primary.sql(backups)) >= 2)
    sites.primary.sql("PAUSE SCHEDULE standby")
    eventually(lambda: sites.primary.sql("SELECT FROM holdfast_schedules WHERE jobsrunning = 0"))
    sites.follow()
    # The first check is that of the backup that it has loaded, although this names the one before.
    eventually(lambda: sites.standby.status()["checked_at"])
    [(description,)] = sites.standby.sql("SELECT description FROM holdfast_jobs WHERE kind = 'standby check'")
    assert sites.primary.sql(backups)[-1][0] in description
    sites.primary.sql("RESUME SCHEDULE standby")
    checks = set()
    with Writer(sites.url(), transfer).running():
        eventually(lambda: checks.add(sites.standby.status()["checked_at"]) or len(checks) >= 3, 120)
    assert sites.standby.status()["difference"] is None and sites.standby.nodes[0].metrics()["holdfast_standby_differs"] == 0


@pytest.mark.long
@pytest.mark.debug_build
def test_the_sums_show_a_standby_that_has_skipped_an_increment(pair, folder):
    sites = pair(env={"HOLDFAST_TEST_PLANT": "LayerAfterGap"})
    sites.primary.sql(BANK)
    sites.schedule(full="@every 8s")
    sites.follow()
    job = sites.standby.status()["job_id"]
    sites.standby.sql(f"PAUSE JOB {job}")
    before = set(folder.glob("east/manifests/*/*.inc"))
    sites.primary.sql("UPDATE account SET balance = 7")
    [(changed,)] = sites.primary.sql("SELECT now()")
    eventually(lambda: sites.primary.sql(f"SELECT FROM holdfast_schedules WHERE restorable_until > '{changed}'"))
    skipped = set(folder.glob("east/manifests/*/*.inc")) - before
    eventually(lambda: len(set(folder.glob("east/manifests/*/*.inc")) - before - skipped) >= 2)
    for manifest in skipped:
        manifest.unlink()
    sites.standby.sql(f"RESUME JOB {job}")
    eventually(lambda: sites.standby.status()["difference"], 120)
    assert "holdfast.public.account" in sites.standby.status()["difference"]
    standby = sites.standby.nodes[0]
    eventually(lambda: standby.metrics()["holdfast_standby_differs"] == 1 and "Standby differs" in standby.get("/"))
    status, said = holdfast(*sites.switch_command())
    assert status == 1 and "nothing was changed" in said, said


@pytest.mark.long
@pytest.mark.parametrize("name", steady.USES)
def test_an_application_goes_on_after_a_switchover_and_the_way_back(pair, tmp_path_factory, name):
    sites = pair()
    for statement in "CREATE ROLE shop LOGIN", "CREATE DATABASE shop OWNER shop", "ALTER DATABASE shop SET compatibility = 'postgresql-18'":
        sites.primary.sql(statement)
    sites.schedule()
    sites.follow()
    application = steady.Application(name, tmp_path_factory.mktemp(name), sites.primary.nodes[0].url("shop", "shop"))
    for switches in True, True, False:
        url = sites.primary.nodes[0].url("shop", "shop")
        with application.running(url):
            pass
        with contextlib.closing(psycopg.connect(url)) as session:
            assert sorted(found for (found,) in session.execute(application.ids)) == application.written()
        if switches:
            sites.switch()


@pytest.mark.long
def test_cr5_scheduled_sql_runs_only_at_the_primary_and_waits_after_a_failover(sites):
    def ticks(site):
        return len(site.sql("SELECT FROM ticks"))

    def runs(site):
        return site.nodes[0].metrics()['holdfast_cron_runs_total{outcome="succeeded"}']

    sites.primary.sql("""CREATE EXTENSION pg_cron; CREATE TABLE ticks (at timestamptz DEFAULT now());
                         SELECT cron.schedule('1 seconds', 'INSERT INTO ticks DEFAULT VALUES')""")
    sites.await_present()
    eventually(lambda: ticks(sites.standby) >= 3)
    assert runs(sites.standby) == 0
    sites.switch()
    eventually(lambda: runs(sites.primary) >= 3)
    assert sites.primary.sql("SELECT FROM ticks GROUP BY date_trunc('second', at) HAVING count(*) > 1") == []

    sites.await_present()
    sites.primary.nodes[0].kill()
    sites.fail_over()
    [(schedule, status)] = sites.primary.sql("SELECT id, schedule_status FROM holdfast_schedules WHERE label LIKE 'pg_cron: %'")
    assert status == "PAUSED"
    before = ticks(sites.primary)
    sites.primary.sql(f"RESUME SCHEDULE {schedule}")
    eventually(lambda: ticks(sites.primary) > before)
