"""No block of values outlasts a setval or a restart, also not at a node that has not heard of it (SQ7 to SQ9)."""

import psycopg
import pytest

from harness import eventually, psql

NEXT = "SELECT nextval('s')"


def value(session, query=NEXT):
    return session.execute(query).fetchone()[0]


def await_service(node, statement="SELECT count(*) FROM pg_class"):
    eventually(lambda: psql(node.url(), "-c", statement, check=False).strip().isdigit())


def with_blocks(cluster, **options):
    nodes = cluster(3, **options)
    nodes.await_replicas()
    nodes[0].sql("CREATE SEQUENCE s CACHE 32; CREATE SEQUENCE other CACHE 32")
    return nodes


def test_a_call_waits_for_an_open_restart_at_its_own_node(database):
    """With the default settings it went on from the old state, and the restart gave its value again."""
    with psycopg.connect(database, autocommit=True) as restarting, psycopg.connect(database, autocommit=True) as calling:
        calling.execute("CREATE SEQUENCE s; SET lock_timeout = '50ms'")
        with restarting.transaction():
            restarting.execute("ALTER SEQUENCE s RESTART")
            with pytest.raises(psycopg.errors.LockNotAvailable):
                calling.execute(NEXT)
        assert value(calling) == 1


@pytest.mark.long
def test_sq9_a_node_that_was_cut_off_drops_only_the_block_of_the_sequence_that_was_set(cluster):
    nodes = with_blocks(cluster, partitions=True)
    setter, _, absent = nodes
    with absent.connect() as session:
        assert session.execute(f"{NEXT}, nextval('other')").fetchone() == (1, 1)
        nodes.network.isolate(absent)
        await_service(setter, "SELECT setval('s', 500)")
        # Nobody is left who could tell it.
        setter.kill()
        nodes.network.heal()
        await_service(absent)
        assert session.execute(f"{NEXT}, nextval('other')").fetchone() == (501, 2)


@pytest.mark.long
def test_sq8_a_node_that_has_missed_the_gate_waits_for_the_restart(cluster):
    nodes = with_blocks(cluster, partitions=True)
    absent = nodes[2]
    with nodes[0].connect() as restarting, absent.connect() as calling:
        assert value(calling) == 1
        calling.execute("SET lock_timeout = '500ms'")
        nodes.network.isolate(absent)
        await_service(nodes[0], "SELECT setval('other', 1)")
        with restarting.transaction():
            restarting.execute("ALTER SEQUENCE s RESTART WITH 2")
            nodes.network.heal()
            await_service(absent)
            eventually(lambda: all("silent" not in node.admin("ls")[1] for node in nodes))
            with pytest.raises(psycopg.errors.LockNotAvailable):
                calling.execute(NEXT)
        assert [value(calling), value(calling)] == [2, 3]


@pytest.mark.long
@pytest.mark.parametrize("flags", [[], ["--hold-version", "8"]], ids=["newest", "version 8"])
def test_setval_beside_a_dead_node_leaves_no_tasks(cluster, flags):
    """Each call left a task that tried to reach that node for a minute."""
    nodes = with_blocks(cluster, flags=flags)
    nodes[2].kill()
    await_service(nodes[0], "SELECT setval('s', 1)")
    before = nodes[0].metrics()["holdfast_tasks"]
    nodes[0].sql("SELECT setval('s', n) FROM generate_series(1, 300) n")
    eventually(lambda: nodes[0].metrics()["holdfast_tasks"] < before + 100, seconds=20)


@pytest.mark.parametrize("change", [
    "ALTER SEQUENCE t_id_seq INCREMENT 10",
    "ALTER SEQUENCE t_id_seq AS bigint; ALTER SEQUENCE t_id_seq INCREMENT 10",
    "ALTER TABLE t ALTER id SET INCREMENT 10",
], ids=["sequence", "second change", "identity"])
def test_a_call_and_a_change_of_options_wait_for_each_other(database, change):
    call = "SELECT nextval('t_id_seq')"
    with psycopg.connect(database, autocommit=True) as changing, psycopg.connect(database, autocommit=True) as calling:
        changing.execute("CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY); SET lock_timeout = '50ms'")
        calling.execute("SET lock_timeout = '50ms'")
        with calling.transaction():
            assert calling.execute(call).fetchone() == (1,)
            with pytest.raises(psycopg.errors.LockNotAvailable):
                changing.execute(change)
            assert calling.execute(call).fetchone() == (2,)
        with changing.transaction():
            changing.execute(change)
            with pytest.raises(psycopg.errors.LockNotAvailable):
                calling.execute(call)
        assert calling.execute(call).fetchone() == (12,)


@pytest.mark.parametrize("change", [
    "DROP TABLE t",
    "ALTER SEQUENCE t_id_seq AS bigint; ALTER SEQUENCE t_id_seq RENAME TO ids",
], ids=["owner dropped", "second change"])
def test_ddl_waits_for_the_transactions_that_use_its_sequence(database, change):
    """A sequence that the transaction had changed or dropped passed for a new one, which needs no lock."""
    with psycopg.connect(database, autocommit=True) as changing, psycopg.connect(database, autocommit=True) as calling:
        changing.execute("CREATE TABLE t (id serial); SET lock_timeout = '50ms'")
        with calling.transaction():
            calling.execute("SELECT nextval('t_id_seq')")
            with pytest.raises(psycopg.errors.LockNotAvailable):
                changing.execute(change)
        changing.execute(change)


@pytest.mark.long
def test_sq9_a_cancelled_setval_that_has_stored_its_value_voids_the_blocks(cluster):
    nodes = with_blocks(cluster, delay_ms=25)
    with nodes[0].connect() as setting, nodes[2].connect() as calling:
        # No block runs out during the test.
        setting.execute("ALTER SEQUENCE s CACHE 100000")
        # The timeouts end the calls in each of their steps.
        for timeout_ms in range(20, 300, 40):
            goal = timeout_ms * 1_000_000
            value(calling)
            setting.execute(f"SET statement_timeout = {timeout_ms}")
            try:
                setting.execute(f"SELECT setval('s', {goal})")
            except psycopg.errors.QueryCanceled:
                pass
            setting.execute("RESET statement_timeout")
            if value(setting, "SELECT last_value FROM s") >= goal:
                eventually(lambda goal=goal: value(calling) > goal)
