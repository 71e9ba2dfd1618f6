"""Builds, checks and samples run at the data. The tests count log entries, lookups and bytes between nodes."""

import contextlib
from collections import Counter

import pytest

import harness
from schema.client import Session, check_indexes

ROWS = 20_000
# With so many columns, ANALYZE keeps 3,000 rows.
PADDING = ", ".join(f"c{n} bool" for n in range(96))
NOTE_BYTES = 128
NOTES_BYTES = ROWS * NOTE_BYTES
SENT = "holdfast_rpc_sent_bytes_total"


def pinned(thresholds):
    return {"HOLDFAST_TEST_THRESHOLDS": f"*=default,{thresholds}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}


@pytest.fixture(scope="module")
def nodes():
    with harness.cluster(3, localities=["zone=a", "zone=b", "zone=c"], env=pinned("spill.sorter_bytes=200000")) as nodes:
        nodes.await_replicas()
        leader = nodes.pin_leases()
        nodes.keep_reads_at_leaseholders()
        leader.sql("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false")
        leader.sql(f"""
            CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent SELECT generate_series(0, 49);
            CREATE TABLE t (id int PRIMARY KEY, parent int, half int, note text, {PADDING})""")
        leader.sql(f"""
            INSERT INTO t SELECT i, i % 50, nullif(i % 2, 0), md5('a' || i) || md5('b' || i) || md5('c' || i) || md5('d' || i)
            FROM generate_series(1, {ROWS}) i""")
        leader.sql("CREATE INDEX ON t (parent)")
        yield nodes


@pytest.fixture
def far(nodes):
    """A node without leases."""
    leader = nodes.leader()
    return next(node for node in nodes if node is not leader)


@contextlib.contextmanager
def growth(nodes):
    """After the block, how much each metric has grown at all nodes together."""
    grown = Counter()
    for node in nodes:
        grown.subtract(node.metrics())
    yield grown
    for node in nodes:
        grown.update(node.metrics())


@pytest.mark.parametrize("constraint", ["CHECK (note <> '')", "FOREIGN KEY (parent) REFERENCES parent"])
@pytest.mark.parametrize("later", ["", "NOT VALID; ALTER TABLE t VALIDATE CONSTRAINT c"], ids=["job", "blocking"])
def test_the_check_of_a_constraint_sends_no_rows(nodes, far, constraint, later):
    with growth(nodes) as grown:
        # The statement fetches so many rows to learn that the table is large.
        far.sql(f"ALTER TABLE t ADD CONSTRAINT c {constraint} {later}", options="-c schema_change_online_rows=100")
    far.sql("ALTER TABLE t DROP CONSTRAINT c")
    assert grown[SENT] < NOTES_BYTES / 10


def test_a_foreign_key_looks_up_each_value_once(far):
    with Session(far.url()) as session:
        session.run("BEGIN; LOCK t; ALTER TABLE t ADD FOREIGN KEY (parent) REFERENCES parent")
        assert session.value("SELECT idx_scan FROM pg_stat_xact_user_tables WHERE relname = 'parent'") == 50
        session.run("ROLLBACK")


@pytest.mark.parametrize("first", ["", "LOCK t;"], ids=["job", "blocking"])
def test_the_first_bad_row_decides_the_error(far, first):
    with Session(far.url()) as session:
        error = session.fails("23503", f"{first} ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES parent")
        assert error.message_detail == 'Key (id)=(50) is not present in table "parent".'
        session.fails("23514", f"{first} ALTER TABLE t ADD CHECK (id <> 900 AND 1 / (id - 901) < 2)")
        session.fails("22012", f"{first} ALTER TABLE t ADD CHECK (id <> 902 AND 1 / (id - 901) < 2)")


@pytest.mark.parametrize("first", ["", "LOCK child;"], ids=["job", "blocking"])
def test_values_that_only_their_own_type_finds_equal_are_each_looked_up(connect, first):
    session = connect()
    session.run("""
        CREATE EXTENSION citext; CREATE TABLE parent (name text PRIMARY KEY); CREATE TABLE child (name citext);
        INSERT INTO parent VALUES ('a'); INSERT INTO child VALUES ('a'), ('A')""")
    session.fails("23503", f"{first} ALTER TABLE child ADD FOREIGN KEY (name) REFERENCES parent")


def test_checks_and_conversions_follow_the_formats_of_the_session(ddl):
    ddl.run("ALTER TABLE t ADD b bytea DEFAULT 'a'; SET bytea_output = escape")
    ddl.fails("23514", "ALTER TABLE t ADD CHECK (b::text <> 'a')")
    ddl.run("ALTER TABLE t ALTER b TYPE text")
    assert ddl.value("SELECT DISTINCT b FROM t") == "a"


def test_a_duplicate_in_two_pieces_is_named(ddl):
    ddl.run("ALTER TABLE t SPLIT AT VALUES (20)")
    ddl.run("UPDATE t SET a = 1 WHERE id = 30")
    assert ddl.fails("23505", "CREATE UNIQUE INDEX ON t (a)").message_detail == "Key (a)=(1) is duplicated."


def test_analyze_counts_the_writes_of_its_transaction(ddl):
    ddl.run("BEGIN; DELETE FROM t WHERE id <= 10; INSERT INTO t SELECT generate_series(41, 3010); ANALYZE t; COMMIT")
    assert ddl.value("SELECT reltuples FROM pg_class WHERE relname = 't'") == 3000


def test_analyze_fetches_only_a_sample(nodes, far):
    with growth(nodes) as whole:
        far.sql("SELECT note FROM t")
    with growth(nodes) as grown:
        far.sql("ANALYZE t")
    assert whole[SENT] > NOTES_BYTES
    assert grown[SENT] < whole[SENT] / 2
    assert grown["holdfast_scan_keys_total"] < 1.5 * ROWS
    assert far.sql("SELECT reltuples FROM pg_class WHERE relname = 't'") == [(ROWS,)]
    found = {name: rest for name, *rest in far.sql("SELECT attname, n_distinct, null_frac FROM pg_stats WHERE tablename = 't'")}
    assert (found["id"], found["parent"], found["half"]) == ([-1, 0], [50, 0], [1, pytest.approx(0.5, abs=0.04)])


def test_the_comparison_of_indexes_sends_only_sums(nodes, far):
    with growth(nodes) as grown:
        check_indexes(far)
    assert grown[SENT] < NOTES_BYTES / 20


def test_an_index_is_written_in_blocks_and_its_rounds_scan_no_rows(nodes, far):
    with Session(far.url()) as session, growth(nodes) as grown:
        # Transactions would need a log entry for each batch.
        session.run("SET schema_change_batch_rows = 10")
        session.run("CREATE UNIQUE INDEX ON t (left(note, 20))")
    assert grown["holdfast_raft_entry_total"] < 100
    assert grown["holdfast_export_keys_total"] < ROWS / 10
    check_indexes(far)


@pytest.mark.parametrize("key", ["md5((id % 19999)::text)", "id % 19999"], ids=["in two sorted runs", "in two blocks"])
def test_a_duplicate_between_the_first_and_the_last_row_is_named(far, key):
    with Session(far.url()) as session:
        detail = session.fails("23505", f"CREATE UNIQUE INDEX ON t (({key}))").message_detail
        assert detail.endswith(f"=({session.value(f'SELECT {key} FROM t WHERE id = 1')}) is duplicated.")


@pytest.mark.long
def test_new_keys_get_even_ranges_on_all_nodes(cluster):
    nodes = cluster(3, env=pinned("ddl.spread_bytes=65536"))
    nodes.await_replicas()
    node = nodes[0]

    def is_spread():
        node.sql(f"DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT md5(i::text) AS code FROM generate_series(1, {ROWS}) i")
        node.sql("ALTER TABLE t ADD PRIMARY KEY (code)")
        ranges = node.records("SHOW RANGES FROM TABLE t")
        assert 6 <= len(ranges) <= 8
        return {row["leaseholder"] for row in ranges} == {node.id for node in nodes}

    # The nodes of a new cluster learn where the others are from the first plan of the placement.
    harness.eventually(is_spread, interval=2)
    node.sql("ALTER TABLE t ADD n serial")
    # The sample has drawn no value.
    assert node.sql("SELECT count(DISTINCT n), min(n) FROM t") == [(ROWS, 1)]


@pytest.mark.long
def test_a_long_comparison_of_indexes_stores_a_protection(cluster):
    [node] = nodes = cluster(1, env=pinned("check.protection_interval=1000,check.page_bytes=512"))
    # The check pauses for at least a millisecond after each page.
    node.sql("CREATE TABLE t (id int UNIQUE, note text); INSERT INTO t SELECT generate_series(1, 2500), repeat('x', 600)")
    with growth(nodes) as grown:
        check_indexes(node)
    assert grown["holdfast_raft_entry_total"] >= 3


@pytest.mark.long
def test_a_row_that_is_larger_than_a_block_and_the_sorter_is_rewritten(ddl):
    ddl.run("ALTER TABLE t ADD wide text; UPDATE t SET wide = repeat('x', 40000000) WHERE id = 7")
    ddl.run("ALTER TABLE t ALTER id TYPE bigint USING -id")
    assert ddl.run("SELECT id, length(wide) FROM t WHERE wide IS NOT NULL") == [(-7, 40_000_000)]
