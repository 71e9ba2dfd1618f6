"""READ COMMITTED: a statement that has waited acts only on the rows of its snapshot (RC1, RC2, RC2a).

The expectations of the schedules are PostgreSQL 18's own.
"""

import pathlib

import psycopg
import pytest
from schedule import play

SCHEDULES = sorted((pathlib.Path(__file__).parent / "rechecks").glob("*.steps"))
# A statement may see a commit that follows its start within --max-offset. After a longer wait only one result is right.
WAIT_SECONDS = 0.26


def played(url, steps):
    return play(psycopg.conninfo.make_conninfo(url, options="-c compatibility=postgresql-18"), steps, WAIT_SECONDS)


@pytest.mark.parametrize("schedule", SCHEDULES, ids=lambda path: path.stem)
def test_schedule(database, schedule):
    assert played(database, schedule.read_text()) == schedule.with_suffix(".out").read_text()


@pytest.mark.long
@pytest.mark.parametrize("schedule", SCHEDULES, ids=lambda path: path.stem)
def test_through_a_far_node(urls, schedule):
    assert played(urls[1], schedule.read_text()) == schedule.with_suffix(".out").read_text()


def test_a_row_is_followed_to_another_partition(database):
    """PostgreSQL returns 40001 here."""
    steps = """setup: CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id)
setup: CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10); CREATE TABLE p2 PARTITION OF p DEFAULT
setup: INSERT INTO p VALUES (1, 0), (11, 0)
a: BEGIN; UPDATE p SET id = id + 1 WHERE id = 11; UPDATE p SET id = 11 WHERE id = 1; INSERT INTO p VALUES (1, 0)
b: UPDATE p SET n = id
a: COMMIT
b: SELECT * FROM p ORDER BY id"""
    assert played(database, steps).endswith("    1|0\n    11|11\n    12|12\n    SELECT 3\n")


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE t SET n = 1 WHERE k > 0",
        "MERGE INTO t USING generate_series(1, 3001) g ON k = g WHEN MATCHED THEN UPDATE SET n = 1",
    ],
    ids=["update", "merge"],
)
def test_any_number_of_rows_is_followed(database, statement):
    steps = f"""setup: CREATE TABLE t (id int PRIMARY KEY, k int, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 3000) i
a: BEGIN; UPDATE t SET id = -id; INSERT INTO t VALUES (1, 3001)
b: {statement}
a: COMMIT
b: SELECT count(*), max(id) FROM t WHERE n = 1"""
    assert played(database, steps).endswith("    3000|-1\n    SELECT 1\n")
