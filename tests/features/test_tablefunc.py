"""tablefunc against PostgreSQL 18, and tablefunc and intarray in dumps and backups. crates/exec/testdata/tablefunc.sql has more cases."""

import subprocess

import pytest

from features.generated import compared, seeded
from harness import psql
from harness.postgres import postgres_18, temporary_postgres

TABLES = """CREATE EXTENSION tablefunc;
    CREATE TABLE facts (id int PRIMARY KEY, name text, category int, value numeric);
    CREATE TABLE nodes (id int, parent int, rank int PRIMARY KEY)"""
SCHEMA = """
CREATE SCHEMA tools;
CREATE EXTENSION intarray SCHEMA tools;
CREATE EXTENSION tablefunc SCHEMA tools;
SET search_path = public, tools;
CREATE TABLE teams (id int PRIMARY KEY, members int[] CHECK (icount(members) > 0 AND NOT members @> '{0}'), wanted query_int DEFAULT '1&!2',
                    last tablefunc_crosstab_2, EXCLUDE USING gist (members WITH &&));
CREATE INDEX ON teams USING gin (members gin__int_ops);
CREATE INDEX ON teams USING gist (members gist__intbig_ops (siglen = 16)) WHERE # members > 1;
CREATE VIEW chosen AS SELECT sort(members) - 3 + 9 | 4 AS changed, # members + 1 AS size FROM teams WHERE members @@ wanted;
CREATE VIEW pivot AS SELECT * FROM crosstab('SELECT 0, id, members FROM public.teams ORDER BY id') t (name int, a int[], b int[]),
    crosstab2('SELECT ''x'', ''y'', ''z''') c, normal_rand(1, 5, 0) r;
INSERT INTO teams (id, members) VALUES (1, '{3,1}'), (2, '{2}');
"""
READ = "SELECT * FROM chosen, pivot"
ANSWER = "{1,4,9}|3|0|{3,1}|{2}|x|z||5\n"


def maybe(rng, value):
    return None if rng.random() < 0.1 else value


def test_crosstab(database):
    rng = seeded()
    with compared(database, TABLES) as both:
        for _ in range(15):
            both.run("DELETE FROM facts")
            for row in range(rng.randint(0, 10)):
                values = [rng.choice("ab"), rng.randint(1, 4), rng.choice(["1", "1.50", "-20"])]
                both.run("INSERT INTO facts VALUES (%s, %s, %s, %s)", [row, *(maybe(rng, value) for value in values)])
            source = "SELECT {} FROM facts ORDER BY " + rng.choice(["id", "name, id"])
            both.same("SELECT * FROM crosstab3(%s)", [source.format("name, category, value::text")])
            for _ in range(8):
                width = rng.randint(1, 3)
                columns = "".join(f", c{at} {rng.choice(['numeric'] * 9 + ['text', 'int'])}" for at in range(rng.choice([width] * 5 + [0, 4])))
                listed = rng.choice(["name, category, value"] * 8 + ["name, value", "name, id, category, value", "id, category, value"])
                both.same(f"SELECT * FROM crosstab(%s) t (name text{columns})", [source.format(listed)])
                categories = ", ".join(rng.choice([str(number)] * 20 + ["NULL", "1"]) for number in rng.sample(range(1, 6), width))
                wanted = f"SELECT unnest(ARRAY[{categories}]::int[]) LIMIT {rng.choice([9] * 15 + [0])}"
                both.same(f"SELECT * FROM crosstab(%s, %s::text) t (name text{columns})", [source.format(listed), wanted])


def test_connectby(database):
    rng = seeded()
    with compared(database, TABLES) as both:
        for _ in range(15):
            both.run("DELETE FROM nodes")
            for rank in range(rng.randint(0, 10)):
                key = rng.randint(1, 8)
                # Most parents have a lower key, so most tables have no cycle.
                parent = rng.randrange(key if rng.random() < 0.9 else 8)
                both.run("INSERT INTO nodes VALUES (%s, %s, %s)", [maybe(rng, key), maybe(rng, parent), rank])
            for _ in range(4):
                start = f"'{rng.randrange(3)}', {rng.randint(-1, 3)}"
                columns = rng.choice(["k int, p int, depth int"] * 9 + ["k text, p text, depth int", "k int, p int, depth bigint", "k int, p int"])
                both.same(f"SELECT * FROM connectby('nodes', 'id', 'parent', {start}) t ({columns}) ORDER BY t")
                both.same(f"SELECT * FROM connectby('nodes', 'id', 'parent', {start}, '/') t ({columns}, branch text) ORDER BY t")
                both.same(f"SELECT * FROM connectby('nodes', 'id', 'parent', 'rank', {start}) t ({columns}, place int)")
                both.same(f"SELECT * FROM connectby('nodes', 'id', 'parent', 'rank DESC', {start}, '~') t ({columns}, branch text, place int)")


@pytest.mark.long
def test_dumps_go_to_postgresql_and_back(database):
    def dump(url):
        return subprocess.check_output([postgres_18() / "pg_dump", "--no-owner", url], text=True)

    psql(database, stdin=SCHEMA)
    assert psql(database, "-c", READ) == ANSWER
    with temporary_postgres(postgres_18()) as server:
        psql(server.url(), stdin=dump(database))
        assert psql(server.url(), "-c", READ) == ANSWER
        psql(database, stdin="DROP TABLE teams CASCADE; DROP SCHEMA tools CASCADE;\n" + dump(server.url()))
    assert psql(database, "-c", READ) == ANSWER
    assert "violates exclusion constraint" in psql(database, "-c", "INSERT INTO teams VALUES (3, '{2}')", check=False)


@pytest.mark.long
def test_backups_and_templates(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "backups")])
    node.sql("CREATE DATABASE first")
    psql(node.url("first"), stdin=SCHEMA)
    psql(node.url(), stdin="""
        BACKUP DATABASE first INTO 'nodelocal://1/first';
        RESTORE DATABASE first FROM LATEST IN 'nodelocal://1/first' WITH new_db_name = restored;
        CREATE DATABASE copied TEMPLATE first;
        DROP DATABASE first""")
    for name in ("restored", "copied"):
        url = node.url(name)
        assert psql(url, "-c", READ) == ANSWER
        assert "requires it" in psql(url, "-c", "DROP FUNCTION tools.crosstab4", check=False)
        assert "is not supported" in psql(url, "-c", "ALTER TYPE tools.tablefunc_crosstab_3 RENAME TO other", check=False)
        assert "depend on it" in psql(url, "-c", "DROP EXTENSION tablefunc", check=False)
        assert psql(url, "-c", "DROP EXTENSION tablefunc CASCADE", "-c", "SELECT count(*) FROM pg_proc WHERE proname ~ '^crosstab'") == "0\n"
