"""The statements about cluster settings, and how the values reach the nodes."""

import datetime
import json

import psycopg
import pytest

import harness
from harness import eventually

RATE = "kv.snapshot_rebalance.max_rate"
DEAD = "server.time_until_store_dead"
PIECES = "jobs.max_pieces_per_job"
SLOW = "sql.log.slow_query.latency_threshold"
GC = "kv.gc.enabled"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    with harness.cluster(1, folder=folder, secure=True, flags=["--audit-file", str(folder / "audit")]) as nodes:
        yield nodes[0]


@pytest.fixture
def session(server):
    with server.connect() as opened:
        yield opened


def error_of(session, statement):
    with pytest.raises(psycopg.Error) as caught:
        session.execute(statement)
    return caught.value.diag


def show(session, name):
    return session.execute(f"SHOW CLUSTER SETTING {name}").fetchone()[0]


def changed(node):
    return {row["variable"]: (row["value"], row["origin"]) for row in node.records("SHOW ALL CLUSTER SETTINGS") if row["origin"] != "default"}


def test_values_in_each_spelling(session):
    for name, written, shown in [
        (RATE, "= '1.5 GiB'", "1536MB"), (RATE, "TO 2 * 1048576", "2MB"), (RATE, "TO DEFAULT", "32MB"),
        (DEAD, "= '1m30s'", "90s"), (DEAD, "= interval '1 day 2 hours'", "26h"), (DEAD, "= DEFAULT", "5min"),
        (SLOW, "= '1us'", "1ms"), (SLOW, "= 0", "0"), (PIECES.upper(), "= '3'", 3),
        (GC, "= off", False), (GC, "= ON;", True), (GC, "= false", False), (GC, "= 'true'", True),
    ]:
        assert session.execute(f"SET CLUSTER SETTING {name} {written}").statusmessage == "SET CLUSTER SETTING"
        assert show(session, name) == shown, written


def test_parameters_and_prepared_statements(session):
    for name, value, shown in [(RATE, "8MB", "8MB"), (RATE, "9MB", "9MB"), (PIECES, 4, 4), (GC, False, False), (DEAD, datetime.timedelta(hours=1), "1h")]:
        session.execute(f"SET CLUSTER SETTING {name} = %s", [value], prepare=True)
        result = session.execute(f"SHOW CLUSTER SETTING {name}", prepare=True, binary=True)
        assert (result.description[0].name, result.fetchall()) == (name, [(shown,)])


def test_no_extreme_value_locks_the_operator_out(server, session):
    settings = server.records("SHOW CLUSTER SETTINGS")
    for end in (0, -1):
        for row in settings:
            session.execute(f"SET CLUSTER SETTING {row['variable']} = %s", [row["allowed_values"].split()[end].strip(",")])
        server.sql("CREATE TABLE t AS SELECT 1 AS a; DROP TABLE t")
        assert len(changed(server)) == len(settings)
    for row in settings:
        session.execute(f"RESET CLUSTER SETTING {row['variable']}")
    assert changed(server) == {}


def test_bad_names_and_values_change_nothing(server, session):
    before = changed(server)
    for statement in ["SET CLUSTER SETTING kv.gc.enable = true", "SHOW CLUSTER SETTING gc", "RESET CLUSTER SETTING kv.gc_enabled"]:
        error = error_of(session, statement)
        assert (error.sqlstate, error.message_hint) == ("42704", f'Perhaps you meant "{GC}".')
    for assignment, code, words in [
        ("sql.batch_rows = 1", "42704", "unrecognized cluster setting"),
        (f"{PIECES} = 0", "22023", "(1 .. 8)"), (f"{PIECES} = -1", "22023", "(1 .. 8)"), (f"{PIECES} = {'9' * 40}", "22023", "(1 .. 8)"),
        (f"{PIECES} = 1.5", "22023", "invalid value"), (f"{GC} = maybe", "22023", "invalid value"),
        (f"{RATE} = '5s'", "22023", "invalid value"), (f"{RATE} = 'é'", "22023", "invalid value"), (f"{RATE} = '{'9' * 400}TB'", "22023", "outside"),
        (f"{DEAD} = 300", "22023", "invalid value"), (f"{DEAD} = '1s'", "22023", "(10s .. 7d)"), (f"{DEAD} = '-5min'", "22023", "outside"),
        (f"{GC} = ''", "22023", "empty"), (f"{GC} = NULL", "22004", "null"), (f"{GC} = (SELECT true)", "0A000", "subquery"),
        (f"{GC} =", "42601", "syntax"), (GC, "42601", "syntax"),
    ]:
        error = error_of(session, f"SET CLUSTER SETTING {assignment}")
        assert error.sqlstate == code and words in error.message_primary, (assignment, error.message_primary)
    assert changed(server) == before


def test_a_change_must_be_alone_in_a_writable_transaction(session):
    session.execute(f"RESET CLUSTER SETTING {PIECES}")
    change = f"SET CLUSTER SETTING {PIECES} = 7"
    for statement in [f"{change}; SELECT 1", f"DO $$ BEGIN EXECUTE '{change}'; END $$"]:
        assert error_of(session, statement).sqlstate == "25001"
    session.execute("BEGIN")
    assert show(session, PIECES) == 2
    assert error_of(session, change).sqlstate == "25001"
    session.execute("ROLLBACK")
    session.execute("SET default_transaction_read_only = on")
    assert error_of(session, change).sqlstate == "25006"
    assert show(session, PIECES) == 2


def test_privileges_and_the_audit_log(server, session):
    session.execute("CREATE ROLE plain; CREATE ROLE watcher IN ROLE pg_monitor; SET audit_log = 'ddl'")
    change = f"SET CLUSTER SETTING {PIECES} = 5"
    server.logs(f'changed a cluster setting setting="{PIECES}" value="5" user="root"', lambda: session.execute(change))
    session.execute("SET ROLE watcher")
    assert show(session, PIECES) == 5
    assert error_of(session, change).sqlstate == "42501"
    session.execute("SET ROLE plain")
    for statement in ["SHOW CLUSTER SETTINGS", f"SHOW CLUSTER SETTING {GC}", f"RESET CLUSTER SETTING {GC}"]:
        assert error_of(session, statement).sqlstate == "42501"
    audit = server.directory.parent / "audit"
    eventually(lambda: "RESET CLUSTER" in audit.read_text())
    records = map(json.loads, audit.read_text().splitlines())
    assert [(it["role"], it["class"], it["sqlstate"]) for it in records if it["statement"] == change] == [("root", "ddl", None), ("watcher", "ddl", "42501")]


def logs_slow_statements(node, session):
    before = node.metrics()["holdfast_sql_slow_statements_total"]
    session.execute("SELECT pg_sleep(0.02)")
    return node.metrics()["holdfast_sql_slow_statements_total"] > before


def test_a_value_reaches_open_sessions_of_other_nodes_and_replaces_flags(cluster):
    first, second, third = cluster(3, flags=["--dead-after", "7min"])
    eventually(lambda: all(node.metrics()["holdfast_cluster_version"] >= 7 for node in (first, second, third)))
    with second.connect() as two, third.connect() as three:
        assert not logs_slow_statements(second, two)
        first.sql(f"SET CLUSTER SETTING {SLOW} = '10ms'")
        eventually(lambda: logs_slow_statements(second, two) and logs_slow_statements(third, three))
    second.sql(f"SET CLUSTER SETTING {DEAD} = '5min'")
    assert changed(third) == {SLOW: ("10ms", "override"), DEAD: ("5min", "override")}
    third.sql(f"RESET CLUSTER SETTING {DEAD}")
    assert changed(first)[DEAD] == ("7min", "flag")


@pytest.mark.long
@pytest.mark.parametrize("count", [1, 3])
def test_a_value_survives_a_crash_of_all_nodes_and_reaches_a_new_one(cluster, count):
    nodes = cluster(count)
    nodes.await_replicas()
    nodes[0].sql(f"SET CLUSTER SETTING {SLOW} = '10ms'")
    nodes.kill()
    nodes.start()
    for find in (lambda: nodes[-1], nodes.add):
        node = find()
        with node.connect() as session:
            assert logs_slow_statements(node, session)
    nodes[-1].sql(f"RESET CLUSTER SETTING {SLOW}")
    with nodes[0].connect() as session:
        eventually(lambda: not logs_slow_statements(nodes[0], session))


def test_a_maximum_below_the_minimum_of_one_zone_does_not_block_the_others(session):
    session.execute("CREATE TABLE wide (k int); CREATE TABLE other (k int)")
    session.execute("ALTER TABLE wide CONFIGURE ZONE USING range_min_bytes = 100000000")
    session.execute("SET CLUSTER SETTING kv.range_split.max_bytes = '64MB'")
    session.execute("ALTER TABLE other CONFIGURE ZONE USING gc.ttlseconds = 7200")
    assert error_of(session, "ALTER TABLE other CONFIGURE ZONE USING range_min_bytes = 100000000").sqlstate == "22023"
    session.execute("RESET CLUSTER SETTING kv.range_split.max_bytes")
