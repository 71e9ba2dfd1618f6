"""A statement that recurses, computes or allocates without an end costs only itself."""

import pathlib
import time

import psycopg
import pytest
from harness import eventually
from psycopg import errors

LIMIT = 256 << 20

SLOW_MATCH = "repeat('o', 3000000) LIKE '%' || repeat('o_', 300000) || 'x'"
NUMBERS = "(SELECT array_agg(g) FROM generate_series(1, 200000) g)"
BACKWARDS = "(SELECT array_agg(200001 - g) FROM generate_series(1, 200000) g)"

# Each takes far longer than its timeout.
SLOW = {
    "like": SLOW_MATCH,
    "ilike": SLOW_MATCH.replace("LIKE", "ILIKE"),
    "array containment": f"{NUMBERS} @> {BACKWARDS}",
    "array overlap": "array_fill(1, ARRAY[400000]) && array_fill(2, ARRAY[400000])",
    "jsonb containment": f"to_jsonb({NUMBERS}) @> to_jsonb({BACKWARDS})",
    "jsonb keys": "to_jsonb(array_fill('a'::text, ARRAY[400000])) ?| array_fill('b'::text, ARRAY[400000])",
    "jsonpath": f"to_jsonb({NUMBERS}) @? '$[*] ? (@ < 0 || $[*] < 0)'",
    "back reference": r"repeat('a', 20001) ~ '^(a*)(a*)\1\2$'",
    "translate": "translate(repeat('a', 2000000), repeat('b', 2000000), '')",
    "trim": "ltrim(repeat('a', 5000000), repeat('b', 5000000) || 'a')",
}


def connect(url, **settings):
    options = " ".join(f"-c {name}={value}" for name, value in settings.items())
    return psycopg.connect(url, autocommit=True, options=options)


def nest(form, levels, core="n"):
    return core if levels == 0 else form.format(nest(form, levels - 1, core))


def peak_bytes(node):
    return (
        int(
            pathlib.Path(f"/proc/{node.process.pid}/status")
            .read_text()
            .split("VmHWM:")[1]
            .split()[0]
        )
        << 10
    )


def cpu_seconds(node):
    return node.metrics()["process_cpu_seconds_total"]


def is_idle(node):
    before = cpu_seconds(node)
    time.sleep(0.5)
    return cpu_seconds(node) - before < 0.15


def running(connection, text):
    query = "SELECT pid FROM pg_stat_activity WHERE state = 'active' AND starts_with(query, %s)"
    return [pid for (pid,) in connection.execute(query, [text])]


def outcome(connection):
    """The SQLSTATE of the statement that was sent with `send_query`."""
    result = connection.pgconn.get_result()
    while connection.pgconn.get_result():
        pass
    return (
        result.error_field(psycopg.pq.DiagnosticField.SQLSTATE) or b"00000"
    ).decode()


def test_views_that_refer_to_each_other_cannot_be_written_but_listed(database):
    with connect(database) as c:
        c.execute(
            "CREATE TABLE t (n int); CREATE VIEW ping AS TABLE t; CREATE VIEW pong AS SELECT n FROM ping"
        )
        c.execute("CREATE OR REPLACE VIEW ping AS SELECT n FROM pong")
        merge = "MERGE INTO ping USING t ON true WHEN MATCHED THEN DELETE"
        for statement in [
            "TABLE ping",
            "INSERT INTO ping VALUES (1)",
            "UPDATE pong SET n = 1",
            "DELETE FROM ping",
            merge,
        ]:
            with pytest.raises(
                errors.InvalidObjectDefinition, match="infinite recursion"
            ):
                c.execute(statement)
        for listing, column in [
            ("tables", "is_insertable_into"),
            ("views", "is_updatable"),
            ("columns", "is_updatable"),
        ]:
            found = c.execute(
                f"SELECT {column} FROM information_schema.{listing} WHERE table_name IN ('ping', 'pong')"
            )
            assert found.fetchall() == [("NO",), ("NO",)]
        c.execute("DROP VIEW ping CASCADE")


@pytest.mark.parametrize(
    ("form", "results"),
    [
        ("NULLIF({}, 2)", [1, None, 3, None]),
        ("CASE {} WHEN 1 THEN 2 WHEN 2 THEN 3 WHEN 3 THEN 1 END", [1, 2, 3, None]),
        ("(({}, n) < (1, 2))::int", [1, 0, 0, None]),
        ("((1, 2) >= ({}, n))::int", [1, 1, 0, None]),
        ("(SELECT {} GROUP BY 1)", [1, 2, 3, None]),
        ("(ROW({}, n)::pair IS NOT NULL)::int", [1, 1, 1, 0]),
        ("""({}::text COLLATE "C" ILIKE '1')::int""", [1, 0, 0, None]),
    ],
)
def test_nested_constructs_that_need_an_operand_twice_stay_small(
    database, form, results
):
    with connect(database, statement_timeout="60s") as c:
        c.execute("CREATE TYPE pair AS (a int, b int)")
        # The first has only copies of its operands.
        for levels in [3, 39]:
            found = c.execute(
                f"SELECT {nest(form, levels)} FROM unnest(ARRAY[1, 2, 3, NULL]) n"
            )
            assert [value for (value,) in found] == results


def test_a_large_operand_keeps_its_collation(database):
    with connect(database) as c:
        c.execute(
            "CREATE COLLATION blind (provider = icu, locale = 'und-u-ks-level2', deterministic = false)"
        )
        operand = nest("NULLIF({}, 'z')", 20, "(t COLLATE blind)")
        other = nest("NULLIF({}, 'y')", 20, "upper(t || t)")
        query = f"SELECT CASE {operand} WHEN 'b' THEN {other} WHEN 'A' THEN 'same' END FROM unnest(ARRAY['a', 'B']) t"
        assert c.execute(query).fetchall() == [("same",), ("BB",)]


@pytest.mark.long
@pytest.mark.parametrize(
    "form", ["({} BETWEEN 0 AND 1)::int", "(({}, 1) IN ((1, 1), (0, 1)))::int"]
)
def test_nested_constructs_that_bind_an_operand_twice_are_refused(database, form):
    with connect(database) as c:
        assert c.execute(f"SELECT {nest(form, 6, '1')}").fetchone() == (1,)
        with pytest.raises(errors.StatementTooComplex):
            c.execute(f"SELECT {nest(form, 40, '1')}")


def test_lists_on_two_columns_of_a_key_are_not_multiplied(database):
    first, second = (
        ", ".join(str(n) for n in range(0, 2 * count, 2)) for count in [900, 5000]
    )
    with connect(database, statement_timeout="30s") as c:
        c.execute(
            "CREATE TABLE k (a int, b int, PRIMARY KEY (a, b)); INSERT INTO k VALUES (2, 4), (2, 5), (3, 4), (4, 9998)"
        )
        branches = " OR ".join(f"a = {n}" for n in range(0, 1800, 2))
        for condition in [f"a IN ({first})", f"({branches})"]:
            for listed in [f"b IN ({second})", f"b = ANY ('{{{second}}}')"]:
                assert c.execute(
                    f"SELECT * FROM k WHERE {condition} AND {listed} ORDER BY a"
                ).fetchall() == [(2, 4), (4, 9998)]


@pytest.mark.long
@pytest.mark.parametrize("name", SLOW)
def test_a_timeout_stops_a_slow_function(database, name):
    with connect(database, statement_timeout="2s") as c:
        began = time.monotonic()
        with pytest.raises(errors.QueryCanceled, match="statement timeout"):
            c.execute(f"SELECT {SLOW[name]}")
        assert time.monotonic() - began < 15


def test_a_handler_does_not_hide_the_timeout_of_a_slow_function(database):
    block = f"DO $$ BEGIN PERFORM {SLOW_MATCH}; EXCEPTION WHEN OTHERS THEN NULL; END $$"
    with (
        connect(database, statement_timeout="300ms") as c,
        pytest.raises(errors.QueryCanceled, match="statement timeout"),
    ):
        c.execute(block)


@pytest.mark.long
def test_a_node_serves_beside_any_number_of_slow_statements(fresh_node):
    statement = f"SELECT {SLOW_MATCH}"
    with connect(fresh_node.url()) as c:
        sessions = [connect(fresh_node.url()) for _ in range(40)]
        for session in sessions:
            session.pgconn.send_query(statement.encode())
        eventually(lambda: len(running(c, statement)) == len(sessions))
        c.execute("CREATE TABLE t AS SELECT 1 AS n")
        fresh_node.get("/healthz")
        cancelled, terminated, left = sessions[:20], sessions[20:30], sessions[30:]
        for session in cancelled:
            c.execute("SELECT pg_cancel_backend(%s)", [session.info.backend_pid])
        for session in terminated:
            c.execute("SELECT pg_terminate_backend(%s)", [session.info.backend_pid])
        assert [outcome(session) for session in cancelled] == ["57014"] * len(cancelled)
        eventually(lambda: len(running(c, statement)) == len(left))
        for session in sessions:
            session.close()
        eventually(lambda: not running(c, statement))


@pytest.mark.long
def test_a_timeout_stops_an_expression_at_the_leaseholder(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    leader = nodes.leader()
    leader.sql(
        "CREATE TABLE t (id int PRIMARY KEY, n int, hit bool); INSERT INTO t VALUES (1, 3000000), (2, 20000)"
    )
    match = "repeat('o', n) LIKE '%' || repeat('o_', n / 10) || 'x'"
    gateway = next(node for node in nodes if node is not leader)
    with connect(gateway.url(), statement_timeout="1s") as c:
        for statement in [
            f"SELECT count(*) FROM t WHERE {match}",
            f"UPDATE t SET hit = {match} WHERE id = 1",
        ]:
            with pytest.raises(errors.QueryCanceled):
                c.execute(statement)
            eventually(lambda: all(is_idle(node) for node in nodes))
        c.execute("SET statement_timeout = 0")
        assert c.execute(
            f"UPDATE t SET hit = {match}, n = n + 1 WHERE id = 2 RETURNING n, hit"
        ).fetchone() == (20001, False)


@pytest.mark.long
def test_plans_and_what_sessions_keep_stay_below_the_limit_of_the_process(start):
    node = start(flags=["--process-bytes", str(LIMIT)])
    large = "repeat('x', 1000000)"
    loop = (
        "DO $$ BEGIN FOR i IN 1..2000 LOOP EXECUTE format('{}', i, "
        + large
        + "); END LOOP; END $$"
    )
    lists = f"a IN ({', '.join(map(str, range(1000)))}) AND b = ANY (ARRAY(SELECT generate_series(1, 20000)))"
    with connect(node.url()) as c:
        c.execute(
            "CREATE TYPE pair AS (a int, b int); CREATE TABLE k (a int, b int, PRIMARY KEY (a, b))"
        )
        for statement in [
            f"SELECT {nest('(ROW((ROW({}, 1)::pair).*)::pair).a', 40)} FROM generate_series(1, 2) n",
            f"ALTER TABLE k ADD CHECK ({nest('NULLIF({}, 1)', 40, 'a')} > 0)",
            f"SELECT FROM k WHERE {lists}",
            loop.format("DECLARE c%s CURSOR FOR SELECT %L"),
        ]:
            with pytest.raises(errors.OutOfMemory):
                c.execute(statement)
            assert peak_bytes(node) < LIMIT, statement[:100]
        with pytest.raises(errors.OutOfMemory):
            for number in range(2000):
                c.execute(f"PREPARE p{number} AS SELECT '{'x' * 1000000}'")
        assert peak_bytes(node) < LIMIT
        c.execute("DEALLOCATE ALL; PREPARE p AS SELECT 1")


@pytest.mark.long
def test_lists_that_become_very_deep_plans_are_refused(database):
    with connect(database) as c:
        for statement in [
            "SELECT " + " OR ".join(["EXISTS (SELECT)"] * 20001),
            "SELECT FROM " + ", ".join(["(SELECT) t"] * 20001),
        ]:
            with pytest.raises(errors.StatementTooComplex):
                c.execute(statement)
