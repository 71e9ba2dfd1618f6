"""DDL that does not wait for a READ COMMITTED transaction does not fail it (RC7)."""

import pytest

SCHEMA = """
    CREATE TYPE state AS ENUM ('new');
    CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES t, state state, n int);
    CREATE INDEX by_n ON child (n);
    ALTER TABLE child ADD CONSTRAINT positive CHECK (n > 0) NOT VALID;
    CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
    CREATE TRIGGER pass BEFORE INSERT ON child FOR EACH ROW EXECUTE FUNCTION pass();
    CREATE TABLE log (day int) PARTITION BY LIST (day);
    CREATE TABLE monday PARTITION OF log FOR VALUES IN (1);
    CREATE TABLE tuesday (day int);
    CREATE TABLE source AS SELECT 1 AS n"""
WRITE = "BEGIN; INSERT INTO child (parent, state, n) SELECT 1, 'new', n FROM source; INSERT INTO log VALUES (1)"
LIGHT = [
    "COMMENT ON TABLE child IS 'rows'",
    "COMMENT ON COLUMN t.a IS 'a number'",
    "COMMENT ON TRIGGER pass ON child IS 'does nothing'",
    "GRANT SELECT ON ALL TABLES IN SCHEMA public TO PUBLIC",
    "REVOKE SELECT ON child FROM PUBLIC",
    "ALTER TABLE child VALIDATE CONSTRAINT positive",
    "ALTER TABLE child SET (fillfactor = 70)",
    "ALTER TABLE child ALTER n SET STATISTICS 500",
    "ALTER INDEX by_n RENAME TO child_n",
    "ALTER TYPE state ADD VALUE 'old'",
    "ALTER TYPE state RENAME VALUE 'old' TO 'done'",
    "CREATE OR REPLACE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = 2; RETURN NEW; END'",
    "ANALYZE child",
    "CREATE PUBLICATION changes FOR TABLE child",
    "ALTER TABLE log ATTACH PARTITION tuesday FOR VALUES IN (2)",
    "CREATE TABLE heir () INHERITS (child)",
    "CREATE INDEX ON source (n)",
    "CREATE INDEX ON t (a)",
    "CREATE TRIGGER pass BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION pass()",
    "CREATE TABLE sibling (parent int REFERENCES t)",
]


@pytest.fixture
def writer(connect, ddl):
    """A session that gets each conflict as an error."""
    ddl.run(f"RESET schema_change_online_rows; SET lock_timeout = '10s'; {SCHEMA}")
    session = connect()
    session.run("SET isolation_levels = 'postgresql'; SET transaction_replay = off")
    return session


def test_an_open_writer_commits_after_light_ddl(ddl, writer):
    failed = []
    for statement in LIGHT:
        writer.run(WRITE)
        ddl.run(statement)
        if writer.start("COMMIT").exception():
            failed.append(statement)
    assert failed == []
    assert ddl.value("SELECT count(*) FROM child") == len(LIGHT)


def test_drop_index_concurrently_waits_for_an_open_writer(ddl, writer, other):
    writer.run(WRITE)
    running = ddl.start("DROP INDEX CONCURRENTLY by_n")
    other.sees_waiting(ddl, writer, running)
    other.run("INSERT INTO child (n) VALUES (1)")
    writer.run("COMMIT")
    running.result()
    assert other.indexes("child") == []


def test_ddl_that_changes_what_a_write_means_still_fails_it(ddl, writer):
    writer.run(WRITE)
    ddl.run("ALTER TABLE child ALTER n SET STATISTICS 10, SET (ttl_expire_after = '1 day')")
    assert writer.fails("40001", "COMMIT").message_detail.startswith('The definition of table "child"')


def test_a_write_commits_after_a_grant_but_not_after_a_revoke(ddl, writer):
    role = f"clerk_{writer.pid}"
    ddl.run(f"CREATE ROLE {role}; GRANT INSERT ON source TO {role}")
    writer.run(f"SET enforce_privileges = on; SET ROLE {role}")
    writer.run("BEGIN; INSERT INTO source VALUES (2)")
    ddl.run(f"GRANT SELECT ON source TO {role}")
    writer.run("COMMIT")
    writer.run("BEGIN; INSERT INTO source VALUES (3)")
    ddl.run(f"REVOKE INSERT ON source FROM {role}")
    writer.fails("40001", "COMMIT")
    assert ddl.run("SELECT n FROM source ORDER BY n") == [(1,), (2,)]
