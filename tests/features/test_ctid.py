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
            read += rows_read(c, query)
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


def rows_read(connection, statement, *args):
    plan = psycopg.ClientCursor(connection).execute(f"EXPLAIN ANALYZE {statement}", *args)
    return next(int(line.split()[-1]) for line, in plan if "Total Rows Read" in line)


def fill_partitions(connection):
    """One partition for each kind of key. Those with integers have the same keys."""
    connection.execute("CREATE TABLE t (n int, id int NOT NULL, v int DEFAULT 0) PARTITION BY LIST ((n % 4))")
    for rest, key in enumerate(["(PRIMARY KEY (id))", "(PRIMARY KEY (id))", "(PRIMARY KEY (id, n))", ""]):
        connection.execute(f"CREATE TABLE t{rest} PARTITION OF t {key} FOR VALUES IN ({rest})")
    connection.execute(f"INSERT INTO t SELECT n, n / 4 FROM generate_series(1, {4 * ROWS}) n; CREATE INDEX ON t (n); ANALYZE t")


def test_a_purge_of_partitions_reads_only_its_batch(database):
    batch = "FROM t WHERE n < 500 ORDER BY n LIMIT 8"
    purges = [f"DELETE FROM t WHERE (tableoid, ctid) IN (SELECT tableoid, ctid {batch})",
              f"DELETE FROM t USING (SELECT tableoid, ctid {batch} FOR UPDATE SKIP LOCKED) b WHERE (t.tableoid, t.ctid) = (b.tableoid, b.ctid)",
              f"WITH b AS (SELECT tableoid, ctid {batch}) DELETE FROM t USING b WHERE t.tableoid = b.tableoid AND t.ctid = b.ctid"]
    with connect(database) as c:
        fill_partitions(c)
        for done, purge in enumerate(purges, 1):
            assert rows_read(c, purge) < ROWS, purge
            assert c.execute("SELECT min(n), count(*) FROM t").fetchall() == [(8 * done + 1, 4 * ROWS - 8 * done)]
        for condition in (f"ctid IN (SELECT ctid {batch})", f"ctid = ANY (ARRAY(SELECT ctid {batch}))"):
            assert rows_read(c, f"UPDATE t SET v = 1 WHERE {condition}") < ROWS, condition


def test_a_client_names_a_row_of_a_partition(database):
    with connect(database) as c:
        fill_partitions(c)
        rows = c.execute("SELECT tableoid, ctid, n FROM t WHERE id = 130 ORDER BY n").fetchall()
        assert [ctid for _, ctid, _ in rows[:2]] == ["(1,2)", "(1,2)"]
        for table, ctid, n in rows:
            update = "UPDATE t SET v = 1 WHERE tableoid = %s::oid AND ctid = %s"
            assert c.execute(f"{update} RETURNING tableoid, new.ctid, old.ctid, n", [table, ctid]).fetchall() == [(table, ctid, ctid, n)]
            assert c.execute(f"SELECT n FROM t{n % 4} WHERE ctid = %s", [ctid]).fetchall() == [(n,)]
            assert rows_read(c, update, [table, ctid]) < 5


def test_the_ctid_of_a_parent_does_not_show_the_key_of_a_child(database):
    with connect(database) as c:
        role = f"{c.info.dbname}_reader"
        c.execute("CREATE TABLE t (n int); CREATE TABLE child (secret text PRIMARY KEY) INHERITS (t); INSERT INTO child VALUES (1, 'x')")
        c.execute(f"CREATE ROLE {role}; GRANT SELECT ON t TO {role}; SET enforce_privileges = on; SET ROLE {role}")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            c.execute("SELECT ctid FROM t")
        c.execute(f"RESET ROLE; GRANT SELECT (secret) ON child TO {role}; SET ROLE {role}")
        assert c.execute("SELECT count(ctid) FROM t").fetchall() == [(1,)]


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
