"""A serializable block has read one table of a migration, and goes on to another one whose columns have changed."""

import pytest

MIGRATION = "BEGIN; ALTER TABLE t ADD FOREIGN KEY (n) REFERENCES parent; ALTER TABLE t ALTER id TYPE bigint"


@pytest.fixture
def client(connect, ddl):
    ddl.run("CREATE TABLE parent (id int PRIMARY KEY, v int); INSERT INTO parent VALUES (0, 0)")
    return connect()


@pytest.mark.parametrize("waits", [True, False])
def test_it_sees_the_new_columns_and_can_write(client, ddl, other, waits):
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


def test_it_keeps_its_snapshot_if_its_rows_have_changed(client, ddl):
    ddl.run(MIGRATION)
    client.run("BEGIN; SELECT v FROM parent")
    ddl.run("UPDATE parent SET v = 5; UPDATE t SET a = 5; COMMIT")
    assert client.run("SELECT a, v FROM t, parent WHERE t.id = 1") == [(1, 0)]
    client.run("COMMIT")
