"""DDL beside the sessions of other databases, and DROP DATABASE beside those of its own."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors


@pytest.fixture
def admin(node):
    with psycopg.connect(node.url(), autocommit=True) as connection:
        yield connection


@pytest.fixture
def other(node, admin):
    """The URL of a second database."""
    admin.execute("CREATE DATABASE other")
    yield node.url("other")
    admin.execute("DROP DATABASE IF EXISTS other")


def test_ddl_in_two_databases_does_not_conflict(database, other, admin):
    with psycopg.connect(database) as a, psycopg.connect(other) as b:
        for c in a, b:
            c.execute("CREATE TABLE t (id serial PRIMARY KEY, n int CONSTRAINT positive CHECK (n > 0))")
            c.execute("COMMENT ON CONSTRAINT positive ON t IS 'above zero'")
        b.commit()
        admin.execute("CREATE DATABASE third")
        # An advisory lock moves the snapshot.
        a.execute("SELECT pg_advisory_xact_lock(1)")
        a.execute("INSERT INTO t (n) VALUES (1)")
        admin.execute("DROP DATABASE third")
        b.execute("ALTER TABLE t ADD added int")
        b.commit()
        a.commit()
        assert a.execute("TABLE t").fetchall() == [(1, 1)]
        assert b.execute("SELECT count(added) FROM t").fetchone() == (0,)


def test_commits_of_ddl_queue(database, other):
    def migrate(url):
        with psycopg.connect(url) as c:
            for n in range(30):
                c.execute(f"CREATE TABLE t{n} (id int PRIMARY KEY)")
                c.commit()
            return c.execute("SELECT count(*) FROM pg_tables WHERE schemaname = 'public'").fetchone()[0]

    with ThreadPoolExecutor(2) as pool:
        assert list(pool.map(migrate, [database, other])) == [30, 30]


@pytest.mark.parametrize(("own", "elsewhere", "concurrent"), [
    ("DROP SCHEMA public", False, "CREATE TABLE t ()"),
    ("CREATE TABLE t (); GRANT SELECT ON t TO passing", True, "DROP ROLE passing"),
    ("DROP ROLE passing", True, "GRANT CREATE ON SCHEMA public TO passing"),
    ("CREATE TABLE t AS SELECT datname FROM pg_database", True, "ALTER DATABASE other OWNER TO passing"),
], ids=["schema", "grant", "role", "read"])
def test_ddl_that_depends_on_other_ddl_conflicts(database, other, admin, own, elsewhere, concurrent):
    admin.execute("CREATE ROLE passing")
    with psycopg.connect(database) as a, psycopg.connect(other if elsewhere else database, autocommit=True) as b:
        a.execute("SET transaction_replay = off")
        a.commit()
        a.execute(own)
        b.execute(concurrent)
        with pytest.raises(errors.SerializationFailure):
            a.commit()
    admin.execute("DROP DATABASE other")
    admin.execute("DROP ROLE IF EXISTS passing")


def test_force_ends_the_sessions(other, admin):
    sessions = [psycopg.connect(other) for _ in range(3)]
    sessions[0].execute("CREATE TEMP TABLE scratch ()")
    sessions[0].commit()
    sessions[1].execute("CREATE TABLE uncommitted ()")
    admin.execute("DROP DATABASE other WITH (FORCE)")
    for session in sessions:
        with pytest.raises(errors.AdminShutdown):
            session.execute("SELECT 1")
    assert admin.execute("SELECT 1 FROM pg_database WHERE datname = 'other'").fetchall() == []


def test_force_needs_the_right_to_end_the_sessions(secure_node):
    with psycopg.connect(secure_node.url(), autocommit=True) as root:
        root.execute("CREATE DATABASE anns OWNER ann")
        as_ann = secure_node.url(user="ann", password="pencil")
        with psycopg.connect(secure_node.url("anns")) as inside, psycopg.connect(as_ann, autocommit=True) as ann:
            with pytest.raises(errors.InsufficientPrivilege):
                ann.execute("DROP DATABASE anns (FORCE)")
            assert inside.execute("SELECT 1").fetchone() == (1,)
        root.execute("DROP DATABASE anns")
