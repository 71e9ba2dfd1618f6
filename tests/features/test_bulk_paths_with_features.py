"""Late locks, loops that work ahead, joins in stages and blocks of intents, beside backups, slots and DDL.

Each of the four is a context manager. It changes the table t through a node that leads nothing, checks that its path was
taken, and commits at its end. It gets the rows of t as a dictionary, and yields its changes, which it also applies there.
"""

import contextlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import harness
from harness import eventually
from harness.far import await_waiter, session_at

ROWS = 600
# With these, some hundred rows are enough for stages and blocks.
PINS = ("*=default,commit.one_command_bytes=1024,pushdown.large_plan_cost=0,pushdown.colocated_join_rows=0,"
        "pushdown.colocated_stage_rows=0")
TABLE = "CREATE TABLE t (id int PRIMARY KEY, v int)"
SHARDS = "WITH (distribution_column = 'id', shard_count = 4)"
PARTITIONED = f"""{TABLE} PARTITION BY RANGE (id);
    CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (0) TO (1000);
    CREATE TABLE t2 PARTITION OF t FOR VALUES FROM (1000) TO (2000);
    CREATE TABLE t3 PARTITION OF t FOR VALUES FROM (2000) TO (3000)"""
SHARDED = f"""{TABLE} {SHARDS};
    CREATE TABLE part (id int, n int, kind int, PRIMARY KEY (id, n)) {SHARDS};
    INSERT INTO part SELECT 1 + g / 2, g, g % 2 FROM generate_series(0, 399) g"""


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    """The node that leads all ranges, and another one."""
    folder = tmp_path_factory.mktemp("bulk")
    env = {"HOLDFAST_TEST_THRESHOLDS": PINS, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
    flags = ["--external-io-dir", str(folder / "external")]
    with harness.cluster(3, localities=["zone=a", "zone=b", "zone=c"], folder=folder, flags=flags, env=env) as nodes:
        nodes.await_replicas()
        eventually(lambda: all(node.metrics()["holdfast_cluster_version"] >= 8 for node in nodes))
        nodes.keep_reads_at_leaseholders()
        first = nodes.index(nodes.pin_leases())
        yield nodes[first], nodes[first - 1]


class Database:
    """A session at each of the two nodes."""

    def __init__(self, nodes, name, near, far):
        self.leader, self.url, self.near, self.far = nodes[0], nodes[0].url(name), near, far

    def rows(self):
        return dict(self.far.execute("SELECT id, v FROM t").fetchall())

    def assert_indexed(self, rows):
        with self.far.transaction():
            self.far.execute("SET LOCAL enable_seqscan = off")
            for value in range(3):
                query = f"SELECT id FROM t WHERE v = {value}"
                assert "by_v" in str(self.far.execute(f"EXPLAIN {query}").fetchall())
                assert sorted(self.far.execute(query)) == [(id,) for id in sorted(rows) if rows[id] == value]

    @contextlib.contextmanager
    def transaction_that(self, takes_path):
        """The first tries may look for ranges, or meet the locks and intents of earlier transactions."""
        def begin():
            self.far.execute("BEGIN")
            is_taken = takes_path()
            if not is_taken:
                self.far.execute("ROLLBACK")
            return is_taken

        eventually(begin, what="a transaction that takes the path")
        yield
        self.far.execute("COMMIT")


@contextlib.contextmanager
def opened(nodes, name):
    with session_at(nodes[0].url(name), "default") as near, session_at(nodes[1].url(name), "SERIALIZABLE") as far:
        near.execute("ANALYZE")
        yield Database(nodes, name, near, far)


def create(nodes, name, schema):
    """Makes a database, and returns the rows of t."""
    nodes[0].sql(f"CREATE DATABASE {name}")
    harness.psql(nodes[0].url(name), stdin=f"{schema}; INSERT INTO t SELECT g, 0 FROM generate_series(1, {ROWS}) g")
    return dict.fromkeys(range(1, ROWS + 1), 0)


def incremented(rows, ids):
    rows.update({id: rows[id] + 1 for id in ids})
    return [f"t: UPDATE: id:{id} v:{rows[id]}" for id in ids]


@contextlib.contextmanager
def late_locks(database, rows):
    locked = """SELECT array_agg(DISTINCT relname::text) FROM pg_locks JOIN pg_class c ON c.oid = relation
                WHERE pid = pg_backend_pid() AND relname IN ('t', 't1', 't2', 't3')"""
    with database.far.transaction():
        database.far.execute("INSERT INTO t SELECT g, 1 FROM generate_series(1001, 1003) g")
        assert database.far.execute(locked).fetchone() == (["t", "t2"],)
        rows.update(dict.fromkeys(range(1001, 1004), 1))
        yield [f"t2: INSERT: id:{id} v:1" for id in range(1001, 1004)]


@contextlib.contextmanager
def loop(database, rows, ddl=""):
    """It needs fewer round trips than half of its rounds, and more than none."""
    def works_ahead():
        (before,) = database.far.execute("SELECT holdfast_round_trips()").fetchone()
        database.far.execute(f"""DO $$ DECLARE r record; BEGIN
            FOR r IN SELECT 101 - g AS id FROM generate_series(1, 100) g LOOP
                UPDATE t SET v = v + 1 WHERE id = r.id; {ddl}
            END LOOP; END $$""")
        return 0 < database.far.execute("SELECT holdfast_round_trips()").fetchone()[0] - before < 50

    with database.transaction_that(works_ahead):
        yield incremented(rows, range(100, 0, -1))


@contextlib.contextmanager
def stages(database, rows):
    """The gateway joins the shard of the changed row, and the leaseholder the other three."""
    query = "SELECT id, max(v), count(DISTINCT kind) FROM t JOIN part USING (id) GROUP BY id HAVING sum(n) < 40 ORDER BY id"
    changes = incremented(rows, [7])

    def runs_in_shards():
        database.far.execute("SET LOCAL enable_nestloop = off; UPDATE t SET v = v + 1 WHERE id = 7")
        assert database.far.execute(query).fetchall() == [(id, rows[id], 2) for id in range(1, 11)]
        plan = str(database.far.execute(f"EXPLAIN ANALYZE {query}").fetchall())
        return "Joined In Shards: 3" in plan and "Computed In Shards: 3" in plan

    with database.transaction_that(runs_in_shards):
        yield changes


@contextlib.contextmanager
def blocks(database, rows):
    def in_blocks():
        return database.leader.metrics()["holdfast_storage_block_intents_total"]

    # A commit that meets the intents of the last one resolves them key by key, and gets no block.
    eventually(lambda: not database.leader.metrics()["holdfast_storage_intent_blocks_bytes"], what="the end of earlier blocks")
    ids = sorted(rows)[:250]
    with database.far.transaction():
        assert database.far.execute(f"DELETE FROM t WHERE id <= {ids[-1]}").rowcount == len(ids)
        for id in ids:
            del rows[id]
        yield [f"t: DELETE: id:{id}" for id in ids]
        before = in_blocks()
    eventually(lambda: in_blocks() >= before + 0.8 * len(ids), what="a block of the deleted keys")


SCHEMAS = {late_locks: PARTITIONED, loop: TABLE, stages: SHARDED, blocks: TABLE}


@pytest.mark.parametrize("path", SCHEMAS)
def test_a_backup_has_the_change_only_after_its_commit(nodes, path):
    name = f"backup_{path.__name__}"
    url = f"nodelocal://1/{name}"
    rows = create(nodes, name, SCHEMAS[path])
    old_rows = dict(rows)
    with opened(nodes, name) as database:
        with path(database, rows):
            database.near.execute(f"BACKUP DATABASE {name} INTO '{url}' WITH revision_history")
            [(during,)] = database.near.execute("SELECT cluster_logical_timestamp()")
        database.far.execute(f"BACKUP DATABASE {name} INTO LATEST IN '{url}' WITH revision_history")
    nodes[0].sql(f"RESTORE DATABASE {name} FROM LATEST IN '{url}' WITH new_db_name = new_{name}")
    nodes[0].sql(f"RESTORE DATABASE {name} FROM LATEST IN '{url}' AS OF SYSTEM TIME {during} WITH new_db_name = old_{name}")
    with opened(nodes, f"new_{name}") as restored:
        assert restored.rows() == rows
    with opened(nodes, f"old_{name}") as restored:
        assert restored.rows() == old_rows
        with path(restored, old_rows):
            pass
        assert restored.rows() == rows


@pytest.mark.parametrize("path", SCHEMAS)
def test_a_slot_gets_each_change_once_and_in_order(nodes, path):
    name = f"slot_{path.__name__}"
    rows = create(nodes, name, SCHEMAS[path])
    with opened(nodes, name) as database:
        database.near.execute(f"SELECT pg_create_logical_replication_slot('{name}', 'test_decoding')")
        with path(database, rows) as changes:
            pass
        lines = database.near.execute(f"SELECT data FROM pg_logical_slot_get_changes('{name}', NULL, NULL) WHERE data ~ '^table'")
        assert [re.sub(r"table public\.|\[integer\]", "", line) for (line,) in lines] == changes
        assert database.rows() == rows
        database.near.execute(f"SELECT pg_drop_replication_slot('{name}')")


# Late locks beside DDL are in tests/locks/test_late_locks.py.
@pytest.mark.parametrize("path", [loop, stages, blocks])
def test_a_new_index_has_the_changes_before_and_after_it(nodes, path):
    name = f"index_{path.__name__}"
    rows = create(nodes, name, SCHEMAS[path])
    with opened(nodes, name) as database, ThreadPoolExecutor(1) as pool:
        with path(database, rows):
            building = pool.submit(database.near.execute, "BEGIN; LOCK TABLE t; CREATE INDEX by_v ON t (v)")
            await_waiter(database.url)
        building.result()
        database.near.execute("COMMIT")
        database.assert_indexed(rows)
        with path(database, rows):
            pass
        database.assert_indexed(rows)
        assert database.rows() == rows


def test_a_loop_indexes_the_rows_that_it_has_locked_ahead(nodes):
    rows = create(nodes, "index_in_loop", TABLE)
    with opened(nodes, "index_in_loop") as database:
        with loop(database, rows, "IF r.id = 70 THEN CREATE INDEX by_v ON t (v); END IF;"):
            pass
        database.assert_indexed(rows)
        assert database.rows() == rows
