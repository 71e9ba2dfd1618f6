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


def test_a_variance_whose_rounding_depends_on_lost_digits(database):
    query = "SELECT trim_scale(var_pop(x) * 1e1000) FROM unnest(ARRAY[0, 0, {0}, -({0})]) x"
    with psycopg.connect(database) as c:
        assert c.execute(query.format("2e-500 - 1e-16383")).fetchone() == (2,)
        # The exact result is just below 4.5.
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="variance"):
            c.execute(query.format("3e-500 - 1e-16383"))


@pytest.mark.parametrize("test", ["@? '$.a ? (@ == $wanted)'", "@@ '$.a == $wanted'"])
def test_a_variable_in_the_path_of_an_operator(database, test):
    with psycopg.connect(database) as c, pytest.raises(psycopg.errors.UndefinedObject, match="wanted"):
        c.execute(f"""SELECT jsonb '{{"a": null}}' {test}""")
