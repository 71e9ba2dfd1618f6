"""Global tables: each region sees each commit at once, whatever has written it."""

from collections.abc import Iterator

import psycopg
import pytest

import harness
from harness import Cluster, eventually, holdfast

SERVED = 'holdfast_range_leased_reads_total{result="served"}'
URL = "nodelocal://1/backups"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory) -> Iterator[Cluster]:
    flags = ["--external-io-dir", str(tmp_path_factory.mktemp("external"))]
    with harness.cluster(3, regions=["eu", "us", "asia"], delay_ms=5, flags=flags) as nodes:
        for change in ("PRIMARY REGION eu", "ADD REGION us", "ADD REGION asia"):
            nodes[0].sql(f"ALTER DATABASE holdfast {change}")
        nodes[0].sql("CREATE TABLE plan (id int PRIMARY KEY, price int) LOCALITY GLOBAL")
        nodes[0].sql("INSERT INTO plan SELECT generate_series(1, 9), 0")
        await_near_reads(nodes, "plan")
        yield nodes


def await_near_reads(nodes: Cluster, table: str, database: str = "holdfast") -> None:
    def is_near(node: harness.Node) -> bool:
        with psycopg.connect(node.url(database), autocommit=True) as session:
            session.execute(f"SELECT count(*) FROM {table}")
            return session.execute("SELECT holdfast_far_round_trips()").fetchall() == [(0,)]

    eventually(lambda: all(map(is_near, nodes)), 30, f"near reads of {table}", 0.2)


def everywhere(nodes: Cluster, query: str) -> object:
    """The one value that all regions return."""
    [value] = {node.sql(query)[0][0] for node in nodes}
    return value


def test_a_commit_is_visible_in_all_regions_at_once(nodes):
    served = nodes[2].metrics()[SERVED]
    for price in range(1, 7):
        nodes[price % 3].sql(f"UPDATE plan SET price = {price} WHERE id {'=' if price % 2 else '<='} 1")
        assert everywhere(nodes, "SELECT price FROM plan WHERE id = 1") == price
    assert nodes[2].metrics()[SERVED] > served


def test_a_child_does_not_outlive_its_unlocked_parent(nodes):
    nodes[0].sql("CREATE TABLE purchase (id int PRIMARY KEY, plan int REFERENCES plan) LOCALITY REGIONAL BY ROW")
    with psycopg.connect(nodes[2].url()) as buyer:
        buyer.execute("INSERT INTO purchase VALUES (1, 7)")
        nodes[1].sql("DELETE FROM plan WHERE id = 7")
        with pytest.raises(psycopg.errors.SerializationFailure):
            buyer.commit()
        buyer.execute("INSERT INTO purchase VALUES (2, 8)")
        nodes[1].sql("UPDATE plan SET price = 1 WHERE id = 8")
        buyer.commit()
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        nodes[0].sql("DELETE FROM plan WHERE id = 8")
    assert nodes[0].sql("SELECT id, plan FROM purchase") == [(2, 8)]


@pytest.mark.long
def test_loads_and_schema_changes(nodes):
    nodes[0].sql("CREATE TABLE city (id int PRIMARY KEY, size int, note text) LOCALITY GLOBAL")
    assert everywhere(nodes, "SELECT count(*) FROM city") == 0
    nodes[1].sql("INSERT INTO city SELECT g, g, repeat('x', 10000) FROM generate_series(1, 1000) g")
    assert nodes[0].metrics()["holdfast_load_blocks_total"] > 0
    assert everywhere(nodes, "SELECT count(*) FROM city") == 1000
    for change in (
        "ALTER TABLE city DROP note",
        "CREATE UNIQUE INDEX ON city (size)",
        "ALTER TABLE city ALTER size TYPE numeric",
        "ALTER TABLE city SET LOCALITY REGIONAL BY TABLE IN us",
        "ALTER TABLE city SET LOCALITY GLOBAL",
        "ALTER TABLE city SPLIT AT VALUES (500)",
    ):
        nodes[2].sql(f"SET schema_change_online_rows = 0; {change}")
        assert everywhere(nodes, "SELECT id FROM city WHERE size = 700") == 700
    await_near_reads(nodes, "city")
    assert holdfast("debug", "check", "--rpc-addr", nodes[0].rpc_addr)[0] == 0
    nodes[1].sql("TRUNCATE city")
    assert everywhere(nodes, "SELECT count(*) FROM city") == 0


@pytest.mark.long
def test_streams_row_ttl_and_backups(nodes):
    options = "ttl_expiration_expression = 'ends', ttl_job_cron = '@every 1s'"
    nodes[0].sql(f"CREATE TABLE offer (id int PRIMARY KEY, ends timestamptz) WITH ({options}) LOCALITY GLOBAL")
    nodes[0].sql("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    nodes[2].sql("INSERT INTO offer VALUES (1, now()), (2, NULL)")
    eventually(lambda: nodes[1].sql("SELECT id FROM offer") == [(2,)], interval=0.2)
    nodes[0].sql("ALTER TABLE offer SET (ttl_job_cron = '@daily')")
    changes = nodes[1].sql("SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)")
    assert [line.split(": ")[1] for (line,) in changes if "offer" in line] == ["INSERT", "INSERT", "DELETE"]
    nodes[0].sql("SELECT pg_drop_replication_slot('s')")
    nodes[1].sql(f"BACKUP DATABASE holdfast INTO '{URL}'")
    nodes[2].sql(f"RESTORE DATABASE holdfast FROM LATEST IN '{URL}' WITH new_db_name = copy")
    await_near_reads(nodes, "offer", "copy")
    with psycopg.connect(nodes[2].url("copy")) as session:
        assert session.execute("SELECT id FROM offer").fetchall() == [(2,)]
