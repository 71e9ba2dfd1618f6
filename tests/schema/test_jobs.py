"""A build is a job: it shows its progress, can be paused and stopped, and outlives its connection."""

import psycopg
import pytest

from harness import eventually
from schema.client import ROWS, Session, check_indexes, failure, waiting_for

INDEX = "CREATE INDEX ON t (slow(id))"
# The sum of `a` tells how often it has run.
DOUBLE = "ALTER TABLE t ALTER a TYPE bigint USING 2 * slow(a)"
SUM = ROWS * (ROWS + 1) // 2
COPYING = "copying rows"
in_each_way = pytest.mark.parametrize("in_block", [False, True], ids=["alone", "block"])


def start_slowly(ddl, watcher, statement, seconds, in_block=False):
    """Returns the running statement and its job, whose copy takes so long."""
    ddl.run(f"SET test.delay = {seconds * 10 / ROWS}")
    if in_block:
        ddl.run("BEGIN")
    running = ddl.start(statement)
    return running, watcher.job_that(COPYING, running)


@pytest.mark.long
def test_progress(ddl, other):
    ddl.run("ANALYZE t")
    running, job = start_slowly(ddl, other, "CREATE INDEX CONCURRENTLY ON t (slow(id)) WHERE a <> 12345", 3)
    assert job.description.startswith("CREATE INDEX CONCURRENTLY ON t") and "12345" not in job.description
    assert job.user_name == "root" and job.fraction_completed < 0.95
    progress = "SELECT pid, relid::regclass::text, command, phase, tuples_total, tuples_done < tuples_total FROM pg_stat_progress_create_index"
    shown = [(ddl.pid, "t", "CREATE INDEX CONCURRENTLY", "building index: scanning table", ROWS, True)]
    eventually(lambda: other.run(progress) == shown, 3)
    assert other.run(f"SELECT state FROM holdfast_jobs WHERE job_id = {job.job_id}") == [("running",)]
    running.result()
    assert other.run(progress) == []
    assert other.outcomes() == ["succeeded"] and other.jobs()[0].fraction_completed == 1


@pytest.mark.long
@in_each_way
def test_a_statement_waits_while_its_job_is_paused(node, ddl, other, in_block):
    running, job = start_slowly(ddl, other, INDEX, 2, in_block)
    other.run(f"PAUSE JOB {job.job_id}")
    eventually(lambda: ddl.was_told(f"job {job.job_id} is paused"))
    other.run("UPDATE t SET id = 99 WHERE id = 1")
    assert not running.done() and other.jobs()[0].status == "paused"
    other.run(f"RESUME JOB {job.job_id}")
    running.result()
    if in_block:
        ddl.run("COMMIT")
    assert (other.outcomes(), other.indexes()) == (["succeeded"], ["t_slow_idx"])
    check_indexes(node)


@pytest.mark.long
@in_each_way
@pytest.mark.parametrize("how", ["cancel_job", "cancel_paused_job", "cancel_request", "terminate"])
def test_a_stopped_statement_changes_nothing(ddl, other, how, in_block):
    running, job = start_slowly(ddl, other, DOUBLE, 100, in_block)
    if how == "cancel_request":
        ddl.connection.cancel_safe()
    elif how == "terminate":
        other.run(f"SELECT pg_terminate_backend({ddl.pid})")
    else:
        if how == "cancel_paused_job":
            other.run(f"PAUSE JOB {job.job_id}")
        other.run(f"CANCEL JOB {job.job_id}")
    failure("57P01" if how == "terminate" else "57014", running)
    assert other.outcomes() == ["canceled"]
    assert other.value("SELECT sum(a) FROM t") == SUM


@pytest.mark.long
@in_each_way
def test_statement_timeout_stops_the_job(ddl, other, in_block):
    ddl.run("SET test.delay = 30; SET statement_timeout = '2s'")
    if in_block:
        ddl.run("BEGIN")
    assert "statement timeout" in ddl.fails("57014", INDEX).message_primary
    assert (other.outcomes(), other.indexes()) == (["canceled"], [])


@pytest.mark.long
def test_a_job_that_is_canceled_after_its_statement_fails_the_commit(ddl, other):
    ddl.run(f"BEGIN; CREATE TABLE also (id int); {INDEX}")
    other.run(f"CANCEL JOB {other.jobs()[0].job_id}")
    ddl.fails("57014", "COMMIT")
    assert (other.indexes(), other.value("SELECT to_regclass('also')")) == ([], None)


@pytest.mark.long
def test_a_cancel_request_stops_a_block_that_waits_for_a_writer(connect, ddl, other):
    writer = connect()
    writer.run("BEGIN; DELETE FROM t WHERE id = 1")
    running = ddl.start(f"BEGIN; {INDEX}")
    other.job_that(waiting_for(writer), running)
    ddl.connection.cancel_safe()
    failure("57014", running)
    writer.run("COMMIT")
    assert (other.outcomes(), other.indexes()) == (["canceled"], [])


@pytest.mark.long
def test_the_job_finishes_the_statement_of_a_lost_connection_once(node, ddl, other):
    running, _ = start_slowly(ddl, other, "ALTER TABLE t ADD twice bigint GENERATED ALWAYS AS (2 * slow(a)) STORED", 2)
    ddl.cut_off()
    assert isinstance(running.exception(), psycopg.OperationalError)
    other.run("INSERT INTO t VALUES (99, 1)")
    assert other.outcomes() == ["succeeded"]
    assert other.value("SELECT sum(twice) FROM t") == 2 * (SUM + 1)
    check_indexes(node)


@pytest.mark.long
def test_a_conversion_ends_with_its_connection_so_that_the_client_can_repeat_it(ddl, other):
    start_slowly(ddl, other, DOUBLE, 4)
    ddl.cut_off()
    assert other.outcomes() == ["canceled"]
    other.run(DOUBLE)
    assert other.value("SELECT sum(a) FROM t") == 2 * SUM


@pytest.mark.long
@pytest.mark.parametrize("when", ["in_statement", "idle"])
def test_a_block_is_rolled_back_with_its_connection(ddl, other, when):
    if when == "idle":
        ddl.run(f"BEGIN; {DOUBLE}")
    else:
        start_slowly(ddl, other, DOUBLE, 100, in_block=True)
    ddl.cut_off()
    assert other.outcomes() in (["failed"], ["canceled"])
    assert other.value("SELECT sum(a) FROM t") == SUM


@pytest.mark.long
def test_a_copy_has_the_zone_of_its_table_before_it_is_published(trio, urls):
    def leaseholders(session):
        return {row[4] for row in session.run("SHOW RANGES FROM TABLE t")}

    locality = trio[2].locality
    with Session(urls[1]) as ddl, Session(urls[0]) as other:
        ddl.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 40)")
        usual = leaseholders(other)
        ddl.run(f"ALTER TABLE t CONFIGURE ZONE USING lease_preferences = '[[+{locality}]]'")
        eventually(lambda: leaseholders(other).isdisjoint({*usual, None}))
        preferred, zones = leaseholders(other), other.run("SHOW ZONE CONFIGURATIONS")
        ddl.run("BEGIN; ALTER TABLE t ALTER id TYPE bigint")
        # This session sees the copy as the table.
        eventually(lambda: leaseholders(ddl) == preferred)
        ddl.run("COMMIT")
        assert other.outcomes() == ["succeeded"]
        assert other.run("SHOW ZONE CONFIGURATIONS") == zones
        eventually(lambda: leaseholders(other) == preferred)
