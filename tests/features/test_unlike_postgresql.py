"""What depends on a locale or on padding gives PostgreSQL's answer, or fails with 0A000."""

import uuid

import psycopg
import pytest


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True, prepare_threshold=None) as session:
        yield session


def test_strings_in_jsonb_follow_the_collation_of_the_database(session, database):
    name = f"german_{uuid.uuid4().hex}"
    session.execute(f"CREATE DATABASE {name} TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'")
    with psycopg.connect(database, dbname=name, autocommit=True) as german:
        german.execute("""
            CREATE TABLE doc (id serial, body jsonb UNIQUE);
            INSERT INTO doc (body) VALUES ('"Z"'), ('"ä"'), ('"b"'), ('1'), ('{"B": 1}'), ('{"a": 2}'), ('["Z"]'), ('["a"]')""")

        def ids(rest):
            return [id for id, in german.execute(f"SELECT id FROM doc {rest}")]

        assert ids("ORDER BY body") == [2, 3, 1, 4, 8, 7, 6, 5]
        assert ids("ORDER BY body LIMIT 2") == [2, 3]
        assert ids("""WHERE body <= '"b"' ORDER BY id""") == [2, 3]
        assert ids("WHERE body < '1' ORDER BY id") == [1, 2, 3]
    session.execute(f"DROP DATABASE {name} WITH (FORCE)")


@pytest.mark.parametrize("setting, refused, allowed, expected", [
    ("lc_time", "to_char(date '2024-03-01', 'TMMonth')", """to_char(date '2024-03-01', 'Mon "TM"')""", "Mar TM"),
    ("lc_numeric", "to_char(1234.5, '9G999D9')", "to_char(1234.5, 'SG9,999.9')", "+1,234.5"),
    ("lc_numeric", "to_number('1,5', '9d9')", "to_number('1.5', '9.9')::text", "1.5"),
    ("lc_monetary", "to_char(5, 'L9')", "to_char(5, 'FM9PL')", "5+"),
])
def test_a_format_that_needs_another_locale_is_refused(session, setting, refused, allowed, expected):
    session.execute(f"SELECT {refused}")
    session.execute(f"SET {setting} = 'de_DE.UTF-8'")
    with pytest.raises(psycopg.errors.FeatureNotSupported, match="de_DE"):
        session.execute(f"SELECT {refused}")
    assert session.execute(f"SELECT {allowed}").fetchone() == (expected,)


def test_a_unique_key_of_arrays_needs_a_length(session):
    session.execute("CREATE TABLE route (fixed char(3)[] UNIQUE, free bpchar[], code bpchar PRIMARY KEY)")
    for statement in ("CREATE UNIQUE INDEX ON route (free)", "CREATE TABLE other (free bpchar[] PRIMARY KEY)"):
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="without a length"):
            session.execute(statement)
    # The dump of an earlier release loads, and its table can be changed.
    session.execute("SET check_function_bodies = off; CREATE UNIQUE INDEX ON route (free); RESET ALL")
    session.execute("ALTER TABLE route ADD note text")


@pytest.mark.parametrize("call", ["array_agg(DISTINCT w ORDER BY w USING ~<~)", "mode() WITHIN GROUP (ORDER BY w USING ~<~)"])
def test_the_order_of_bytes_is_refused_where_a_collation_would_apply(session, call):
    session.execute(f"SELECT {call} FROM (VALUES ('a'), ('B')) v (w)")
    with pytest.raises(psycopg.errors.FeatureNotSupported):
        session.execute(f"""SELECT {call} FROM (VALUES ('a' COLLATE "de-x-icu"), ('B')) v (w)""")
