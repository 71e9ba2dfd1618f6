"""Backups, streams, zones, ranges and row TTL of tables with a distribution column (docs/sql/colocation.md)."""

import json
import re

import pytest

from backup.client import now, one, refused, rows, run
from harness import eventually, holdfast

URL = "nodelocal://1/backups"
TABLES = """
    CREATE TABLE orders (tenant int, id int UNIQUE, note text, PRIMARY KEY (tenant, id)) WITH (distribution_column = 'tenant');
    CREATE INDEX by_note ON orders (tenant, note);
    CREATE TABLE totals (tenant int PRIMARY KEY, total int) WITH (distribution_column = 'tenant');
    INSERT INTO orders SELECT i % 40, i, 'new' FROM generate_series(1, 200) i;
    INSERT INTO totals SELECT i, 0 FROM generate_series(0, 39) i
"""


@pytest.fixture
def shop(single):
    node = single()
    run(node, TABLES)
    return node


def changes(node):
    found = run(node, "SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL)")
    return [row.data.replace("[integer]", "") for row in found if row.data.startswith("table")]


def test_each_distribution_can_be_restored(shop, single):
    run(shop, f"BACKUP INTO '{URL}' WITH revision_history")
    assert {row.rows for row in run(shop, f"SHOW BACKUP FROM LATEST IN '{URL}'")} == {None, 40, 200}
    moments = []
    for change in ["SET (shard_count = 5)", "RESET (distribution_column)", "SET (distribution_column = 'tenant')"]:
        run(shop, "UPDATE orders SET tenant = tenant + 1 WHERE id % 3 = 0; UPDATE totals SET total = total + 1")
        moments.append(now(shop))
        run(shop, f"ALTER TABLE orders {change}")
    run(shop, f"BACKUP INTO LATEST IN '{URL}' WITH revision_history")
    for number, at in enumerate(moments):
        run(shop, f"RESTORE TABLE orders AS copy{number} FROM LATEST IN '{URL}' AS OF SYSTEM TIME {at}")
        assert rows(shop, f"copy{number}") == rows(shop, "orders", at)
    run(shop, f"RESTORE DATABASE holdfast FROM LATEST IN '{URL}' WITH new_db_name = copy")
    new = single()
    run(new, f"RESTORE FROM LATEST IN '{URL}'")
    for node, database in [(shop, "copy"), (new, "holdfast")]:
        for table in ["orders", "totals", "orders WHERE tenant = 7"]:
            assert rows(node, table, database=database) == rows(shop, table) != []
        assert holdfast("debug", "check", "--rpc-addr", node.rpc_addr)[0] == 0


def test_a_backup_does_not_ask_each_shard(shop):
    def cost(statement, name):
        before = shop.metrics()
        run(shop, statement)
        after = shop.metrics()
        return sum(value - before.get(key, 0) for key, value in after.items() if key.startswith(name))

    run(shop, "ALTER TABLE totals SET (shard_count = 1024)")
    reads = cost(f"BACKUP TABLE totals INTO '{URL}'", 'holdfast_range_requests_total{kind="read"}')
    assert 0 < reads < 256, "most of them are those of the job"
    run(shop, "UPDATE totals SET total = 1")
    pages = cost(f"BACKUP TABLE totals INTO LATEST IN '{URL}'", "holdfast_export_pages_total")
    assert 0 < pages < 16


def test_columns_without_large_values_do_not_enlarge_a_manifest(shop, folder):
    def manifest_bytes(name):
        run(shop, f"BACKUP TABLE totals INTO 'nodelocal://1/{name}'")
        [manifest] = folder.glob(f"**/{name}/manifests/*/*.full")
        return manifest.stat().st_size

    narrow = manifest_bytes("narrow")
    run(shop, "ALTER TABLE totals " + ", ".join(f"ADD note{n} text" for n in range(20)))
    assert manifest_bytes("wide") < 2 * narrow


def test_a_new_tenant_is_an_update_for_slots_and_a_new_key_for_feeds(shop):
    run(shop, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    cursor = now(shop)
    run(shop, "UPDATE totals SET tenant = 50 WHERE tenant = 1; UPDATE totals SET tenant = 51 WHERE tenant = 50")
    run(shop, "UPDATE totals SET tenant = 52 WHERE tenant = 2; DELETE FROM totals WHERE tenant = 52")
    feed = run(shop, f"CREATE CHANGEFEED FOR totals WITH cursor = '{cursor}', end_time = '{now(shop)}'")
    assert [(json.loads(key), json.loads(value)["after"]) for _, key, value in feed] == [
        ([1], None),
        ([51], {"tenant": 51, "total": 0}),
        ([2], None),
    ]
    run(shop, "ALTER TABLE totals SET (shard_count = 3)")
    run(shop, "UPDATE totals SET total = 9 WHERE tenant = 3")
    assert changes(shop) == [
        "table public.totals: UPDATE: old-key: tenant:1 new-tuple: tenant:50 total:0",
        "table public.totals: UPDATE: old-key: tenant:50 new-tuple: tenant:51 total:0",
        "table public.totals: UPDATE: old-key: tenant:2 new-tuple: tenant:52 total:0",
        "table public.totals: DELETE: tenant:52",
        "table public.totals: UPDATE: tenant:3 total:9",
    ]
    assert len(run(shop, "CREATE CHANGEFEED FOR orders WITH initial_scan = 'only'")) == 200


def test_a_group_shares_its_ranges_and_its_zone(shop):
    shard, notices = one(shop, "ALTER TABLE orders SPLIT AT VALUES (7)").pretty, []
    assert [row.start_key for row in run(shop, "SHOW RANGES FROM TABLE totals", notices=notices)] == ["<min>", shard]
    assert one(shop, "ALTER TABLE orders SPLIT AT VALUES (7, 47)").pretty == f"{shard}/orders/orders_pkey/7/47"
    run(shop, "SHOW RANGES FROM TABLE totals", notices=notices)
    assert notices == [f"{shard} lies in several ranges"]
    page = shop.get("/ranges?q=totals")
    assert "holdfast.public.orders, holdfast.public.totals" in re.sub(r"</?a\b[^>]*>", "", page) and f"{shard}/orders/orders_pkey/7/47" in page
    run(shop, "CREATE TABLE plain (LIKE totals, PRIMARY KEY (tenant)); INSERT INTO plain TABLE totals")
    assert 1 <= one(shop, "SELECT pg_relation_size('totals')::float / pg_relation_size('plain') AS ratio").ratio < 2

    run(shop, f"BACKUP TABLE totals INTO '{URL}'")
    run(shop, "ALTER TABLE orders CONFIGURE ZONE USING gc.ttlseconds = 777")
    refused(shop, "55000", "zone of its own", "ALTER INDEX by_note CONFIGURE ZONE USING gc.ttlseconds = 888")
    run(shop, "ALTER TABLE plain CONFIGURE ZONE USING gc.ttlseconds = 888")
    refused(shop, "55000", "other zone settings", "ALTER TABLE plain SET (distribution_column = 'tenant')")
    run(shop, "ALTER TABLE plain CONFIGURE ZONE DISCARD; ALTER TABLE plain SET (distribution_column = 'tenant')")
    run(shop, "DROP TABLE orders, totals")
    run(shop, f"RESTORE TABLE totals FROM LATEST IN '{URL}'")
    run(shop, "DROP TABLE plain")
    assert "gc.ttlseconds = 777" in one(shop, "SHOW ZONE CONFIGURATION FROM TABLE totals").raw_config_sql


def test_rows_expire_in_each_shard(shop):
    for table in ["orders", "totals"]:
        run(shop, f"ALTER TABLE {table} ADD ends timestamptz")
        run(shop, f"UPDATE {table} SET ends = now() + (tenant % 2 - 0.5) * interval '1 day'")
    run(shop, "CREATE INDEX ON orders (ends, tenant)")
    options = "ttl_expiration_expression = 'ends', ttl_job_cron = '@every 1s', ttl_select_batch_size = 7"
    run(shop, f"ALTER TABLE orders SET ({options}); ALTER TABLE totals SET ({options})")
    left = "SELECT tenant % 2 AS odd, count(*) AS n FROM (SELECT tenant FROM orders UNION ALL SELECT tenant FROM totals) t GROUP BY 1"
    eventually(lambda: run(shop, left) == [(1, 120)], interval=0.2)
