"""A volatile operand is evaluated once, or its statement is refused."""

import psycopg
import pytest


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("CREATE SEQUENCE counter")
        yield session


def test_any_with_a_users_operator_refuses_a_volatile_operand(session):
    session.execute("CREATE OPERATOR === (FUNCTION = int8eq, LEFTARG = bigint, RIGHTARG = bigint)")
    for test in ("nextval('counter') === ANY ('{3, 1}')", "1 === ALL (ARRAY[nextval('counter')])"):
        with pytest.raises(psycopg.errors.FeatureNotSupported):
            session.execute(f"SELECT {test}")
    query = "SELECT n === ANY ('{3, 1}') FROM (SELECT nextval('counter') AS n) s"
    assert session.execute(query).fetchall() == [(True,)]
    assert session.execute("SELECT currval('counter')").fetchall() == [(1,)]
    # The dump of an older view.
    session.execute("SET check_function_bodies = off")
    session.execute("CREATE VIEW older AS SELECT nextval('counter') === ANY ('{0}')")
    session.execute("RESET check_function_bodies")
    assert session.execute("TABLE older").fetchall() == [(False,)]


@pytest.mark.parametrize("aggregate, key, expected", [
    ("percentile_cont(0.25)", "nextval('counter') DESC", 2.5),
    ("percentile_disc(0.5)", "nextval('counter')", 2),
    ("mode()", "(nextval('counter') / 2)::text COLLATE \"en-x-icu\"", "1"),
])
def test_within_group_evaluates_its_key_once(session, aggregate, key, expected):
    query = f"SELECT {aggregate} WITHIN GROUP (ORDER BY {key}) FROM generate_series(1, 3)"
    assert session.execute(query).fetchall() == [(expected,)]
    assert session.execute("SELECT currval('counter')").fetchall() == [(3,)]
