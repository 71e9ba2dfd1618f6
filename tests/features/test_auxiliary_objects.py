"""Operators, casts, text search objects and event triggers in dumps, backups, copies and upgrades."""

import pathlib
import subprocess
from collections.abc import Callable

import psycopg
import pytest

from harness import Node, psql
from harness.postgres import postgres_18, temporary_postgres

SCHEMA = """
    CREATE EXTENSION unaccent;
    CREATE EXTENSION fuzzystrmatch;
    CREATE SCHEMA kit;
    CREATE TYPE size AS ENUM ('small', 'large');
    CREATE FUNCTION kit.litres(size) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT length($1::text)';
    CREATE CAST (size AS int) WITH FUNCTION kit.litres;
    CREATE CAST (varchar AS size) WITH INOUT AS IMPLICIT;
    CREATE FUNCTION kit.near(int, int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT abs($1 - $2) < 9';
    CREATE OPERATOR =~= (function = kit.near, leftarg = int, rightarg = int, commutator = =~=, restrict = eqsel);
    CREATE OPERATOR kit.<~ (function = reverse, rightarg = text);
    CREATE TEXT SEARCH DICTIONARY kit.stems (template = snowball, language = english, stopwords = english);
    CREATE TEXT SEARCH CONFIGURATION kit.plain (copy = simple);
    ALTER TEXT SEARCH CONFIGURATION kit.plain ALTER MAPPING FOR word, asciiword WITH unaccent, kit.stems;
    CREATE TABLE box (id int PRIMARY KEY CHECK (id =~= 1), size size, label text,
        words tsvector GENERATED ALWAYS AS (to_tsvector('kit.plain', label)) STORED);
    CREATE INDEX searched ON box USING gin (to_tsvector('kit.plain', label));
    CREATE VIEW found AS SELECT id =~= 10 AS near, size::int AS litres, OPERATOR(kit.<~) soundex(label) AS sound, words
        FROM box WHERE to_tsvector('kit.plain', label) @@ 'cafe' ORDER BY id;
    INSERT INTO box VALUES (1, 'small', 'the cafés');
    CREATE FUNCTION kit.refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'it stays'; END $$;
    CREATE EVENT TRIGGER keep ON sql_drop WHEN TAG IN ('DROP VIEW') EXECUTE FUNCTION kit.refuse();
    ALTER EVENT TRIGGER keep ENABLE ALWAYS;
    COMMENT ON CAST (size AS int) IS 'note 1';
    COMMENT ON OPERATOR =~= (int, int) IS 'note 2';
    COMMENT ON OPERATOR kit.<~ (NONE, text) IS 'backwards';
    COMMENT ON TEXT SEARCH DICTIONARY kit.stems IS 'note 3';
    COMMENT ON TEXT SEARCH CONFIGURATION kit.plain IS 'note 4';
    COMMENT ON EVENT TRIGGER keep IS 'note 5';
"""
LISTINGS = [r"\dC+ size", r"\do+", r"\do kit.*", r"\dFd+ kit.*", r"\dF kit.*", r"\dF+ kit.*", r"\dy+"]


def listings(url: str) -> str:
    return psql(url, stdin="\n".join(LISTINGS))


def dump(url: str, program: str | pathlib.Path = "pg_dump") -> str:
    done = subprocess.run([program, url], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def check_objects_work(url: str) -> None:
    psql(url, "-c", "INSERT INTO box VALUES (2, 'large'::varchar, 'Café')")
    assert psql(url, "-c", "TABLE found") == "f|5|212T|'cafe':2\nt|5|001C|'cafe':1\n"
    assert "box_id_check" in psql(url, "-c", "INSERT INTO box VALUES (20)", check=False)
    assert "it stays" in psql(url, "-c", "DROP VIEW found", check=False)
    assert "index searched depends" in psql(url, "-c", "DROP TEXT SEARCH CONFIGURATION kit.plain", check=False)
    assert listings(url).count("note ") == 5


@pytest.mark.long
def test_a_dump_goes_to_postgres_and_back(fresh_node: Node) -> None:
    psql(fresh_node.url(), stdin=SCHEMA + "CREATE DATABASE back")
    with temporary_postgres() as postgres:
        psql(postgres.url(), stdin=dump(fresh_node.url()))
        psql(fresh_node.url("back"), stdin=dump(postgres.url()))
        assert listings(fresh_node.url("back")) == listings(postgres.url())
        check_objects_work(postgres.url())
    check_objects_work(fresh_node.url("back"))


@pytest.mark.long
def test_a_dump_of_version_18_restores(fresh_node: Node) -> None:
    psql(fresh_node.url(), stdin=SCHEMA + "CREATE DATABASE back; ALTER DATABASE holdfast SET compatibility = 'postgresql-18'")
    psql(fresh_node.url("back"), stdin=dump(fresh_node.url(), postgres_18() / "pg_dump"))
    check_objects_work(fresh_node.url("back"))


def test_copies_of_a_database_have_their_own_objects(start: Callable[..., Node], tmp_path: pathlib.Path) -> None:
    node = start(flags=["--external-io-dir", str(tmp_path / "backups")])
    node.sql("CREATE DATABASE first")
    psql(node.url("first"), stdin=SCHEMA)
    psql(node.url(), stdin="""
        BACKUP DATABASE first INTO 'nodelocal://1/first';
        RESTORE DATABASE first FROM LATEST IN 'nodelocal://1/first' WITH new_db_name = restored;
        CREATE DATABASE copied TEMPLATE first;
        DROP DATABASE first""")
    node.kill()
    node.start()
    check_objects_work(node.url("restored"))
    check_objects_work(node.url("copied"))


def test_an_index_and_a_prepared_query_follow_a_changed_dictionary(urls: list[str]) -> None:
    psql(urls[0], "-c", SCHEMA)
    query = "SELECT id FROM box WHERE to_tsvector('kit.plain', label) @@ 'the' ORDER BY id"
    with psycopg.connect(urls[1], autocommit=True) as session:
        insert = "INSERT INTO box VALUES (%s, 'small', 'the end')"
        session.execute(insert, [2], prepare=True)
        assert session.execute(query, prepare=True).fetchall() == []
        psql(urls[2], "-c", "ALTER TEXT SEARCH DICTIONARY kit.stems (stopwords)")
        session.execute(insert, [3], prepare=True)
        assert session.execute(query, prepare=True).fetchall() == [(1,), (2,), (3,)]
    assert "searched" in psql(urls[1], "-c", f"EXPLAIN {query}")
