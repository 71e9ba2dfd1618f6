"""Commutative counters in a commit that is larger than one command should be."""


def test_no_increment_is_lost(cluster):
    node = cluster(1, env={"HOLDFAST_TEST_THRESHOLDS": "commit.one_command_bytes=64", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})[0]
    increment = "UPDATE t SET n = n + 1 WHERE id = 1"
    with node.connect() as first, node.connect() as second:
        first.execute("CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, pad text); ALTER TABLE t ALTER n SET (commutative)")
        first.execute("INSERT INTO t VALUES (1, 0, repeat('x', 100))")
        first.execute(f"BEGIN; {increment}")
        second.execute(increment)
        first.execute("COMMIT")
        assert first.execute("SELECT n FROM t").fetchall() == [(2,)]
