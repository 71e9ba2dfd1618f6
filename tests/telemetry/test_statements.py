"""The slow-statement log and the traces of three nodes."""

import contextlib
import json
import secrets
import threading

import psycopg
import pytest
from psycopg.rows import dict_row
from test_exporter import Collector, values

import harness
from harness import eventually, holdfast, psql

PARTS = ["parse", "plan", "lock_wait", "replication", "disk", "ranges", "network", "unanswered", "gateway"]
PARENT = "b7ad6b7169203331"


class Observed:
    """Three nodes with a collector. One node leads all ranges."""

    def __init__(self, nodes, collector):
        self.nodes = nodes
        self.collector = collector
        psql(self.nodes[0].url(), "-c", "CREATE TABLE t (k int PRIMARY KEY, v text)",
             "-c", "INSERT INTO t SELECT generate_series(1, 9), ''")
        # Otherwise leaders move after a split.
        nodes.pin_leases()
        nodes.keep_reads_at_leaseholders()

    def leaseholder(self):
        with psycopg.connect(self.nodes[0].url(), row_factory=dict_row) as c:
            leader = c.execute("SHOW RANGES FROM TABLE t").fetchone()["leaseholder"]
        return next(node for node in self.nodes if node.id == leader)

    def follower(self):
        leaseholder = self.leaseholder()
        return next(node for node in self.nodes if node is not leaseholder)

    def paths(self, root):
        """Each span below this one, by the names from the root down to it."""
        children = [span for span in self.collector.spans if span.parent_span_id == root.span_id]
        found = []
        for span in children:
            assert span.trace_id == root.trace_id
            assert root.start_time_unix_nano <= span.start_time_unix_nano <= span.end_time_unix_nano <= root.end_time_unix_nano
            found += [(span.name, span), *((f"{span.name}/{path}", below) for path, below in self.paths(span))]
        return found


@pytest.fixture(scope="module")
def observed(tmp_path_factory):
    with contextlib.closing(Collector()) as collector:
        flags = ["--log-json", "--log-min-duration-statement", "1h", "--otlp-endpoint", collector.url, "--trace-sample-ratio", "0"]
        zones = ["zone=z0", "zone=z1", "zone=z2"]
        with harness.cluster(3, flags=flags, localities=zones, folder=tmp_path_factory.mktemp("observed")) as nodes:
            yield Observed(nodes, collector)


def connect(node, slow=None, **settings):
    if slow is not None:
        settings["options"] = f"-c log_min_duration_statement={slow}"
    return psycopg.connect(node.url(**settings), autocommit=True)


def traceparent(flags="01"):
    trace = secrets.token_hex(16)
    return trace, f"00-{trace}-{PARENT}-{flags}"


def slow(node, c):
    """The records of a session in the slow-statement log."""
    # Lines keep their order, so those of the session are written before this one.
    with connect(node, slow=0) as other:
        marker = secrets.token_hex(8)
        node.logs(marker, lambda: other.execute(f"SELECT '{marker}'"))
    lines = [json.loads(line) for line in node.log.read_text().splitlines() if line.endswith("}")]
    records = [line["fields"] for line in lines if line["target"] == "slow_statement"]
    for record in records:
        assert sum(record[f"{part}_ms"] for part in PARTS) == pytest.approx(record["duration_ms"], abs=0.02)
    return [record for record in records if record["session"] == c.info.backend_pid]


@pytest.mark.long
@pytest.mark.parametrize("where", ["leaseholder", "follower"])
def test_one_trace_leads_from_the_client_to_raft(observed, where):
    gateway, leaseholder = getattr(observed, where)(), observed.leaseholder()
    trace, parent = traceparent()
    with connect(gateway) as c:
        c.execute(f"UPDATE t SET v = %s WHERE k = 1 /*action='{where}',traceparent='{parent}'*/", ["private"])
    eventually(lambda: any(span.trace_id.hex() == trace for span in observed.collector.spans))
    spans = [span for span in observed.collector.spans if span.trace_id.hex() == trace]
    [root] = [span for span in spans if span.parent_span_id.hex() == PARENT]
    assert (root.name, values(root.attributes)["db.query.text"]) == ("UPDATE", "UPDATE t SET v = $1 WHERE k = 1")
    assert len(observed.paths(root)) + 1 == len(spans) == len({span.span_id for span in spans})
    paths = dict(observed.paths(root))
    assert {"sql.parse", "sql.plan"} <= paths.keys()
    request = "txn.commit/range.request" if where == "leaseholder" else "txn.commit/rpc.call/range.request"
    assert values(root.attributes)["holdfast.node"] == gateway.id
    for step in ("log_sync", "quorum", "apply"):
        span = paths[f"{request}/raft.propose/raft.{step}"]
        assert values(span.attributes)["holdfast.node"] == leaseholder.id
        assert span.end_time_unix_nano > span.start_time_unix_nano
    assert "private" not in str(spans)


@pytest.mark.long
def test_the_sources_of_a_parent_and_their_order(observed):
    (named, name), (chosen, setting), (commented, comment) = traceparent(), traceparent(), traceparent()
    with connect(observed.follower(), application_name=f"shop {name}") as c:
        c.execute(f"SELECT 'constant', $$/*traceparent='{comment}'*/$$")
        c.execute(f"SET traceparent = '{setting}'")
        c.execute("SELECT 'setting'")
        c.execute(f"SELECT 'unsampled' /*traceparent='{traceparent('00')[1]}'*/")
        c.execute("SELECT 'malformed' /*traceparent='00-12'*/")
        c.execute(f"/*traceparent='{comment}'*/ SELECT 'comment'")
        with pytest.raises(psycopg.errors.InvalidParameterValue):
            c.execute("SET traceparent = '00-12'")
    found = [observed.collector.statement(f"'{text}'").trace_id.hex() for text in ("constant", "setting", "malformed", "comment")]
    assert found == [named, chosen, chosen, commented]
    assert observed.collector.statements("'unsampled'") == []


@pytest.mark.long
def test_a_commit_over_two_ranges_continues_the_trace_of_its_transaction(observed):
    trace, parent = traceparent()
    with connect(observed.follower()) as c:
        c.execute("CREATE TABLE wide (k int PRIMARY KEY)")
        c.execute("ALTER TABLE wide SPLIT AT VALUES (10)")
        with c.transaction():
            c.execute(f"INSERT INTO wide VALUES (1), (20) /*traceparent='{parent}'*/")
        c.execute("SELECT 'afterwards'")
        with pytest.raises(psycopg.errors.DivisionByZero):
            c.execute(f"SELECT 1 / 0 /*traceparent='{parent}'*/")
    failed = observed.collector.statement("1 / 0")
    assert (failed.status.code, failed.status.message) == (failed.status.STATUS_CODE_ERROR, "22012")
    assert observed.collector.statements("'afterwards'") == []
    [commit] = [span for span in observed.collector.statements("COMMIT") if span.trace_id.hex() == trace]
    quorums = [values(span.attributes) for path, span in observed.paths(commit) if path.endswith("raft.quorum")]
    assert len({span["holdfast.range"] for span in quorums if span["holdfast.request"] == "Prepare"}) == 2


@pytest.mark.long
@pytest.mark.parametrize("limit, failure, part", [
    ("lock_timeout", "55P03", "lock_wait_ms"),
    # The gateway gives up, so it never hears what the leaseholder has waited for.
    ("statement_timeout", "57014", "unanswered_ms"),
])
def test_a_wait_that_ends_with_a_timeout(observed, limit, failure, part):
    node = observed.follower()
    with connect(node) as holder, connect(node, slow=250) as c, holder.transaction():
        holder.execute("SELECT * FROM t WHERE k = 2 FOR UPDATE")
        c.execute(f"SET {limit} = 600")
        with pytest.raises(psycopg.OperationalError):
            c.execute("SELECT * FROM t WHERE k = 2 FOR UPDATE")
        record = slow(node, c)[-1]
    assert record["sqlstate"] == failure and record[part] > 300, record


@pytest.mark.long
def test_the_log_shows_a_lock_wait_at_another_node(observed):
    node, leaseholder = observed.follower(), observed.leaseholder()
    with connect(leaseholder) as holder, connect(node, slow=1000, application_name="shop") as c:
        waiter = threading.Thread(target=c.execute, args=["UPDATE t SET v = v || 'b' WHERE k = 3"])
        with holder.transaction():
            holder.execute("UPDATE t SET v = 'a' WHERE k = 3")
            # That takes two seconds.
            leaseholder.logs("still waiting for a row lock", waiter.start)
        waiter.join()
        [record] = slow(node, c)
    assert record["lock_wait_ms"] > 900, record
    assert all(record[f"{part}_ms"] > 0 for part in ("parse", "plan", "replication", "disk", "ranges", "network")), record
    assert (record["user"], record["database"], record["application"]) == ("root", "holdfast", "shop")
    assert record["plan"].startswith("Update on t") and "t_pkey" in record["plan"]
    # A slow statement has a trace, although the sample ratio is 0.
    root = observed.collector.statement("v || 'b'")
    assert root.trace_id.hex() == record["trace_id"]
    waits = [span for path, span in observed.paths(root) if path.endswith("rpc.call/range.request/lock.wait")]
    assert {values(span.attributes)["holdfast.node"] for span in waits} == {leaseholder.id}


@pytest.mark.long
def test_the_log_counts_retries(observed):
    node = observed.follower()
    with connect(node) as other, connect(node, slow=0) as c:
        with c.transaction():
            c.execute("SELECT count(*) FROM t WHERE v IS NULL")
            other.execute("UPDATE t SET v = 'changed' WHERE k = 4")
            c.execute("UPDATE t SET v = 'mine' WHERE k = 5")
        assert [(record["statement"].split()[0], record["retries"]) for record in slow(node, c)] == [
            ("BEGIN", 0), ("SELECT", 0), ("UPDATE", 0), ("COMMIT", 1)]


@pytest.mark.long
def test_a_copy_counts_until_its_data_ends_and_its_commit_is_logged(observed):
    node = observed.follower()

    def count(name):
        wanted = f'sql_statement_duration_seconds_count{{class="{name}"}}'
        return sum(value for metric, value in node.metrics().items() if metric.endswith(wanted))

    with connect(node, slow=0) as c:
        for name, text in [("ddl", "CREATE TABLE loaded (k int PRIMARY KEY)"), ("insert", "INSERT INTO loaded VALUES (0)"),
                           ("update", "UPDATE loaded SET k = 1"), ("select", "TABLE loaded"), ("delete", "DELETE FROM loaded"),
                           ("transaction", "ROLLBACK"), ("other", "SHOW timezone")]:
            before = count(name)
            c.execute(text)
            assert count(name) == before + 1, name
        before = count("copy")
        with c.cursor().copy("COPY loaded FROM STDIN") as copy:
            assert count("copy") == before
            copy.write("1\n2\n")
        assert count("copy") == before + 1
        copied, commit = slow(node, c)[-2:]
    assert (copied["statement"], commit["statement"]) == ("COPY loaded FROM STDIN", "COMMIT")
    assert commit["disk_ms"] > 0


@pytest.mark.long
def test_a_custom_plan_is_logged_without_the_values_of_its_parameters(observed):
    node = observed.follower()
    with connect(node, slow=0) as c:
        c.execute("CREATE TABLE cards (id int PRIMARY KEY, pin int, owner text); CREATE INDEX ON cards (owner)")
        c.execute("SELECT * FROM cards WHERE owner LIKE %s AND pin = %s", ["Ottilie%", 918273])
        plan = slow(node, c)[-1]["plan"]
    assert "cards_owner_idx" in plan and "Ottili" not in plan and "918273" not in plan


@pytest.mark.long
def test_no_secret_reaches_the_log_or_a_span(observed):
    node = observed.follower()
    with connect(node, slow=0) as c:
        c.execute("CREATE ROLE bob LOGIN PASSWORD 'hunter2'")
        c.execute("CREATE TABLE users (id int PRIMARY KEY, password text)")
        c.execute("CREATE VIEW weak AS SELECT id FROM users WHERE password = 'hunter2'")
        c.execute("SELECT * FROM weak")
        c.execute("SELECT id /* hunter2 */ FROM users WHERE password = 'hunter2'")
        c.execute("SELECT * FROM t WHERE v = %s", ["hunter2"])
        c.execute("PREPARE p AS SELECT * FROM t WHERE v = $1")
        c.execute("EXECUTE p('hunter2')")
        c.execute("EXPLAIN EXECUTE p('hunter2')")
        for wrong in ("EXECUTE missing('hunter2')", "SELECT 'hunter2'::int AS password", "ALTER ROLE PASSWORD PASSWORD, 'hunter2'"):
            with pytest.raises(psycopg.Error):
                c.execute(wrong)
        c.execute(f"SELECT 'the end', '{'ü' * 5000}'")
        records = slow(node, c)
    observed.collector.statement("the end")
    assert len(records) == 12 and len(records[-1]["statement"].encode()) < 4200
    assert records[0]["statement"] == "CREATE ROLE bob LOGIN PASSWORD '<redacted>'"
    assert "Filter: (password = '<redacted>'" in records[4]["plan"]
    assert "hunter2" not in node.log.read_text() + str(observed.collector.spans)


@pytest.mark.long
def test_no_key_of_a_backup_reaches_another_node_the_log_or_an_error(observed):
    node, shown = observed.follower(), ""
    source = "'nodelocal://1/none?AWS_SECERT=hunter3' WITH encryption_passphrase = 'hunter3'"
    with connect(node, slow=0) as c, connect(observed.leaseholder()) as other:
        for wrong in (f"SHOW BACKUP LATEST IN {source}", f"SELECT 1; BACKUP INTO {source}", f"BACKUP {source}", f"BACKUP INTO {source[:-1]}"):
            with pytest.raises(psycopg.Error) as failure:
                c.execute(wrong)
            shown += str(failure.value) + str(other.execute("SELECT query FROM pg_stat_activity").fetchall())
        c.execute("SELECT 'after the backups'")
    observed.collector.statement("after the backups")
    assert "BACKUP INTO 'nodelocal://1/none?<redacted>'" in shown
    assert "hunter3" not in shown + node.log.read_text() + str(observed.collector.spans)


@pytest.mark.long
def test_who_sets_the_limit(observed):
    node = observed.follower()

    def limit(*names, **settings):
        return psql(node.url(*names, **settings), "-c", "SHOW log_min_duration_statement").strip()

    psql(node.url(), "-c", "CREATE ROLE ann LOGIN", "-c", "CREATE DATABASE shop",
         "-c", "ALTER DATABASE shop SET log_min_duration_statement = -1",
         "-c", "ALTER ROLE ann SET log_min_duration_statement = '2s'")
    assert (limit(), limit("shop"), limit("shop", "ann")) == ("1h", "-1", "2s")
    with psycopg.connect(node.url(user="ann", options="-c enforce_privileges=on"), autocommit=True) as c:
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            c.execute("SET log_min_duration_statement = -1")
    with connect(node) as c:
        c.execute("BEGIN; SET log_min_duration_statement = 0")
        with pytest.raises(psycopg.errors.DivisionByZero):
            c.execute("SELECT 2 / 0")
        c.execute("ROLLBACK")
        c.execute("SELECT 'quick'")
        logged = [record["statement"] for record in slow(node, c)]
    assert logged[0] == "SELECT 2 / 0" and "SELECT 'quick'" not in logged


@pytest.mark.long
def test_the_filter_of_all_nodes_changes(observed):
    at = ["--all", "--rpc-addr", observed.nodes[0].rpc_addr]
    for change, expected in [(["info,txn=debug"], "info,txn=debug"), (["--reset"], "info,openraft=error")]:
        assert holdfast("node", "log-level", *change, *at) == (0, "".join(f"node {id}: {expected}\n" for id in (1, 2, 3)))
        eventually(lambda to=f'"to":"{expected}"': all(to in node.log.read_text() for node in observed.nodes))
