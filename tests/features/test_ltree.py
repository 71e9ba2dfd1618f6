"""ltree with drivers, upgrades, dumps, backups and changefeeds. crates/exec/testdata/ltree.sql has its operators and functions."""

import json
import subprocess

import psycopg
import pytest

from harness import psql

SCHEMA = """
CREATE SCHEMA tools;
CREATE EXTENSION ltree SCHEMA tools;
SET search_path = public, tools;
CREATE TABLE nodes (path ltree PRIMARY KEY DEFAULT 'a' CHECK (path ~ 'a.*'), links ltree[], wanted ltxtquery);
CREATE INDEX ON nodes USING gist (path);
CREATE INDEX ON nodes USING gist (links gist__ltree_ops (siglen = 16));
CREATE INDEX ON nodes (nlevel(path));
CREATE VIEW below AS SELECT subpath(path, 1) || 'x'::ltree AS rest, wanted FROM nodes WHERE path <@ 'a.b' AND links ^~ 'c';
INSERT INTO nodes VALUES ('a', NULL, NULL), ('a.b.é', '{c,""}', 'a&!(b|c*)');
"""
BELOW = "b.é.x|a & !( b | c* )\n"


def test_binary_formats(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE EXTENSION ltree")

        def receive(name, data):
            return c.pgconn.exec_params(f"SELECT $1::{name}".encode(), [data], param_formats=[1])

        for name, text in [("ltree", "a.é"), ("ltree", ""), ("lquery", "a|b.*{1}"), ("ltxtquery", "a & !b")]:
            data = b"\x01" + text.encode()
            assert c.execute(f"SELECT '{text}'::{name}", binary=True).fetchone() == (data,)
            assert receive(name, data).get_value(0, 0) == text.encode()
            for malformed, code in [(b"", b"08P01"), (b"\x02a", b"XX000"), (b"\x01a\x01b", b"42601"), (b"\x01\xff", b"22021")]:
                assert receive(name, malformed).error_field(psycopg.pq.DiagnosticField.SQLSTATE) == code, (name, malformed)


@pytest.mark.long
def test_a_dump_restores(database):
    def dump():
        lines = subprocess.check_output(["pg_dump", database], text=True).splitlines(keepends=True)
        return "".join(line for line in lines if "restrict " not in line)

    psql(database, stdin=SCHEMA)
    first = dump()
    for part in ("CREATE EXTENSION IF NOT EXISTS ltree WITH SCHEMA tools", "links tools.ltree[]", "OPERATOR(tools.<@)", "tools.gist__ltree_ops (siglen='16')"):
        assert part in first, first
    psql(database, stdin="DROP TABLE nodes CASCADE; DROP EXTENSION ltree; DROP SCHEMA tools;\n" + first)
    assert dump() == first
    assert psql(database, "-c", "SELECT * FROM below") == BELOW


@pytest.mark.long
def test_backups_templates_and_changefeeds(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "backups")])
    node.sql("CREATE DATABASE first")
    psql(node.url("first"), stdin=SCHEMA)
    psql(node.url(), stdin="""
        BACKUP DATABASE first INTO 'nodelocal://1/first';
        RESTORE DATABASE first FROM LATEST IN 'nodelocal://1/first' WITH new_db_name = restored;
        CREATE DATABASE copied TEMPLATE first;
        DROP DATABASE first""")
    for name in ("restored", "copied"):
        assert psql(node.url(name), "-c", "SELECT * FROM below") == BELOW
        assert psql(node.url(name), "-c", "SELECT path FROM nodes WHERE links ~ 'c'") == "a.b.é\n"
    with psycopg.connect(node.url("restored"), autocommit=True) as session:
        feed = session.execute("CREATE CHANGEFEED FOR nodes WITH initial_scan = 'only'").fetchall()
    assert [(json.loads(key), json.loads(value)["after"]) for _, key, value in feed] == [
        (["a"], {"path": "a", "links": None, "wanted": None}),
        (["a.b.é"], {"path": "a.b.é", "links": ["c", ""], "wanted": "a & !( b | c* )"}),
    ]
