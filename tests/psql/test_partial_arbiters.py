"""ON CONFLICT finds a partial index whose WHERE has a list."""

import psycopg
import pytest

TABLE = """CREATE TYPE mood AS ENUM ('a', 'b');
    CREATE TABLE t (k int, v varchar(9) DEFAULT 'a', c char(2) DEFAULT 'a', e mood DEFAULT 'a', s smallint DEFAULT 1)"""
SAME = ["v IN ('a', 'b')", "v NOT IN ('x', 'y')", "c IN ('a', 'b')", "e IN ('a', 'b')", "s IN (1, k)", "v IN ('a', 'b') OR v IS NULL"]


def test_the_target_must_imply_the_list(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(TABLE)

        def inserted(of_index: str, of_target: str) -> int:
            with session.transaction(force_rollback=True):
                session.execute(f"CREATE UNIQUE INDEX ON t (k) WHERE {of_index}")
                return session.execute(f"INSERT INTO t VALUES (1), (1) ON CONFLICT (k) WHERE {of_target} DO NOTHING").rowcount

        for pair in [*zip(SAME, SAME), (SAME[0], "v = 'a'"), (SAME[0], "v IN ('b', 'a')")]:
            assert inserted(*pair) == 1, pair
        with pytest.raises(psycopg.errors.InvalidColumnReference):
            inserted(SAME[0], "v IN ('a', 'c')")
