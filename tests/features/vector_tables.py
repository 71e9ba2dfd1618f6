"""The table `points` with a vector index, for tests of what other features do to that index."""

import re

import psycopg

from harness import Node, holdfast

COLUMNS = "(id int PRIMARY KEY, v vector(3))"
CREATE_INDEX = "CREATE INDEX by_v ON points USING hnsw (v vector_l2_ops)"
# Enough for a training.
ROWS = 2100
SEARCH = "SELECT v <-> '[3.1,4.2,5.3]' FROM points ORDER BY 1 LIMIT 10"


def insert(first: int = 1, last: int = ROWS) -> str:
    return f"INSERT INTO points SELECT i, ARRAY[i % 17, i % 19, i % 23] FROM generate_series({first}, {last}) i"


def change(url: str) -> None:
    """Each of these writes misses an entry unless it has the codebook of the build."""
    with psycopg.connect(url, autocommit=True) as session:
        session.execute("UPDATE points SET v = v + '[5,-5,5]' WHERE id % 100 = 1; DELETE FROM points WHERE id % 100 = 2")


def cells(url: str) -> int:
    """The cells of the index, or 0 if it stores nothing. It must have each row, and give the exact answer."""
    with psycopg.connect(url, autocommit=True) as session:
        session.execute("SET enable_seqscan = off; SET vector_search = exhaustive")
        plan = str(session.execute(f"EXPLAIN ANALYZE {SEARCH}".encode()).fetchall())
        found = session.execute(SEARCH.encode()).fetchall()
        session.execute("SET vector_search = exact")
        assert found == session.execute(SEARCH.encode()).fetchall()
        if "Vector Search" not in plan:
            return 0
        [(rows,)] = session.execute("SELECT count(*) FROM points")
        counts = {name: int(count) for name, count in re.findall(r"(Cells Read|Candidates): (\d+)", plan)}
        assert counts["Candidates"] == rows and "Otherwise" not in plan, plan
        return counts["Cells Read"]


def check_entries(node: Node) -> None:
    status, output = holdfast("debug", "check", "--rpc-addr", node.rpc_addr)
    assert status == 0, output
