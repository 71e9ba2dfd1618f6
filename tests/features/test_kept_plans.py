"""Plans and programs that a session has kept, beside features that begin later."""

import psycopg
import pytest


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
@pytest.mark.parametrize("cursor", [psycopg.Cursor, psycopg.ClientCursor], ids=["prepared", "with_constants"])
def test_a_new_slot_gets_each_change_of_a_kept_plan(database, level, cursor):
    with (
        psycopg.connect(database, autocommit=True, cursor_factory=cursor, prepare_threshold=0) as writer,
        psycopg.connect(database, autocommit=True) as reader,
    ):
        writer.execute("SET compatibility = 'postgresql-18'")
        writer.execute("CREATE TABLE outbox (id int PRIMARY KEY, n int UNIQUE)")

        def send(key):
            writer.execute(f"BEGIN ISOLATION LEVEL {level}")
            writer.execute("INSERT INTO outbox VALUES (%s, 0)", [key])
            writer.execute("UPDATE outbox SET n = n + 1 WHERE id = %s", [key])
            writer.execute("DELETE FROM outbox WHERE id = %s", [key])
            writer.execute("COMMIT")

        for key in range(4):
            send(key)
        reader.execute("SELECT pg_create_logical_replication_slot('kept_plans', 'test_decoding')")
        try:
            send(7)
            changes = reader.execute("SELECT data FROM pg_logical_slot_get_changes('kept_plans', NULL, NULL) WHERE data ~ '^table'")
            assert [data.removeprefix("table public.outbox: ") for data, in changes] == [
                "INSERT: id[integer]:7 n[integer]:0", "UPDATE: id[integer]:7 n[integer]:1", "DELETE: id[integer]:7"]
        finally:
            reader.execute("SELECT pg_drop_replication_slot('kept_plans')")
