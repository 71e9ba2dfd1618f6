"""The expressions of a statistics object need the privileges of the table's owner."""

import psycopg
import pytest


def test_analyze_runs_no_function_that_the_owner_may_not_execute(start):
    node = start(secure=True)
    node.sql("""CREATE ROLE ann; CREATE TABLE t AS SELECT 'abc' AS v; ALTER TABLE t OWNER TO ann;
        CREATE STATISTICS s ON (reverse(v)) FROM t; REVOKE EXECUTE ON FUNCTION reverse(text) FROM PUBLIC""")
    for analyze in ("SET ROLE ann; ANALYZE t", "ANALYZE t"):
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="function reverse"):
            node.sql(analyze)
    node.sql("GRANT EXECUTE ON FUNCTION reverse(text) TO ann; ANALYZE t")
    assert node.sql("SELECT count(*) FROM pg_stats_ext WHERE statistics_name = 's'") == [(1,)]
