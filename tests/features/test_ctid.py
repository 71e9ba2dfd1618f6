"""ctid in the form (page,item), as DuckDB and postgres_fdw use it (CT1, CT2)."""

import itertools

import psycopg
import pytest

from harness import psql
from harness.postgres import temporary_postgres

KEYS = {"int": "id int PRIMARY KEY", "bigint": "id bigint PRIMARY KEY", "text": "id text PRIMARY KEY", "none": "id int",
        "pair": "id int, PRIMARY KEY (id, n)"}
ROWS = 600


def connect(url):
    return psycopg.connect(url, autocommit=True, options="-c compatibility=postgresql-18")


def fill(connection, kind):
    connection.execute(f"CREATE TABLE t (n int, {KEYS[kind]}, v int DEFAULT 0)")
    key = "(n - 5) * 1000000000::bigint" if kind == "bigint" else "n - 5"
    connection.execute(f"INSERT INTO t SELECT n, {key} FROM generate_series(1, {ROWS}) n")


@pytest.mark.parametrize("kind", KEYS)
def test_ranges_have_each_row_once_and_read_few_others(database, kind):
    with connect(database) as c:
        fill(c, kind)
        found, read = [], 0
        for first, last in itertools.pairwise([0, 1, 3, 1000, 2**32 - 1]):
            query = f"SELECT n FROM t WHERE ctid BETWEEN '({first},0)'::tid AND '({last},0)'::tid"
            found += [n for n, in c.execute(query)]
            read += next(int(line.split()[-1]) for line, in c.execute(f"EXPLAIN ANALYZE {query}") if "Total Rows Read" in line)
        assert sorted(found) == list(range(1, ROWS + 1))
        assert read < ROWS + 10


@pytest.mark.parametrize("kind", KEYS)
def test_a_ctid_names_its_row(database, kind):
    with connect(database) as c:
        fill(c, kind)
        rows = c.execute("SELECT ctid, n FROM t ORDER BY n").fetchall()
        assert len(dict(rows)) == ROWS
        for ctid, n in rows[:7] + rows[131:135] + rows[-1:]:
            assert c.execute("UPDATE t SET v = 1 WHERE ctid = %s RETURNING ctid, n", [ctid]).fetchall() == [(ctid, n)]
            [(binary,)] = c.execute("SELECT ctid FROM t WHERE n = %s", [n], binary=True)
            assert f"({int.from_bytes(binary[:4])},{int.from_bytes(binary[4:])})" == ctid
            assert c.pgconn.exec_params(b"SELECT n FROM t WHERE ctid = $1", [binary], param_formats=[1]).get_value(0, 0) == b"%d" % n
        assert c.execute("SELECT n FROM t WHERE ctid = quote_literal(%s)::tid", [rows[0][0]]).fetchall() == [(1,)]
        assert c.execute("DELETE FROM t WHERE ctid = ANY (%s::tid[])", [list(dict(rows[:20]))]).rowcount == 20


def test_subscripts_give_the_page_and_the_item(database):
    with connect(database) as c:
        fill(c, "int")
        assert c.execute("SELECT (ctid::text::point)[0], (ctid::text::point)[1] FROM t WHERE id = 130").fetchall() == [(1, 2)]
        c.execute("CREATE TABLE shapes (p point, b box, l line); CREATE INDEX ON shapes ((p[1]))")
        c.execute("INSERT INTO shapes VALUES ('(1,2)', '(0,0),(3,4)', '{5,6,7}'), (NULL, NULL, NULL)")
        assert c.execute("SELECT p[2], b[0]::text, (b[0])[1], l[2] FROM shapes WHERE p[1] = 2").fetchall() == [(None, "(3,4)", 4, 7)]


def test_a_ctid_fails_where_it_cannot_be_resolved(database):
    with connect(database) as c, connect(database) as other:
        fill(c, "text")
        [(ctid,)] = c.execute("SELECT ctid FROM t LIMIT 1")
        other.execute("SELECT ctid FROM t")
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState):
            other.execute("DELETE FROM t WHERE ctid = %s", [ctid])
        c.execute("SET compatibility = 'holdfast'")
        with pytest.raises(psycopg.errors.FeatureNotSupported):
            c.execute("DELETE FROM t WHERE ctid = %s", [ctid])


@pytest.mark.long
def test_postgres_fdw_changes_rows(database):
    with connect(database) as c, temporary_postgres() as postgres:
        fill(c, "text")
        # A join with a local table keeps postgres_fdw from sending the whole statement.
        psql(postgres.url(), stdin=f"""
            CREATE EXTENSION postgres_fdw;
            CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw
                OPTIONS (host '{c.info.host}', port '{c.info.port}', dbname '{c.info.dbname}', options '-c compatibility=postgresql-18');
            CREATE USER MAPPING FOR CURRENT_USER SERVER far OPTIONS (user 'root');
            IMPORT FOREIGN SCHEMA public FROM SERVER far INTO public;
            CREATE TABLE chosen AS SELECT generate_series(1, 150) AS n;
            UPDATE t SET v = 1 FROM chosen WHERE t.n = chosen.n;
            DELETE FROM t USING chosen WHERE t.n = chosen.n + 100;
            ANALYZE t;""")
        assert c.execute("SELECT count(*), sum(v) FROM t").fetchall() == [(ROWS - 150, 100)]
