"""The entries of a vector index in loads, beside slots, and during an upgrade."""

import psycopg
import pytest

from features.vector_tables import COLUMNS, CREATE_INDEX, ROWS, cells, change, check_entries, insert
from harness import eventually

pytestmark = pytest.mark.long

CREATE = f"CREATE EXTENSION vector; CREATE TABLE points {COLUMNS}"


def pinned(pins):
    return {"HOLDFAST_TEST_THRESHOLDS": f"*=default,{pins}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}


def test_a_private_load_has_the_entries_of_the_present_codebook(start):
    node = start(env=pinned("load.private_bytes=20000,load.block_bytes=4096"))

    def loads():
        return node.metrics()['holdfast_sql_private_loads_total{outcome="published"}']

    node.sql(f"BEGIN; {CREATE}; {insert()}; {CREATE_INDEX}; COMMIT")
    trained = cells(node.url())
    assert trained > 1 and loads() == 1
    node.sql("TRUNCATE points")
    node.sql(insert())
    assert (cells(node.url()), loads()) == (1, 2)
    node.sql(f"BEGIN; TRUNCATE points; {insert()}; REINDEX INDEX by_v; {insert(ROWS + 1, ROWS + 100)}; COMMIT")
    assert (cells(node.url()), loads()) == (trained, 3)
    change(node.url())
    check_entries(node)


def test_a_slot_gets_the_changes_that_follow_ddl(start):
    node = start()
    node.sql(f"{CREATE}; {insert()}; {CREATE_INDEX}")
    node.sql("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    node.sql("BEGIN; ALTER TABLE points ADD n int; UPDATE points SET v = '[20,0,20]', n = 1 WHERE id = 1; COMMIT")
    changes = node.sql("SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL) WHERE data ~ '^table'")
    assert changes == [("table public.points: UPDATE: id[integer]:1 v[vector]:'[20,0,20]' n[integer]:1",)]
    change(node.url())
    check_entries(node)


def test_an_index_stores_nothing_at_cluster_version_8_and_until_reindex_names_it(start):
    node = start(flags=["--hold-version", "8"])
    assert node.metrics()["holdfast_cluster_version"] == 8
    node.sql(f"{CREATE}; {insert()}; {CREATE_INDEX}")
    node.sql("REINDEX INDEX by_v")
    assert cells(node.url()) == 0
    # A node of 0.5.0 lacks the setting, and would refuse the logins and the calls.
    stored = ["ALTER ROLE root SET Vector_Search = approximate", "ALTER DATABASE holdfast SET vector_search = approximate",
              "CREATE FUNCTION one() RETURNS int LANGUAGE sql SET vector_search = exact AS 'SELECT 1'"]
    for statement in stored:
        with node.connect() as session, pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState):
            session.execute(statement)
    node.stop()
    node.flags = []
    node.start()
    eventually(lambda: node.metrics()["holdfast_cluster_version"] == 9)
    for statement in stored:
        node.sql(statement)
    node.sql("REINDEX TABLE points")
    assert cells(node.url()) == 0
    node.sql("REINDEX INDEX CONCURRENTLY by_v")
    change(node.url())
    assert cells(node.url()) > 1
    check_entries(node)
