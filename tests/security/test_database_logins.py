"""ALLOW_CONNECTIONS and CONNECTION LIMIT of a database."""

import psycopg
import pytest

from harness import eventually

OPTIONS = "SELECT datallowconn, datconnlimit FROM pg_database WHERE datname = '{}'"


def test_a_closed_database_accepts_nobody_and_its_copy_is_open(node):
    node.sql("CREATE DATABASE closed_template")
    with node.connect(dbname="closed_template") as session:
        session.execute("CREATE TABLE t AS SELECT 7 AS n")
        with pytest.raises(psycopg.errors.InvalidParameterValue, match="current database"):
            session.execute("ALTER DATABASE closed_template ALLOW_CONNECTIONS false")
        node.sql("ALTER DATABASE closed_template WITH ALLOW_CONNECTIONS false CONNECTION LIMIT 4")
        assert session.execute(OPTIONS.format("closed_template")).fetchall() == [(False, 4)]
    with pytest.raises(psycopg.OperationalError, match="not currently accepting connections"):
        node.connect(dbname="closed_template")
    node.sql("CREATE DATABASE open_copy TEMPLATE closed_template")
    assert node.sql(OPTIONS.format("open_copy"), dbname="open_copy") == [(True, -1)]
    node.sql("ALTER DATABASE closed_template ALLOW_CONNECTIONS true")
    assert node.sql("TABLE t", dbname="closed_template") == [(7,)]
    node.sql("DROP DATABASE open_copy WITH (FORCE)")
    node.sql("DROP DATABASE closed_template WITH (FORCE)")


def test_the_limit_counts_the_sessions_of_all_nodes_and_spares_superusers(trio):
    first, second, _ = trio
    first.sql("CREATE DATABASE narrow CONNECTION LIMIT 1")
    first.sql("CREATE USER narrow_user PASSWORD 'p'")

    def is_admitted(node):
        try:
            psycopg.connect(node.url("narrow", "narrow_user"), password="p").close()
        except psycopg.OperationalError as error:
            assert 'too many connections for database "narrow"' in str(error)
            return False
        return True

    with psycopg.connect(first.url("narrow", "narrow_user"), password="p"):
        assert not is_admitted(second)
        assert second.sql(OPTIONS.format("narrow"), dbname="narrow") == [(True, 1)]
    eventually(lambda: is_admitted(second))
    with pytest.raises(psycopg.errors.InvalidParameterValue):
        first.sql("ALTER DATABASE narrow CONNECTION LIMIT -2")
    first.sql("DROP DATABASE narrow WITH (FORCE)")
    first.sql("DROP USER narrow_user")
