"""Causality tokens, commit_wait and holdfast_last_read() on three nodes. The simulator has the clocks that differ."""

import datetime
from decimal import Decimal

import psycopg
import pytest
from psycopg import errors

from harness import eventually

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

FOLLOWER_READS = "SET default_transaction_use_follower_reads = on"
SET_TOKEN = "SELECT set_config('read_after', %s, true)"
CLOCK = "extract(epoch FROM clock_timestamp()) * 1e9"
ROUNDS = 'holdfast_txn_commit_wait_total{ended_by="round"}'
FUTURE = "4000000000000000000.0000000000"


@pytest.fixture
def writer(urls):
    with psycopg.connect(urls[1], autocommit=True, prepare_threshold=None) as c:
        c.execute("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (20, 0)")
        yield c


@pytest.fixture
def reader(urls):
    with psycopg.connect(urls[2], autocommit=True) as c:
        yield c


def value(c, query, *params):
    return c.execute(query, params or None).fetchone()[0]


def token(c):
    return value(c, "SHOW last_commit_timestamp")


def soon(c):
    """A timestamp that no clock has shown, but that is within --max-offset."""
    return value(c, "SELECT (cluster_logical_timestamp() + 1e8)::text")


def copy(c):
    with c.cursor().copy("COPY t FROM STDIN") as rows:
        rows.write_row((3, 1))


def test_the_token_is_the_timestamp_of_each_kind_of_commit(writer, reader):
    writer.execute("ALTER TABLE t SPLIT AT VALUES (10)")
    writer.execute("CREATE PROCEDURE p() LANGUAGE plpgsql AS $$ BEGIN UPDATE t SET n = n + 1; COMMIT; PERFORM n FROM t; END $$")
    state = "SELECT string_agg(t::text, '' ORDER BY id) FROM t AS OF SYSTEM TIME {}"
    for commit in ("UPDATE t SET n = n + 1 WHERE id = 1", "INSERT INTO t VALUES (2, 1)", "DELETE FROM t WHERE id = 2",
                   "BEGIN; UPDATE t SET n = n + 1; COMMIT", "CALL p()", copy, "ALTER TABLE t ADD m int"):
        before = token(writer)
        commit(writer) if callable(commit) else writer.execute(commit)
        after = token(writer)
        assert Decimal(after) > Decimal(before), commit
        assert value(writer, "SELECT current_setting('last_commit_timestamp')") == after
        present = value(writer, "SELECT string_agg(t::text, '' ORDER BY id) FROM t")
        assert value(reader, state.format(after)) == present, commit
        assert value(reader, state.format(int(Decimal(after)) - 1)) != present, commit


def test_only_a_commit_that_writes_changes_the_token(writer, reader):
    assert token(reader) == ""
    first = token(writer)
    for statement in ("SELECT * FROM t", "UPDATE t SET n = 1 WHERE id = 99", "BEGIN; DELETE FROM t; ROLLBACK", "RESET ALL"):
        writer.execute(statement)
        assert token(writer) == first, statement
    with pytest.raises(errors.CantChangeRuntimeParam):
        writer.execute(f"SET last_commit_timestamp = '{first}'")
    warnings = []
    writer.add_notice_handler(lambda notice: warnings.append(notice.sqlstate))
    writer.execute("UPDATE t SET n = 1; SHOW last_commit_timestamp")
    assert warnings == ["25001"]
    writer.execute(f"SET read_after = '{first}'")
    writer.execute("DISCARD ALL")
    assert (token(writer), value(writer, "SHOW read_after")) == ("", "")
    assert writer.execute("SELECT * FROM holdfast_last_read()").fetchall() == []


def test_stale_reads_with_a_token_see_the_write(writer, reader):
    for time in ("follower_read_timestamp()", "with_max_staleness('1 min')", "with_min_timestamp(now() - interval '1 min')", None):
        written = value(writer, "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n")
        reader.execute(f"SET read_after = '{token(writer)}'")
        if not time:
            reader.execute(FOLLOWER_READS)
        clause = f"AS OF SYSTEM TIME {time}" if time else ""
        assert value(reader, f"SELECT n FROM t {clause} WHERE id = 1") == written, time
        assert value(reader, 'SELECT "timestamp" FROM holdfast_last_read()') >= Decimal(token(writer))


@pytest.mark.parametrize("mode", [FOLLOWER_READS, "RESET ALL", "SET isolation_levels = 'postgresql'"])
def test_a_local_token_counts_from_the_next_statement_to_the_end_of_the_block(writer, reader, mode):
    reader.execute(mode)
    for is_parameter in (True, False):
        with reader.transaction():
            reader.execute("SELECT 1")
            written = value(writer, "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n")
            if is_parameter:
                reader.execute(SET_TOKEN, [token(writer)])
            else:
                reader.execute(f"SET LOCAL read_after = '{token(writer)}'")
            assert value(reader, "SELECT n FROM t WHERE id = %s", 1) == written
        assert value(reader, "SHOW read_after") == ""


@pytest.mark.parametrize("begin", ["BEGIN", "BEGIN; SET TRANSACTION"])
def test_a_token_moves_a_block_at_the_time_of_follower_reads(writer, reader, begin):
    reader.execute(f"{begin} AS OF SYSTEM TIME follower_read_timestamp()")
    writer.execute("UPDATE t SET n = 7 WHERE id = 1")
    reader.execute(SET_TOKEN, [token(writer)])
    assert value(reader, "SELECT n FROM t WHERE id = 1") == 7


def test_a_token_in_the_options_of_a_connection(urls, writer):
    options = "-c default_transaction_use_follower_reads=on -c read_after="
    with psycopg.connect(urls[2], autocommit=True, options=options + token(writer)) as c:
        assert value(c, "SELECT count(*) FROM t") == 2
        c.execute("SET read_after = ''")
        c.execute("RESET read_after")
        assert value(c, "SHOW read_after") == token(writer)
    for bad, why in ((FUTURE, "in the future"), ("yesterday", "invalid value")):
        with pytest.raises(psycopg.OperationalError, match=why):
            psycopg.connect(urls[2], options=options + bad)


def test_a_token_is_refused(writer, reader):
    for bad in ("yesterday", "17", "-1700000000000000000", "1700000000000000000.9999999999", "9" * 30):
        with pytest.raises(errors.InvalidParameterValue, match='invalid value for parameter "read_after"'):
            reader.execute(f"SET read_after = '{bad}'")
    for statement in (f"SET read_after = '{FUTURE}'", f"SELECT set_config('read_after', '{FUTURE}', false)",
                      f"ALTER DATABASE own SET read_after = '{FUTURE}'"):
        with pytest.raises(errors.InvalidParameterValue, match="read_after is in the future"):
            reader.execute(statement)
    before = token(writer)
    writer.execute("UPDATE t SET n = 1")
    reader.execute(f"SET read_after = '{token(writer)}'")
    for statement in (f"SELECT * FROM t AS OF SYSTEM TIME {before}", f"BEGIN AS OF SYSTEM TIME {before}; SELECT * FROM t"):
        with pytest.raises(errors.InvalidParameterValue, match="before read_after"):
            reader.execute(statement)
        reader.rollback()


def test_a_token_that_comes_too_late(writer, reader):
    for mode, error in (("RESET ALL", errors.SerializationFailure), (FOLLOWER_READS, errors.ActiveSqlTransaction)):
        reader.execute(mode)
        with pytest.raises(error), reader.transaction():
            reader.execute(SET_TOKEN, [token(writer)])
            reader.execute("SELECT sum(n) FROM t")
            writer.execute("UPDATE t SET n = n + 1")
            reader.execute(SET_TOKEN, [token(writer)])
            reader.execute("SELECT 1")


def test_a_timestamp_of_a_client_is_waited_for(writer, reader):
    """If a node moved its clock instead, the statement would end before that time."""
    def snapshot(at):
        return f"{int(Decimal(at)):016X}-00000000-1"

    for statements in (lambda at: f"SET LOCAL read_after = '{at}'; SELECT n FROM t",
                       lambda at: f"BEGIN; UPDATE t SET n = 1; SET LOCAL read_after = '{at}'; COMMIT",
                       lambda at: f"SELECT n FROM t AS OF SYSTEM TIME {at}",
                       lambda at: f"BEGIN AS OF SYSTEM TIME {at}; SELECT n FROM t; COMMIT",
                       lambda at: f"BEGIN; SET TRANSACTION SNAPSHOT '{snapshot(at)}'; SELECT n FROM t; COMMIT"):
        at = soon(reader)
        reader.execute(statements(at))
        assert value(reader, f"SELECT {CLOCK}") >= Decimal(at) - 1000, statements(at)


def test_commit_wait_ends_with_a_round(trio, writer):
    writer.execute("SET commit_wait = on")
    for statement in ("UPDATE t SET n = n + 1 WHERE id = 1", "UPDATE t SET n = n + 1", "SELECT * FROM t"):
        before = trio[1].metrics()[ROUNDS]
        for _ in range(5):
            writer.execute(statement)
        # On a busy machine the timer may be first.
        assert 0 < trio[1].metrics()[ROUNDS] - before <= 5, statement


def test_commit_wait_adds_one_round_trip_to_an_update_of_one_row(writer):
    def trips(*statements):
        before = value(writer, "SELECT holdfast_round_trips()")
        for statement in statements:
            writer.execute(statement)
        return value(writer, "SELECT holdfast_round_trips()") - before

    def cost(commit_wait):
        writer.execute(f"SET commit_wait = {commit_wait}")
        updates = [trips("UPDATE t SET n = n + 1 WHERE id = 1") for _ in range(5)]
        return min(updates) - min(trips() for _ in range(5))

    # The lease may move in between.
    eventually(lambda: cost("on") == cost("off") + 1)


def test_the_evidence_of_a_read(writer, reader):
    evidence = 'SELECT "timestamp", staleness, ranges, nodes FROM holdfast_last_read()'
    assert reader.execute(evidence).fetchall() == []
    writer.execute("ALTER TABLE t SPLIT AT VALUES (10)")

    def names_the_leaseholders():
        reader.execute("SELECT * FROM t")
        [(_, _, ranges, nodes)] = reader.execute(evidence).fetchall()
        return list(zip(ranges, nodes)) == sorted((row[0], row[4]) for row in writer.execute("SHOW RANGES FROM TABLE t"))

    # The new range may change its leaseholder.
    eventually(names_the_leaseholders)
    at = value(reader, "SELECT cluster_logical_timestamp(), count(*) FROM t")
    [read] = reader.execute(evidence).fetchall()
    assert read[0] == at and read[1] >= datetime.timedelta(0) and len(set(read[2])) == 2
    reader.execute("SELECT count(*) FROM pg_class")
    assert reader.execute(evidence).fetchall() == [read]

    reader.execute(f"SELECT n FROM t AS OF SYSTEM TIME {at} WHERE id = 20")
    [later] = reader.execute(evidence).fetchall()
    assert later[0] == at and later[1] > read[1]
    assert later[2] == [writer.execute("SHOW RANGES FROM TABLE t").fetchall()[-1][0]]


def test_a_replay_gets_the_same_evidence(writer, reader):
    with reader.transaction():
        reader.execute("SELECT count(*) FROM t")
        reader.execute("SELECT * FROM holdfast_last_read()")
        writer.execute("UPDATE t SET n = n + 1 WHERE id = 1")
        reader.execute("UPDATE t SET n = n + 1 WHERE id = 1")
    assert value(writer, "SELECT n FROM t WHERE id = 1") == 2
