"""Which types a foreign key can connect."""

import psycopg
import pytest


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True) as session:
        yield session


@pytest.mark.parametrize("own, key", [("float8", "numeric"), ("real", "bigint"), ("numeric", "int")])
def test_only_a_dump_adds_a_key_to_a_narrower_number(session, own, key):
    session.execute(f"CREATE TABLE parent (k {key} PRIMARY KEY); CREATE TABLE child (k {own})")
    add = "ALTER TABLE child ADD FOREIGN KEY (k) REFERENCES parent"
    for statement in (add, f"CREATE TABLE tree (k {key} PRIMARY KEY, up {own} REFERENCES tree (k))"):
        with pytest.raises(psycopg.errors.DatatypeMismatch):
            session.execute(statement)
    session.execute("SET check_function_bodies = off")
    session.execute(add)
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        session.execute("INSERT INTO child VALUES (1)")


def test_a_name_references_only_the_text_that_equals_it(session):
    session.execute("""
        CREATE TABLE parent (k text PRIMARY KEY);
        CREATE TABLE child (k name REFERENCES parent ON DELETE CASCADE);
        INSERT INTO parent VALUES (repeat('n', 63)), (repeat('n', 64));
        INSERT INTO child VALUES (repeat('n', 63))""")
    with pytest.raises(psycopg.errors.ForeignKeyViolation):
        session.execute("INSERT INTO child VALUES ('n')")
    for length, left in ((64, 1), (63, 0)):
        session.execute("DELETE FROM parent WHERE length(k) = %s", [length])
        assert session.execute("SELECT count(*) FROM child").fetchall() == [(left,)]
