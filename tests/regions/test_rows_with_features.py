"""Schema changes, loads, dumps, backups, streams and row TTL on tables with a locality."""

import itertools
import json
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from features import vector_tables as points
from harness import eventually, holdfast, psql
from regions.shop import BY_ROW, IN_ALL_REGIONS, REGIONS, Client, Shop

pytestmark = pytest.mark.long

ROWS = "SELECT id, n, crdb_region FROM t ORDER BY id"


def fill(client: Client) -> None:
    client(f"""
        CREATE TABLE t (id serial PRIMARY KEY, n int UNIQUE) {BY_ROW};
        INSERT INTO t (n, crdb_region) SELECT g, (enum_range(NULL::crdb_internal_region))[g % 3 + 1] FROM generate_series(1, 30) g""")


def add_other_localities(client: Client) -> None:
    client(f"""
        CREATE TABLE named (home crdb_internal_region, id int REFERENCES t) {BY_ROW} AS home; INSERT INTO named VALUES ('asia', 1);
        CREATE TABLE whole LOCALITY REGIONAL IN us AS SELECT 1 AS id;
        CREATE TABLE shared LOCALITY GLOBAL AS SELECT 1 AS id;
        CREATE TABLE plain AS SELECT 1 AS id""")


def contents(client: Client) -> list[object]:
    return [client(query) for query in (ROWS, "SHOW LOCALITIES", "SELECT * FROM t, named, whole, shared, plain WHERE t.id = 1")]


def replica_regions(client: Client, table: str) -> list[list[str]]:
    """For each range, the regions of its replicas."""
    ranges = client.session.cursor(row_factory=psycopg.rows.dict_row).execute(f"SHOW RANGES FROM TABLE {table} WITH DETAILS").fetchall()
    assert not any(row["non_voters"].strip("{}") for row in ranges)
    return [[region for region in REGIONS if f"region={region}" in row["replica_localities"]] for row in ranges]


def check_indexes(shop: Shop) -> None:
    status, output = holdfast("debug", "check", "--rpc-addr", shop.nodes[0].rpc_addr)
    assert status == 0, output


@pytest.mark.parametrize("online_rows", [0, -1])
def test_a_new_key_is_checked_across_regions(clients, online_rows):
    eu = clients[0]
    eu(f"CREATE TABLE t (a int, b numeric) {BY_ROW}; INSERT INTO t (a, b, crdb_region) VALUES (1, 1.1, 'us'), (1, 1.2, 'asia')")
    eu(f"SET schema_change_online_rows = {online_rows}")
    for change in ("ADD UNIQUE (a)", "ADD UNIQUE (a) DEFERRABLE", "ADD PRIMARY KEY (a)"):
        assert eu.outcome(f"ALTER TABLE t {change}") == "23505", change
    eu("CREATE UNIQUE INDEX ON t (a, crdb_region)")
    eu("ALTER TABLE t ADD PRIMARY KEY (b)")
    assert eu.outcome("ALTER TABLE t ALTER b TYPE int") == "23505"
    eu("ALTER TABLE t DROP CONSTRAINT t_pkey")
    assert eu("SELECT a, crdb_region FROM t ORDER BY b") == [(1, "us"), (1, "asia")]


def test_localities_and_indexes_change_beside_a_writer(shop, clients):
    eu, us, _ = clients
    eu("CREATE TABLE t (id int PRIMARY KEY, n int, home crdb_internal_region NOT NULL); INSERT INTO t VALUES (0, 0, 'eu')")
    done = threading.Event()

    def write() -> int:
        for count in itertools.count(1):
            us(f"INSERT INTO t VALUES ({count}, {count}, 'us')")
            us(f"UPDATE t SET n = n - 1, home = '{REGIONS[count % 3]}' WHERE id = 0")
            if done.wait(0.05):
                break
        return count

    eu("SET schema_change_online_rows = 0")
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            for change in (f"SET {BY_ROW}", f"SET {BY_ROW} AS home", "ADD UNIQUE (n)", "ADD FOREIGN KEY (id) REFERENCES t", "ALTER n TYPE numeric"):
                eu(f"ALTER TABLE t {change}")
            check_indexes(shop)
            eu("ALTER TABLE t SET LOCALITY REGIONAL IN asia")
        finally:
            done.set()
    assert eu("SELECT count(*) - 1, -min(n) FROM t") == [(writer.result(), writer.result())]
    assert eu.outcome("SELECT crdb_region FROM t") == "42703"


def test_a_large_copy(shop, clients):
    eu = clients[0]
    eu(f"CREATE TABLE t (id serial PRIMARY KEY, note text) {BY_ROW}")

    def load(ids: list[int]) -> None:
        with eu.session.cursor().copy("COPY t (id, note, crdb_region) FROM STDIN") as copy:
            for id, region in zip(ids, itertools.cycle(REGIONS)):
                copy.write_row([id, "x" * 6000, region])

    with pytest.raises(psycopg.errors.UniqueViolation):
        load([*range(1500), 1])
    load(list(range(1500)))
    assert shop.nodes[0].metrics()["holdfast_load_blocks_total"] > 0
    assert eu("SELECT count(*) FROM t GROUP BY crdb_region") == [(500,)] * 3
    assert eu.outcome("INSERT INTO t DEFAULT VALUES") == "23505"


def test_pg_dump_keeps_localities_and_homes(shop, clients):
    eu = clients[0]
    fill(eu)
    add_other_localities(eu)
    eu("CREATE DATABASE dumped PRIMARY REGION asia REGIONS eu")
    dump = subprocess.check_output(["pg_dump", eu.url], text=True)
    with shop.clients("dumped") as [copy, us, _]:
        assert 'region "us" has not been added' in psql(copy.url, stdin=dump, check=False)
        eu("ALTER DATABASE dumped ADD REGION us")
        psql(copy.url, stdin=dump)
        assert contents(copy) == contents(eu)
        us("SET enforce_home_region = on")
        assert us("INSERT INTO t DEFAULT VALUES RETURNING crdb_region") == [("us",)]
    eu("DROP DATABASE dumped WITH (FORCE)")


def test_backups(shop, clients, cluster):
    eu, url = clients[0], "'nodelocal://1/shop'"
    fill(eu)
    add_other_localities(eu)
    eu(f"BACKUP DATABASE shop INTO {url}")
    eu("UPDATE t SET crdb_region = 'asia' WHERE id < 9")
    eu(f"BACKUP DATABASE shop INTO LATEST IN {url}")
    before = contents(eu)
    eu(f"RESTORE DATABASE shop FROM LATEST IN {url} WITH new_db_name = restored")
    with shop.clients("restored") as [copy, *_]:
        assert contents(copy) == before
        assert copy.outcome("INSERT INTO t VALUES (1)") == "23505"
        assert copy.outcome("ALTER DATABASE restored DROP REGION asia") == "2BP01"
    eu("DROP DATABASE restored WITH (FORCE)")
    eu("DROP TABLE t, named, whole")
    eu(f"RESTORE TABLE t, named, whole FROM LATEST IN {url}")
    assert contents(eu) == before
    assert eu.outcome(f"RESTORE TABLE t FROM LATEST IN {url} WITH into_db = holdfast") == "55000"
    [alone] = cluster(1, regions=["eu"], flags=["--external-io-dir", str(shop.files)])
    with pytest.raises(psycopg.errors.UndefinedObject, match='needs region "us"'):
        alone.sql(f"RESTORE DATABASE shop FROM LATEST IN {url}")


def test_streams_send_a_move_as_one_update(shop, clients):
    eu, us, _ = clients
    eu(f"CREATE TABLE t (id serial PRIMARY KEY, n int) {BY_ROW}")
    eu("SELECT pg_create_logical_replication_slot('moves', 'test_decoding')")
    [(job,)] = eu("CREATE CHANGEFEED FOR t INTO 'nodelocal://1/feed' WITH resolved = '200ms', min_checkpoint_frequency = '200ms'")
    us("INSERT INTO t VALUES (1, 0)")
    us("UPDATE t SET crdb_region = 'eu', n = 1")
    us("UPDATE t SET crdb_region = 'asia', n = 2")
    changes = [line for (line,) in eu("SELECT data FROM pg_logical_slot_get_changes('moves', NULL, NULL)") if line.startswith("table")]
    eu("SELECT pg_drop_replication_slot('moves')")
    assert changes == [f"table public.t: {what}: id[integer]:1 n[integer]:{n}" for n, what in enumerate(["INSERT", "UPDATE", "UPDATE"])]
    us("ALTER TABLE t ALTER id TYPE bigint")
    us("UPDATE t SET n = 3")

    def messages() -> list[object]:
        lines = (line for path in sorted((shop.files / "feed").rglob("*.ndjson")) for line in path.read_text().splitlines())
        return [row for row, _ in itertools.groupby(json.loads(line)["after"] for line in lines)]

    eventually(lambda: {"id": 1, "n": 3} in messages(), interval=0.2)
    eu(f"CANCEL JOB {job}")
    assert messages() == [{"id": 1, "n": n} for n in range(4)]


@pytest.mark.parametrize("rows, statements", [
    (3, "DELETE FROM t; INSERT INTO t SELECT i, 1 FROM generate_series(1, 3) i"),
    # More moves than a transaction notes.
    pytest.param(10_050, "UPDATE t SET crdb_region = 'us', n = 1", marks=pytest.mark.long),
])
def test_a_changefeed_sends_a_row_that_changes_its_region_once(clients, rows, statements):
    """A delete with the key and the timestamp of the new row made consumers lose that row."""
    eu, us, _ = clients
    eu(f"CREATE TABLE t (id int PRIMARY KEY, n int) {BY_ROW}")
    eu(f"INSERT INTO t SELECT i, 0 FROM generate_series(1, {rows}) i")
    [(cursor,)] = eu("SELECT cluster_logical_timestamp()")
    us(statements)
    [(end,)] = us("SELECT cluster_logical_timestamp()")
    sent = [json.loads(value) for _, _, value in us(f"CREATE CHANGEFEED FOR t WITH diff, cursor = '{cursor}', end_time = '{end}'")]
    assert len(sent) == rows
    sent.sort(key=lambda message: message["after"]["id"])
    assert sent == [{"before": {"id": id, "n": 0}, "after": {"id": id, "n": 1}} for id in range(1, rows + 1)]


def test_a_subscription_finds_rows_in_all_regions(shop, clients):
    eu, source = clients[0], shop.nodes[0]
    source.sql("CREATE TABLE t (id int PRIMARY KEY, home text); INSERT INTO t VALUES (1, 'us'), (2, 'asia'); CREATE PUBLICATION p FOR TABLE t")
    eu(f"CREATE TABLE t (id int PRIMARY KEY, home crdb_internal_region) {BY_ROW} AS home")
    eu(f"CREATE SUBSCRIPTION s CONNECTION '{source.url()}' PUBLICATION p")
    eventually(lambda: eu("SELECT count(*) FROM t") == [(2,)], interval=0.2)
    source.sql("INSERT INTO t VALUES (3, 'us'); UPDATE t SET home = 'eu' WHERE id <> 2; DELETE FROM t WHERE id = 2")
    eventually(lambda: eu("SELECT * FROM t ORDER BY id") == [(1, "eu"), (3, "eu")], interval=0.2)
    eu("DROP SUBSCRIPTION s")


def test_rows_expire_in_all_regions(clients):
    eu = clients[0]
    fill(eu)
    eu("ALTER TABLE t SET (ttl_expire_after = '1 day', ttl_job_cron = '@every 1s', ttl_select_batch_size = 4)")
    eu("UPDATE t SET crdb_internal_expiration = now() WHERE id > 3")
    eventually(lambda: eu(ROWS) == [(1, 1, "us"), (2, 2, "asia"), (3, 3, "eu")], interval=0.2)


def test_restricted_rows_have_no_other_replica_and_no_sampled_values(shop):
    shop.nodes[0].sql("CREATE DATABASE clinic")
    at_home = [[region] for region in REGIONS]
    with shop.clients("clinic") as [eu, us, _]:
        eu("CREATE TABLE earlier AS SELECT generate_series(1, 200) AS id; ANALYZE earlier")
        eu("ALTER DATABASE clinic PRIMARY REGION eu; ALTER DATABASE clinic ADD REGION us")
        eu("CREATE TABLE whole (a int, b int) PARTITION BY LIST (a) LOCALITY GLOBAL")
        eu("CREATE TABLE piece PARTITION OF whole DEFAULT LOCALITY REGIONAL BY TABLE IN PRIMARY REGION")
        eu("INSERT INTO whole VALUES (1, 2); CREATE STATISTICS ON a, b FROM whole; ANALYZE whole")
        assert eu("SELECT most_common_vals::text FROM pg_stats_ext") == [("{{1,2}}",)]
        us("ALTER DATABASE clinic PLACEMENT RESTRICTED")
        assert us("SELECT most_common_vals::text FROM pg_stats_ext") == [(None,)]
        us("DROP TABLE whole")
        assert replica_regions(eu, "earlier") == [["eu"]]
        with eu.session.transaction():
            eu("ALTER DATABASE clinic ADD REGION asia")
            fill(eu)
            assert replica_regions(eu, "t") == at_home
        eu("ANALYZE t")
        assert eu("SELECT DISTINCT histogram_bounds::text, most_common_vals::text FROM pg_stats") == [(None, None)]
        eu("BACKUP DATABASE clinic INTO 'nodelocal://1/clinic'")
    shop.nodes[0].sql("DROP DATABASE clinic WITH (FORCE)")
    shop.nodes[0].sql("RESTORE DATABASE clinic FROM LATEST IN 'nodelocal://1/clinic'")
    with shop.clients("clinic") as [eu, *_]:
        assert replica_regions(eu, "t") == at_home
        assert eu("SELECT count(*) FROM t, earlier") == [(30 * 200,)]
    # The places of the dropped database are still at home too.
    assert sum("," not in row["replicas"] for row in shop.nodes[0].records("SHOW RANGES")) >= 10


def test_a_vector_index_spans_the_regions_and_has_no_centres_of_restricted_rows(shop):
    shop.nodes[0].sql(f"CREATE DATABASE atlas {IN_ALL_REGIONS}")
    with shop.clients("atlas") as [eu, us, _]:
        eu(f"CREATE EXTENSION vector; CREATE TABLE points {points.COLUMNS} {BY_ROW}; {points.insert()}")
        eu(points.CREATE_INDEX)
        us("UPDATE points SET crdb_region = (enum_range(NULL::crdb_internal_region))[id % 3 + 1] WHERE id % 7 = 0")
        points.change(us.url)
        assert points.cells(us.url) > 1
        eu("BACKUP TABLE points INTO 'nodelocal://1/atlas'")
        us("ALTER DATABASE atlas PLACEMENT RESTRICTED")
        assert points.cells(eu.url) == 1
        check_indexes(shop)
        for statement, is_trained in [("REINDEX INDEX by_v", False), ("ALTER TABLE points SET LOCALITY GLOBAL", False),
                                      ("REINDEX INDEX by_v", True), ("ALTER TABLE points SET LOCALITY REGIONAL BY TABLE", False)]:
            eu(statement)
            assert (points.cells(eu.url) > 1) == is_trained, statement
        eu("DROP TABLE points")
        assert eu.outcome("RESTORE TABLE points FROM LATEST IN 'nodelocal://1/atlas'") == "55000"


def test_a_database_can_give_up_its_regions(shop):
    shop.nodes[0].sql(f"CREATE DATABASE former {IN_ALL_REGIONS}")
    with shop.clients("former") as [eu, *_]:
        eu("CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id) LOCALITY GLOBAL; CREATE TABLE part PARTITION OF t DEFAULT")
        assert eu("SHOW LOCALITIES") == [("public", "part", "GLOBAL"), ("public", "t", "GLOBAL")]
        eu("INSERT INTO t VALUES (1); ALTER DATABASE former SET PRIMARY REGION asia")
        eu("; ".join(f"ALTER DATABASE former DROP REGION {region}" for region in REGIONS))
        assert eu("SHOW REGIONS FROM DATABASE") == []
        assert eu("SELECT id, to_regtype('crdb_internal_region') FROM t") == [(1, None)]


def test_a_vector_search_reads_the_cells_of_its_regions(clients):
    eu, us, _ = clients
    eu(f"""
        CREATE EXTENSION vector;
        CREATE TABLE t (id int PRIMARY KEY, v vector(3)) {BY_ROW};
        INSERT INTO t (id, v, crdb_region) SELECT g, ARRAY[sin(g), cos(g * 1.7), sin(g * 2.3)], (enum_range(NULL::crdb_internal_region))[g % 3 + 1]
            FROM generate_series(1, 2400) g""")
    eu("CREATE INDEX ON t USING hnsw (v vector_l2_ops)")
    eu("UPDATE t SET v = '[0.3,-0.2,0.5]', crdb_region = 'us' WHERE id = 3")
    us("SET enable_seqscan = off")

    def search(condition: str) -> list[tuple[int, str]]:
        query = f"SELECT id, crdb_region FROM t WHERE {condition} ORDER BY v <-> '[0.3,-0.2,0.5]' LIMIT 10"
        plan = "\n".join(line for line, in us(f"EXPLAIN ANALYZE {query}"))
        assert "Search Rounds" in plan and "Otherwise" not in plan, plan
        found = {mode: us(f"SET vector_search = {mode}") or us(query) for mode in ("exact", "exhaustive", "approximate")}
        assert found["exhaustive"] == found["exact"] and len(found["approximate"]) == 10
        return found["approximate"]

    everywhere = search("true")
    assert everywhere[0] == (3, "us") and len({region for _, region in everywhere}) > 1
    assert {region for _, region in search("crdb_region = 'eu'")} == {"eu"}
    us("SET enforce_home_region = on")
    assert search("crdb_region = 'us'")[0] == (3, "us")
    assert us.outcome("SELECT id FROM t ORDER BY v <-> '[1,1,1]' LIMIT 1") == "XCHR1"
