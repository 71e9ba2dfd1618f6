"""What statements cost does not grow with the ranges, the tables or the gateways that they do not use."""

import psycopg
import pytest

import harness
from harness import eventually


@pytest.fixture(scope="module")
def nodes():
    """Nodes of its own, because it counts their calls."""
    with harness.cluster(3) as started:
        started.await_replicas()
        started.keep_reads_at_leaseholders()
        yield started


def total(nodes, name):
    return sum(node.metrics()[name] for node in nodes)


def calls_to_gateways(nodes):
    return sum(total(nodes, f'holdfast_rpc_calls_total{{kind="{kind}"}}') for kind in ["read_lease", "table_lock", "session", "job"])


def test_a_temporary_table_asks_no_other_gateway(nodes):
    owner, *others = (psycopg.connect(url, autocommit=True) for url in nodes.urls())
    owner.execute("CREATE TABLE kept (id int PRIMARY KEY)")

    def cost(kind):
        counts = []
        for change in [
            "SELECT 1",
            f"CREATE {kind} TABLE t (id serial PRIMARY KEY, n int)",
            "INSERT INTO t (n) VALUES (1)",
            "CREATE INDEX ON t (n)",
            "ALTER TABLE t ALTER n TYPE text",
            "ANALYZE t",
            "SELECT setval('t_id_seq', 7)",
            "TRUNCATE t RESTART IDENTITY",
            "DROP TABLE t",
        ]:
            owner.execute(change)
            for other in others:
                other.execute("SELECT count(*) FROM kept", prepare=True)
            counts.append((calls_to_gateways(nodes), total(nodes[1:], "holdfast_sql_plans_total")))
        return [last - first for first, last in zip(counts[0], counts[-1], strict=True)]

    assert cost("TEMP") == [0, 0]
    calls, plans = cost("")
    assert calls >= 6 and plans == 0
    before = total(nodes[1:], "holdfast_sql_plans_total")
    owner.execute("ALTER TABLE kept ADD n int")
    for other in others:
        other.execute("SELECT count(*) FROM kept", prepare=True)
    assert total(nodes[1:], "holdfast_sql_plans_total") - before >= len(others)
    owner.execute("CREATE TEMP TABLE seen ()")
    eventually(lambda: others[0].execute("SELECT count(*) FROM pg_class WHERE relname = 'seen'").fetchone() == (1,))
    for session in [owner, *others]:
        session.close()


def test_analyze_fetches_only_the_counters_of_its_table(nodes):
    tables = [f"counted_{number}" for number in range(200)]
    nodes[0].sql("; ".join(f"CREATE TABLE {table} ()" for table in tables))
    for node in nodes[1:]:
        node.sql("; ".join(f"TABLE {table}" for table in tables) + "; INSERT INTO counted_0 DEFAULT VALUES")

    def received(statement):
        before = total(nodes[:1], "holdfast_rpc_received_bytes_total")
        nodes[0].sql(statement)
        return total(nodes[:1], "holdfast_rpc_received_bytes_total") - before

    # Background work can only add bytes.
    one, whole = (min(received(sql) for _ in range(3)) for sql in ["ANALYZE counted_0", "SELECT sum(seq_scan) FROM pg_stat_user_tables"])
    print(one, whole)
    assert one * 3 < whole
    assert nodes[0].sql("SELECT n_live_tup, n_mod_since_analyze FROM pg_stat_user_tables WHERE relname = 'counted_0'") == [(2, 0)]


@pytest.fixture
def split_nodes(cluster):
    """A cluster whose system keys were split among busy advisory locks. So the catalog has left the first range."""
    nodes = cluster(3, flags=["--range-max-requests", "20"], fixed_ports=True)
    nodes.await_replicas()
    with psycopg.connect(nodes[0].url(), autocommit=True) as session:
        session.execute("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES")

        def is_split_after_some_locks():
            for lock in range(0, 50 * 37, 37):
                session.execute(f"SELECT pg_advisory_xact_lock({lock % 50})")
            return any(row["start_key"].startswith("/\\x02") for row in nodes.ranges())

        eventually(is_split_after_some_locks, 90)
    return nodes


def use_system_keys(node):
    node.sql("ALTER TABLE t ADD n int; INSERT INTO t DEFAULT VALUES; SELECT pg_advisory_xact_lock(1000)")
    assert node.sql("SELECT count(DISTINCT id) FROM t") == [(2,)]


@pytest.mark.long
def test_busy_system_keys_leave_the_range_of_the_catalog(split_nodes):
    with psycopg.connect(split_nodes[0].url(), autocommit=True) as session:
        session.execute("SELECT pg_advisory_lock(0), pg_advisory_lock(49)")
        assert split_nodes[1].sql("SELECT pg_try_advisory_lock(0), pg_try_advisory_lock(49)") == [(False, False)]
    split_nodes.stop()
    split_nodes.start()
    use_system_keys(split_nodes[2])


@pytest.mark.long
def test_a_lost_quorum_is_repaired_with_split_system_keys(split_nodes):
    split_nodes.await_replicas()
    survivor, *lost = split_nodes
    recover = ["debug", "recover", *(node.id for node in lost), "--rpc-addr", survivor.rpc_addr]
    for node in lost:
        node.kill()
    eventually(lambda: harness.holdfast(*recover, "--dry-run")[0] == 0)
    status, output = harness.holdfast(*recover, "--yes")
    assert status == 0, output
    eventually(lambda: harness.psql(survivor.url(), "-c", "TABLE t", check=False) == "1\n")
    use_system_keys(survivor)
    survivor.sql("CREATE TABLE later ()")
    assert survivor.sql("SELECT 'later'::regclass::oid > 1000000") == [(True,)], "the counter of ids has skipped"
