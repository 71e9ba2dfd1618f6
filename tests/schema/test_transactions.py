"""Online changes are atomic, and let writers in while their builds run."""

import pytest

from schema.client import ROWS, check_indexes, failure

INCREMENT = "UPDATE t SET n = n + 1 WHERE id = 1"


def test_others_use_the_old_schema_until_the_commit(ddl, other):
    ddl.run("CREATE TABLE migrations (version int)")
    ddl.run("BEGIN")
    for done, statement in enumerate(["ALTER TABLE t ADD b int DEFAULT 7", "ALTER TABLE t ALTER id TYPE bigint"]):
        ddl.start_beside(statement, other, f"SELECT * FROM t WHERE id = 1 FOR UPDATE; {INCREMENT}").result()
        assert other.run("SELECT *, pg_typeof(id)::text FROM t WHERE id = 1") == [(1, 1, done + 1, "integer")]
    ddl.run("INSERT INTO migrations VALUES (1)")
    assert other.is_kept_from(INCREMENT)
    assert [job.running_status for job in other.jobs()] == ["waiting for the end of its transaction"]
    other.run("SET lock_timeout = '50ms'")
    other.fails("55P03", "CREATE INDEX ON t (a)")
    ddl.run("COMMIT")
    assert other.run("SELECT *, pg_typeof(id)::text FROM t, migrations WHERE id = 1") == [(1, 1, 2, 7, 1, "bigint")]
    assert ddl.notices == []


def test_a_rollback_leaves_nothing(node, ddl, other):
    ddl.run("BEGIN; CREATE UNIQUE INDEX i ON t (a)")
    ddl.run("ROLLBACK")
    assert (other.outcomes(), other.indexes()) == (["canceled"], [])
    # S6: neither way may meet the entries of that index.
    other.run("DELETE FROM t WHERE id < 5")
    ddl.run("CREATE UNIQUE INDEX i ON t (a)")
    ddl.run("SET schema_change_online_rows = -1; CREATE UNIQUE INDEX j ON t (a)")
    check_indexes(node)


def test_a_savepoint_takes_back_later_builds_and_their_locks(node, ddl, other):
    ddl.run("BEGIN; CREATE INDEX kept ON t (n); SAVEPOINT s")
    running = ddl.start_beside("CREATE UNIQUE INDEX ON t (a)", other, f"{INCREMENT}; UPDATE t SET a = 3 WHERE id = 4")
    assert failure("23505", running).message_detail == "Key (a)=(3) is duplicated."
    ddl.run("ROLLBACK TO s")
    assert other.is_kept_from(INCREMENT)
    ddl.start_beside("ALTER TABLE t ALTER a TYPE text", other, INCREMENT).result()
    assert ddl.value("SELECT a FROM t WHERE id = 2") == "2"
    ddl.run("ROLLBACK TO s")
    assert not other.is_kept_from("SELECT FROM t FOR UPDATE")
    ddl.run("COMMIT")
    assert (other.outcomes(), other.indexes()) == (["succeeded", "failed", "canceled"], ["kept"])
    assert other.run("SELECT id, a FROM t WHERE n = 2") == [(1, 1)]
    check_indexes(node)


def test_a_replay_goes_on_with_its_job(ddl, other):
    ddl.run("CREATE TABLE source AS SELECT 1 AS n; CREATE TABLE copied (n int)")
    ddl.run("BEGIN; INSERT INTO copied SELECT n FROM source")
    ddl.start_beside("CREATE INDEX ON t (n)", other, INCREMENT).result()
    other.run("UPDATE source SET n = 2")
    ddl.run("COMMIT")
    assert other.value("SELECT n FROM copied") == 2, "it was not replayed"
    assert other.outcomes() == ["succeeded"]
    assert other.value("SELECT id FROM t WHERE n = 1") == 1


def test_a_small_table_after_a_large_one_gets_a_build_too(ddl, other):
    ddl.run(f"CREATE TABLE small AS SELECT 1 AS k; SET schema_change_online_rows = {ROWS}")
    ddl.run("BEGIN")
    ddl.run("CREATE INDEX ON t (a)")
    ddl.start_beside("ALTER TABLE small ALTER k TYPE bigint USING k * 10", other, "INSERT INTO small VALUES (2)").result()
    ddl.run("COMMIT")
    assert other.run("SELECT k FROM small ORDER BY k") == [(10,), (20,)]
    assert other.outcomes() == ["succeeded"] * 2


def test_a_do_block_changes_tables_online(ddl, other):
    ddl.run("""DO $$ BEGIN
        BEGIN
            CREATE UNIQUE INDEX i ON t (n);
        EXCEPTION WHEN unique_violation THEN
            EXECUTE 'CREATE INDEX i ON t (n)';
        END;
        ALTER TABLE t ALTER a SET NOT NULL;
    END $$""")
    assert (other.outcomes(), other.indexes()) == (["failed", "succeeded", "succeeded"], ["i"])
    other.fails("23502", "UPDATE t SET a = NULL")


def test_read_committed(ddl, other):
    for session in (ddl, other):
        session.run("SET isolation_levels = 'postgresql'")
    ddl.run("BEGIN ISOLATION LEVEL READ COMMITTED")
    ddl.start_beside("ALTER TABLE t ALTER n TYPE text", other, INCREMENT).result()
    assert other.value("SELECT n FROM t WHERE id = 1") == 1
    other.run("BEGIN ISOLATION LEVEL READ COMMITTED; SELECT 1")
    ddl.run("COMMIT")
    assert other.value("UPDATE t SET n = n || '!' WHERE id = 1 RETURNING n") == "1!"
    other.run("COMMIT")
    assert other.outcomes() == ["succeeded"]


@pytest.mark.parametrize(("rows", "jobs"), [("DEFAULT", 0), (ROWS + 1, 0), (ROWS, 1), (-1, 0)])
def test_only_a_large_table_needs_a_job(ddl, rows, jobs):
    ddl.run(f"SET schema_change_online_rows = {rows}")
    ddl.run("CREATE INDEX i ON t (a)")
    assert (len(ddl.outcomes()), ddl.indexes(), ddl.notices) == (jobs, ["i"], [])


def test_wide_rows_and_concurrently_make_a_table_large(ddl):
    ddl.run("SET schema_change_online_rows = 100; CREATE TABLE wide (id int, body text)")
    ddl.run("CREATE INDEX CONCURRENTLY ON wide (id)")
    assert ddl.jobs() == []
    ddl.run("INSERT INTO wide SELECT 1, string_agg(md5(i::text), '') FROM generate_series(1, 4000) i")
    ddl.run("CREATE INDEX ON wide (id)")
    ddl.run("CREATE INDEX CONCURRENTLY ON t (a)")
    assert ddl.outcomes() == ["succeeded"] * 2


def test_tables_that_others_cannot_write_need_no_job(ddl):
    ddl.run("CREATE TEMPORARY TABLE own AS TABLE t")
    ddl.run("CREATE INDEX ON own (a)")
    ddl.run("BEGIN; CREATE TABLE fresh AS TABLE t; ALTER TABLE fresh ADD PRIMARY KEY (id); COMMIT")
    assert (ddl.jobs(), ddl.notices) == ([], [])
