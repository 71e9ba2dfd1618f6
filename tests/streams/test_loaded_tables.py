"""Slots, changefeeds, backups and subscriptions beside the load of an empty table (docs/internals/private-loads.md)."""

import json

import pytest

from streams.subscription import await_copied, subscribe

pytestmark = pytest.mark.long

TABLE = "CREATE TABLE t (id int PRIMARY KEY, filler text)"
ROWS = 2500
FILL = f"INSERT INTO t SELECT i, repeat(md5(i::text), 250) FROM generate_series(1, {ROWS}) i"
DIGEST = "SELECT count(*), md5(string_agg(md5(filler), '' ORDER BY id)) FROM {}"


def published(database):
    return sum(node.metrics()['holdfast_sql_private_loads_total{outcome="published"}'] for node in database.servers)


def now(database):
    return database.value("SELECT cluster_logical_timestamp()")


def test_pv7_a_slot_gets_each_row_in_one_transaction(one_node):
    one_node.run(TABLE)
    one_node.run("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    one_node.run(FILL)
    lines = [line for (line,) in one_node.run("SELECT left(data, 60) FROM pg_logical_slot_get_changes('s', NULL, NULL, 'skip-empty-xacts', '1')")]
    assert lines[0].startswith("BEGIN") and lines[-1].startswith("COMMIT")
    assert [line.split()[3] for line in lines[1:-1]] == [f"id[integer]:{id}" for id in range(1, ROWS + 1)]


@pytest.mark.parametrize("policy", ["backfill", "nobackfill", "stop"])
def test_pv7_a_changefeed_gets_each_row_at_the_commit(one_node, policy):
    one_node.run(TABLE)
    cursor = now(one_node)
    one_node.run(FILL)
    one_node.run("DELETE FROM t WHERE id = 1")
    assert published(one_node) == 1
    options = f"cursor = '{cursor}', end_time = '{now(one_node)}', updated, schema_change_policy = '{policy}'"
    *inserts, delete = [json.loads(value) for _, _, value in one_node.run(f"CREATE CHANGEFEED FOR t WITH {options}")]
    assert sorted(insert["after"]["id"] for insert in inserts) == list(range(1, ROWS + 1))
    assert len({insert["updated"] for insert in inserts}) == 1
    assert delete["after"] is None


def test_an_increment_has_the_table_before_and_after_its_load(one_node):
    one_node.run(TABLE)
    one_node.run("BACKUP INTO 'nodelocal://self/b' WITH revision_history")
    before = now(one_node)
    one_node.run(FILL)
    assert published(one_node) == 1
    one_node.run("BACKUP INTO LATEST IN 'nodelocal://self/b' WITH revision_history")
    one_node.run("RESTORE TABLE t AS filled FROM LATEST IN 'nodelocal://self/b'")
    one_node.run(f"RESTORE TABLE t AS unfilled FROM LATEST IN 'nodelocal://self/b' AS OF SYSTEM TIME {before}")
    assert one_node.run(DIGEST.format("filled")) == one_node.run(DIGEST.format("t"))
    assert one_node.value("SELECT count(*) FROM unfilled") == 0


def test_the_first_copy_of_a_subscription_is_a_load(one_node, postgres):
    postgres.run(f"{TABLE}; {FILL}")
    one_node.run(TABLE)
    subscribe(postgres, one_node, ["t"])
    await_copied(one_node, 1)
    assert one_node.run(DIGEST.format("t")) == postgres.run(DIGEST.format("t"))
    assert published(one_node) == 1
