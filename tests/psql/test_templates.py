"""CREATE DATABASE … TEMPLATE copies objects and rows."""

import concurrent.futures
import pathlib
import re
import subprocess

import psycopg
import pytest

from harness import psql


def copy_of(node, database: str, suffix: str = "copy") -> str:
    name = database.rpartition("/")[2]
    psql(node.url(), "-c", f"CREATE DATABASE {name}_{suffix} TEMPLATE {name}")
    return f"{database}_{suffix}"


def dump(url: str) -> str:
    return re.sub(r"(?m)^\\(un)?restrict .*", "", subprocess.check_output(["pg_dump", url], text=True))


@pytest.mark.long
def test_a_copy_has_the_same_dump(node, database):
    psql(database, "-f", pathlib.Path(__file__).parent / "clinic.sql", "-c", "SELECT lo_from_bytea(0, 'scan')")
    assert dump(copy_of(node, database)) == dump(database)


def test_copies_are_independent_of_their_template(node, database):
    name = database.rpartition("/")[2]
    psql(database, "-c", f"""CREATE TYPE mood AS ENUM ('good'); ALTER DATABASE {name} SET work_mem = '9MB';
        CREATE TABLE t (id serial PRIMARY KEY, code text UNIQUE, m mood DEFAULT 'good'); INSERT INTO t (code) VALUES ('a'), ('b');
        CREATE TABLE sharded (k int PRIMARY KEY) WITH (distribution_column = 'k', shard_count = 4);
        INSERT INTO sharded SELECT generate_series(1, 500)""")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        copies = list(pool.map(lambda suffix: copy_of(node, database, suffix), "abc"))
    psql(node.url(), "-c", f"DROP DATABASE {name}", "-c", f"CREATE DATABASE {name}")
    for copy in copies:
        assert "t_code_key" in psql(copy, "-c", "INSERT INTO t VALUES (0, 'a')", check=False)
        found = psql(copy, "-c", "INSERT INTO t (code) VALUES ('c') RETURNING id > 2, m", "-c", "SELECT count(*) FROM sharded", "-c", "SHOW work_mem")
        assert found == "t|good\n500\n4MB\n"


@pytest.mark.long
def test_a_template_needs_the_same_locale_and_unless_a_job_copies_it_no_other_sessions(node, database):
    name = database.rpartition("/")[2]
    create = f"CREATE DATABASE {name}_copy TEMPLATE {name}"
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("CREATE TABLE t (); CREATE TEMP TABLE own ()")
        assert "is being accessed by other users" in psql(node.url(), "-c", f"SELECT 1; {create}", check=False)
        assert "incompatible" in psql(node.url(), "-c", f"{create} LOCALE 'de_DE.UTF-8'", check=False)
        session.execute(create)
        psql(node.url(), "-c", f"CREATE DATABASE {name}_job TEMPLATE {name}")
    for suffix in "copy", "job":
        assert psql(f"{database}_{suffix}", "-c", "SELECT relname FROM pg_stat_user_tables") == "t\n"


def test_is_template_lets_others_copy_and_prevents_a_drop(start):
    node = start(flags=["--compatibility", "postgresql-18"])
    node.sql("CREATE ROLE runner LOGIN CREATEDB")
    node.sql("CREATE DATABASE seed IS_TEMPLATE true")
    psql(node.url("seed"), "-c", "CREATE TABLE t AS SELECT 1 AS n")
    with psycopg.connect(node.url(), user="runner", options="-c enforce_privileges=on", autocommit=True) as runner:
        runner.execute("CREATE DATABASE plain TEMPLATE seed")
        runner.execute("CREATE DATABASE marked TEMPLATE seed IS_TEMPLATE = true")
        assert node.sql("SELECT datname FROM pg_database WHERE datistemplate AND oid > 16383 ORDER BY 1") == [("marked",), ("seed",)]
        with pytest.raises(psycopg.errors.WrongObjectType):
            node.sql("DROP DATABASE seed")
        node.sql("ALTER DATABASE seed WITH IS_TEMPLATE false")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            runner.execute("CREATE DATABASE refused TEMPLATE seed")
    node.sql("DROP DATABASE seed")
    assert psql(node.url("marked"), "-c", "TABLE t") == "1\n"


def test_stored_oids_name_the_objects_of_the_copy(node, database):
    psql(database, "-c", """CREATE TEXT SEARCH CONFIGURATION bare (COPY = simple); CREATE SCHEMA side; CREATE TYPE link AS (target regclass);
        CREATE TABLE kinds (about regclass PRIMARY KEY, ty regtype UNIQUE, many regclass[], inside link, place regnamespace, who regrole);
        CREATE TABLE doc (about regclass REFERENCES kinds, body text);
        INSERT INTO kinds VALUES ('doc', 'link[]', '{kinds_pkey,pg_class}', '(doc)', 'side', 'root'), ('pg_class', 'kinds', NULL, NULL, 'public', NULL);
        INSERT INTO doc VALUES ('doc', 'Cats'); ALTER TABLE doc ADD language regconfig DEFAULT 'bare';
        CREATE INDEX ON doc USING gin (to_tsvector(language, body)); CREATE INDEX ON doc (language) INCLUDE (about)""")
    queries = ["-c", "SELECT * FROM kinds ORDER BY about::text", "-c", "SET enable_seqscan = off",
               "-c", "SELECT about FROM kinds WHERE about = 'doc'::regclass", "-c", "SELECT about FROM kinds WHERE ty = 'kinds'::regtype",
               "-c", "SELECT language, about FROM doc WHERE language = 'bare'::regconfig",
               "-c", "SELECT body FROM doc WHERE to_tsvector(language, body) @@ 'cats'"]
    expected = psql(database, *queries)
    copy = copy_of(node, database)
    name = database.rpartition("/")[2]
    psql(node.url(), "-c", f"DROP DATABASE {name}", "-c", f"CREATE DATABASE {name}")
    assert psql(copy, *queries) == expected
    assert "kinds_pkey" in psql(copy, "-c", "INSERT INTO kinds VALUES ('doc')", check=False)
    assert psql(copy, "-c", "DELETE FROM doc RETURNING language", "-c", "SET enable_seqscan = off",
                "-c", "SELECT count(*) FROM doc WHERE language = 'bare'::regconfig") == "bare\n0\n"


def test_oids_that_have_chosen_a_partition_stay_and_cause_a_warning(node, database):
    psql(database, "-c", """CREATE TABLE t (about regclass) PARTITION BY RANGE (about); CREATE TABLE rest PARTITION OF t DEFAULT;
        INSERT INTO t VALUES ('t')""")
    name = database.rpartition("/")[2]
    assert "holds the OIDs" in psql(node.url(), "-c", f"CREATE DATABASE {name}_copy TEMPLATE {name}", check=False)
    assert psql(f"{database}_copy", "-c", "SELECT about::oid FROM t") == psql(database, "-c", "SELECT about::oid FROM t")
