"""At READ COMMITTED the searches for the children of many parents go together (W7 in docs/internals/round-trips.md)."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

SCHEMA = """
    CREATE TABLE family (id int PRIMARY KEY);
    INSERT INTO family VALUES (1);
    CREATE TABLE parent (id int PRIMARY KEY, family int DEFAULT 1 REFERENCES family ON DELETE CASCADE);
    CREATE TABLE child (id int PRIMARY KEY, mother int REFERENCES parent ON DELETE {0}, father int REFERENCES parent ON DELETE {0});
    CREATE INDEX ON child (mother);
    CREATE INDEX ON child (father);
    INSERT INTO parent SELECT generate_series(1, 20);
"""


def connect(node):
    session = psycopg.connect(node.url(), autocommit=True)
    session.execute("SET isolation_levels = 'postgresql'")
    return session


def start(cluster, bug):
    return cluster(1, env={"HOLDFAST_TEST_PLANT": bug} if bug else {})[0]


@pytest.mark.parametrize("bug", ["", pytest.param("SearchAheadInOldSnapshot", marks=pytest.mark.debug_build)])
def test_an_action_finds_a_child_that_was_committed_during_the_wait(cluster, bug):
    node = start(cluster, bug)
    outcomes = []

    def delete():
        # A commit would notice the missed child (RC3).
        with deleter.transaction(force_rollback=True):
            deleter.execute("DELETE FROM family")
            return deleter.execute("SELECT mother FROM child").fetchall()

    with connect(node) as inserter, connect(node) as deleter, ThreadPoolExecutor(1) as pool:
        for action in ["CASCADE", "SET NULL", "RESTRICT", "NO ACTION"]:
            inserter.execute("DROP TABLE IF EXISTS family, parent, child;" + SCHEMA.format(action))
            with inserter.transaction():
                inserter.execute("INSERT INTO child VALUES (1, 12)")
                deleting = pool.submit(delete)
                eventually(lambda: node.sql("SELECT 1 FROM pg_locks WHERE NOT granted"))
            outcomes.append(deleting.exception().sqlstate if deleting.exception() else deleting.result())
    expected = [[], [(None,)], "23503", "23503"]
    assert (outcomes == expected) == (not bug), outcomes


@pytest.mark.parametrize("bug", ["", pytest.param("SearchAheadIgnoresWrites", marks=pytest.mark.debug_build)])
def test_an_action_starts_from_what_an_earlier_one_has_written(cluster, bug):
    with connect(start(cluster, bug)) as session:
        session.execute(SCHEMA.format("SET NULL") + "INSERT INTO child SELECT g, g, 21 - g FROM generate_series(1, 20) g")
        try:
            session.execute("DELETE FROM parent")
        except psycopg.Error:
            assert bug
        left = session.execute("SELECT count(mother) + count(father) FROM child").fetchone()
    assert (left == (0,)) == (not bug), left
