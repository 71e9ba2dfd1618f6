"""Transaction blocks that have used a table of a migration before it commits, and then go on."""

import pytest

from harness import eventually
from schema.client import failure

MIGRATION = "BEGIN; ALTER TABLE t ADD FOREIGN KEY (n) REFERENCES parent; ALTER TABLE t ALTER id TYPE bigint"


@pytest.fixture
def client(connect, ddl):
    ddl.run("CREATE TABLE parent (id int PRIMARY KEY, v int); INSERT INTO parent VALUES (0, 0)")
    return connect()


@pytest.mark.parametrize("waits", [True, False])
def test_a_reader_of_one_table_sees_the_new_columns_of_another_and_can_write(client, ddl, other, waits):
    query = "SELECT pg_typeof(id)::text FROM t WHERE id = 1"
    ddl.run(MIGRATION)
    client.run("BEGIN; SELECT v FROM parent")
    if waits:
        reading = client.start(query)
        other.sees_waiting(client, ddl, reading)
    ddl.run("COMMIT")
    assert (reading.result() if waits else client.run(query)) == [("bigint",)]
    client.run("UPDATE parent SET v = 1; COMMIT")
    assert other.value("SELECT v FROM parent") == 1


def test_a_reader_keeps_its_snapshot_if_its_rows_have_changed(client, ddl):
    ddl.run(MIGRATION)
    client.run("BEGIN; SELECT v FROM parent")
    # A range that has just begun cannot tell that a commit within --max-offset of the snapshot is newer than it.
    ddl.run("SELECT pg_sleep(0.3)")
    ddl.run("UPDATE parent SET v = 5; UPDATE t SET a = 5; COMMIT")
    assert client.run("SELECT a, v FROM t, parent WHERE t.id = 1") == [(1, 0)]
    client.run("COMMIT")


@pytest.mark.parametrize("statement", ["LOCK t IN SHARE MODE", "ALTER TABLE t ADD extra int", "TRUNCATE t"])
def test_a_writer_that_asks_for_a_stronger_lock_stays_before_a_conversion(client, ddl, other, statement):
    client.run("BEGIN; INSERT INTO t VALUES (-1, 5)")
    converting = ddl.start("ALTER TABLE t ALTER a TYPE bigint USING a * 100")
    other.sees_waiting(ddl, client, converting)
    client.run(f"{statement}; INSERT INTO t VALUES (0, 6); COMMIT")
    converting.result()
    assert other.value("SELECT a FROM t WHERE id = 0") == 600


CONSTRAINTS = [
    ("CREATE UNIQUE INDEX CONCURRENTLY ON t (a)", "23505"),
    ("ALTER TABLE t ADD CHECK (id > 0)", "23514"),
    ("ALTER TABLE t ADD FOREIGN KEY (n) REFERENCES parent", "23503"),
    ("BEGIN; ALTER TABLE t ALTER n TYPE smallint; COMMIT", "22003"),
]


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK", "LOCK t; COMMIT"])
@pytest.mark.parametrize("statement, code", CONSTRAINTS)
def test_an_open_writer_can_still_remove_the_row_that_fails_a_change(client, ddl, other, statement, code, end):
    client.run("INSERT INTO t VALUES (0, 1, 100000)")
    client.run("BEGIN; DELETE FROM t WHERE id = 0")
    changing = ddl.start(statement)
    eventually(lambda: changing.done() or [job.status for job in other.jobs()] == ["failed"])
    other.sees_waiting(ddl, client, changing)
    other.run("UPDATE t SET a = -1 WHERE id = 2")
    client.run(end)
    if end == "ROLLBACK":
        failure(code, changing)
    else:
        changing.result()
