"""`holdfast workload`: loads, runs and checks, and what each does about failures."""

import itertools
import re
import signal
import subprocess

import psycopg
import pytest

from harness import default_binary, eventually, holdfast, psql

SMALL_TPCC = ["tpcc", "--scale-down", 100]
TPCC_TABLES = ["warehouse", "district", "customer", "history", "orders", "new_order", "order_line", "item", "stock"]
# A change, and the conditions that it violates.
DAMAGE = [
    ("UPDATE tpcc.warehouse SET w_ytd = w_ytd + 0.01", {"1", "8"}),
    ("UPDATE tpcc.district SET d_next_o_id = d_next_o_id + 1 WHERE d_id = 1", {"2"}),
    ("DELETE FROM tpcc.new_order WHERE no_d_id = 2 AND no_o_id = 25", {"3", "5", "11"}),
    ("DELETE FROM tpcc.order_line WHERE ol_d_id = 3 AND ol_o_id = 1", {"4", "6"}),
    ("UPDATE tpcc.order_line SET ol_delivery_d = NULL WHERE ol_d_id = 4 AND ol_o_id = 1", {"7"}),
    ("DELETE FROM tpcc.history WHERE h_d_id = 5 AND h_c_id = 1", {"9", "10"}),
    ("UPDATE tpcc.customer SET c_ytd_payment = 0 WHERE c_d_id = 6 AND c_id = 1", {"12"}),
    ("UPDATE tpcc.stock SET s_ytd = 1 WHERE s_i_id = 1", {"the stock has given out what was ordered"}),
    ("DELETE FROM tpcc.item WHERE i_id = 1", {"the row count of tpcc.item is 1000"}),
]


def workload(url, *arguments, status=0):
    actual, printed = holdfast("workload", *arguments, "--url", url)
    assert actual == status, printed
    return printed


def summary(printed):
    """The columns of the last table, by kind of transaction."""
    head, *lines = (line.split() for line in printed.split("\n\n")[1].splitlines())
    return {line[0]: dict(zip(head, line)) for line in lines}


@pytest.fixture
def start_run():
    """Starts a run that goes on until `interrupt`."""
    runs = []

    def start(urls, *arguments):
        command = [default_binary(), "workload", "run", *arguments, "--duration=1h", *(f"--url={url}" for url in urls)]
        runs.append(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        return runs[-1]

    yield start
    for run in runs:
        run.kill()
        run.wait()


def interrupt(run):
    run.send_signal(signal.SIGINT)
    printed, _ = run.communicate(timeout=60)
    assert run.returncode == 0, printed
    return summary(printed)


def await_growth(run, url, query, by):
    target = int(psql(url, "-c", query)) + by
    eventually(lambda: run.poll() is not None or int(psql(url, "-c", query)) >= target, 120, query, interval=0.2)


def test_tpcc_keeps_its_conditions(database, start_run):
    workload(database, "init", *SMALL_TPCC)
    run = start_run([database], "tpcc", "--clients=2")
    await_growth(run, database, "SELECT count(*) FROM tpcc.orders", 20)
    await_growth(run, database, "SELECT sum(c_delivery_cnt) FROM tpcc.customer", 1)
    done = interrupt(run)
    assert list(done) == ["new-order", "payment", "order-status", "delivery", "stock-level", "total"]
    assert done["total"]["errors"] == "0"
    committed = int(done["new-order"]["count"]) - int(done["new-order"]["rollbacks"])
    assert 0 < committed <= int(psql(database, "-c", "SELECT count(*) - 300 FROM tpcc.orders"))
    assert "all 18 conditions hold" in workload(database, "check", "tpcc")


@pytest.mark.long
def test_each_condition_of_tpcc_finds_its_damage(database):
    workload(database, "init", *SMALL_TPCC)
    expected = set()
    for change, conditions in DAMAGE:
        psql(database, "-c", change)
        expected |= conditions
        assert set(re.findall(r"FAILED  ([^:;]+)", workload(database, "check", "tpcc", status=3))) == expected, change


@pytest.mark.parametrize(("name", "size", "damage", "report"), [
    ("kv", "--rows", "UPDATE kv.entries SET v = (SELECT v FROM kv.entries WHERE k = 1) WHERE k = 2", "(k) = (2)"),
    ("bank", "--accounts", "UPDATE bank.accounts SET balance = balance + 1 WHERE id = 2", "(total) = (100001)"),
], ids=["kv", "bank"])
def test_small_workloads(database, name, size, damage, report):
    workload(database, "init", name, size, 10)
    total = summary(workload(database, "run", name, "--clients=2", "--warm-up=100ms", "--duration=1s"))["total"]
    assert 0 < float(total["p50_ms"]) <= float(total["p99_ms"]) <= float(total["max_ms"])
    workload(database, "check", name)
    psql(database, "-c", damage)
    assert report in workload(database, "check", name, status=3)


def test_init_drops_only_its_own_tables_and_only_if_asked(database):
    psql(database, "-c", "CREATE SCHEMA bank; CREATE TABLE bank.accounts AS SELECT 7 AS id")
    assert "has not created" in workload(database, "init", "bank", "--drop", status=1)
    workload(database, "init", "kv", "--rows=3")
    psql(database, "-c", "CREATE TABLE kv.mine AS SELECT 8 AS id")
    assert "add --drop" in workload(database, "init", "kv", status=1)
    workload(database, "init", "kv", "--rows=5", "--drop")
    assert psql(database, "-c", "SELECT *, (SELECT count(*) FROM kv.entries) FROM bank.accounts, kv.mine") == "7|8|5\n"


def test_errors_say_what_is_wrong(database):
    assert "run `holdfast workload init kv` first" in workload(database, "run", "kv", status=1)
    assert "expected a duration" in workload(database, "run", "kv", "--duration=0s", status=2)
    workload(database, "init", "kv", "--rows=1")
    psql(database, "-c", "DELETE FROM kv.entries")
    assert "a row of the workload is missing" in workload(database, "run", "kv", status=1)
    psql(database, "-c", "DELETE FROM kv.holdfast_workload")
    assert "the load has not finished" in workload(database, "check", "kv", status=1)


def test_a_rate_is_kept_and_a_full_disk_is_an_outage(database):
    workload(database, "init", "kv", "--rows=1000")
    psql(database, "-c", """
        CREATE SEQUENCE attempts;
        CREATE FUNCTION full_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF nextval('attempts') = 1 THEN RAISE disk_full; END IF;
            RETURN NEW;
        END $$;
        CREATE TRIGGER full_once BEFORE UPDATE ON kv.entries FOR EACH ROW EXECUTE FUNCTION full_once()""")
    printed = workload(database, "run", "kv", "--clients=2", "--read-percent=0", "--rate=3", "--duration=3s")
    done, seconds = summary(printed)["total"], float(re.findall(r"(\d+\.\d)s ", printed)[-1])
    assert done["errors"] == "1" and 0 < int(done["count"]) <= 3 * seconds + 1


def test_a_conflict_is_retried_with_the_same_inputs(database, start_run):
    workload(database, "init", "kv", "--rows=1000")
    with psycopg.connect(database, autocommit=True) as session:
        # Sequences are not rolled back, so they carry the key of the failed attempt to the next one.
        session.execute("""
            CREATE SEQUENCE attempts;
            CREATE SEQUENCE last_key;
            CREATE TABLE retried (is_same bool);
            CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                IF nextval('attempts') % 2 = 1 THEN
                    PERFORM setval('last_key', NEW.k);
                    RAISE serialization_failure;
                END IF;
                INSERT INTO retried VALUES (currval('last_key') = NEW.k);
                RETURN NEW;
            END $$;
            CREATE TRIGGER fail_once BEFORE UPDATE ON kv.entries FOR EACH ROW EXECUTE FUNCTION fail_once()""")
    run = start_run([database], "kv", "--clients=1", "--read-percent=0")
    await_growth(run, database, "SELECT count(*) FROM retried", 3)
    done = interrupt(run)["write"]
    assert int(done["retries"]) >= int(done["count"]) > 0
    assert psql(database, "-c", "SELECT bool_and(is_same) FROM retried") == "t\n"


def test_tls_and_passwords(secure_node):
    secure_node.sql("CREATE DATABASE workloads OWNER ann")
    workload(secure_node.url("workloads", user="ann", password="pencil"), "init", "kv", "--rows=3", "--clients=1")
    workload(secure_node.url("workloads"), "check", "kv")
    printed = workload(secure_node.url("workloads", user="ann", password="crayon"), "check", "kv", status=1)
    assert "password authentication failed" in printed and "crayon" not in printed
    secure_node.sql("DROP DATABASE workloads")


@pytest.mark.long
@pytest.mark.parametrize(("count", "colocate"), [(3, False), (9, False), (9, True)])
def test_tpcc_survives_a_killed_node(cluster, start_run, count, colocate):
    nodes = cluster(count, localities=[f"zone=z{number}" for number in range(count)])
    nodes.await_replicas()
    workload(nodes[0].url(), "init", *SMALL_TPCC, "--warehouses=3", *(["--colocate"] if colocate else []))
    # So little data would stay at one node. Each table that can have a zone of its own is led by the next one.
    leaders = dict(zip(["item"] if colocate else TPCC_TABLES, itertools.cycle(reversed(nodes))))
    for table, node in leaders.items():
        nodes[0].sql(f"ALTER TABLE tpcc.{table} CONFIGURE ZONE USING lease_preferences = '[[+{node.locality}]]'")

    def leaseholder(table):
        return nodes[0].records(f"SHOW RANGES FROM TABLE tpcc.{table}")[0]["leaseholder"]

    eventually(lambda: all(leaseholder(table) == node.id for table, node in leaders.items()), 120, "the leases", interval=0.5)
    nodes.await_replicas()
    victim = {node.id: node for node in nodes}[leaseholder("district")]
    survivor = next(node.url() for node in nodes if node is not victim)
    run = start_run(nodes.urls(), "tpcc", f"--clients={count}")
    await_growth(run, survivor, "SELECT count(*) FROM tpcc.orders", 20)
    victim.kill()
    await_growth(run, survivor, "SELECT count(*) FROM tpcc.orders", 40)
    sessions = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'holdfast workload'"
    eventually(lambda: psql(survivor, "-c", sessions) == f"{count}\n")
    workload(survivor, "check", "tpcc")
    assert int(interrupt(run)["total"]["errors"]) > 0
    workload(survivor, "check", "tpcc")
