"""Routines that call themselves, on a real node, where a statement must yield after each time slice."""

import psycopg
import pytest


@pytest.mark.long
def test_an_endless_recursion_reaches_its_limit_in_time(database):
    """Resuming hundreds of nested calls took a whole slice, so each slice made one step, and this took minutes."""
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE FUNCTION endless(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN endless(n + 1); END'")
        c.execute("SET statement_timeout = '30s'")
        with pytest.raises(psycopg.errors.StatementTooComplex):
            c.execute("SELECT endless(1)")
