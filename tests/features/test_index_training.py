"""Vector indexes measure their recall, and are trained in the background."""

import math
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from features.vector_tables import check_entries
from harness import eventually

pytestmark = pytest.mark.long

PINS = "*=default,ddl.vector_cell_rows=8,vector.check_changes=20,vector.background_training_rows=200,vector.training_round=100"
ENV = {"HOLDFAST_TEST_THRESHOLDS": PINS, "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
SWITCH = "SET CLUSTER SETTING sql.vector_index.automatic_training.enabled"
DIMENSIONS = 16


def create(node, index="(e vector_l2_ops)"):
    node.sql(f"CREATE EXTENSION vector; CREATE TABLE items (id int PRIMARY KEY, e vector({DIMENSIONS}))")
    node.sql(f"CREATE INDEX nearest ON items USING hnsw {index}")


def vector(chance, axes):
    """It lies in the plane of two axes, with a little noise."""
    return [round(chance.gauss(0, 1 if axis in axes else 0.01), 4) for axis in range(DIMENSIONS)]


def put(node, ids, axes=(0, 1)):
    chance = random.Random(str(ids))
    vectors = {row: vector(chance, axes) for row in ids}
    values = ", ".join(f"({row}, '{elements}')" for row, elements in vectors.items())
    node.sql(f"INSERT INTO items VALUES {values} ON CONFLICT (id) DO UPDATE SET e = excluded.e")
    return vectors


def recall(node):
    return node.sql("SELECT holdfast_index_recall('nearest')")[0][0]


def trainings(nodes, result="done"):
    return sum(node.metrics()[f'holdfast_vector_index_trainings_total{{result="{result}"}}'] for node in nodes)


def await_trainings(nodes, count):
    """A new build has no recall until it is measured."""
    eventually(lambda: trainings(nodes) >= count and recall(nodes[0]) is not None, interval=0.1)
    assert trainings(nodes) == count


def true_recall(node, vectors):
    found = 0
    targets = list(vectors.values())[:100]
    with node.connect() as session:
        for target in targets:
            answer = session.execute("SELECT id FROM items ORDER BY e <-> %s LIMIT 11", [str(target)])
            distances = sorted((math.dist(target, elements), row) for row, elements in vectors.items())
            found += len({row for row, in answer} & {row for _, row in distances[1:11]})
    return found / (10 * len(targets))


def test_an_index_is_trained_whenever_its_table_has_doubled(cluster):
    nodes = cluster(3, env=ENV)
    create(nodes[0])
    oid = nodes[0].sql("SELECT 'nearest'::regclass::oid")
    put(nodes[0], range(100))
    await_trainings(nodes, 0)
    put(nodes[1], range(100, 300))
    await_trainings(nodes, 1)
    put(nodes[2], range(300, 700))
    await_trainings(nodes, 2)
    assert all(recall(node) > 0.9 for node in nodes)
    assert nodes[0].sql("SELECT indexrelid, idx_scan FROM pg_stat_user_indexes WHERE indexrelname = 'nearest'") == [(*oid[0], 0)]


def test_a_fallen_recall_is_shown_and_mended_once_the_training_is_on(start):
    node = start(env=ENV)
    create(node)
    put(node, range(2000))
    await_trainings([node], 1)
    node.sql(f"{SWITCH} = off")
    # The old centres tell nothing about most axes of the new vectors.
    vectors = put(node, range(2000), axes=range(DIMENSIONS))
    eventually(lambda: node.metrics()["holdfast_vector_index_recall_min"] < 0.8, interval=0.1)
    assert trainings([node]) == 1
    assert recall(node) == pytest.approx(true_recall(node, vectors), abs=0.1)
    node.sql(f"{SWITCH} = on")
    await_trainings([node], 2)
    assert recall(node) > 0.85
    eventually(lambda: node.metrics()["holdfast_vector_index_recall_min"] == pytest.approx(recall(node)))


def test_a_refresh_with_other_vectors_counts_as_a_fall(start):
    node = start(env=ENV)
    node.sql(f"CREATE EXTENSION vector; CREATE TABLE items (id int PRIMARY KEY, e vector({DIMENSIONS}))")
    put(node, range(2000))
    node.sql("CREATE MATERIALIZED VIEW copied AS TABLE items; CREATE INDEX nearest ON copied USING hnsw (e vector_l2_ops)")
    await_trainings([node], 0)
    node.sql("REFRESH MATERIALIZED VIEW copied WITH NO DATA")
    put(node, range(2000), axes=range(DIMENSIONS))
    node.sql("REFRESH MATERIALIZED VIEW copied")
    await_trainings([node], 1)
    assert recall(node) > 0.85


@pytest.mark.parametrize("index", [
    f"((e::halfvec({DIMENSIONS})) halfvec_cosine_ops) WHERE id % 2 = 0",
    f"((binary_quantize(e)::bit({DIMENSIONS})) bit_hamming_ops)",
    "(e vector_ip_ops)",
])
def test_each_kind_of_index_is_measured_in_spite_of_policies_and_event_triggers(start, index):
    node = start(env=ENV)
    create(node, index)
    node.sql("""CREATE ROLE keeper; ALTER TABLE items OWNER TO keeper;
                INSERT INTO items VALUES (-2, NULL), (-4, array_fill(0, ARRAY[16]));
                ALTER TABLE items ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
                CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no DDL''; END';
                CREATE EVENT TRIGGER frozen ON ddl_command_start EXECUTE FUNCTION refuse()""")
    put(node, range(600), axes=range(4))
    await_trainings([node], 1)
    assert recall(node) > 0.8 and trainings([node], "postponed") == 0


def test_equal_vectors_cause_no_endless_rebuilds(start):
    node = start(env=ENV)
    create(node)
    node.sql(f"INSERT INTO items SELECT id, array_fill(1, ARRAY[{DIMENSIONS}]) FROM generate_series(1, 500) id")
    await_trainings([node], 1)
    assert recall(node) == 1


@pytest.mark.parametrize("bug", ["", pytest.param("TrainingKeepsLock", marks=pytest.mark.debug_build)])
def test_vx8_the_training_gives_way_to_a_statement(start, bug):
    node = start(env={**ENV, "HOLDFAST_TEST_PLANT": bug} if bug else ENV)
    create(node)
    with node.connect(autocommit=False) as writer, node.connect() as user:
        # The rebuild cannot end while this transaction is open.
        writer.execute("INSERT INTO items VALUES (-1, NULL)")
        put(node, range(300))
        eventually(lambda: node.sql("SELECT 1 FROM holdfast_jobs WHERE description LIKE 'REINDEX%' AND ended IS NULL"))
        user.execute("SET lock_timeout = '5s'")
        if bug:
            with pytest.raises(psycopg.errors.LockNotAvailable):
                user.execute("ANALYZE items")
        else:
            user.execute("ANALYZE items")
            eventually(lambda: trainings([node], "postponed") > 0)
    await_trainings([node], 1)


def test_writers_without_a_pause_meet_no_error_and_keep_their_entries(start):
    node, is_done = start(env=ENV), threading.Event()
    create(node)

    def write(first):
        with node.connect() as session:
            while not is_done.is_set():
                session.execute(f"INSERT INTO items SELECT id, (SELECT array_agg(sin(id * axis::float8)) FROM generate_series(1, {DIMENSIONS}) axis) "
                                f"FROM generate_series({first}, {first + 4}) id")
                session.execute(f"UPDATE items SET e = e + e WHERE id = {first}; DELETE FROM items WHERE id = {first + 1}")
                first += 5

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, number << 24) for number in range(2)]
        try:
            eventually(lambda: trainings([node]) + trainings([node], "postponed") >= 2 or any(it.done() for it in writers), interval=0.1)
        finally:
            is_done.set()
    assert [writer.exception() for writer in writers] == [None, None]
    eventually(lambda: trainings([node]) > 0 and recall(node) is not None, interval=0.1)
    check_entries(node)


def test_only_maintainers_and_monitors_see_the_recall(cluster):
    [node] = cluster(1, env=ENV, secure=True)
    create(node)
    put(node, range(100))
    await_trainings([node], 0)
    node.sql("CREATE ROLE reader; CREATE ROLE monitor IN ROLE pg_read_all_stats; GRANT SELECT ON items TO reader")
    query = "SELECT holdfast_index_recall('nearest'), holdfast_index_recall('items_pkey'), holdfast_index_recall('items')"
    with node.connect() as session:
        session.execute("SET ROLE monitor")
        assert session.execute(query).fetchall() == [(recall(node), None, None)]
        session.execute("SET ROLE reader")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            session.execute(query)
