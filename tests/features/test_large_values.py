"""A statement pays for a large value only if it uses it, and all other features see whole rows (LV1 to LV6)."""

import hashlib
import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg.types.json import Json, Jsonb

import harness
from harness import eventually, holdfast
from harness.far import LEVELS, await_waiter

ENV = {"HOLDFAST_TEST_THRESHOLDS": "*=default,sql.large_value_bytes=4096", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
FETCHED = "holdfast_txn_large_values_read_total"
LOGGED = "holdfast_raft_log_bytes_total"
ROWS = 8
VALUE_BYTES = 50_000
SHARDS = ", distribution_column = 'id', shard_count = 4"
HIT = "UPDATE t SET hits = hits + 1 WHERE id = 1"


def text(seed):
    """It is too random for a compression to hide it."""
    return hashlib.shake_128(str(seed).encode()).hexdigest(VALUE_BYTES // 2)


def words(seed):
    return [text(seed)[at:at + 100] for at in range(0, VALUE_BYTES, 100)]


# For each type: a value as Python gets it, and how it is passed.
TYPES = {
    "text": (text, str),
    "json": (words, Json),
    "jsonb": (lambda seed: {f"field {n}": word for n, word in enumerate(words(seed))}, Jsonb),
    "bytea": (lambda seed: text(seed).encode(), bytes),
    "text[]": (words, list),
}


class Documents:
    """The table t in a database, and the rows that it must have."""

    def __init__(self, node, url, session):
        self.node, self.url, self.session = node, url, session
        self.expected = {}

    def __call__(self, statement, *parameters):
        done = self.session.execute(statement, parameters or None, prepare=False)
        return done.fetchall() if done.description else []

    def create(self, kind="text", options="", locality=""):
        make, wrap = TYPES[kind]
        self(f"CREATE TABLE t (id int PRIMARY KEY, hits int, body {kind}) WITH (autovacuum_enabled = false{options}) {locality}")
        for id in range(ROWS):
            self(f"INSERT INTO t VALUES (%s, 0, %s::{kind})", id, wrap(make(id)))
            self.expected[id] = make(id)

    def edit(self, id, body):
        self("UPDATE t SET body = %s WHERE id = %s", body, id)
        self.expected[id] = body

    def change_in_each_way(self):
        """A value is kept, replaced, taken into its row, moved and deleted."""
        self(HIT)
        self.edit(2, text("second"))
        self.edit(3, "small")
        self("UPDATE t SET id = 100 WHERE id = 4; DELETE FROM t WHERE id = 5")
        self.expected[100] = self.expected.pop(4)
        del self.expected[5]

    def cost(self, statement):
        """The values that ten runs fetch, and the bytes that they log."""
        before = self.node.metrics()
        for _ in range(10):
            self(statement)
        after = self.node.metrics()
        return after[FETCHED] - before[FETCHED], after[LOGGED] - before[LOGGED]

    def assert_free(self, statement):
        fetched, logged = self.cost(statement)
        assert fetched == 0, statement
        assert logged < VALUE_BYTES, statement

    def assert_whole(self, source="t", expected=None):
        """The check finds values that are missing, wrong or without a row."""
        expected = self.expected if expected is None else expected
        found = dict(self(f"SELECT id, body FROM {source}"))
        assert sorted(found) == sorted(expected)
        assert [id for id in found if found[id] != expected[id]] == []
        status, said = holdfast("debug", "check", "--only", "indexes", "--rpc-addr", self.node.rpc_addr)
        assert status == 0, said

    def now(self):
        return self("SELECT cluster_logical_timestamp()")[0][0]


@pytest.fixture(scope="module")
def own_node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("large")
    with harness.cluster(1, folder=folder, flags=["--external-io-dir", str(folder / "external")], env=ENV) as nodes:
        eventually(lambda: nodes[0].metrics()["holdfast_cluster_version"] >= 9)
        yield nodes[0]


@pytest.fixture
def t(own_node):
    own_node.sql("CREATE DATABASE large")
    with psycopg.connect(own_node.url("large"), autocommit=True) as session:
        yield Documents(own_node, own_node.url("large"), session)
        session.execute("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
    own_node.sql("DROP DATABASE large WITH (FORCE)")


def test_lv3_a_cursor_and_a_savepoint_keep_the_values_of_their_time(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("CREATE TABLE t (id int PRIMARY KEY, hits int, a text, b text)")
        session.execute("INSERT INTO t VALUES (1, 0, %s, %s)", [text("a"), text("b")])
        session.execute("BEGIN; DECLARE first CURSOR FOR SELECT a, b FROM t")
        session.execute("UPDATE t SET a = b, b = a; UPDATE t SET hits = 1; DECLARE second CURSOR FOR SELECT a, b FROM t")
        session.execute("SAVEPOINT s; UPDATE t SET id = 2, a = 'small'; DELETE FROM t; ROLLBACK TO s")
        session.execute("UPDATE t SET id = 3, a = a || 'x'")
        assert session.execute("FETCH ALL first").fetchall() == [(text("a"), text("b"))]
        assert session.execute("FETCH ALL second").fetchall() == [(text("b"), text("a"))]
        session.execute("COMMIT")
        assert session.execute("TABLE t").fetchall() == [(3, 1, text("b") + "x", text("a"))]


@pytest.mark.parametrize("kind", TYPES)
def test_a_statement_that_does_not_use_a_value_neither_reads_nor_logs_it(t, kind):
    t.create(kind)
    t("CREATE TABLE child (parent int REFERENCES t) WITH (autovacuum_enabled = false)")
    for statement in (
        HIT,
        f"BEGIN; {HIT}; {HIT} RETURNING hits; COMMIT",
        "UPDATE t SET hits = hits + 1 WHERE id < 4",
        "SELECT sum(hits) FROM t",
        "SELECT id, hits FROM t ORDER BY hits",
        "SELECT hits FROM t WHERE id = 1",
        "SELECT id FROM t FOR UPDATE",
        "INSERT INTO child VALUES (1)",
    ):
        t.assert_free(statement)
    assert t.cost("SELECT body FROM t WHERE id = 1")[0] == 10
    assert t("SELECT sum(hits) FROM t") == [(10 + 20 + 40,)]
    t.assert_whole()


def test_writers_carry_values_past_indexes_joins_upserts_and_cascades(t):
    t.create()
    t("CREATE TABLE site (id int PRIMARY KEY) WITH (autovacuum_enabled = false); INSERT INTO site VALUES (1), (2)")
    t("ALTER TABLE t ADD site int REFERENCES site ON DELETE CASCADE, ADD CHECK (hits >= 0)")
    t("CREATE INDEX by_hash ON t (md5(body)); CREATE INDEX by_term ON t USING gin ((ARRAY[left(body, 8)]))")
    for statement in (
        HIT,
        "UPDATE t SET site = 1 WHERE id < 2",
        "UPDATE t SET hits = hits + 1 WHERE id < 4 AND hits >= (SELECT min(id) FROM site)",
        "INSERT INTO t VALUES (1, 0, '') ON CONFLICT (id) DO UPDATE SET hits = t.hits + 1",
    ):
        t.assert_free(statement)
    with pytest.raises(psycopg.errors.CheckViolation) as violation:
        t("UPDATE t SET hits = -1 WHERE id = 1")
    assert violation.value.diag.message_detail == f"Failing row contains (1, -1, {text(1)[:64]}..., 1)."
    t.assert_whole()
    t("DROP INDEX by_hash, by_term")
    for statement in ("DELETE FROM site", "DELETE FROM t WHERE id > 5", "DELETE FROM t WHERE id = 2"):
        t.assert_free(statement)
    t.assert_whole(expected={id: text(id) for id in (3, 4, 5)})


def test_only_the_used_one_of_two_values_is_read_or_logged(t):
    t.create()
    t("ALTER TABLE t ADD notes text")
    t("UPDATE t SET notes = body")
    assert t.cost("SELECT length(notes) FROM t")[0] == 10 * ROWS
    fetched, logged = t.cost("UPDATE t SET notes = reverse(notes) WHERE id = 1")
    assert fetched >= 10
    assert 10 * VALUE_BYTES / 2 < logged < 15 * VALUE_BYTES
    t("ALTER TABLE t DROP notes")
    t.assert_free(HIT)
    t.assert_whole()


def test_a_statement_fetches_only_the_values_of_the_rows_that_it_needs(t):
    t.create()
    t("UPDATE t SET hits = id")
    for statement, values in {
        "SELECT body FROM t WHERE hits = 3": 1,
        "SELECT body FROM t WHERE id = 1 AND hits = 3": 0,
        "SELECT body FROM t WHERE id IN (1, 2, 3) AND hits = 3": 1,
        "SELECT sum(length(body)) FROM t WHERE hits < 2": 2,
        "SELECT body FROM t ORDER BY id LIMIT 2": 2,
        "ANALYZE t": 0,
    }.items():
        assert t.cost(statement)[0] == 10 * values, statement


def test_a_scan_locks_only_the_rows_whose_values_pass_its_filter(t):
    t.create()
    with psycopg.connect(t.url) as other:
        other.execute("SELECT id FROM t WHERE id = 1 FOR UPDATE")
        assert t("SELECT id FROM t WHERE body = %s FOR UPDATE NOWAIT", text(2)) == [(2,)]
        with pytest.raises(psycopg.errors.LockNotAvailable):
            t("SELECT id FROM t WHERE body = %s FOR UPDATE NOWAIT", text(1))


def test_a_statement_that_reads_a_value_does_not_log_it_again(t):
    t.create()
    t("""CREATE FUNCTION same() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ASSERT NEW.body = OLD.body; RETURN NEW; END';
         CREATE TRIGGER same BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION same()""")
    for statement in (
        HIT,
        "UPDATE t SET hits = length(body) WHERE id = 1 RETURNING body",
        "INSERT INTO t VALUES (1, 0, '') ON CONFLICT (id) DO UPDATE SET hits = t.hits + 1",
    ):
        assert t.cost(statement)[1] < VALUE_BYTES, statement
    t.assert_whole()


@pytest.mark.parametrize("options", ["", SHARDS], ids=["plain", "shards"])
def test_lv2_lv4_values_follow_their_rows_and_the_past_keeps_its_own(t, options):
    t.create(options=options)
    t.assert_free(HIT)
    before, old = t.now(), dict(t.expected)
    t.change_in_each_way()
    t("VACUUM t")
    t.assert_whole()
    t.assert_whole(f"t AS OF SYSTEM TIME {before}", old)
    t("DELETE FROM t")
    t.assert_whole(expected={})


@pytest.mark.parametrize("level", LEVELS)
def test_lv3_a_statement_that_has_waited_gets_the_value_of_the_new_row(t, level):
    t.create()
    with psycopg.connect(t.url, autocommit=True) as other, ThreadPoolExecutor(1) as pool:
        other.execute(f"SET isolation_levels = 'postgresql'; SET default_transaction_isolation = '{level}'")
        for number, statement in enumerate([
            "SELECT body FROM t WHERE id < 1 FOR UPDATE",
            "UPDATE t SET hits = hits + 1 WHERE id < 1 RETURNING body",
            "INSERT INTO t VALUES (0, 0, '') ON CONFLICT (id) DO UPDATE SET hits = 1 RETURNING body",
        ]):
            with t.session.transaction():
                t.edit(0, text(f"edition {number}"))
                waiting = pool.submit(other.execute, statement)
                await_waiter(t.url)
            assert waiting.result().fetchall() == [(t.expected[0],)], statement
    t.assert_whole()


def test_a_changefeed_has_whole_old_and_new_rows(t):
    t.create()
    begin, old = t.now(), dict(t.expected)
    t.change_in_each_way()
    feed = t(f"CREATE CHANGEFEED FOR t WITH diff, cursor = '{begin}', end_time = '{t.now()}'")
    sent = {json.loads(key)[0]: json.loads(value) for _, key, value in feed}
    assert (len(feed), sorted(sent)) == (6, [1, 2, 3, 4, 5, 100])
    for id, message in sent.items():
        bodies = [message[side] and message[side]["body"] for side in ("before", "after")]
        assert bodies == [old.get(id), t.expected.get(id)], id
    scanned = [json.loads(value)["after"] for _, _, value in t("CREATE CHANGEFEED FOR t WITH initial_scan = 'only'")]
    assert {row["id"]: row["body"] for row in scanned} == t.expected


def test_lv6_a_slot_has_each_value_that_a_row_has_had(t):
    def row(hits, body):
        return f"id[integer]:1 hits[integer]:{hits} body[text]:'{body}'"

    t.create()
    t("ALTER TABLE t REPLICA IDENTITY FULL")
    t("SELECT pg_create_logical_replication_slot('large', 'test_decoding')")
    assert t.cost(HIT)[1] < VALUE_BYTES
    with t.session.transaction():
        t(HIT)
        t.edit(1, text("overwritten"))
        t(HIT)
        t.edit(1, text("committed"))
    t("DELETE FROM t WHERE id = 1")
    states = [row(hits, text(1)) for hits in range(12)]
    states += [row(11, text("overwritten")), row(12, text("overwritten")), row(12, text("committed"))]
    expected = [f"table public.t: UPDATE: old-key: {old} new-tuple: {new}" for old, new in itertools.pairwise(states)]
    expected.append(f"table public.t: DELETE: {states[-1]}")
    lines = [line for (line,) in t("SELECT data FROM pg_logical_slot_get_changes('large', NULL, NULL) WHERE data ~ '^table'")]
    assert len(lines) == len(expected)
    assert [number for number, line in enumerate(lines) if line != expected[number]] == []


@pytest.mark.parametrize("options", ["", SHARDS], ids=["plain", "shards"])
def test_each_moment_of_a_backup_has_its_values(t, options):
    url = f"'nodelocal://1/large_{len(options)}'"
    t.create(options=options)
    t(f"BACKUP TABLE t INTO {url} WITH revision_history")
    history = {t.now(): dict(t.expected)}
    t.change_in_each_way()
    history[t.now()] = dict(t.expected)
    t(f"BACKUP TABLE t INTO LATEST IN {url} WITH revision_history")

    def backed_up():
        return t.node.metrics()['holdfast_backup_bytes_total{direction="written"}']

    before = backed_up()
    t.assert_free(HIT)
    t(f"BACKUP TABLE t INTO LATEST IN {url} WITH revision_history")
    assert backed_up() - before < VALUE_BYTES / 2
    for number, (moment, expected) in enumerate(history.items()):
        t(f"RESTORE TABLE t AS t{number} FROM LATEST IN {url} AS OF SYSTEM TIME {moment}")
        t.assert_free(f"UPDATE t{number} SET hits = hits + 1 WHERE id = 1")
        t.assert_whole(f"t{number}", expected)
        t(f"DROP TABLE t{number}")


@pytest.mark.parametrize("online_rows", [0, -1], ids=["online", "blocking"])
def test_schema_changes_beside_a_writer_keep_the_values_apart(t, online_rows):
    t.create()
    done = threading.Event()

    def write():
        with psycopg.connect(t.url, autocommit=True) as session:
            for count in itertools.count(1):
                body = text(f"edition {count}") if count % 3 else "small"
                session.execute("UPDATE t SET body = %s WHERE id = 0", [body], prepare=False)
                session.execute(HIT, prepare=False)
                if done.wait(0.02):
                    return count, body

    t(f"SET schema_change_online_rows = {online_rows}")
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            t("CREATE INDEX by_hash ON t (md5(body))")
            t("ALTER TABLE t ADD CHECK (length(body) > 0)")
            t("ALTER TABLE t ALTER hits TYPE numeric")
            t("ALTER TABLE t SET (distribution_column = 'id', shard_count = 4)")
            t("REINDEX TABLE t")
        finally:
            done.set()
    count, t.expected[0] = writer.result()
    assert t("SELECT hits FROM t WHERE id = 1") == [(count,)]
    assert t("SELECT id FROM t WHERE md5(body) = md5(%s::text)", text(2)) == [(2,)]
    t.assert_free("SELECT sum(hits) FROM t")
    assert t.cost("SELECT body FROM t WHERE id = 2")[0] == 10
    assert t.cost(HIT)[1] < VALUE_BYTES
    t.assert_whole()


def test_a_private_load_and_a_copy_of_a_table_store_values_apart(t):
    t.create()
    t("TRUNCATE t")
    t.expected = {id: text(id) for id in range(300)}
    with t.session.cursor().copy("COPY t (id, body) FROM STDIN") as copy:
        for row in t.expected.items():
            copy.write_row(row)
    assert t.node.metrics()['holdfast_sql_private_loads_total{outcome="published"}'] > 0
    t("CREATE TABLE other WITH (autovacuum_enabled = false) AS TABLE t")
    for table in ("t", "other"):
        assert t.cost(f"SELECT body FROM {table} WHERE id = 1")[0] >= 10
        t.assert_whole(table)


@pytest.mark.long
def test_lv2_values_move_with_their_rows_between_regions(cluster):
    nodes = cluster(3, regions=["eu", "us", "asia"], env=ENV)
    eventually(lambda: len(nodes[0].sql("SHOW REGIONS")) == 3 and nodes[0].metrics()["holdfast_cluster_version"] >= 9)
    nodes[0].sql("CREATE DATABASE shop PRIMARY REGION eu REGIONS us, asia")
    with psycopg.connect(nodes[0].url("shop"), autocommit=True) as session:
        t = Documents(nodes[0], nodes[0].url("shop"), session)
        before = nodes[0].metrics()[LOGGED]
        t.create(locality="LOCALITY REGIONAL BY ROW")
        t("UPDATE t SET crdb_region = 'us' WHERE id % 2 = 0")
        t.change_in_each_way()
        # The last commit spans two regions. It logs the moved value as an intent, and again after its answer.
        inserted, relocated, edited, moved = ROWS, ROWS // 2, 1, 2
        eventually(lambda: nodes[0].metrics()[LOGGED] - before > (inserted + relocated + edited + moved) * VALUE_BYTES)
        t.assert_free(HIT)
        t.assert_free("SELECT sum(hits) FROM t")
        t.assert_whole()
        t("ALTER TABLE t SET LOCALITY REGIONAL IN asia")
        t.assert_whole()


def test_rows_stay_whole_until_version_9_and_are_divided_by_their_next_update(start):
    node = start(flags=["--hold-version", "8"], env=ENV)
    with node.connect() as session:
        t = Documents(node, node.url(), session)
        t.create()
        assert t.cost("SELECT body FROM t")[0] == 0
        assert t.cost(HIT)[1] > 10 * VALUE_BYTES / 2
        # The leaseholder still runs a one-row change without its gateway.
        at_gateway = node.metrics()["holdfast_sql_point_writes_total"]
        for _ in range(10):
            t(HIT)
            t.edit(6, text("at version 8"))
        assert node.metrics()["holdfast_sql_point_writes_total"] - at_gateway < 10
        t("DELETE FROM t WHERE id > 6")
        del t.expected[7]
    node.stop()
    node.flags = [flag for flag in node.flags if flag not in ("--hold-version", "8")]
    node.start()
    eventually(lambda: node.metrics()["holdfast_cluster_version"] >= 9)
    with node.connect() as t.session:
        t(HIT)
        t.assert_free(HIT)
        assert t.cost("SELECT body FROM t")[0] == 10
        t.change_in_each_way()
        t.assert_whole()
