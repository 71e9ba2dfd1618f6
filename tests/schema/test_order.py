"""A migration beside writers stores what it stores in PostgreSQL, and has no deadlock of its own (S9 to S12)."""

import pytest

from harness import eventually
from schema.client import ROWS, check_indexes, failure

BUILD = "CREATE INDEX ON t (n)"
SMALL = "CREATE TABLE u (id int PRIMARY KEY, v int DEFAULT 1); INSERT INTO u VALUES (1, 1); CREATE SEQUENCE q"
STAMP = "CREATE OR REPLACE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.v = {}; RETURN NEW; END'"
TRIGGER = "CREATE TRIGGER stamp BEFORE INSERT ON u FOR EACH ROW EXECUTE FUNCTION stamp()"
ADD = "ALTER TABLE u ADD extra int"
# What exists before, the migration up to its build, and the value that a later insert must leave.
KEPT = {
    "truncate": ("", "TRUNCATE u", 1),
    "drop": ("", "DROP TABLE u; CREATE TABLE u (id int, v int DEFAULT 2)", 2),
    "rename": ("", "ALTER TABLE u RENAME TO old; CREATE TABLE u (id int, v int DEFAULT 2)", 2),
    "default": ("", "ALTER TABLE u ALTER v SET DEFAULT 2", 2),
    "conversion": ("", "ALTER TABLE u ALTER v TYPE bigint USING v * 100", 1),
    "trigger": (STAMP.format(2), TRIGGER, 2),
    "function_before": (f"{STAMP.format(1)}; {TRIGGER}", f"{STAMP.format(2)}; {ADD}", 2),
    "function_after": (f"{STAMP.format(1)}; {TRIGGER}", f"{ADD}; {STAMP.format(2)}", 2),
    "not_valid": ("", "ALTER TABLE u ADD CHECK (v > 0) NOT VALID", 1),
    "rows": ("", f"{ADD}; UPDATE u SET v = 5", 1),
    "nextval": ("SELECT nextval('q')", f"{ADD}; SELECT nextval('q')", 1),
    "setval": ("", f"{ADD}; SELECT setval('q', 7)", 1),
    "pg_sequences": ("", f"{ADD}; SELECT last_value FROM pg_sequences", 1),
    "advisory_lock": ("", f"{ADD}; SELECT pg_advisory_xact_lock(1)", 1),
    "later_row_lock": ("CREATE TABLE w AS SELECT 1 AS k", f"{ADD}; SELECT FROM w FOR UPDATE", 1),
    "later_table_lock": ("CREATE TABLE w (k int)", f"{ADD}; TRUNCATE w", 1),
}


def read_committed(*sessions):
    for session in sessions:
        session.run("SET isolation_levels = 'postgresql'")


@pytest.mark.parametrize("name", KEPT)
def test_a_build_keeps_the_locks_that_writers_must_not_overtake(connect, ddl, other, name):
    before, migration, value = KEPT[name]
    writer = connect()
    read_committed(ddl, writer)
    ddl.run(f"{SMALL}; {before}")
    ddl.run(f"BEGIN; {migration}")
    writing = writer.start("INSERT INTO u (id) VALUES (2)")
    other.sees_waiting(writer, ddl, writing)
    ddl.run(BUILD)
    assert not writing.done()
    ddl.run("COMMIT")
    writing.result()
    assert other.run("SELECT v FROM u WHERE id = 2") == [(value,)]


@pytest.mark.parametrize("online_rows", [0, ROWS], ids=["large", "small"])
def test_a_lock_is_suspended_only_while_a_build_runs(connect, ddl, other, online_rows):
    writer = connect()
    ddl.run(f"{SMALL}; SET schema_change_online_rows = {online_rows}")
    ddl.run(f"BEGIN; {ADD} DEFAULT 7")
    writing = writer.start("INSERT INTO u (id) VALUES (2)")
    other.sees_waiting(writer, ddl, writing)
    ddl.run(f"SAVEPOINT s; {BUILD}")
    assert writing.result() == 1
    assert other.is_kept_from("DELETE FROM u") and other.is_kept_from("DELETE FROM t")
    ddl.run("ROLLBACK TO s")
    assert other.is_kept_from("DELETE FROM u") and not other.is_kept_from("DELETE FROM t")
    ddl.run("COMMIT")
    assert (other.run("SELECT id, extra FROM u ORDER BY id"), ddl.notices) == ([(1, 7), (2, 7)], [])


@pytest.mark.long
def test_the_statement_after_a_canceled_build_takes_the_earlier_locks_again(node, ddl, other):
    ddl.run(f"BEGIN; {BUILD}; SAVEPOINT s; SET test.delay = 30")
    running = ddl.start("CREATE INDEX ON t (slow(id))")
    other.job_that("copying rows", running)
    other.run("UPDATE t SET n = 9 WHERE id = 1")
    ddl.connection.cancel_safe()
    failure("57014", running)
    ddl.run("ROLLBACK TO s")
    assert ddl.run("SELECT id FROM t WHERE n = 9") == [(1,)]
    assert other.is_kept_from("DELETE FROM t")
    ddl.run("COMMIT")
    check_indexes(node)


@pytest.mark.long
def test_an_index_in_a_block_lets_others_lock_rows(ddl, other):
    ddl.run(f"BEGIN; {BUILD}")
    assert other.run("SELECT id FROM t WHERE id = 1 FOR UPDATE") == [(1,)]


def test_a_migration_backs_off_from_a_writer_with_the_opposite_order(connect, ddl, other):
    writer = connect()
    ddl.run(SMALL)
    for session in (ddl, writer):
        session.run("SET transaction_replay = off")
    writer.run("BEGIN; UPDATE t SET n = 1 WHERE id = 1")
    ddl.run(f"BEGIN; {ADD}")
    writing = writer.start("UPDATE u SET v = 2; COMMIT")
    other.sees_waiting(writer, ddl, writing)
    ddl.run("ALTER TABLE t ADD extra int; COMMIT")
    writing.result()
    assert other.run("SELECT n, v, t.extra, u.extra FROM t JOIN u USING (id)") == [(1, 2, None, None)]


@pytest.mark.long
@pytest.mark.parametrize("first", ["TRUNCATE u", "UPDATE u SET v = 5"])
def test_a_writer_that_got_in_and_meets_a_kept_lock_is_retried_behind_the_migration(connect, ddl, other, first):
    writer, holder = connect(), connect()
    read_committed(ddl, writer)
    ddl.run(SMALL)
    holder.run("BEGIN; UPDATE t SET n = 1 WHERE id = 2")
    ddl.run(f"BEGIN; {first}")
    running = ddl.start(f"{BUILD}; COMMIT")
    other.sees_waiting(ddl, holder, running)
    writer.run("BEGIN; UPDATE t SET n = n + 1 WHERE id = 1")
    writing = writer.start("INSERT INTO u VALUES (1, 9) ON CONFLICT (id) DO UPDATE SET v = 9; COMMIT")
    eventually(lambda: ddl.was_told("wait until its change has its locks"))
    holder.run("COMMIT")
    running.result()
    writing.result()
    assert other.run("SELECT n, v FROM t JOIN u USING (id)") == [(1, 9)]


@pytest.mark.long
def test_the_victim_of_a_deadlock_does_not_truncate_again(connect, ddl, other):
    writer = connect()
    ddl.run(f"{SMALL}; SET deadlock_timeout = '1ms'")
    ddl.run("BEGIN; TRUNCATE u")
    writer.run("BEGIN; UPDATE t SET n = 1 WHERE id = 1")
    writing = writer.start("INSERT INTO u VALUES (2); COMMIT")
    other.sees_waiting(writer, ddl, writing)
    ddl.fails("40P01", "UPDATE t SET n = 2 WHERE id = 1")
    writing.result()
    assert other.value("SELECT count(*) FROM u") == 2


@pytest.mark.parametrize("read", ["SELECT a FROM t WHERE id = 5", "SELECT price()"])
@pytest.mark.parametrize("first", ["reader", "conversion"])
def test_no_conversion_commits_between_a_read_and_its_write(connect, ddl, other, first, read):
    client, convert = connect(), "ALTER TABLE t ALTER a TYPE int USING a * 100"
    ddl.run("CREATE FUNCTION price() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT a FROM t WHERE id = 5); END'")
    read_committed(client, other)
    client.run("BEGIN")
    if first == "reader":
        price = client.value(read)
        running = ddl.start(convert)
        other.sees_waiting(ddl, client, running)
    else:
        ddl.run(f"BEGIN; {convert}")
        reading = client.start(read)
        other.sees_waiting(client, ddl, reading)
        assert other.value(read) == 5
        running = ddl.start("COMMIT")
        [(price,)] = reading.result()
    client.run(f"UPDATE t SET a = {2 * price} WHERE id = 5; COMMIT")
    running.result()
    assert other.value(read) == 1000


@pytest.mark.long
@pytest.mark.parametrize("change", [
    "CREATE TEMP SEQUENCE q; ALTER TABLE t ALTER a TYPE bigint USING nextval('q')",
    "CREATE TEMP SEQUENCE q; ALTER TABLE t DROP a, ADD a bigint DEFAULT nextval('q')",
    "CREATE SEQUENCE q; SELECT nextval('q'); ALTER TABLE t ALTER a TYPE bigint USING a * currval('q')",
    """CREATE TEMP TABLE one AS SELECT 1 AS k;
       CREATE FUNCTION one() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT k FROM one); END';
       ALTER TABLE t ADD CHECK (a >= one())""",
], ids=["using", "default", "currval", "function"])
def test_an_expression_can_use_the_state_of_its_session(ddl, change):
    ddl.run(change)
    assert ddl.run("SELECT a FROM t ORDER BY id") == [(row + 1,) for row in range(ROWS)]
    assert list(ddl.blocked_tables()) == ["t"]


@pytest.mark.long
def test_two_blocks_index_a_small_table_at_once(node, ddl, other):
    for session, column in ((ddl, "a"), (other, "n")):
        session.run("RESET schema_change_online_rows")
        session.run(f"BEGIN; CREATE INDEX ON t ({column})")
    other.run("COMMIT")
    ddl.run("COMMIT")
    assert other.indexes() == ["t_a_idx", "t_n_idx"]
    check_indexes(node)
