"""What the client and the operator see when a node detects a violated invariant."""

import psycopg
import pytest

VIOLATIONS = "holdfast_invariant_violations_total"


@pytest.mark.debug_build
def test_t3_a_violation_is_logged_and_counted_and_harms_no_data(cluster):
    [node] = cluster(1)
    node.sql("CREATE TABLE t (k text PRIMARY KEY)")
    node.sql("ALTER TABLE t SPLIT AT VALUES ('m')")
    assert node.metrics()[VIOLATIONS] == 0
    node.stop()
    node.env["HOLDFAST_TEST_PLANT"] = "ResolveUnrecorded"
    node.start()

    node.logs("invariant violated: T3", lambda: node.sql("INSERT INTO t VALUES ('a private'), ('z private')"))
    assert node.metrics()[VIOLATIONS] > 0
    assert node.sql("SELECT count(*) FROM t") == [(2,)]
    with pytest.raises(psycopg.errors.UniqueViolation):
        node.sql("INSERT INTO t VALUES ('z private')")
    assert node.stop() == 0
    assert all("invariant violated: T3" in line and "private" not in line for line in node.take_bugs())
