"""Statements whose result could differ from PostgreSQL's fail instead."""

import psycopg
import pytest


@pytest.mark.parametrize(
    "query",
    [
        "SELECT DISTINCT ROW(n) FROM generate_series(1, 2) n ORDER BY 1 USING *<",
        "SELECT array_agg(DISTINCT ROW(n) ORDER BY ROW(n) USING *>) FROM generate_series(1, 2) n",
        "SELECT mode() WITHIN GROUP (ORDER BY ROW(n) USING *<) FROM generate_series(1, 2) n",
    ],
)
def test_an_order_by_bytes_that_would_also_group_rows(database, query):
    with psycopg.connect(database) as c, pytest.raises(psycopg.errors.FeatureNotSupported, match="USING"):
        c.execute(query)
