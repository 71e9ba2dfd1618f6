"""The binary formats and the dumps of pgvector's types. crates/exec/testdata/vectors.sql has their functions."""

import struct
import subprocess

import psycopg
import pytest

from harness import psql

FORMATS = [
    ("vector", "[1.5,-0,-3]", struct.pack("!2h3f", 3, 0, 1.5, -0.0, -3)),
    ("halfvec", "[1.5,-65504]", struct.pack("!2h2e", 2, 0, 1.5, -65504)),
    ("sparsevec", "{1:2,7:-1}/9", struct.pack("!5i2f", 9, 2, 0, 0, 6, 2, -1)),
]
MALFORMED = [
    ("vector", struct.pack("!2h", -1, 0), "22000"),
    ("vector", struct.pack("!2hf", 2, 0, 1), "08P01"),
    ("vector", struct.pack("!2hf", 1, 0, float("nan")), "22000"),
    ("halfvec", struct.pack("!2he", 1, 0, float("inf")), "22000"),
    ("sparsevec", struct.pack("!5i2f", 9, 2, 0, 6, 0, 2, -1), "22000"),
    ("sparsevec", struct.pack("!3i", 9, 2**31 - 1, 0), "54000"),
]
SCHEMA = """
CREATE SCHEMA tools;
CREATE EXTENSION vector SCHEMA tools;
SET search_path = public, tools;
CREATE TABLE items (id int PRIMARY KEY, v vector(2) DEFAULT '[0,0]' CHECK (vector_norm(v) < 9), s sparsevec(5), h halfvec(1)[]);
CREATE INDEX ON items USING hnsw ((v::halfvec(2)) halfvec_cosine_ops) WITH (m = 4);
CREATE VIEW near AS SELECT id, v <-> '[1,1]' AS distance FROM items ORDER BY v::halfvec(2) <=> '[1,2]' LIMIT 1;
CREATE VIEW center AS SELECT avg(v + v * v) FROM items;
INSERT INTO items VALUES (1, '[1,2]', '{2:3}/5', '{[1]}'), (2, '[-3,0.5]', NULL, NULL);
"""


def test_binary_formats(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE EXTENSION vector")

        def receive(name, data):
            return c.pgconn.exec_params(f"SELECT $1::{name}".encode(), [data], param_formats=[1])

        for name, text, data in FORMATS:
            assert c.execute(f"SELECT '{text}'::{name}", binary=True).fetchone() == (data,)
            assert receive(name, data).get_value(0, 0) == text.encode()
        for name, data, code in MALFORMED:
            assert receive(name, data).error_field(psycopg.pq.DiagnosticField.SQLSTATE) == code.encode(), (name, data)


def test_only_an_exact_index_says_that_it_stores_nothing(database):
    with psycopg.connect(database, autocommit=True) as c:
        notices = []
        c.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        c.execute(SCHEMA)
        assert notices == []
        c.execute("CREATE INDEX ON items USING hnsw (v vector_l1_ops)")
        assert notices == ['an index with the method "hnsw" stores nothing: searches are exact, and read all rows']


@pytest.mark.long
def test_a_dump_restores(database):
    def dump():
        lines = subprocess.check_output(["pg_dump", database], text=True).splitlines(keepends=True)
        return "".join(line for line in lines if "restrict " not in line)

    psql(database, stdin=SCHEMA)
    first = dump()
    for part in ("v tools.vector(2) DEFAULT", "h tools.halfvec(1)[]", "tools.avg(", "::tools.halfvec(2)) tools.halfvec_cosine_ops) WITH (m='4')"):
        assert part in first, first
    psql(database, stdin="DROP TABLE items CASCADE; DROP EXTENSION vector; DROP SCHEMA tools;\n" + first)
    assert dump() == first
    assert psql(database, "-c", "SELECT * FROM near, center") == "1|1|[4,3.375]\n"


def test_the_extension_does_not_take_over_the_name_of_a_type(database):
    with psycopg.connect(database, autocommit=True) as session:
        for sql in ("DROP EXTENSION IF EXISTS vector", "CREATE SCHEMA apart", "CREATE DOMAIN vector AS float8[]"):
            session.execute(sql)
        with pytest.raises(psycopg.errors.DuplicateObject):
            session.execute("CREATE EXTENSION vector SCHEMA apart")
        for sql in ("DROP DOMAIN vector", "CREATE EXTENSION vector SCHEMA apart", "CREATE TABLE vector (v apart.vector DEFAULT '[1]')"):
            session.execute(sql)
        assert session.execute("SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef").fetchall() == [("'[1]'::apart.vector",)]
        with pytest.raises(psycopg.errors.DuplicateObject):
            session.execute("CREATE DOMAIN halfvec AS int")
