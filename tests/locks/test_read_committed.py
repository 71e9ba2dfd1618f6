"""`isolation_levels = 'postgresql'`: the setting, and READ COMMITTED beside other sessions.

The expectations of the schedules are PostgreSQL 15's own (`schedule.py` records them). The schedules run without replay,
so a commit that fails shows.
"""

import concurrent.futures
import pathlib
import random

import psycopg
import pytest
from psycopg.rows import dict_row
from schedule import play

from harness import eventually, holdfast

SCHEDULES = sorted((pathlib.Path(__file__).parent / "read_committed").glob("*.steps"))
# A statement may see a commit that follows its start within --max-offset. After a longer wait only one result is right.
WAIT_SECONDS = 0.26


@pytest.fixture
def levels(database):
    """The URL of a database with PostgreSQL's isolation levels."""
    with psycopg.connect(database, autocommit=True) as c:
        c.execute(
            f"ALTER DATABASE \"{c.info.dbname}\" SET isolation_levels = 'postgresql'"
        )
    return database


def value(connection, query):
    return connection.execute(query).fetchone()[0]


@pytest.mark.parametrize("schedule", SCHEDULES, ids=[path.stem for path in SCHEDULES])
def test_schedule(levels, schedule):
    assert (
        play(levels, schedule.read_text(), WAIT_SECONDS) == schedule.with_suffix(".out").read_text()
    )


def test_show_tells_the_level_in_effect(database):
    with psycopg.connect(database, autocommit=True) as c:

        def level_after(begin):
            c.execute(begin)
            shown = value(c, "SHOW transaction_isolation")
            assert value(c, "SELECT current_setting('transaction_isolation')") == shown
            c.execute("ROLLBACK")
            return shown

        assert level_after("BEGIN ISOLATION LEVEL READ COMMITTED") == "serializable"
        assert (
            level_after("BEGIN; SET LOCAL isolation_levels = 'postgresql'")
            == "read committed"
        )
        assert value(c, "SHOW default_transaction_isolation") == "serializable"
        c.execute("SET isolation_levels = 'postgresql'")
        assert value(c, "SHOW default_transaction_isolation") == "read committed"
        assert level_after("BEGIN") == "read committed"
        assert level_after("BEGIN ISOLATION LEVEL REPEATABLE READ") == "repeatable read"
        assert (
            level_after("BEGIN; SET transaction_isolation = 'serializable'")
            == "serializable"
        )
        assert (
            level_after("BEGIN ISOLATION LEVEL SERIALIZABLE; COMMIT AND CHAIN")
            == "serializable"
        )
        c.execute("BEGIN; SELECT 1; SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
        with pytest.raises(psycopg.errors.ActiveSqlTransaction):
            c.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")


@pytest.mark.parametrize(
    ("level", "message", "names_setting"),
    [
        ("SERIALIZABLE", "read/write dependencies", True),
        ("REPEATABLE READ", "concurrent update", False),
    ],
)
def test_stronger_levels_fail_beside_read_committed(
    levels, level, message, names_setting
):
    with (
        psycopg.connect(levels, autocommit=True) as a,
        psycopg.connect(levels, autocommit=True) as b,
    ):
        a.execute(
            "CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0)"
        )
        a.execute(f"BEGIN ISOLATION LEVEL {level}; SELECT sum(v) FROM t")
        b.execute("BEGIN; UPDATE t SET v = 1; COMMIT")
        with pytest.raises(
            psycopg.errors.SerializationFailure, match=message
        ) as failure:
            a.execute("UPDATE t SET v = v + 1; COMMIT")
        assert (
            "isolation_levels" in (failure.value.diag.message_hint or "")
        ) == names_setting


def test_an_update_of_the_parent_does_not_fail_a_serializable_child(database):
    with (
        psycopg.connect(database, autocommit=True) as a,
        psycopg.connect(database, autocommit=True) as b,
    ):
        a.execute(
            "CREATE TABLE p (id int PRIMARY KEY, n int); CREATE TABLE c (p int REFERENCES p)"
        )
        a.execute("INSERT INTO p VALUES (1, 0)")
        a.execute("SET transaction_replay = off")
        a.execute("BEGIN; INSERT INTO c VALUES (1)")
        b.execute("UPDATE p SET n = 1 WHERE id = 1")
        a.execute("INSERT INTO c VALUES (1); COMMIT")
        assert value(b, "SELECT count(*) FROM c") == 2


def test_contention_causes_no_errors(levels):
    clients, rounds = 6, 12
    with psycopg.connect(levels, autocommit=True) as c:
        c.execute(
            "CREATE TABLE tally (id int PRIMARY KEY, k int UNIQUE, n int); CREATE TABLE ticket (n int)"
        )
        c.execute("INSERT INTO tally VALUES (1, 1, 0)")
        increments = [
            "UPDATE tally SET n = n + 1",
            "UPDATE tally SET n = n + 1 WHERE id = 1",
            "UPDATE tally SET n = n + 1 WHERE k = 1",
            "UPDATE tally SET n = n + v.one FROM (VALUES (1), (2)) v (one) WHERE id = v.one",
            "INSERT INTO tally VALUES (2, 1, 0) ON CONFLICT (k) DO UPDATE SET n = tally.n + 1",
            "MERGE INTO tally USING (VALUES (1)) v (id) ON tally.id = v.id WHEN MATCHED THEN UPDATE SET n = n + 1",
        ]

        def client(seed):
            chance = random.Random(seed)
            with psycopg.connect(levels, autocommit=True) as session:
                session.execute("SET transaction_replay = off")
                for _ in range(rounds):
                    with session.transaction():
                        session.execute("SELECT count(*) FROM ticket")
                        session.execute(chance.choice(increments))
                        session.execute(
                            "INSERT INTO ticket SELECT count(*) FROM ticket"
                        )

        with concurrent.futures.ThreadPoolExecutor(clients) as pool:
            list(pool.map(client, range(clients)))
        assert value(c, "SELECT n FROM tally") == clients * rounds
        assert value(c, "SELECT count(DISTINCT n) FROM ticket") == clients * rounds


@pytest.fixture
def mortal(cluster):
    """Three nodes of the test's own."""
    return cluster(3).nodes


def test_a_lock_that_died_with_its_leaseholder_fails_the_commit(mortal):
    with psycopg.connect(mortal[0].url(), autocommit=True, row_factory=dict_row) as c:
        c.execute(
            "CREATE TABLE mutex (id int PRIMARY KEY); CREATE TABLE ticket (n int); INSERT INTO mutex VALUES (1), (2)"
        )
        leader = c.execute("SHOW RANGES FROM TABLE mutex").fetchone()["leaseholder"]
    listed = map(
        str.split,
        holdfast("node", "ls", "--rpc-addr", mortal[0].rpc_addr)[1].splitlines(),
    )
    address = next(words[-1] for words in listed if words[0] == str(leader))
    leaseholder, first, second = sorted(
        mortal, key=lambda node: node.rpc_addr != address
    )
    with (
        psycopg.connect(first.url(), autocommit=True) as a,
        psycopg.connect(second.url(), autocommit=True) as b,
        psycopg.connect(first.url(), autocommit=True) as serializable,
        psycopg.connect(first.url(), autocommit=True) as relocking,
        psycopg.connect(first.url(), autocommit=True) as undone,
    ):
        # These three write nothing.
        hold = "SELECT FROM mutex WHERE id = 2 FOR SHARE"
        serializable.execute(f"BEGIN; {hold}")
        relocking.execute(f"BEGIN; SET LOCAL isolation_levels = 'postgresql'; {hold}")
        undone.execute(f"BEGIN; SAVEPOINT s; {hold}; ROLLBACK TO s")
        take = "BEGIN; SELECT FROM mutex WHERE id < 2 FOR UPDATE; INSERT INTO ticket SELECT count(*) FROM ticket"
        for session in (a, b):
            session.execute(
                "SET isolation_levels = 'postgresql'; SET transaction_replay = off"
            )
        a.execute(take)
        leaseholder.kill()
        b.execute(f"{take}; COMMIT")
        with pytest.raises(psycopg.errors.SerializationFailure):
            a.execute("COMMIT")
        assert b.execute("SELECT n FROM ticket").fetchall() == [(0,)]
        relocking.execute(hold)
        for session in (serializable, relocking):
            with pytest.raises(psycopg.errors.SerializationFailure, match="row lock was lost"):
                session.execute("COMMIT")
        assert undone.execute("COMMIT").statusmessage == "COMMIT"


def test_a_waiter_at_a_far_node_takes_no_row_of_the_commit_that_it_waits_for(cluster):
    """The commit lies within the uncertainty interval of the waiter, whose node sends no other call meanwhile."""
    nodes = cluster(3, localities=["zone=a", "zone=b", "zone=c"], env={"HOLDFAST_TEST_THRESHOLDS": "*=default", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})
    leader = nodes.pin_leases()
    far = next(node for node in nodes if node is not leader)
    leader.sql("ALTER DATABASE holdfast SET isolation_levels = 'postgresql'")
    leader.sql("CREATE TABLE seat (id int PRIMARY KEY, taken bool)")
    with (
        psycopg.connect(leader.url(), autocommit=True) as writer,
        psycopg.connect(far.url(), autocommit=True) as waiter,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        for old in range(0, 16, 2):
            new = old + old % 4 // 2
            writer.execute(f"INSERT INTO seat VALUES ({old})")
            writer.execute(f"BEGIN; DELETE FROM seat WHERE id = {old}; INSERT INTO seat VALUES ({new})")
            update = pool.submit(waiter.execute, f"UPDATE seat SET taken = true WHERE id IN ({old}, {new})")
            eventually(lambda: leader.sql(f"SELECT pg_blocking_pids({waiter.info.backend_pid})")[0][0])
            # The length of the wait is the input here: above 10 ms, and below max_offset.
            assert not concurrent.futures.wait([update], timeout=0.1).done
            writer.execute("COMMIT")
            assert update.result().rowcount == 0


def test_set_transaction_holds_for_the_rest_of_an_implicit_transaction(levels):
    with psycopg.connect(levels, autocommit=True) as c:
        notices = []
        c.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        c.execute("CREATE TABLE t (k int)")
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            c.execute("SET TRANSACTION READ ONLY; INSERT INTO t VALUES (1)")
        shown = c.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SHOW transaction_isolation")
        assert shown.nextset() and shown.fetchone() == ("serializable",)
        assert value(c, "SHOW transaction_isolation") == "read committed"
        c.execute("SET LOCAL work_mem = '8MB'; INSERT INTO t VALUES (2)")
        assert not notices
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction), c.pipeline():
            c.execute("SET TRANSACTION READ ONLY")
            c.execute("INSERT INTO t VALUES (3)")
        c.execute("SET TRANSACTION READ ONLY")
        c.execute("INSERT INTO t VALUES (4)")
        assert value(c, "SELECT sum(k) FROM t") == 6


@pytest.mark.parametrize(("old", "new"), [(1, 3000), (3000, 1)])
def test_a_row_that_moves_between_the_batches_of_a_long_list_of_keys_is_followed(levels, old, new):
    steps = f"""setup: CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES ({old}, 0)
a: BEGIN; UPDATE t SET id = {new}
b: UPDATE t SET n = 1 WHERE id IN ({", ".join(map(str, range(1, 3001)))}) RETURNING id, n
a: COMMIT"""
    assert play(levels, steps).endswith(f"b goes on\n    {new}|1\n    UPDATE 1\n")


def test_a_cursor_lacks_a_commit_that_follows_its_declare_at_once(urls):
    """The commit lay in the uncertainty interval of the cursor, so the first FETCH moved the snapshot past it."""
    with psycopg.connect(urls[0], autocommit=True) as writer, psycopg.connect(urls[1], autocommit=True) as reader:
        writer.execute("CREATE TABLE t (id int PRIMARY KEY)")
        reader.execute("SET isolation_levels = 'postgresql'")
        for count in range(20):
            reader.execute("BEGIN; DECLARE c CURSOR FOR SELECT count(*) FROM t")
            writer.execute("INSERT INTO t VALUES (%s)", [count])
            assert value(reader, "FETCH c") == count
            reader.execute("COMMIT")
