"""A serializable transaction whose snapshot cannot move has an old catalog. It must not commit past DDL on a linked table."""

import psycopg
import pytest


@pytest.mark.parametrize(("ddl", "write"), [
    ("ALTER TABLE child ADD FOREIGN KEY (code) REFERENCES parent (code)", "UPDATE parent SET code = 11"),
    ("CREATE INDEX ON child (code)", "DELETE FROM parent"),
    ("CREATE INDEX ON child (code)", "COPY (DELETE FROM parent RETURNING id) TO STDOUT"),
], ids=["second_key", "cascade", "cascade_in_copy"])
def test_a_stale_write_fails(database, ddl, write):
    with psycopg.connect(database, autocommit=True) as writer, psycopg.connect(database, autocommit=True) as other:
        other.execute("""CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE); INSERT INTO parent VALUES (1, 10);
            CREATE TABLE child (id int REFERENCES parent ON DELETE CASCADE, code int); INSERT INTO child VALUES (1, 10)""")
        writer.execute("SET transaction_replay = off")
        writer.execute("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT pg_export_snapshot()")
        other.execute(ddl)
        with pytest.raises(psycopg.errors.SerializationFailure):
            if write.startswith("COPY"):
                with writer.cursor().copy(write) as rows:
                    list(rows)
            else:
                writer.execute(write)
            writer.execute("COMMIT")
