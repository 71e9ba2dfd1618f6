"""COMMIT loads an empty table as sorted blocks, and no session notices (docs/internals/private-loads.md)."""

import contextlib
import pathlib
import random
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import harness
from harness import eventually

PINS = "load.private_bytes=20000,load.block_bytes=4096,spill.write_buffer_bytes=65536,spill.write_merged_runs=2,contention.exact_guards=100"
PINS += ",spill.waiting_row_bytes=4096,contention.waiting_references=64"
SMALL = {"HOLDFAST_TEST_THRESHOLDS": f"*=default,{PINS}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
COLUMNS = "(id int PRIMARY KEY, code text, tags int[])"
ROWS = 1500
PROGRESS = "SELECT pid, relid::regclass::text, command, type, tuples_processed, tuples_excluded, bytes_processed > 0 FROM pg_stat_progress_copy"


def loads(node, outcome="published"):
    return node.metrics()[f'holdfast_sql_private_loads_total{{outcome="{outcome}"}}']


@contextlib.contextmanager
def publishing(node, count):
    before = loads(node)
    yield
    assert loads(node) - before == count


def rows(first=0, count=ROWS):
    return [(id, f"code {id * 7919 % 100003}", [id % 10]) for id in range(first, first + count)]


def copy(session, first=0, count=ROWS, table="t"):
    with session.cursor().copy(f"COPY {table} FROM STDIN") as stream:
        for row in random.Random(1).sample(rows(first, count), count):
            stream.write_row(row)


def stored(session, table="t"):
    return session.execute(f"SELECT * FROM {table} ORDER BY id").fetchall()


def count(session, source="t"):
    return session.execute(f"SELECT count(*) FROM {source}").fetchone()[0]


@pytest.fixture(scope="module", params=[1, pytest.param(3, marks=pytest.mark.long)])
def nodes(request):
    with harness.cluster(request.param, env=SMALL, secure=True) as nodes:
        yield nodes


@pytest.fixture
def gateway(nodes):
    return nodes[-1]


@pytest.fixture
def session(gateway):
    gateway.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    with gateway.connect() as session:
        yield session


@pytest.fixture
def other(nodes, session):
    session.execute(f"CREATE TABLE t {COLUMNS}")
    with nodes[0].connect() as other:
        yield other


@pytest.mark.parametrize(
    "table",
    [
        f"CREATE TABLE t {COLUMNS}; CREATE UNIQUE INDEX ON t (code)",
        "CREATE TABLE t (id int, code text, tags int[])",
        f"CREATE TEMPORARY TABLE t {COLUMNS}",
        f"CREATE TABLE t {COLUMNS}; SELECT create_distributed_table('t', 'id')",
        f"""CREATE TABLE t {COLUMNS} PARTITION BY RANGE (id); CREATE TABLE few PARTITION OF t FOR VALUES FROM (0) TO (1);
            CREATE TABLE some_more PARTITION OF t FOR VALUES FROM (1) TO (500); CREATE TABLE rest PARTITION OF t DEFAULT""",
    ],
    ids=["keys", "no key", "temporary", "shards", "partitions"],
)
def test_pv2_rows_and_indexes_are_loaded(gateway, session, table):
    session.execute(f"{table}; CREATE INDEX ON t (lower(code)); CREATE INDEX ON t USING gin (tags)")
    with publishing(gateway, 1):
        copy(session)
    assert stored(session) == rows()
    assert count(session, "t WHERE lower(code) = 'code 7919'") == 1
    assert count(session, "t WHERE tags @> '{3}'") == ROWS // 10
    with publishing(gateway, 0):
        copy(session, ROWS)
    assert stored(session) == rows(0, 2 * ROWS)


def test_statements_that_make_a_storage_load_it(gateway, session, other):
    copy(session)
    with publishing(gateway, 5):
        session.execute("CREATE TABLE twin AS TABLE t")
        session.execute("CREATE MATERIALIZED VIEW summary AS TABLE t")
        session.execute("REFRESH MATERIALIZED VIEW summary")
        session.execute("TRUNCATE t; INSERT INTO t TABLE twin")
        session.execute("CREATE TABLE keyed AS TABLE t; ALTER TABLE keyed ADD PRIMARY KEY (id)")
    for table in ("t", "twin", "summary", "keyed"):
        assert stored(other, table) == rows()
    eventually(lambda: other.execute("SELECT n_live_tup FROM pg_stat_user_tables WHERE relname = 't'").fetchall() == [(ROWS,)])


@pytest.mark.parametrize("level", ["SERIALIZABLE", "READ COMMITTED"])
def test_a_transaction_works_on_its_rows_before_the_load(gateway, session, other, level):
    session.execute("""
        SET isolation_levels = 'postgresql';
        CREATE TABLE child (id int REFERENCES t);
        CREATE FUNCTION add_child() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO child VALUES (NEW.id); RETURN NULL; END';
        CREATE TRIGGER add_child AFTER INSERT ON t FOR EACH ROW WHEN (NEW.id = 7) EXECUTE FUNCTION add_child()""")
    session.execute(f"BEGIN ISOLATION LEVEL {level}")
    copy(session)
    session.execute("SAVEPOINT s")
    with pytest.raises(psycopg.errors.UniqueViolation):
        copy(session, ROWS - 1)
    session.execute("ROLLBACK TO s; DELETE FROM t WHERE id < 5; UPDATE t SET code = 'new' WHERE id = 5")
    other.execute("CREATE TABLE unrelated ()")
    assert (count(session), count(other)) == (ROWS - 5, 0)
    with publishing(gateway, 1):
        session.execute("COMMIT")
    assert stored(other) == [(5, "new", [5]), *rows()[6:]]
    assert count(other, "child JOIN t USING (id)") == 1


def test_pv3_two_copies_at_once_both_commit(session, other):
    for client, first in ((session, 0), (other, ROWS)):
        client.execute("BEGIN")
        copy(client, first)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda client: client.execute("COMMIT"), (session, other)))
    assert stored(session) == rows(0, 2 * ROWS)


@pytest.mark.long
@pytest.mark.parametrize("level", ["SERIALIZABLE", "READ COMMITTED"])
@pytest.mark.parametrize("has_duplicate", [False, True])
def test_k1_copies_with_interleaved_keys_conflict_only_on_equal_ones(start, level, has_duplicate):
    """Each is too large for a replay, and the duplicate lies beyond the keys that it claims. Otherwise its COPY would wait."""
    node = start(env={"HOLDFAST_TEST_THRESHOLDS": "contention.claimed_keys=10000", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})
    node.sql("CREATE TABLE t (id int PRIMARY KEY, filler text)")
    with ThreadPoolExecutor() as pool, node.connect() as even, node.connect() as odd:
        for session, ids in ((even, range(0, 120_000, 2)), (odd, [*range(1, 120_000, 2), *[110_000] * has_duplicate])):
            session.execute("SET isolation_levels = 'postgresql'")
            session.execute(f"BEGIN ISOLATION LEVEL {level}")
            with session.cursor().copy("COPY t FROM STDIN") as stream:
                stream.write("".join(f"{id}\t{'x' * 150}\n" for id in ids))
        commits = [pool.submit(session.execute, "COMMIT") for session in (even, odd)]
        assert [commit.exception().sqlstate for commit in commits if commit.exception()] == ["40001"] * has_duplicate
        assert count(even) in ((60_000, 60_001) if has_duplicate else (120_000,))


@pytest.mark.parametrize(("statement", "loads"), [
    ("INSERT INTO t VALUES (-1)", 0), ("TABLE t", 0), ("DELETE FROM parent WHERE id = -1", 0), ("INSERT INTO parent VALUES (-2)", 1)])
def test_pv3_an_open_transaction_is_not_disturbed(gateway, nodes, session, other, statement, loads):
    session.execute(f"CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent SELECT generate_series(-1, {ROWS})")
    session.execute("ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES parent")
    other.execute(f"BEGIN; {statement}")
    retries = nodes[0].metrics()["holdfast_sql_retries_total"]
    with publishing(gateway, loads):
        copy(session)
    other.execute("COMMIT")
    assert nodes[0].metrics()["holdfast_sql_retries_total"] == retries
    assert stored(other)[-ROWS:] == rows()


@pytest.mark.parametrize("level", ["SERIALIZABLE", "READ COMMITTED"])
def test_older_snapshots_and_prepared_statements(gateway, session, other, level):
    other.execute("SET isolation_levels = 'postgresql'")
    insert = "INSERT INTO t VALUES (%s)"
    other.execute(insert, [-1], prepare=True)
    other.execute("DELETE FROM t")
    (before,) = other.execute("SELECT cluster_logical_timestamp()").fetchone()
    other.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT 1")
    with publishing(gateway, 1):
        copy(session)
    other.execute(insert, [-1], prepare=True)
    assert count(other) == ROWS + 1
    other.execute("COMMIT")
    assert (count(session), count(session, f"t AS OF SYSTEM TIME {before}")) == (ROWS + 1, 0)


def test_a_running_statement_finds_the_loaded_parent(gateway, session, other):
    session.execute("""
        CREATE TABLE child (id int REFERENCES t);
        CREATE FUNCTION add_child() RETURNS void LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); INSERT INTO child VALUES (7); END';
        SELECT pg_advisory_lock(1)""")
    other.execute("SET isolation_levels = 'postgresql'; SET default_transaction_isolation = 'read committed'")
    with ThreadPoolExecutor() as pool, publishing(gateway, 1):
        adding = pool.submit(other.execute, "SELECT add_child()")
        eventually(lambda: count(session, "pg_locks WHERE NOT granted"))
        copy(session)
        session.execute("SELECT pg_advisory_unlock(1)")
        adding.result()
    assert count(session, "child") == 1


def test_splits_and_zones_stay(gateway, session, other):
    session.execute("ALTER TABLE t SPLIT AT VALUES (700)")
    starts = [row[1] for row in session.execute("SHOW RANGES FROM TABLE t")]
    copy(session)
    assert starts[-1] in [row[1] for row in other.execute("SHOW RANGES FROM TABLE t")]
    session.execute(f"CREATE TABLE zoned {COLUMNS}; ALTER TABLE zoned CONFIGURE ZONE USING gc.ttlseconds = 7200")
    zones = session.execute("SHOW ZONE CONFIGURATIONS").fetchall()
    with publishing(gateway, 1):
        copy(session, table="zoned")
    assert other.execute("SHOW ZONE CONFIGURATIONS").fetchall() == zones
    assert stored(other, "zoned") == rows()


def test_a_copy_is_shown_until_it_ends(session, other):
    pid = session.info.backend_pid
    with session.cursor().copy("COPY t (id, code) FROM STDIN WHERE id % 4 > 0") as stream:
        stream.write("".join(f"{id}\t{'x' * 100}\n" for id in range(2000)))
        eventually(lambda: other.execute(PROGRESS).fetchall() == [(pid, "t", "COPY FROM", "PIPE", 768, 256, True)])
        other.execute("BEGIN; CREATE ROLE stranger; SET LOCAL ROLE stranger")
        assert other.execute(PROGRESS).fetchall() == [(pid, None, None, None, None, None, None)]
        other.execute("ROLLBACK")
    with pytest.raises(psycopg.errors.UniqueViolation):
        copy(session)
    assert other.execute(PROGRESS).fetchall() == []
    with other.cursor().copy("COPY (SELECT command, relid FROM pg_stat_progress_copy) TO STDOUT") as stream:
        assert list(stream.rows()) == [("COPY TO", "0")]


@pytest.mark.long
@pytest.mark.parametrize("event", ["insert", "cancel", "crash"])
def test_pv4_pv5_an_interrupted_load_leaves_nothing(start, event):
    node = start(env=SMALL, disks=True)
    with ThreadPoolExecutor() as pool, node.connect() as session:
        session.execute(f"CREATE TABLE t {COLUMNS}")
        session.execute("BEGIN")
        copy(session, count=20_000)
        ranges = len(node.sql("SHOW RANGES"))
        node.disk.slow(50)
        committing = pool.submit(session.execute, "COMMIT")
        eventually(lambda: len(node.sql("SHOW RANGES")) > ranges, what="the range of the first block")
        assert node.sql("SELECT tuples_processed FROM pg_stat_progress_copy") == [(20_000,)]
        {"insert": lambda: node.sql("INSERT INTO t VALUES (-1)"), "cancel": session.cancel, "crash": node.kill}[event]()
        node.disk.heal()
        assert (committing.exception() is None) == (event == "insert")
    if event == "crash":
        node.start()
    eventually(lambda: loads(node, "abandoned") == 1)
    assert node.sql("SELECT count(*) FROM t") == [(20_001 if event == "insert" else 0,)]


@pytest.mark.long
def test_the_memory_of_large_statements_is_bounded(start):
    limit = 512 << 20
    node = start(flags=["--process-bytes", str(limit)])
    node.sql("CREATE TABLE t (id int PRIMARY KEY, parent int REFERENCES t, filler text); CREATE INDEX ON t (parent)")
    with node.connect() as session, session.cursor().copy("COPY t FROM STDIN") as stream:
        for id in range(20_000):
            stream.write_row((id, id // 2, "x" * 30_000))
    assert loads(node) == 1
    assert node.sql("WITH gone AS (DELETE FROM t RETURNING 1) SELECT count(*) FROM gone") == [(20_000,)]
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    assert int(status.split("VmHWM:")[1].split()[0]) << 10 < limit


@pytest.mark.long
def test_foreign_keys_hold_for_many_rows(session):
    session.execute("""
        CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent SELECT generate_series(1, 7000);
        CREATE TABLE child (id int PRIMARY KEY REFERENCES parent ON DELETE CASCADE INITIALLY DEFERRED);
        CREATE TABLE grandchild (id int PRIMARY KEY REFERENCES child)""")
    with pytest.raises(psycopg.errors.ForeignKeyViolation, match="7001"):
        session.execute("INSERT INTO child SELECT generate_series(1, 7001)")
    session.execute("INSERT INTO child SELECT generate_series(1, 7001); INSERT INTO parent VALUES (7001); INSERT INTO grandchild VALUES (9)")
    with pytest.raises(psycopg.errors.ForeignKeyViolation, match="grandchild"):
        session.execute("DELETE FROM parent")
    session.execute("DELETE FROM parent WHERE id <> 9")
    assert stored(session, "child") == [(9,)]


def test_triggers_and_checks_wait_in_temporary_files(session):
    session.execute("""
        CREATE TABLE t (id int PRIMARY KEY, next int REFERENCES t, code int UNIQUE INITIALLY DEFERRED);
        CREATE TABLE log (position serial, what text);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN INSERT INTO log (what) VALUES (concat(TG_NAME, OLD.id, -NEW.code)); RETURN NULL; END'""")
    fill = "INSERT INTO t SELECT i, {}, {} FROM generate_series(1, 200) i"
    with pytest.raises(psycopg.errors.ForeignKeyViolation, match="201"):
        session.execute(fill.format("202 - i", "i"))
    with pytest.raises(psycopg.errors.UniqueViolation):
        session.execute(fill.format("200", "greatest(i, 2)"))
    session.execute(fill.format("200", "greatest(i, 2)") + "; UPDATE t SET code = 1 WHERE id = 1")
    session.execute("""
        CREATE TRIGGER a AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION note();
        CREATE TRIGGER b AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION note()""")
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        session.execute("UPDATE t SET next = id - 1")
    session.execute("UPDATE t SET code = code + 1, next = 1")
    expected = [(f"{name}{id}-{id + 1}",) for id in range(1, 201) for name in "ab"]
    assert session.execute("SELECT what FROM log ORDER BY position").fetchall() == expected
