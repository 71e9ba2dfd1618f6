"""K16: a statement locks a partition when its first row leads there, and uses the partition as it is then."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

LEVELS = ["READ COMMITTED", "SERIALIZABLE"]
SCHEMA = """
    CREATE TABLE event (day int, id int, v int, PRIMARY KEY (day, id)) PARTITION BY RANGE (day);
    CREATE TABLE event1 PARTITION OF event FOR VALUES FROM (1) TO (2);
    CREATE TABLE event2 PARTITION OF event FOR VALUES FROM (2) TO (3);
    CREATE TABLE event3 PARTITION OF event FOR VALUES FROM (3) TO (5) PARTITION BY LIST (day);
    CREATE TABLE event3a PARTITION OF event3 FOR VALUES IN (3);
    CREATE TABLE event_rest PARTITION OF event DEFAULT;
    CREATE TABLE source AS SELECT 1 AS n;
    INSERT INTO event VALUES (1, 0, 0), (2, 0, 0), (3, 0, 0);
"""
NOTE = "CREATE TABLE note (day int, id int, FOREIGN KEY (day, id) REFERENCES event {})"
LOCKED = """SELECT array_agg(DISTINCT relname::text) FROM pg_locks JOIN pg_class c ON c.oid = relation
            WHERE pid = pg_backend_pid() AND relname LIKE 'event%' AND relkind IN ('r', 'p')"""
# Each gives the row (day, 7, 7) to a partition that its plan does not know. The last two read event1.
WRITES = {
    "copy": "COPY event FROM STDIN",
    "select": "INSERT INTO event SELECT n * {day}, 7, 7 FROM source",
    "upsert": "INSERT INTO event SELECT * FROM unnest(ARRAY[{day}], ARRAY[7], ARRAY[7]) ON CONFLICT (day, id) DO UPDATE SET v = 1",
    "volatile": "INSERT INTO event VALUES ({day} + floor(random())::int, 7, 7)",
    "merge": "MERGE INTO event USING source ON day = 1 AND id = n WHEN NOT MATCHED THEN INSERT VALUES ({day}, 7, 7)",
    "move": "UPDATE event SET day = {day}, id = 7, v = 7 WHERE day = 1",
}


class Scene:
    """A writer whose conflicts are not hidden by a retry, and a session for DDL."""

    def __init__(self, writer, other):
        self.writer, self.other = writer, other
        writer.execute("SET isolation_levels = 'postgresql'; SET compatibility = 'postgresql-18'; SET transaction_replay = off")
        other.execute(SCHEMA)

    def write(self, text, day=2):
        if not text.startswith("COPY"):
            self.writer.execute(text.format(day=day))
            return
        with self.writer.cursor().copy(text) as copy:
            copy.write_row((day, 7, 7))

    def write_behind(self, ddl, text, day=2, level="READ COMMITTED"):
        """The statement waits for the DDL, and then commits."""
        self.other.execute(f"BEGIN; {ddl}")
        with ThreadPoolExecutor() as pool:
            try:
                self.writer.execute(f"BEGIN ISOLATION LEVEL {level}")
                writing = pool.submit(self.write, text, day)
                blockers = ("SELECT pg_blocking_pids(%s) <> '{}'", [self.writer.info.backend_pid])
                eventually(lambda: writing.done() or self.other.execute(*blockers).fetchone() == (True,))
                assert not writing.done(), writing.exception()
            finally:
                self.other.execute("COMMIT")
            writing.result()
        self.writer.execute("COMMIT")

    @contextlib.contextmanager
    def copying(self, level, day, partition):
        """A COPY that has written a batch to one partition. It commits after the block."""
        self.other.execute("SET lock_timeout = '10s'")
        self.writer.execute(f"BEGIN ISOLATION LEVEL {level}")
        with self.writer.cursor().copy("COPY event FROM STDIN") as copy:
            copy.write("".join(f"{day}\t{n}\t-1\n" for n in range(100, 2100)))
            self.writer.pgconn.flush()
            progress = "SELECT sum(tuples_processed) > 0 FROM pg_stat_progress_copy WHERE datname = current_database()"
            eventually(lambda: self.rows(progress) == [(True,)])
            assert self.rows(f"SELECT mode FROM pg_locks WHERE relation = '{partition}'::regclass AND locktype = 'relation'") == [("RowExclusiveLock",)]
            yield copy
        self.writer.execute("COMMIT")

    def rows(self, query):
        return self.other.execute(query).fetchall()

    def written(self):
        return self.rows("SELECT tableoid::regclass::text, v FROM event WHERE id = 7")


@pytest.fixture
def scene(database):
    with psycopg.connect(database, autocommit=True) as writer, psycopg.connect(database, autocommit=True) as other:
        yield Scene(writer, other)


@pytest.mark.parametrize("level", LEVELS)
def test_a_write_passes_the_partitions_that_get_no_row(scene, level):
    scene.other.execute(NOTE.format(""))
    scene.other.execute("BEGIN; LOCK TABLE event2, event_rest")
    scene.writer.execute("SET lock_timeout = '10s'")
    for name, text in {**WRITES, "reference": "INSERT INTO note VALUES ({day}, 0)"}.items():
        scene.writer.execute(f"BEGIN ISOLATION LEVEL {level}")
        scene.write(text, 3)
        read = ["event1"] if name in ("merge", "move") else []
        assert scene.writer.execute(LOCKED).fetchone() == (["event", *read, "event3", "event3a"],), name
        scene.writer.execute("ROLLBACK")


@pytest.mark.parametrize("level", [*LEVELS, "REPEATABLE READ"])
def test_a_row_that_has_waited_is_in_the_new_index(scene, level):
    for name, text in WRITES.items():
        scene.write_behind(f"CREATE INDEX {name}_v ON event2 (v)", text, level=level)
        query = "SELECT id FROM event2 WHERE v = 7"
        scene.other.execute("SET enable_seqscan = off")
        assert f"{name}_v" in str(scene.rows(f"EXPLAIN {query}"))
        assert scene.rows(query) == [(7,)], name
        scene.other.execute(f"DELETE FROM event WHERE id = 7; DROP INDEX {name}_v")


@pytest.mark.parametrize("level", LEVELS)
def test_a_row_that_has_waited_outlives_truncate(scene, level):
    for name, text in WRITES.items():
        scene.write_behind("TRUNCATE event2", text, level=level)
        assert scene.rows("SELECT id FROM event2") == [(7,)], name


def test_a_row_that_has_waited_is_routed_again(scene):
    attach = "CREATE TABLE spare (LIKE event); ALTER TABLE event ATTACH PARTITION spare FOR VALUES FROM (9) TO (10)"
    scene.write_behind(f"LOCK TABLE event_rest; {attach}", WRITES["copy"], 9)
    scene.write_behind("CREATE TABLE event3b PARTITION OF event3 FOR VALUES IN (4)", WRITES["select"], 4)
    assert sorted(scene.written()) == [("event3b", 7), ("spare", 7)]
    with pytest.raises(psycopg.errors.CheckViolation, match="no partition"):
        scene.write_behind("DROP TABLE event3a", WRITES["select"], 3)


@pytest.mark.parametrize(("ddl", "error"), [
    ("CREATE UNIQUE INDEX ON event2 ((v % 7))", psycopg.errors.UniqueViolation),
    ("ALTER TABLE event2 ADD CHECK (v < 7)", psycopg.errors.CheckViolation),
    ("CREATE TABLE kind (v int PRIMARY KEY); INSERT INTO kind VALUES (0); ALTER TABLE event2 ADD FOREIGN KEY (v) REFERENCES kind",
     psycopg.errors.ForeignKeyViolation),
], ids=["unique", "check", "reference"])
def test_a_row_that_has_waited_obeys_the_new_constraint(scene, ddl, error):
    with pytest.raises(error):
        scene.write_behind(ddl, WRITES["select"])


@pytest.mark.parametrize("name", ["copy", "select"])
def test_a_row_that_has_waited_fires_the_new_trigger(scene, name):
    scene.other.execute("CREATE FUNCTION twice() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.v := 2 * NEW.v; RETURN NEW; END'")
    scene.writer.execute(f"SET transaction_replay = {'off' if name == 'copy' else 'on'}")
    scene.write_behind("CREATE TRIGGER twice BEFORE INSERT ON event2 FOR EACH ROW EXECUTE FUNCTION twice()", WRITES[name])
    assert scene.written() == [("event2", 14)]


def test_a_stable_function_reads_the_new_index_at_a_snapshot_that_has_it(scene):
    scene.other.execute("CREATE FUNCTION zeros() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN count(*) FROM event2 WHERE v = 0; END'")
    scene.writer.execute("SET enable_seqscan = off; CREATE TEMP TABLE seen (before int, after int)")
    text = """WITH new AS (INSERT INTO event SELECT 2, 7, 6 + zeros() FROM source RETURNING v)
              INSERT INTO seen SELECT v - 6, zeros() FROM new"""
    # The snapshot cannot move, so the statement runs again.
    scene.write_behind("CREATE INDEX ON event2 (v); UPDATE source SET n = 1", text)
    assert scene.writer.execute("SELECT * FROM seen").fetchall() == [(1, 1)]


def test_so_does_one_in_the_check_of_a_partition(scene):
    scene.other.execute("""
        CREATE FUNCTION is_known(wanted int) RETURNS bool STABLE LANGUAGE plpgsql SET enable_seqscan = off
            AS 'BEGIN RETURN EXISTS (SELECT FROM event2 WHERE v = wanted); END';
        ALTER TABLE event2 ADD CHECK (is_known(v % 7))""")
    scene.write_behind("CREATE INDEX ON event2 (v); UPDATE source SET n = 1", WRITES["select"])
    assert scene.written() == [("event2", 7)]


def test_a_reference_that_has_waited_looks_into_the_new_storage(scene):
    scene.other.execute(NOTE.format(""))
    detach = "ALTER TABLE event3 DETACH PARTITION event3a"
    scene.write_behind(f"{detach}; TRUNCATE event3a; INSERT INTO event3a VALUES (3, 1, 1); "
                       "ALTER TABLE event3 ATTACH PARTITION event3a FOR VALUES IN (3)", "INSERT INTO note VALUES (3, 1)")
    scene.other.execute("DELETE FROM note")
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        scene.write_behind("LOCK TABLE event3; LOCK TABLE note IN ACCESS SHARE MODE; DELETE FROM event3a", "INSERT INTO note VALUES (3, 1)")


@pytest.mark.parametrize("level", LEVELS)
def test_copy_goes_on_while_partitions_change_that_it_has_not_reached(scene, level):
    with scene.copying(level, 1, "event1") as copy:
        scene.other.execute("TRUNCATE event2")
        scene.other.execute("CREATE INDEX ON event2 (v)")
        scene.other.execute("BEGIN; LOCK TABLE event3a; COMMIT")
        copy.write("2\t7\t7\n3\t7\t7\n")
    scene.other.execute("SET enable_seqscan = off")
    assert scene.rows("SELECT id FROM event2 WHERE v >= 0") == [(7,)]
    assert sorted(scene.written()) == [("event2", 7), ("event3a", 7)]


def test_under_a_kept_snapshot_truncate_waits_for_copy(scene):
    with scene.copying("REPEATABLE READ", 1, "event1") as copy:
        with pytest.raises(psycopg.errors.LockNotAvailable):
            scene.other.execute("SET lock_timeout = '20ms'; TRUNCATE event2")
        copy.write("2\t7\t7\n")
    assert scene.written() == [("event2", 7)]


@pytest.mark.parametrize("ddl", ["DROP TABLE event2", "ALTER TABLE event ATTACH PARTITION spare FOR VALUES FROM (9) TO (10)"], ids=["drop", "attach"])
def test_ddl_that_would_fail_a_load_waits_at_the_parent(scene, ddl):
    """ATTACH only does so for a parent with both a foreign key and a default partition."""
    scene.other.execute("""CREATE TABLE kind (v int PRIMARY KEY); INSERT INTO kind VALUES (-1), (0), (7);
        CREATE TABLE spare (LIKE event); ALTER TABLE event ADD FOREIGN KEY (v) REFERENCES kind""")
    with scene.copying("SERIALIZABLE", 1, "event1") as copy:
        with pytest.raises(psycopg.errors.LockNotAvailable):
            scene.other.execute(f"SET lock_timeout = '20ms'; {ddl}")
        copy.write("2\t7\t7\n")
    assert scene.written() == [("event2", 7)]


def test_a_late_lock_obeys_lock_timeout_and_ends_with_its_savepoint(scene):
    scene.other.execute("BEGIN; LOCK TABLE event2")
    scene.writer.execute("SET lock_timeout = '20ms'; BEGIN ISOLATION LEVEL READ COMMITTED; SAVEPOINT s")
    scene.write(WRITES["select"], 3)
    with pytest.raises(psycopg.errors.LockNotAvailable):
        scene.write(WRITES["copy"])
    scene.writer.execute("ROLLBACK TO s")
    scene.other.execute("TRUNCATE event3a; COMMIT")
    scene.write(WRITES["select"], 3)
    scene.writer.execute("COMMIT")
    assert scene.written() == [("event3a", 7)]


@pytest.mark.parametrize("level", LEVELS)
def test_partitions_come_and_go_beside_a_load(scene, level):
    scene.other.execute("CREATE TABLE spare (LIKE event); CREATE TABLE event3b PARTITION OF event3 FOR VALUES IN (4)")
    with scene.copying(level, 3, "event3a") as copy:
        scene.other.execute("ALTER TABLE event ATTACH PARTITION spare FOR VALUES FROM (9) TO (10)")
        scene.other.execute("ALTER TABLE event3 DETACH PARTITION event3b CONCURRENTLY")
        copy.write("9\t7\t7\n")
    scene.other.execute("DROP TABLE event_rest")
    scene.writer.execute(f"BEGIN ISOLATION LEVEL {level}")
    scene.write(WRITES["select"], 1)
    scene.other.execute("ALTER TABLE event DETACH PARTITION event2 CONCURRENTLY")
    scene.writer.execute("COMMIT")
    assert sorted(scene.written()) == [("event1", 7), ("spare", 7)]
