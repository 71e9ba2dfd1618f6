"""INSERT … SELECT, CREATE TABLE AS and SELECT INTO read their source AS OF SYSTEM TIME."""

import psycopg
import pytest


@pytest.fixture
def past(database):
    """A session, and a time at which `fruit` had two rows and the column `name`."""
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("""
            CREATE TYPE taste AS ENUM ('sweet');
            CREATE TABLE fruit (id int PRIMARY KEY, name text, taste taste DEFAULT 'sweet');
            INSERT INTO fruit VALUES (1, 'apple'), (2, 'pear')""")
        at = c.execute("SELECT cluster_logical_timestamp()::text").fetchone()[0]
        c.execute(
            "DELETE FROM fruit WHERE id = 1; INSERT INTO fruit VALUES (3); ALTER TABLE fruit RENAME name TO title"
        )
        yield c, at


@pytest.mark.long
def test_deleted_rows_come_back(past):
    c, at = past
    # With a parameter for the time, the statement is described with the present catalog.
    c.execute("ALTER TABLE fruit RENAME title TO name")
    restore = "INSERT INTO fruit SELECT id, name, taste FROM fruit AS OF SYSTEM TIME %s WHERE id >= %s ON CONFLICT DO NOTHING RETURNING id, name"
    assert c.execute(restore, [at, 2], prepare=True).fetchall() == []
    assert c.execute(restore, [at, 1], prepare=True).fetchall() == [(1, "apple")]
    assert c.execute("SELECT count(*) FROM fruit").fetchone() == (3,)


@pytest.mark.long
@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TABLE back AS SELECT id, name FROM fruit AS OF SYSTEM TIME '{}'",
        "SELECT id, name INTO back FROM fruit AS OF SYSTEM TIME '{}'",
        "CREATE TEMP TABLE back (id, name) AS WITH f AS (SELECT * FROM fruit) SELECT id + 0, name FROM f AS OF SYSTEM TIME '{}'",
    ],
)
def test_a_dropped_table_is_copied(past, statement):
    c, at = past
    c.execute("DROP TABLE fruit")
    assert c.execute(statement.format(at)).statusmessage == "SELECT 2"
    assert c.execute("SELECT id, name FROM back ORDER BY id").fetchall() == [
        (1, "apple"),
        (2, "pear"),
    ]


@pytest.mark.long
def test_the_source_is_not_validated(past, database):
    c, at = past
    c.execute(
        "CREATE TABLE log (id int, day date, n int); SET transaction_replay = off"
    )
    with c.transaction(), psycopg.connect(database, autocommit=True) as other:
        c.execute(
            f"INSERT INTO log SELECT id, '2020-01-02', NULL FROM fruit, generate_series(1, 1500) AS OF SYSTEM TIME '{at}'"
        )
        other.execute("SET lock_timeout = '5s'; DELETE FROM fruit")
    assert c.execute("SELECT count(*), max(day)::text, max(n) FROM log").fetchone() == (
        3000,
        "2020-01-02",
        None,
    )


@pytest.mark.long
def test_prepare(past):
    c, at = past
    c.execute("CREATE TABLE log (name text)")
    c.execute(
        "PREPARE p AS INSERT INTO log SELECT taste::text FROM fruit AS OF SYSTEM TIME $1 WHERE id = $2"
    )
    c.execute(f"EXECUTE p('{at}', 1)")
    assert c.execute("SELECT name FROM log").fetchall() == [("sweet",)]


@pytest.mark.long
@pytest.mark.parametrize(
    ("statement", "code"),
    [
        (
            "INSERT INTO fruit SELECT 9 FROM fruit {0} LIMIT 1 RETURNING (SELECT count(*) FROM fruit {0})",
            "0A000",
        ),
        ("WITH f AS (SELECT 9) INSERT INTO fruit SELECT * FROM f {0}", "0A000"),
        ("INSERT INTO fruit SELECT id + 9 FROM fruit {0} FOR UPDATE", "0A000"),
        ("EXPLAIN ANALYZE INSERT INTO fruit SELECT id + 9 FROM fruit {0}", "0A000"),
        ("DO $$ BEGIN INSERT INTO fruit SELECT id + 9 FROM fruit {0}; END $$", "0A000"),
        ("CREATE MATERIALIZED VIEW back AS SELECT id FROM fruit {0}", "0A000"),
        (
            "DROP TYPE taste CASCADE; CREATE TABLE back AS SELECT * FROM fruit {0}",
            "0A000",
        ),
        ("CREATE TABLE back AS SELECT title FROM fruit {0}", "42703"),
        (
            "CREATE TABLE back AS SELECT id FROM fruit AS OF SYSTEM TIME '2200-01-01'",
            "22023",
        ),
        (
            "SET TRANSACTION READ ONLY; INSERT INTO fruit SELECT id + 9 FROM fruit {0}",
            "25006",
        ),
    ],
)
def test_refusals(past, statement, code):
    c, at = past
    with pytest.raises(psycopg.Error) as error, c.transaction():
        c.execute(statement.format(f"AS OF SYSTEM TIME '{at}'"))
    assert error.value.sqlstate == code


@pytest.mark.long
def test_the_source_needs_its_privilege(secure_node):
    with psycopg.connect(secure_node.url(), autocommit=True) as c:
        c.execute("CREATE TABLE past_secret (n int)")
        at = c.execute("SELECT cluster_logical_timestamp()::text").fetchone()[0]
        c.execute("SET ROLE ann")
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="past_secret"):
            c.execute(
                f"CREATE TEMP TABLE mine AS SELECT * FROM past_secret AS OF SYSTEM TIME '{at}'"
            )
        c.execute("RESET ROLE; DROP TABLE past_secret")
