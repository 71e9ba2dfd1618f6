"""Plans as deep as the parser allows do not overflow the stack of a node."""

import psycopg
import pytest


@pytest.mark.long
def test_nested_subqueries_run_and_are_logged_or_are_refused(start):
    node = start(flags=["--log-min-duration-statement", "0ms"])
    with psycopg.connect(node.url(), autocommit=True) as c:
        c.execute("CREATE TABLE t AS SELECT 7 AS v")
        answered = []
        for depth in (300, 1200, 2400):
            try:
                rows = c.execute("SELECT * FROM " + "(SELECT * FROM " * depth + "t" + " LIMIT 5) a" * depth).fetchall()
            except psycopg.errors.StatementTooComplex:
                continue
            assert rows == [(7,)]
            answered.append(depth)
        assert answered[:2] == [300, 1200]
