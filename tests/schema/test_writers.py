"""Who waits for a change, and for whom a change waits."""

import time

import pytest

from harness import eventually
from schema.client import check_indexes, failure, waiting_for
from schema.load import load


def increment(row):
    return f"UPDATE t SET n = n + 1 WHERE id = {row}"


@pytest.mark.long
def test_blocks_that_read_all_columns_and_then_write_get_no_error(node, connect, ddl):
    clients = [connect() for _ in range(3)]

    def transact(client, turn):
        session = clients[client]
        session.run("BEGIN")
        [(_, _, n, *_)] = session.run(f"SELECT * FROM t WHERE id = {client + 1}")
        assert n == turn
        session.run(f"UPDATE t SET n = {n + 1} WHERE id = {client + 1}")
        session.run("COMMIT")

    with load(len(clients), transact) as turns:
        ddl.run("ALTER TABLE t ADD v uuid DEFAULT gen_random_uuid()")
        ddl.run("ALTER TABLE t ALTER id TYPE bigint")
        ddl.run("BEGIN; ALTER TABLE t DROP v; COMMIT")
    assert ddl.value("SELECT sum(n) FROM t") == sum(turns)
    check_indexes(node)


@pytest.mark.long
def test_queries_do_not_wait_for_the_pause(connect, ddl, other):
    ddl.run("BEGIN; ALTER TABLE t ALTER a TYPE text; SELECT FROM t")
    other.run("SET isolation_levels = 'postgresql'")
    for begin in ["BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY", "SET default_transaction_isolation = 'read committed'"]:
        other.run(begin)
        assert other.value("SELECT a FROM t WHERE id = 2") == 2
        other.run("COMMIT")
    assert connect().value("SELECT a FROM t WHERE id = 2") == 2
    writing = connect().start("UPDATE t SET n = 1 WHERE id = 2 RETURNING a")
    eventually(lambda: other.value("SELECT count(*) FROM pg_locks WHERE NOT granted") > 0)
    ddl.run("COMMIT")
    assert writing.result() == [("2",)]


@pytest.mark.long
def test_a_change_of_columns_waits_for_a_block_that_has_read_them(connect, ddl, other):
    reader = connect()
    reader.run("BEGIN")
    reader.run("SELECT * FROM t WHERE id = 1")
    running = ddl.start("ALTER TABLE t ADD v serial")
    other.job_that(waiting_for(reader), running)
    other.run(increment(2))
    reader.run(f"{increment(1)}; COMMIT")
    running.result()
    assert other.run("SELECT sum(n), count(v) = count(*) FROM t") == [(2, True)]


@pytest.mark.long
def test_an_old_writer_holds_up_only_the_change(connect, ddl, other):
    old = connect()
    old.run(f"BEGIN; {increment(1)}")
    running = ddl.start("CREATE INDEX ON t (n)")
    other.job_that(waiting_for(old), running)
    assert other.run("SELECT pid, phase, lockers_total, current_locker_pid FROM pg_stat_progress_create_index") == [
        (ddl.pid, "waiting for writers before validation", 1, old.pid)]
    eventually(lambda: other.run(increment(2)) and ddl.was_told(f'the change of table "t" is {waiting_for(old)}'))
    assert not running.done()
    old.run("COMMIT")
    running.result()
    assert other.value("SELECT id FROM t WHERE n = 1 AND id <> 2") == 1


@pytest.mark.long
def test_lock_timeout_ends_the_wait_for_an_old_writer(ddl, other):
    other.run(f"BEGIN; {increment(1)}")
    ddl.run("SET lock_timeout = '300ms'")
    assert "lock timeout" in ddl.fails("55P03", "CREATE INDEX ON t (n)").message_primary
    other.run("COMMIT")
    assert (other.outcomes(), other.indexes()) == (["failed"], [])


@pytest.mark.long
def test_a_deadlock_with_an_old_writer_is_found(ddl, other):
    ddl.run("BEGIN; SELECT pg_advisory_xact_lock(1)")
    other.run(f"SET lock_timeout = 0; BEGIN; {increment(1)}")
    waiting, committing = other.start("SELECT pg_advisory_xact_lock(1)"), ddl.start("CREATE INDEX i ON t (n); COMMIT")
    failure("40P01", waiting)
    other.run("ROLLBACK")
    committing.result()
    assert other.indexes() == ["i"]


def spoil_pauses(connect, watcher, running, first, is_enough):
    """Whenever the change waits for an open writer, another one takes its place. Returns the one that is open."""
    old, new, row = first, connect(), 2
    while True:
        eventually(lambda old=old: is_enough() or any(job.running_status == waiting_for(old) for job in watcher.jobs()))
        if is_enough():
            return old
        assert not running.done()
        new.run(f"BEGIN; {increment(row)}")
        old.run("COMMIT")
        old, new, row = new, old, 3 - row


@pytest.mark.long
def test_a_pause_that_is_too_short_is_doubled(connect, ddl, other):
    writer = connect()
    writer.run(f"BEGIN; {increment(1)}")
    running = ddl.start("CREATE INDEX i ON t (n)")
    told = 'a pause of 1000 ms is too short to finish the change of table "t"'
    spoil_pauses(connect, other, running, writer, lambda: ddl.was_told(told)).run("COMMIT")
    running.result()
    assert other.indexes() == ["i"]


@pytest.mark.long
def test_a_limit_of_the_pause_fails_the_change(connect, ddl, other):
    writer = connect()
    writer.run(f"BEGIN; {increment(1)}")
    ddl.run("SET schema_change_max_pause = '100ms'")
    running = ddl.start("CREATE INDEX ON t (n)")
    spoil_pauses(connect, other, running, writer, running.done).run("COMMIT")
    error = failure("55P03", running)
    assert "a pause of 100 ms is too short" in error.message_primary and "schema_change_max_pause" in error.message_hint
    assert (other.outcomes(), other.indexes()) == (["failed"], [])


@pytest.mark.long
def test_a_limit_of_the_pause_also_ends_the_wait_for_a_lock_that_is_kept(ddl, other):
    other.run(f"BEGIN; {increment(1)}")
    ddl.run("SET schema_change_max_pause = '100ms'; BEGIN")
    assert "schema_change_max_pause" in ddl.fails("55P03", "ALTER TABLE t RENAME a TO b").message_primary


@pytest.mark.long
def test_writers_that_outpace_a_build_are_slowed_down(node, ddl, other):
    """A round follows 500 rows a second at most."""
    ddl.run("INSERT INTO t (id) SELECT generate_series(41, 1000); SET test.delay = 0.01")

    def transact(_, turn):
        first = turn * 100 % 1000
        other.run(f"UPDATE t SET n = n + 1 WHERE id > {first} AND id <= {first + 100}")
        # Up to 2,000 rows a second.
        time.sleep(0.05)

    with load(1, transact) as turns:
        ddl.run("CREATE INDEX ON t (slow(id), n)")
    assert ddl.was_told('writers of table "t" outpace its change, and are slowed down')
    assert other.value("SELECT sum(n) FROM t") == 100 * sum(turns)
    check_indexes(node)


INDEX = "CREATE INDEX ON t (a)"
USES_ROWS = "A statement uses its rows after a change of its schema."
HAS_USED_ROWS = 'The transaction has used the rows of table "t".'
FUNCTION = "It calls a function that reads or writes tables."
RELIES = "An earlier statement has locked it, and the transaction relies on that lock."
NO_ONLINE_FORM = "This kind of statement has no online form."
COUNTING = "CREATE FUNCTION counted(int) RETURNS bigint {} LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM u); END'"
NOTING = "CREATE FUNCTION noted() RETURNS int LANGUAGE plpgsql AS 'BEGIN INSERT INTO u VALUES (0); RETURN 1; END'"
# What exists beside `t` and `u`, the statements of the block, and the reason.
BLOCKING = {
    "read_before": ("", f"SELECT sum(a) FROM t; {INDEX}", HAS_USED_ROWS),
    "write_before": ("", f"{increment(2)}; {INDEX}", HAS_USED_ROWS),
    "read_after": ("", f"{INDEX}; SELECT sum(a) FROM t", USES_ROWS),
    "write_after": ("", f"ALTER TABLE t ADD b int; {increment(2)}", USES_ROWS),
    "foreign_key_after": ("ALTER TABLE u ADD FOREIGN KEY (k) REFERENCES t", f"{INDEX}; INSERT INTO u VALUES (2)", USES_ROWS),
    "default": ("", "ALTER TABLE t ALTER a SET DEFAULT 0, ALTER a SET NOT NULL", "The statement makes a change that writers must not overtake."),
    "lock_table": ("", f"LOCK TABLE t; {INDEX}", 'The transaction has locked table "t".'),
    "default_reads": (COUNTING.format("VOLATILE"), "ALTER TABLE t ADD b int DEFAULT counted(0)", FUNCTION),
    "default_writes": (NOTING, "ALTER TABLE t ADD b int DEFAULT noted()", FUNCTION),
    "using_reads": (COUNTING.format("STABLE"), "ALTER TABLE t ALTER a TYPE bigint USING counted(a)", FUNCTION),
    "check_reads": (COUNTING.format("STABLE"), "ALTER TABLE t ADD CHECK (counted(a) > 0)", FUNCTION),
    "index_reads": (COUNTING.format("IMMUTABLE"), "CREATE INDEX ON t (counted(a))", FUNCTION),
    "identity": ("", "ALTER TABLE t ALTER a SET NOT NULL, ALTER a ADD GENERATED BY DEFAULT AS IDENTITY",
                 "The statement changes the sequence of a column."),
    "sequence_before_build": ("ALTER TABLE t ADD v serial", "ALTER TABLE t ALTER v SET DEFAULT 0; CREATE INDEX ON u (k)", RELIES),
    "new_referenced_table": ("", "CREATE TABLE fresh (id int PRIMARY KEY); INSERT INTO fresh SELECT generate_series(1, 40);"
                             "ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES fresh", 'The transaction has created table "fresh".'),
    "domain": ("CREATE DOMAIN d AS int; ALTER TABLE t ADD b d", "ALTER DOMAIN d ADD CHECK (VALUE > 0)", NO_ONLINE_FORM),
}


@pytest.mark.long
@pytest.mark.parametrize("name", BLOCKING)
def test_a_notice_says_why_writers_wait(ddl, other, name):
    before, statements, why = BLOCKING[name]
    other.run(f"SET schema_change_online_rows = -1; CREATE TABLE u AS SELECT 1 AS k; {before}")
    ddl.run("BEGIN")
    for statement in statements.split(";"):
        ddl.run(statement)
    assert ddl.blocked_tables() == {"t": why}
    other.run("SET lock_timeout = '50ms'")
    other.fails("55P03", increment(1))
    ddl.run("COMMIT")
    other.run("RESET lock_timeout")
    assert other.run(increment(1)) == 1


@pytest.mark.long
def test_a_notice_says_that_a_referenced_partition_is_detached_in_the_blocking_way(ddl, other):
    other.run("""SET schema_change_online_rows = -1;
        CREATE TABLE whole (id int PRIMARY KEY) PARTITION BY RANGE (id);
        CREATE TABLE used PARTITION OF whole FOR VALUES FROM (0) TO (100);
        CREATE TABLE unused PARTITION OF whole FOR VALUES FROM (100) TO (200);
        INSERT INTO whole SELECT generate_series(1, 150);
        ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES whole""")
    ddl.run("ALTER TABLE whole DETACH PARTITION unused")
    assert ddl.blocked_tables() == {"t": NO_ONLINE_FORM}
