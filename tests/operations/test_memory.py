"""A node stays below the memory limit of its container. `--process-bytes` stands in for the cgroup."""

import pathlib
import select

import psycopg
import pytest

LIMIT = 256 << 20
MANY_VALUES = ", ".join(["repeat('x', 7000000)"] * 60)

TOO_LARGE = [
    "SELECT length(repeat('x', 900000000))",
    "SELECT length(lpad('x', 200000000))",
    "SELECT length(string_agg(repeat('x', 100000), '')) FROM generate_series(1, 9000)",
    "SELECT cardinality(array_agg(repeat('x', 100000) || i)) FROM generate_series(1, 9000) i",
    "SELECT cardinality(string_to_array(repeat('x,', 4000000), ','))",
    f"SELECT cardinality(ARRAY[{MANY_VALUES}])",
    f"SELECT length(concat({MANY_VALUES}))",
    f"SELECT 1 IN ({'1,' * 1_500_000}1)",
]

# These functions check the number of elements before they make an array.
TOO_MANY_ELEMENTS = [
    "SELECT cardinality(array_fill(1, ARRAY[16000000]))",
    "WITH RECURSIVE r(a) AS (SELECT ARRAY[1] UNION ALL SELECT a || a FROM r) SELECT count(*) FROM r",
]


def peak_bytes(node):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) << 10


@pytest.mark.long
def test_statements_that_need_more_than_the_container_has_are_refused(start):
    node = start(flags=["--process-bytes", str(LIMIT)])
    assert f"memory_limit_bytes {LIMIT // 5}\n" in node.get("/metrics")
    with psycopg.connect(node.url(), autocommit=True) as connection:
        for statement in TOO_LARGE + TOO_MANY_ELEMENTS:
            with pytest.raises(psycopg.errors.OutOfMemory if statement in TOO_LARGE else psycopg.errors.ProgramLimitExceeded):
                connection.execute(statement)
            assert peak_bytes(node) < LIMIT, statement[:100]
        assert connection.execute("SELECT length(repeat('x', 1000000))").fetchone() == (1000000,)


@pytest.mark.long
def test_distinct_values_that_do_not_fit_into_the_container_go_to_disk(start):
    node = start(flags=["--process-bytes", str(LIMIT)])
    with psycopg.connect(node.url(), autocommit=True) as connection:
        statement = "SELECT count(DISTINCT repeat('x', 10000) || i) FROM generate_series(1, 30000) i"
        assert connection.execute(statement).fetchone() == (30000,)
    assert peak_bytes(node) < LIMIT


@pytest.mark.long
def test_rows_that_share_a_large_value_are_sent_in_parts(start):
    node = start(flags=["--process-bytes", str(LIMIT)])
    value = "(SELECT repeat('x', 300000) x OFFSET 0) s"
    with psycopg.connect(node.url(), autocommit=True) as connection:
        for statement in [f"SELECT x, generate_series(1, 1000) FROM {value}", f"SELECT x FROM {value}, generate_series(1, 1000)"]:
            assert sum(len(row[0]) for row in connection.cursor().stream(statement)) == 300_000_000
            assert peak_bytes(node) < LIMIT, statement


@pytest.mark.long
def test_clients_that_do_not_read_large_results_cannot_use_up_the_memory(start):
    node = start(flags=["--process-bytes", str(LIMIT)])
    connections = [psycopg.connect(node.url(), autocommit=True) for _ in range(30)]
    for connection in connections:
        connection.pgconn.send_query(b"SELECT repeat('x', 8000000) FROM generate_series(1, 5)")
        assert select.select([connection], [], [], 60)[0]
    assert peak_bytes(node) < LIMIT
    for connection in connections:
        connection.close()
