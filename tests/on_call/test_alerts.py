"""The metrics behind the alerts for slow statements, old transactions and locks, and those alerts on scraped values."""

import concurrent.futures
import contextlib
import re
import time

import psycopg
import pytest

from harness import ROOT, eventually, psql
from on_call.alerting import Alerting

# They tell about the machine that runs the tests.
OF_THE_MACHINE = {"HoldfastDiskLow", "HoldfastDiskFull", "HoldfastDiskSlow"}
RUNBOOKS = ["slow-statements", "high-cpu", "long-transaction", "lock-waits", "error-budget"]


def sql_metric(node, name):
    return node.metrics()[f"holdfast_sql_{name}"]


@contextlib.contextmanager
def work_that_is_expected_to_be_long(node):
    """A replication stream, a changefeed, a COPY, and a session that does what pg_dump does between two tables."""
    psql(node.url(), "-c", "CREATE TABLE fed (k int PRIMARY KEY)", "-c", "CREATE PUBLICATION p FOR TABLE fed",
         "-c", "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
    with contextlib.ExitStack() as stack:
        def session(**options):
            return stack.enter_context(contextlib.closing(node.connect(**options)))

        started = session(replication="database").pgconn.exec_(b"START_REPLICATION SLOT s LOGICAL 0/0 (proto_version '1', publication_names 'p')")
        assert started.status == psycopg.pq.ExecStatus.COPY_BOTH
        assert session().pgconn.exec_(b"COPY fed FROM STDIN").status == psycopg.pq.ExecStatus.COPY_IN
        session(application_name="pg_dump").execute("BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY; LOCK fed IN ACCESS SHARE MODE")
        session().pgconn.send_query(b"EXPERIMENTAL CHANGEFEED FOR fed")
        eventually(lambda: node.sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'JobCompletion'"))
        yield


def test_errors_are_counted_by_their_cause(start):
    node = start(disks=True)
    node.sql("CREATE TABLE t AS SELECT 1 AS k; ALTER TABLE t ADD UNIQUE (k)")

    def causes_of(statement):
        before = node.metrics()
        with pytest.raises(psycopg.Error):
            node.sql(statement)
        return {name.split('"')[1]: value - before[name] for name, value in node.metrics().items() if "errors_shown" in name and value != before[name]}

    assert causes_of("INSERT INTO t VALUES (1)") == causes_of("SELEC") == {"client": 1}
    assert causes_of("DO $$BEGIN RAISE EXCEPTION USING ERRCODE = 'XX000'; END$$") == {"client": 1}
    assert causes_of("SET statement_timeout = 50; SELECT pg_sleep(60)") == {"canceled": 1}
    node.disk.fill()
    eventually(lambda: node.metrics()['holdfast_node_sick{cause="full_disk"}'])
    assert causes_of("INSERT INTO t VALUES (2)") == {"resources": 1}


def test_the_oldest_work_and_its_waits_are_measured(fresh_node):
    node = fresh_node
    node.sql("CREATE TABLE t AS SELECT 1 AS n")
    assert node.metrics()["holdfast_process_cpu_limit_cores"] > 0
    with work_that_is_expected_to_be_long(node), concurrent.futures.ThreadPoolExecutor() as pool, node.connect(autocommit=False) as holder:
        eventually(lambda: sql_metric(node, "oldest_transaction_seconds") == sql_metric(node, "oldest_statement_seconds") == 0)
        holder.execute("SELECT FROM t FOR UPDATE")
        eventually(lambda: sql_metric(node, "oldest_transaction_seconds") > 0 == sql_metric(node, "oldest_statement_seconds"))

        waiter = pool.submit(node.sql, "UPDATE t SET n = 2")
        eventually(lambda: sql_metric(node, "longest_lock_wait_seconds") > 1.2, interval=0.2)
        assert sql_metric(node, "sessions_waiting") == 1 and sql_metric(node, "oldest_statement_seconds") > 1.2
        holder.commit()
        waiter.result()
    eventually(lambda: sql_metric(node, "longest_lock_wait_seconds") == 0 and sql_metric(node, "lock_wait_seconds_total") >= 1)


def test_the_queries_of_runbooks_run(node):
    for name in RUNBOOKS:
        queries = re.findall(r"```sql\n(.*?)```", (ROOT / f"docs/operate/runbooks/{name}.md").read_text(), re.S)
        assert queries, name
        for query in queries:
            node.sql(query)


@pytest.mark.long
def test_ordinary_work_fires_no_alert(cluster, tmp_path):
    [node] = nodes = cluster(flags=["--external-io-dir", str(tmp_path / "external")])
    node.sql("CREATE TABLE t AS SELECT generate_series(1, 40) AS n")
    node.sql("CREATE FUNCTION slow(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN PERFORM pg_sleep(0.2); RETURN n; END$$")
    with work_that_is_expected_to_be_long(node), Alerting(nodes) as alerting:
        node.sql("BACKUP INTO 'nodelocal://1/backups'")
        node.sql("CREATE INDEX ON t (slow(n))")
    assert alerting.fired() - OF_THE_MACHINE == set()


@pytest.mark.long
def test_a_hot_row_fires_an_alert_through_each_node(cluster):
    nodes = cluster(3, localities=["zone=a", "zone=b", "zone=c"])
    nodes[0].sql("CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
    nodes.await_replicas()
    leader = nodes.pin_leases()

    def increment(node, until):
        with node.connect(autocommit=False) as session:
            while time.monotonic() < until:
                session.execute("SELECT FROM t WHERE k = 1 FOR UPDATE")
                session.execute("UPDATE t SET n = n + 1 WHERE k = 1")
                time.sleep(0.005)
                session.commit()

    for node in (leader, next(other for other in nodes if other is not leader)):
        with Alerting(nodes) as alerting, concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(increment, [node] * 8, [time.monotonic() + 6] * 8))
        assert "HoldfastLockWaitsHigh" in alerting.fired()


@pytest.mark.long
def test_errors_spend_the_budget_only_if_they_are_the_fault_of_the_server(cluster):
    [node] = nodes = cluster(disks=True)
    node.sql("CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t VALUES (1)")

    def fired_by(statement, error):
        with node.connect() as session, Alerting(nodes) as alerting:
            until = time.monotonic() + 4
            while time.monotonic() < until:
                with pytest.raises(error):
                    session.execute(statement)
        return alerting.fired()

    assert "HoldfastErrorBudgetBurnsFast" not in fired_by("INSERT INTO t VALUES (1)", psycopg.errors.UniqueViolation)
    node.disk.fill()
    eventually(lambda: node.metrics()['holdfast_node_sick{cause="full_disk"}'])
    assert {"HoldfastErrorBudgetBurnsFast", "HoldfastDiskFull"} <= fired_by("INSERT INTO t VALUES (2)", psycopg.errors.DiskFull)
