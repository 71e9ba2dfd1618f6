"""REPEATABLE READ gives the same answers on regional and global tables as on ordinary ones."""

import pytest

OUTCOMES = {
    "SELECT count(*), sum(v) FROM t": [(4, 0)],
    "SELECT v FROM t WHERE u = 1": [(0,)],
    "UPDATE t SET v = 2 WHERE id = 1": "40001",
    "DELETE FROM t WHERE u = 2": "40001",
    "SELECT v FROM t WHERE u = 1 FOR SHARE": "40001",
    "UPDATE t SET v = 2 WHERE id = 5 RETURNING id": [],
    "INSERT INTO t VALUES (5, 6, 0)": "23505",
    "INSERT INTO t VALUES (6, 5, 0)": "23505",
    "INSERT INTO t VALUES (2, 6, 0)": "40001",
    "INSERT INTO t VALUES (6, 5, 0) ON CONFLICT DO NOTHING": "40001",
    "INSERT INTO t VALUES (1, 1, 0) ON CONFLICT (id) DO UPDATE SET v = 2": "40001",
    "INSERT INTO child VALUES (5)": "23503",
    "DELETE FROM t WHERE id = 3": "23503",
    "UPDATE t SET v = 2 WHERE id = 4 RETURNING id; INSERT INTO child VALUES (1)": [(4,)],
}


@pytest.mark.long
@pytest.mark.parametrize("locality", ["REGIONAL BY ROW", "GLOBAL"])
def test_rows_that_another_region_has_changed(clients, locality):
    eu, us, asia = clients
    eu(f"CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, v int) LOCALITY {locality}")
    eu("CREATE TABLE child (id int REFERENCES t) LOCALITY REGIONAL BY ROW")
    eu("INSERT INTO t SELECT i, i, 0 FROM generate_series(1, 4) i")
    asia.use_level("REPEATABLE READ")
    asia("BEGIN; SELECT 1; SAVEPOINT s")
    us("UPDATE t SET v = 1 WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (5, 5, 1); INSERT INTO child VALUES (3)")
    found = {}
    for statement in OUTCOMES:
        asia("ROLLBACK TO s")
        found[statement] = asia.outcome(statement)
    assert found == OUTCOMES
    asia("COMMIT")
    asia("BEGIN; SELECT count(*) FROM t")
    us("DELETE FROM t WHERE id = 5")
    assert asia.outcome("INSERT INTO child VALUES (5); COMMIT") == "40001"
