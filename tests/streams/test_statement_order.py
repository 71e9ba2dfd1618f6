"""A slot has each change of a transaction, in the order of its statements."""

import contextlib
import os
import random
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually
from streams import random_transactions
from streams.database import await_equal
from streams.plugin_output import Source
from streams.test_plugins import EVERYTHING, both, changes, holdfast, record, rows_of  # noqa: F401

# ruff: noqa: F811
SEEDS = int(os.environ.get("HOLDFAST_ORDER_SEEDS", "6"))
# PostgreSQL may show a message after the first change of a subtransaction that follows it directly.
MARK = "SELECT pg_logical_emit_message(true, 'end of statement', ''), pg_logical_emit_message(true, 'spacer', '')"
TEXT = ["test_decoding"]
OUTBOX = "INSERT INTO t VALUES (1); DELETE FROM t WHERE k = 1"
OUTBOX_LINES = ["BEGIN", "t: INSERT: k:1", "t: DELETE: k:1", "COMMIT"]


def run_on_postgres(session, statements):
    """Commits those that succeed, and returns them. A message follows each one."""
    kept = list(statements)
    while True:
        done = 0
        try:
            with session.transaction():
                for statement in kept:
                    session.execute(f"{statement}; {MARK}")
                    done += 1
            return kept
        except psycopg.DatabaseError:
            del kept[done]


def take_lines(source):
    query = "SELECT data FROM pg_logical_slot_get_changes(%s, NULL, NULL, 'include-xids', 'off', 'skip-empty-xacts', 'on')"
    return [line for (line,) in source.session.execute(query, [source.slot("test_decoding")])]


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, SEEDS))])
def test_random_transactions_have_the_lines_of_postgresql(both, seed):
    rng = random.Random(seed)
    both.record(random_transactions.SCHEMA, "", TEXT)
    both.ours.run([
        "ALTER TABLE plain SPLIT AT VALUES (4)",
        "SET isolation_levels = 'postgresql'; ALTER TABLE plain SET (distribution_column = 'k', shard_count = 3)",
        "SET schema_change_online_rows = 0; ALTER TABLE parent ALTER v SET (commutative = true)",
    ][seed % 3])
    compared = 0
    for _ in range(60 if seed else 25):
        statements = run_on_postgres(both.theirs.session, random_transactions.statements(rng))
        print("BEGIN", *statements, "COMMIT;", sep=";\n")
        both.ours.run("\n".join(["BEGIN", *statements, "COMMIT"]))
        ours = take_lines(both.ours)
        compared += len(ours)
        by_statement = [[]]
        for line in take_lines(both.theirs):
            if "end of statement" in line:
                by_statement.append([])
            elif "spacer" not in line:
                by_statement[-1].append(line)
        for expected in by_statement:
            assert sorted(ours[:len(expected)]) == sorted(expected)
            del ours[:len(expected)]
        assert not ours
    assert compared > 50


def test_rows_keep_the_order_of_their_values_and_counters_each_value(holdfast):
    record(holdfast, "CREATE TABLE t (k int PRIMARY KEY, n int); ALTER TABLE t ALTER n SET (commutative = true)",
           "INSERT INTO t VALUES (2, 0), (3, 0), (1, 0)", TEXT)
    increment = "UPDATE t SET n = n + 1 WHERE k = 1"
    holdfast.run(f"BEGIN; {increment}")
    with psycopg.connect(holdfast.url, autocommit=True) as other:
        other.execute(f"DELETE FROM t WHERE k = 3; {increment}")
    holdfast.run(f"{increment}; COMMIT")
    assert rows_of(holdfast) == [
        "BEGIN", "t: INSERT: k:2 n:0", "t: INSERT: k:3 n:0", "t: INSERT: k:1 n:0", "COMMIT",
        "BEGIN", "t: DELETE: k:3", "t: UPDATE: k:1 n:1", "COMMIT",
        "BEGIN", "t: UPDATE: k:1 n:2", "t: UPDATE: k:1 n:3", "COMMIT"]


@pytest.mark.long
def test_each_change_follows_the_publication_of_its_moment(both):
    both.record("""
        CREATE TABLE hidden (k int PRIMARY KEY); CREATE TABLE t (k int PRIMARY KEY); CREATE PUBLICATION p FOR TABLE t""", f"""
        INSERT INTO hidden VALUES (1); {OUTBOX}; TRUNCATE hidden; TRUNCATE hidden, t
        BEGIN; INSERT INTO hidden VALUES (2); ALTER PUBLICATION p ADD TABLE hidden; UPDATE hidden SET k = 3
        ALTER PUBLICATION p DROP TABLE hidden; DELETE FROM hidden; INSERT INTO t VALUES (4); DROP TABLE t; COMMIT""", ["pgoutput"])
    assert [change[0] for change in changes(both.same_messages("p"))] == ["insert", "delete", "truncate", "update", "insert"]


@pytest.mark.long
def test_postgresql_applies_values_that_pass_between_the_rows_of_one_statement(one_node, postgres):
    """PostgreSQL itself would refuse these statements."""
    for database in one_node, postgres:
        database.run("CREATE TABLE t (k int PRIMARY KEY, u int UNIQUE NULLS NOT DISTINCT, r int4range, EXCLUDE USING gist (r WITH &&))")
    one_node.run(EVERYTHING)
    postgres.run(f"CREATE SUBSCRIPTION s CONNECTION '{one_node.url}' PUBLICATION everything WITH (copy_data = false)")
    one_node.run("INSERT INTO t SELECT i, nullif(i, 9), int4range(2 * i, 2 * i + 2) FROM generate_series(1, 9) i")
    shifts = ["k = k + 1", "u = CASE WHEN u IS NULL THEN 20 WHEN u < 8 THEN u + 1 END", "r = int4range(lower(r) + 3, upper(r) + 3)"]
    swaps = ["k = 12 - k", "u = 10 - u", "r = int4range(28 - upper(r), 28 - lower(r))"]
    with contextlib.closing(Source(one_node.url)) as source:
        record(source, "", "; ".join(f"UPDATE t SET {shift}" for shift in shifts), TEXT)
        assert [line.split()[1] for line in rows_of(source)[1:-1]] == ["UPDATE:"] * 27
    one_node.run("; ".join(f"UPDATE t SET {swap}" for swap in swaps * 3))
    await_equal(one_node, postgres, "t")


def test_only_the_first_slot_waits_for_open_writers(holdfast):
    holdfast.run("CREATE TABLE t (k int PRIMARY KEY); SET lock_timeout = '100ms'")
    with ThreadPoolExecutor() as pool, psycopg.connect(holdfast.url) as older:
        older.execute("INSERT INTO t VALUES (7)")
        with pytest.raises(psycopg.errors.LockNotAvailable):
            holdfast.create_slot("test_decoding")
        holdfast.run("RESET lock_timeout")
        creating = pool.submit(holdfast.create_slot, "test_decoding")
        older.commit()
        creating.result(30)
        older.execute(OUTBOX)
        holdfast.create_slot("wal2json")
    assert rows_of(holdfast) == OUTBOX_LINES
    assert len(holdfast.lines("wal2json", {"format-version": 2})) == 4


@pytest.mark.parametrize("write", ["INSERT INTO t", "CREATE TABLE u AS"])
def test_the_first_slot_waits_for_a_statement_outside_of_a_block(holdfast, write):
    holdfast.run("CREATE TABLE t (k int); SET lock_timeout = '100ms'")
    with ThreadPoolExecutor() as pool, psycopg.connect(holdfast.url, autocommit=True) as older, psycopg.connect(holdfast.url) as gate:
        gate.execute("SELECT pg_advisory_xact_lock(1)")
        writing = pool.submit(older.execute, f"{write} SELECT 1 AS k FROM pg_advisory_xact_lock(1)")
        eventually(lambda: holdfast.session.execute("SELECT pg_blocking_pids(%s)", [older.info.backend_pid]).fetchone()[0])
        with pytest.raises(psycopg.errors.LockNotAvailable):
            holdfast.create_slot("test_decoding")
        gate.commit()
        writing.result(30)


def test_a_writer_that_waits_for_the_creator_of_the_slot_is_retried(holdfast):
    holdfast.run("CREATE TABLE t (k int PRIMARY KEY); SELECT pg_advisory_lock(1)")
    with ThreadPoolExecutor() as pool, psycopg.connect(holdfast.url) as older:
        older.execute(OUTBOX)
        waiting = pool.submit(older.execute, "SELECT pg_advisory_xact_lock(1)")
        holdfast.create_slot("test_decoding")
        holdfast.run("SELECT pg_advisory_unlock(1)")
        waiting.result(30)
    assert rows_of(holdfast) == OUTBOX_LINES


@pytest.mark.long
def test_a_consumer_resumes_across_the_upgrade(recorded):
    # A minute after the directory was written: its slot expires within a day.
    node = recorded("held_at_6/693366a", at=1_799_443_850)
    with contextlib.closing(Source(node.url("streamed"))) as source:
        assert rows_of(source)[:14] == [
            "BEGIN", "t: DELETE: k:8", "t: UPDATE: k:9 u:1", "t: INSERT: k:8 u:2", "COMMIT",
            "BEGIN", "t: DELETE: k:8", "t: DELETE: k:9", "t: INSERT: k:9", "COMMIT",
            "BEGIN", "t: INSERT: k:-10", "t: INSERT: k:10", "COMMIT"]
        [got] = source.session.execute("SELECT obj_description('t'::regclass)::json").fetchone()
        before = [(lsn, xid, data.encode()) for lsn, xid, data in got]

        def is_ordered():
            source.run(OUTBOX)
            return rows_of(source)[-4:] == OUTBOX_LINES

        eventually(is_ordered)
        after = source.rows("test_decoding", {})
        assert after[:-4] == before
        # The consumer has stored the position of one of these commits, which mostly lie inside of a cell.
        for at in [at for at, row in enumerate(before) if row[2].startswith(b"COMMIT")][::8]:
            source.session.execute("SELECT pg_replication_slot_advance(%s, '0/0'::pg_lsn + %s::numeric)", [source.slot("test_decoding"), before[at][0]])
            assert source.rows("test_decoding", {}) == after[at + 1:]


@pytest.mark.long
def test_notes_are_no_rows_for_backups_feeds_and_indexes(one_node):
    one_node.run("CREATE TABLE t (k text PRIMARY KEY, v text)")
    one_node.run("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    one_node.run("BACKUP DATABASE holdfast INTO 'nodelocal://1/b' WITH revision_history")
    cursor = one_node.value("SELECT cluster_logical_timestamp()")
    one_node.run("INSERT INTO t VALUES ('ab', repeat('x', 99999)), ('a', ''); UPDATE t SET v = k; DELETE FROM t WHERE k = 'ab'")
    end = one_node.value("SELECT cluster_logical_timestamp()")
    assert [key for _, key, _ in one_node.run(f"CREATE CHANGEFEED FOR t WITH cursor = '{cursor}', end_time = '{end}'")] == [b'["a"]']
    one_node.run("SET schema_change_online_rows = 0; CREATE UNIQUE INDEX ON t (v)")
    one_node.run("BACKUP DATABASE holdfast INTO LATEST IN 'nodelocal://1/b' WITH revision_history")
    one_node.run("DROP TABLE t")
    one_node.run("RESTORE TABLE t FROM LATEST IN 'nodelocal://1/b'")
    assert one_node.rows("t") == [("a", "a")]
    assert one_node.value("SELECT count(*) FROM pg_logical_slot_peek_changes('s', NULL, NULL)") == 7


@pytest.mark.long
def test_notes_need_no_other_range_and_end_with_the_last_slot(one_node):
    [node] = one_node.servers
    spread, exported = 'holdfast_txn_commit_total{path="several_ranges"}', "holdfast_export_keys_total"

    def keys_for_each_row():
        """Inserts 1,000 rows in descending order. A changefeed's export looks at all keys of the table."""
        one_node.run("DROP TABLE IF EXISTS t; CREATE TABLE t (k int PRIMARY KEY)")
        one_node.split("t", 0)
        cursor, before = one_node.value("SELECT cluster_logical_timestamp()"), node.metrics()
        one_node.run("INSERT INTO t SELECT generate_series(1000, 1, -1)")
        assert node.metrics()[spread] == before[spread]
        end = one_node.value("SELECT cluster_logical_timestamp()")
        # The feed reads one window if its end lies far enough in the past.
        eventually(lambda: one_node.value("SELECT cluster_logical_timestamp()") > end + 200_000_000)
        assert len(one_node.run(f"CREATE CHANGEFEED FOR t WITH cursor = '{cursor}', end_time = '{end}'")) == 1000
        return round((node.metrics()[exported] - before[exported]) / 1000)

    assert keys_for_each_row() == 1
    one_node.run("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    assert keys_for_each_row() == 2
    one_node.run("SELECT pg_drop_replication_slot('s')")
    assert keys_for_each_row() == 1


@pytest.mark.long
@pytest.mark.parametrize(("key_bytes", "value_bytes"), [(65_000, 200_000), (1, 12_000_000)])
def test_a_large_row_changes_several_times(holdfast, key_bytes, value_bytes):
    record(holdfast, "CREATE TABLE t (k text PRIMARY KEY, v text)", f"""
        BEGIN; INSERT INTO t VALUES (repeat('k', {key_bytes}), repeat('abcde', {value_bytes // 5}))
        UPDATE t SET v = ''; DELETE FROM t; COMMIT""", TEXT)
    key, value = f"k[text]:'{'k' * key_bytes}'", "abcde" * (value_bytes // 5)
    expected = [f"t: INSERT: {key} v[text]:'{value}'", f"t: UPDATE: {key} v[text]:''", f"t: DELETE: {key}"]
    assert list(map(hash, rows_of(holdfast)[1:-1])) == list(map(hash, expected))


def test_rows_keep_their_order_across_partitions(holdfast):
    record(holdfast, """CREATE TABLE t (side int, k int, PRIMARY KEY (side, k)) PARTITION BY LIST (side);
        CREATE TABLE a PARTITION OF t FOR VALUES IN (1); CREATE TABLE b PARTITION OF t FOR VALUES IN (2)""",
           "INSERT INTO t VALUES (2, 1), (1, 2), (2, 3), (1, 4)", TEXT)
    holdfast.run("UPDATE t SET side = 3 - side")
    assert rows_of(holdfast) == [
        "BEGIN", "b: INSERT: side:2 k:1", "a: INSERT: side:1 k:2", "b: INSERT: side:2 k:3", "a: INSERT: side:1 k:4", "COMMIT",
        "BEGIN", "a: DELETE: side:1 k:2", "b: INSERT: side:2 k:2", "a: DELETE: side:1 k:4", "b: INSERT: side:2 k:4",
        "b: DELETE: side:2 k:1", "a: INSERT: side:1 k:1", "b: DELETE: side:2 k:3", "a: INSERT: side:1 k:3", "COMMIT"]


def test_a_row_leaves_its_partition_before_another_takes_its_key(holdfast):
    record(holdfast, """CREATE TABLE t (side int, k int, PRIMARY KEY (side, k)) PARTITION BY LIST (side);
        CREATE TABLE a PARTITION OF t FOR VALUES IN (1); CREATE TABLE b PARTITION OF t FOR VALUES IN (2);
        INSERT INTO t VALUES (1, 1), (1, 2)""", "UPDATE t SET side = k, k = 2", TEXT)
    assert rows_of(holdfast) == [
        "BEGIN", "a: DELETE: side:1 k:2", "a: UPDATE: old-key: side:1 k:1 new-tuple: side:1 k:2", "b: INSERT: side:2 k:2", "COMMIT"]
