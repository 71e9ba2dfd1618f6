"""Replication slots through SQL, and through libpq alone: functions, privileges, expiry and bad input."""

import contextlib
import json
import select
import struct
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import pq

from harness import eventually

BARE = "'include-xids', '0', 'skip-empty-xacts', '1'"


def connect(url, **settings):
    return psycopg.connect(url, autocommit=True, **settings)


def rows(session, query, *parameters):
    return session.execute(query, parameters or None).fetchall()


def value(session, query, *parameters):
    [(found,)] = rows(session, query, *parameters)
    return found


def sqlstate(session, statement):
    with pytest.raises(psycopg.Error) as caught:
        session.execute(statement)
    return caught.value.sqlstate


def number(lsn):
    high, _, low = lsn.partition("/")
    return int(high, 16) << 32 | int(low, 16)


def of_slot(session, column, slot="s"):
    found = rows(session, f"SELECT {column} FROM pg_replication_slots WHERE slot_name = %s", slot)
    return found[0][0] if found else None


def keys(lines):
    return [int(line.rpartition(":")[2]) for line in lines if line.startswith("table")]


def changes(session, verb="get", slot="s", limits="NULL, NULL"):
    """The keys of the inserted rows."""
    return keys(data for (data,) in rows(session, f"SELECT data FROM pg_logical_slot_{verb}_changes('{slot}', {limits}, {BARE})"))


def insert(session, *ids):
    """Each in a transaction of its own."""
    for key in ids:
        session.execute(f"INSERT INTO t VALUES ({key})")


class Replication:
    """A replication connection."""

    def __init__(self, url, **settings):
        self.link = pq.PGconn.connect(psycopg.conninfo.make_conninfo(url, replication="database", **settings).encode())
        assert self.link.status == pq.ConnStatus.OK, self.link.error_message

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.link.finish()

    def run(self, text):
        """The first row, if there is one."""
        result = self.link.exec_(text.encode())
        assert result.status != pq.ExecStatus.FATAL_ERROR, result.error_message
        return [field and field.decode() for field in (result.get_value(0, at) for at in range(result.nfields))] if result.ntuples else None

    def sqlstate(self, text):
        return self.link.exec_(text.encode()).error_field(pq.DiagnosticField.SQLSTATE).decode()

    def start(self, slot="s", at="0/0", options="(\"include-xids\" '0', \"skip-empty-xacts\")"):
        self.run(f"START_REPLICATION SLOT {slot} LOGICAL {at} {options}")

    def message(self):
        """Its kind, its position, and its data or whether a keepalive asks for a reply. None at the end of the stream."""
        while (found := self.link.get_copy_data(1))[0] == 0:
            assert select.select([self.link.socket], [], [], 60)[0], "the stream is silent"
            self.link.consume_input()
        if found[0] < 0:
            return None
        data = bytes(found[1])
        return chr(data[0]), int.from_bytes(data[1:9]), data[25:] if data[:1] == b"w" else bool(data[17])

    def until(self, condition):
        """The messages up to one that meets it."""
        found = [self.message()]
        while not condition(*found[-1]):
            found.append(self.message())
        return found

    def transaction(self):
        """The keys of the next one, and its end."""
        found = self.until(lambda kind, _, data: data == b"COMMIT")
        return keys(data.decode() for kind, _, data in found if kind == "w"), found[-1][1]

    def send(self, data):
        self.link.put_copy_data(data)
        self.link.flush()

    def confirm(self, position, wants_reply=False):
        self.send(struct.pack(">cQQQq?", b"r", position, position, position, 0, wants_reply))

    def end(self):
        """Ends the stream; the tags of the results."""
        self.link.put_copy_end()
        while self.message():
            pass
        return [result.command_status for result in iter(self.link.get_result, None)]

    def failure(self):
        """The SQLSTATE with which the server ends the stream."""
        while self.message():
            pass
        state = self.link.get_result().error_field(pq.DiagnosticField.SQLSTATE).decode()
        list(iter(self.link.get_result, None))
        return state


@pytest.fixture
def session(database):
    """In a database with the table t, and then the slot s."""
    with connect(database) as session:
        session.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (0)")
        session.execute("SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
        yield session


def test_get_peek_and_their_limits(session):
    insert(session, 1, 2, 3, 4)
    assert changes(session, "peek") == changes(session, "peek") == [1, 2, 3, 4]
    ends = [lsn for (lsn,) in rows(session, f"SELECT lsn FROM pg_logical_slot_peek_changes('s', NULL, NULL, {BARE}) WHERE data = 'COMMIT'")]
    assert changes(session, limits="NULL, 1") == [1]
    assert of_slot(session, "confirmed_flush_lsn") == ends[0]
    assert changes(session, limits=f"'{ends[2]}', NULL") == [2, 3]
    binary = "SELECT data FROM pg_logical_slot_get_binary_changes('s', NULL, NULL, VARIADIC %s::text[])"
    assert rows(session, binary, ["include-xids", "0", "skip-empty-xacts", "1"]) == [
        (b"BEGIN",), (b"table public.t: INSERT: id[integer]:4",), (b"COMMIT",)]
    assert changes(session) == []
    assert value(session, "SELECT total_txns >= 4 AND total_bytes > 0 FROM pg_stat_replication_slots WHERE slot_name = 's'")
    session.execute("SELECT pg_stat_reset_replication_slot('s')")
    assert value(session, "SELECT total_txns = 0 AND stats_reset IS NOT NULL FROM pg_stat_replication_slots WHERE slot_name = 's'")


@pytest.mark.long
def test_each_delete_of_a_large_one_has_its_own_old_row(session):
    session.execute("CREATE TABLE wide AS SELECT i, repeat('x', 6000) FROM generate_series(1, 1000) i; ALTER TABLE wide REPLICA IDENTITY FULL")
    session.execute("SELECT pg_replication_slot_advance('s', pg_current_wal_lsn())")
    session.execute("DELETE FROM wide")
    deleted = r"SELECT substring(data FROM 'DELETE: i\[integer\]:(\d+)')::int FROM pg_logical_slot_get_changes('s', NULL, NULL) ORDER BY 1"
    assert [key for (key,) in rows(session, deleted) if key] == list(range(1, 1001))


def windows_shortened_for_a_backlog(single, *flags, thresholds="", row_bytes=40_000, free_bytes=100 << 30):
    """The backlog has 300 rows."""
    env = {"HOLDFAST_TEST_THRESHOLDS": f"*=default{thresholds}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
    node = single(*flags, env=env, disks=True)
    node.disk.fill(free_bytes)
    with connect(node.url()) as session:
        session.execute("CREATE TABLE wide (i int PRIMARY KEY, v text)")
        session.execute("SELECT pg_create_logical_replication_slot('s', 'wal2json')")
        for first in range(0, 300, 10):
            session.execute("INSERT INTO wide SELECT i, repeat('x', %s) FROM generate_series(%s::int, %s::int) i", (row_bytes, first, first + 9))
        # The filter of the plugin keeps the result small.
        options = "'format-version', '2', 'actions', 'delete'"
        session.execute("DELETE FROM wide WHERE i IN (0, 299)")
        actions = [json.loads(data)["action"] for (data,) in rows(session, f"SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL, {options})")]
    assert "".join(actions) == "BC" * 30 + "BDDC"
    return node.metrics()["holdfast_stream_windows_shortened_total"]


def test_a_backlog_that_is_too_large_to_sort_comes_in_parts(single):
    assert windows_shortened_for_a_backlog(single, thresholds=f",streams.window_bytes={8 << 20}") > 0


def test_a_backlog_that_could_fill_the_disk_comes_in_parts(single):
    smallest_reserve = ["--memtable-bytes", str(16 << 20), "--compaction-threads", "2"]
    assert windows_shortened_for_a_backlog(single, *smallest_reserve, row_bytes=160_000, free_bytes=300 << 20) > 0


def test_a_node_with_little_memory_reads_a_backlog_in_one_window(single):
    assert windows_shortened_for_a_backlog(single, "--memory-bytes", str(16 << 20)) == 0


@pytest.mark.long
def test_advance_copy_and_drop(session):
    insert(session, 1)
    middle = value(session, "SELECT pg_current_wal_lsn()")
    insert(session, 2)
    session.execute("SELECT pg_copy_logical_replication_slot('s', 'twin')")
    assert rows(session, "SELECT * FROM pg_replication_slot_advance(upto_lsn => %s, slot_name => 's')", middle) == [("s", middle)]
    assert sqlstate(session, "SELECT pg_replication_slot_advance('s', '0/1')") == "55000"
    assert (changes(session), changes(session, slot="twin")) == ([2], [1, 2])
    reached = value(session, "SELECT (pg_replication_slot_advance('s', 'FFFFFFFF/0')).end_lsn")
    assert number(middle) < number(reached) <= number(value(session, "SELECT pg_current_wal_lsn()"))
    session.execute("SELECT pg_drop_replication_slot('twin')")
    assert rows(session, """SELECT slot_name, plugin, slot_type, temporary, active, wal_status, restart_lsn < confirmed_flush_lsn
        FROM pg_replication_slots WHERE database = current_database()""") == [("s", "test_decoding", "logical", False, False, "reserved", True)]


@pytest.mark.long
def test_the_present_position(session):
    assert value(session, "SELECT count(DISTINCT pg_current_wal_lsn()) FROM generate_series(1, 1000)") == 1
    assert abs(value(session, "SELECT (pg_current_wal_lsn() - '0/0') / 1e9 - extract(epoch FROM now())")) < 30
    assert value(session, "SELECT pg_walfile_name('1/0')") == "0000000100000000000000FF"
    with session.transaction():
        session.execute("SET TRANSACTION READ ONLY")
        assert 0 <= value(session, "SELECT cluster_logical_timestamp() - (pg_current_wal_lsn() - '0/0')") < 2**24 + 1


@pytest.mark.long
@pytest.mark.parametrize("statement, state", [
    ("pg_create_logical_replication_slot('s', 'pgoutput')", "42710"),
    ("pg_create_logical_replication_slot('Upper', 'pgoutput')", "42602"),
    ("pg_create_logical_replication_slot('other', 'missing')", "58P01"),
    ("pg_create_logical_replication_slot('other', 'pgoutput', twophase => true)", "0A000"),
    ("pg_create_physical_replication_slot('other')", "0A000"),
    ("pg_copy_logical_replication_slot('missing', 'other')", "42704"),
    ("pg_drop_replication_slot('missing')", "42704"),
    ("pg_logical_slot_get_changes(NULL, NULL, NULL)", "22004"),
    ("pg_logical_slot_get_changes('s', NULL, NULL, 'a', 'b', 'c')", "0A000"),
    ("pg_logical_slot_get_changes('s', NULL, NULL, 'a', NULL)", "0A000"),
    ("pg_logical_slot_get_changes('s', NULL, NULL, 'unknown', '1')", "22023"),
])
def test_a_bad_call_leaves_the_slots_as_they_are(session, statement, state):
    insert(session, 1)
    assert sqlstate(session, f"SELECT * FROM {statement}") == state
    assert (changes(session), of_slot(session, "slot_name", "other")) == ([1], None)


@pytest.mark.long
def test_a_replay_gets_the_consumed_changes_again(session, database):
    session.execute("CREATE TABLE copied (data text); CREATE TABLE counter (n int); INSERT INTO counter VALUES (0)")
    session.execute("SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL)")
    insert(session, 1, 2)
    with connect(database) as other, session.transaction():
        session.execute(f"INSERT INTO copied SELECT data FROM pg_logical_slot_get_changes('s', NULL, NULL, {BARE}) WHERE EXISTS (SELECT FROM counter)")
        other.execute("UPDATE counter SET n = 1")
        session.execute("UPDATE counter SET n = n + 1")
    assert sorted(keys(data for (data,) in rows(session, "SELECT data FROM copied"))) == [1, 2]


@pytest.mark.long
def test_a_slot_belongs_to_its_database_and_a_temporary_one_to_its_session(session, node):
    session.execute("CREATE DATABASE with_slots")
    with connect(node.url("with_slots")) as owner:
        owner.execute("SELECT pg_create_logical_replication_slot('kept', 'pgoutput'), pg_create_logical_replication_slot('brief', 'test_decoding', true)")
        assert sqlstate(owner, "SELECT pg_logical_slot_get_changes('s', NULL, NULL)") == "55000"
        assert changes(owner, slot="brief") == []
        assert of_slot(session, "active_pid", "brief") == owner.info.backend_pid
        assert sqlstate(session, "SELECT pg_drop_replication_slot('brief')") == "55006"
        assert sqlstate(session, "DROP DATABASE with_slots WITH (FORCE)") == "55006"
    eventually(lambda: not of_slot(session, "slot_name", "brief"))
    session.execute("DROP DATABASE with_slots")
    assert of_slot(session, "slot_name", "kept") is None


@pytest.mark.long
def test_p6_an_abandoned_slot_expires(session, database):
    session.execute("SET idle_replication_slot_timeout = '200ms'")
    session.execute("SELECT pg_create_logical_replication_slot('old', 'test_decoding')")
    eventually(lambda: of_slot(session, "wal_status", "old") == "lost")
    assert (of_slot(session, "restart_lsn", "old"), of_slot(session, "wal_status")) == (None, "reserved")
    session.execute("SET idle_replication_slot_timeout = '7d'")
    for call in ["pg_logical_slot_peek_changes('old', NULL, NULL)", "pg_replication_slot_advance('old', pg_current_wal_lsn())",
                 "pg_copy_logical_replication_slot('old', 'new')"]:
        assert sqlstate(session, f"SELECT {call}") == "55000"
    with Replication(database) as client:
        assert client.sqlstate("START_REPLICATION SLOT old LOGICAL 0/0") == "55000"
        client.run("DROP_REPLICATION_SLOT old")


@pytest.mark.long
def test_a_stream_outlives_the_timeout_and_recovers(session, database):
    with Replication(database, options="-c idle_replication_slot_timeout=3s") as client:
        client.start()
        insert(session, 1)
        _, end = client.transaction()
        eventually(lambda: of_slot(session, "wal_status") == "unreserved")
        client.confirm(end)
        eventually(lambda: of_slot(session, "wal_status") == "reserved")


@pytest.mark.long
def test_privileges(secure_node):
    with connect(secure_node.url()) as root, connect(secure_node.url(user="ann", password="pencil")) as ann:
        root.execute("SELECT pg_create_logical_replication_slot('guarded', 'test_decoding', true)")
        for call in ["pg_create_logical_replication_slot('a', 'pgoutput')", "pg_logical_slot_peek_changes('guarded', NULL, NULL)",
                     "pg_drop_replication_slot('guarded')", "pg_replication_slot_advance('guarded', '1/1')", "pg_switch_wal()",
                     "pg_copy_logical_replication_slot('guarded', 'a')", "set_config('idle_replication_slot_timeout', '9d', false)"]:
            assert sqlstate(ann, f"SELECT {call}") == "42501"
        assert of_slot(ann, "confirmed_flush_lsn <= pg_current_wal_lsn()", "guarded")
        with pytest.raises(psycopg.OperationalError, match="must be superuser or replication role"):
            connect(secure_node.url(user="ann", password="pencil", replication="database"))
        root.execute("CREATE ROLE feed LOGIN REPLICATION PASSWORD 'pen'")
        with Replication(secure_node.url(user="feed", password="pen")) as client:
            client.run("CREATE_REPLICATION_SLOT fed TEMPORARY LOGICAL test_decoding")
            assert client.sqlstate("SELECT pg_stat_reset_replication_slot('fed')") == "42501"
            client.start("fed")
            shown = "SELECT usename, state IS NOT NULL FROM pg_stat_replication"
            assert (rows(root, shown), rows(ann, shown)) == ([("feed", True)], [("feed", False)])
        root.execute("DROP ROLE feed")


@pytest.mark.long
def test_commands_are_audited(start_cluster, tmp_path):
    def records():
        lines = (tmp_path / "audit").read_text().split("\n")[:-1]
        return [(record["class"], record["command"], record["sqlstate"]) for record in map(json.loads, lines)]

    with Replication(start_cluster(1, "--audit-file", str(tmp_path / "audit")).url, options="-c audit_log=ddl,read") as client:
        client.run("CREATE_REPLICATION_SLOT s LOGICAL test_decoding")
        client.sqlstate("DROP_REPLICATION_SLOT missing")
        client.start()
        eventually(lambda: len(records()) >= 3)
    assert records() == [("ddl", "CREATE_REPLICATION_SLOT", None), ("ddl", "DROP_REPLICATION_SLOT", "42704"), ("read", "START_REPLICATION", None)]


@pytest.mark.long
def test_p4_the_snapshot_of_a_slot_has_the_rows_of_a_table_that_was_emptied_long_ago(single):
    url = single("--gc-ttl", "1s").url()
    with connect(url) as session, Replication(url) as exporter:
        session.execute("CREATE TABLE t AS SELECT 1 AS id")
        snapshot = exporter.run("CREATE_REPLICATION_SLOT exported LOGICAL test_decoding")[2]
        session.execute("TRUNCATE t")
        emptied = value(session, "SELECT clock_timestamp()")
        eventually(lambda: value(session, "SELECT clock_timestamp() - %s > '1.5 s'", emptied))
        with session.transaction():
            session.execute(f"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{snapshot}'")
            assert rows(session, "SELECT id FROM t") == [(1,)]


@pytest.mark.long
def test_p2_snapshot_and_stream_have_each_row_once(session, database):
    def write():
        with connect(database) as writer:
            key = 0
            while not stop:
                insert(writer, key := key + 1)
        return key

    stop = False
    with ThreadPoolExecutor(1) as threads, Replication(database) as exporter, Replication(database) as user:
        writing = threads.submit(write)
        try:
            eventually(lambda: value(session, "SELECT max(id) FROM t"))
            snapshot = exporter.run("CREATE_REPLICATION_SLOT exported LOGICAL test_decoding")[2]
            user.run("BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ")
            user.run("CREATE_REPLICATION_SLOT used LOGICAL test_decoding (SNAPSHOT 'use')")
        finally:
            stop = True
        last = writing.result()
        with session.transaction():
            session.execute(f"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '{snapshot}'")
            copied = {"exported": value(session, "SELECT max(id) FROM t"), "used": int(user.run("SELECT max(id) FROM t")[0])}
    for slot, highest in copied.items():
        assert changes(session, slot=slot) == list(range(highest + 1, last + 1))


@pytest.mark.long
def test_p3_a_stream_confirms_no_more_than_it_has_sent(session, database):
    insert(session, 1)
    with Replication(database, application_name="reader") as client:
        client.start()
        found, end = client.transaction()
        assert found == [1]
        client.until(lambda kind, position, _: kind == "k" and position > end)
        client.confirm(2**63)
        eventually(lambda: number(of_slot(session, "confirmed_flush_lsn")) >= end)
        assert rows(session, "SELECT pid, state FROM pg_stat_replication WHERE application_name = 'reader'") in (
            [(client.link.backend_pid, state)] for state in ("catchup", "streaming"))
        assert value(session, "SELECT backend_type FROM pg_stat_activity WHERE pid = %s", client.link.backend_pid) == "walsender"
        assert sqlstate(session, "SELECT pg_logical_slot_get_changes('s', NULL, NULL)") == "55006"
        assert client.end() == [b"COPY 0", b"START_REPLICATION"]
        assert not of_slot(session, "active")
        insert(session, 2)
        assert changes(session) == [2]
        assert client.run("IDENTIFY_SYSTEM")[1::2] == ["1", session.info.dbname]


@pytest.mark.long
def test_p5_other_publications_do_not_move_a_position(session):
    def read(verb, names, limit="NULL"):
        query = f"""SELECT data FROM pg_logical_slot_{verb}_binary_changes('p', NULL, {limit}, 'proto_version', '1', 'publication_names', '{names}')
            WHERE get_byte(data, 0) = ascii('I') AND substr(data, 2, 4) = int4send('t'::regclass::oid::int)"""
        return [int(data[13:]) for (data,) in rows(session, query)]

    session.execute("CREATE TABLE u (id int); CREATE PUBLICATION few FOR TABLE t; CREATE PUBLICATION more FOR TABLE t, u")
    session.execute("SELECT pg_create_logical_replication_slot('p', 'pgoutput')")
    # Several of these share a cell.
    session.execute("DO $$ BEGIN FOR i IN 1..40 LOOP INSERT INTO u VALUES (1), (2), (3); INSERT INTO t VALUES (i); COMMIT; END LOOP; END $$")
    found = []
    for names in ["few", "more", "more", "few"] * 2:
        read("peek", "more" if names == "few" else "few")
        found += read("get", names, 1)
    assert found + read("get", "more") == list(range(1, 41))
    assert sqlstate(session, "SELECT pg_logical_slot_get_binary_changes('p', NULL, NULL, 'proto_version', '1', 'publication_names', 'none')") == "42704"
    assert sqlstate(session, "SELECT pg_logical_slot_get_changes('p', NULL, NULL, 'proto_version', '1', 'publication_names', 'few')") == "0A000"


@pytest.mark.long
def test_a_publication_may_be_missing_in_the_history_but_not_at_present(session, database):
    def next_key(client):
        return int(client.until(lambda kind, _, data: kind == "w" and data[:1] == b"I")[-1][2][13:])

    options = "(proto_version '1', publication_names 'late')"
    session.execute("SELECT pg_create_logical_replication_slot('p', 'pgoutput')")
    insert(session, 1)
    session.execute("CREATE PUBLICATION late FOR TABLE t")
    with Replication(database) as client:
        client.start("p", options=options)
        insert(session, 2)
        session.execute("DROP PUBLICATION late")
        assert (next_key(client), client.failure()) == (2, "42704")
        assert client.sqlstate(f"START_REPLICATION SLOT p LOGICAL 0/0 {options}") == "42704"
        insert(session, 3)
        session.execute("CREATE PUBLICATION late FOR TABLE t")
        insert(session, 4)
        client.start("p", options=options)
        assert (next_key(client), next_key(client)) == (2, 4)


@pytest.mark.long
def test_bad_commands_leave_the_connection_usable(session, database):
    with pytest.raises(psycopg.OperationalError, match="physical replication is not supported"):
        connect(database, replication="true")
    assert sqlstate(session, "IDENTIFY_SYSTEM") == "42601"
    with Replication(database) as client:
        for command, state in [
            ("START_REPLICATION SLOT s LOGICAL 7FFFFFFF/0", "55000"),
            ("START_REPLICATION SLOT missing LOGICAL 0/0", "42704"),
            ("START_REPLICATION SLOT s LOGICAL 0/0 (unknown)", "22023"),
            ("START_REPLICATION SLOT s LOGICAL", "42601"),
            ("START_REPLICATION 0/0", "0A000"),
            ("READ_REPLICATION_SLOT s", "0A000"),
            ("CREATE_REPLICATION_SLOT other LOGICAL pgoutput USE_SNAPSHOT", "25000"),
        ]:
            assert client.sqlstate(command) == state, command
        client.run("BEGIN; SELECT 1")
        assert client.sqlstate("CREATE_REPLICATION_SLOT other LOGICAL pgoutput USE_SNAPSHOT") == "25000"
        assert client.sqlstate("IDENTIFY_SYSTEM") == "25P02"
        client.run("ROLLBACK")
        assert client.run("READ_REPLICATION_SLOT other") == [None] * 3
        assert client.run("SHOW wal_level") == ["logical"]
        client.start()
        client.send(b"?")
        assert client.failure() == "08P01"


@pytest.mark.long
def test_how_the_server_ends_a_stream(session, database):
    with Replication(database) as client, Replication(database) as waiter, ThreadPoolExecutor(1) as threads:
        client.start()
        session.execute("SELECT pg_cancel_backend(%s)", [client.link.backend_pid])
        assert client.failure() == "57014"
        client.run("SET wal_sender_timeout = '1s'")
        client.start()
        client.until(lambda kind, _, wants_reply: kind == "k" and wants_reply)
        assert client.failure() == "08006"
        with Replication(database) as last:
            last.start()
            dropping = threads.submit(waiter.run, "DROP_REPLICATION_SLOT s WAIT")
            session.execute("SELECT pg_terminate_backend(%s)", [last.link.backend_pid])
            assert last.failure() == "57P01"
        dropping.result()
    assert of_slot(session, "slot_name") is None


@pytest.mark.long
def test_a_client_that_does_not_read_times_out(session, database):
    session.execute("CREATE TABLE wide AS SELECT i, repeat('x', 1 << 20) FROM generate_series(1, 24) i")
    with Replication(database, options="-c wal_sender_timeout=2s") as client:
        client.start()
        eventually(lambda: not of_slot(session, "active"), 20)


@pytest.mark.long
def test_p1_slots_after_the_loss_of_their_node(three_nodes):
    first, second, third = three_nodes.servers
    with connect(three_nodes.url_at(second)) as session, Replication(three_nodes.url_at(first)) as client, connect(three_nodes.url_at(first)) as owner:
        session.execute("CREATE TABLE t (id int PRIMARY KEY)")
        client.run("CREATE_REPLICATION_SLOT s LOGICAL test_decoding")
        owner.execute("SELECT pg_create_logical_replication_slot('brief', 'pgoutput', true)")
        insert(session, 1, 2)
        client.start()
        _, end = client.transaction()
        client.confirm(end)
        eventually(lambda: number(of_slot(session, "confirmed_flush_lsn")) == end)
        active = 'holdfast_replication_slot_state{slot="s",state="active"}'
        eventually(lambda: [node.metrics().get(active) for node in three_nodes.servers].count(1) == 1)
        assert "test_decoding" in third.get("/streams")
        first.kill()

        def is_free():
            with contextlib.suppress(psycopg.OperationalError):
                return rows(session, "SELECT slot_name, active FROM pg_replication_slots") == [("s", False)]

        eventually(is_free, 30)
        with Replication(three_nodes.url_at(third)) as successor:
            successor.start()
            assert successor.transaction()[0] == [2]
