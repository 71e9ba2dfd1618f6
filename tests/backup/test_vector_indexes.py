"""Backups, copies and standbys have the entries of a vector index together with its codebook."""

import pytest

from backup.client import now, run
from backup.sites import Sites, local_folder
from features.vector_tables import COLUMNS, CREATE_INDEX, ROWS, cells, change, check_entries, insert
from harness import eventually

pytestmark = pytest.mark.long

URL = "nodelocal://1/vectors"
CREATE = f"CREATE EXTENSION vector; CREATE TABLE points {COLUMNS}; {CREATE_INDEX}; {insert()}"


def test_a_restore_and_a_copy_have_the_codebook_of_their_time(single):
    node = single()
    run(node, "CREATE DATABASE shop")
    run(node, CREATE, database="shop")
    before = now(node)
    run(node, f"BACKUP DATABASE shop INTO '{URL}' AS OF SYSTEM TIME {before}")
    run(node, "REINDEX INDEX CONCURRENTLY by_v", database="shop")
    change(node.url("shop"))
    trained = cells(node.url("shop"))
    assert trained > 1
    run(node, f"BACKUP DATABASE shop INTO LATEST IN '{URL}'")
    restore = f"RESTORE DATABASE shop FROM LATEST IN '{URL}'"
    for database, statement, expected in [
        ("restored", f"{restore} WITH new_db_name = restored", trained),
        ("restored_before", f"{restore} AS OF SYSTEM TIME {before} WITH new_db_name = restored_before", 1),
        ("copied", "CREATE DATABASE copied TEMPLATE shop", trained),
        ("copied_before", f"CREATE DATABASE copied_before TEMPLATE shop AS OF SYSTEM TIME {before}", 1),
    ]:
        run(node, statement)
        change(node.url(database))
        assert cells(node.url(database)) == expected, statement
    check_entries(node)


def test_a_standby_follows_a_training_and_begins_none_until_it_is_promoted(single):
    def node(rows_min):
        pins = f"*=default,vector.background_training_rows={rows_min},vector.training_round=100"
        return single(env={"HOLDFAST_TEST_THRESHOLDS": pins, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})

    # Only the standby finds the table large enough for a training.
    primary, standby = node(10_000), node(100)

    def attempts():
        return [standby.metrics()[f'holdfast_vector_index_trainings_total{{result="{result}"}}'] for result in ("done", "postponed")]

    sites = Sites([primary], [standby], local_folder)
    primary.sql(CREATE)
    sites.schedule()
    sites.follow()
    sites.await_present()
    assert cells(standby.url()) == 1
    primary.sql("REINDEX INDEX CONCURRENTLY by_v")
    primary.sql(insert(ROWS + 1, 3 * ROWS))
    sites.await_present()
    trained = cells(primary.url())
    assert cells(standby.url()) == trained > 1 and attempts() == [0, 0]
    sites.fail_over()
    eventually(lambda: attempts()[0] == 1, interval=0.1)
    change(standby.url())
    assert cells(standby.url()) > 2 * trained
    check_entries(standby)
