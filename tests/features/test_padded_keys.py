"""Keys of `character(n)`: what an index costs, and the partitions that are older than cluster version 8.

The golden session `blank_padding` compares their order with PostgreSQL's.
"""

import re

import psycopg
import pytest

from harness import psql

SHELF = """CREATE TABLE {0} (c char(4) PRIMARY KEY) PARTITION BY RANGE (c); CREATE TABLE {0}_low PARTITION OF {0} FOR VALUES FROM (MINVALUE) TO ('a');
    CREATE TABLE {0}_high PARTITION OF {0} DEFAULT; INSERT INTO {0} VALUES (E'a\\n')"""


@pytest.mark.parametrize("query", ["SELECT * FROM t ORDER BY c LIMIT 3", "SELECT * FROM t WHERE c < '0900' ORDER BY c DESC LIMIT 3",
                                   "SELECT min(c), max(c) FROM t", "SELECT c, count(*) FROM t GROUP BY c ORDER BY c LIMIT 3"])
def test_an_index_gives_the_first_rows(database, query):
    psql(database, "-c", "CREATE TABLE t (c char(8) PRIMARY KEY); INSERT INTO t SELECT to_char(n, 'FM0000') FROM generate_series(1, 2000) n; ANALYZE t")
    plan = psql(database, "-c", f"EXPLAIN ANALYZE {query}")
    scanned = [int(rows) for rows in re.findall(r"Scan .*actual .*?rows=(\d+)", plan)]
    assert scanned and max(scanned) < 50, plan


def test_rows_stay_in_the_partitions_that_their_padding_has_chosen(recorded):
    node = recorded("held_at_7/693366a")
    node.sql(SHELF.format("new"), dbname="padded")
    node.stop()
    node.start()
    for table, partition in ("old", "old_low"), ("new", "new_high"):
        assert node.sql(f"SELECT tableoid::regclass::text FROM {table} WHERE c = E'a\\n'", dbname="padded") == [(partition,)]
        assert node.sql(f"SELECT count(*) FROM {table} WHERE c > 'a'", dbname="padded") == [(1,)]
        with pytest.raises(psycopg.errors.UniqueViolation):
            node.sql(f"INSERT INTO {table} VALUES (E'a\\n')", dbname="padded")
