"""cube and earthdistance with drivers, upgrades, dumps and backups. crates/exec/testdata/cube.sql has their functions."""

import struct
import subprocess

import psycopg
import pytest

from harness import psql
from harness.postgres import postgres_18, temporary_postgres

SCHEMA = """
CREATE SCHEMA tools;
CREATE EXTENSION earthdistance SCHEMA tools CASCADE;
SET search_path = public, tools;
CREATE FUNCTION located(lat float8, lon float8) RETURNS tools.earth IMMUTABLE STRICT LANGUAGE sql
    AS 'SELECT tools.cube_enlarge(tools.ll_to_earth(lat, lon), 0, 3)::tools.earth';
CREATE TABLE places (
    name text PRIMARY KEY, lat float8, lon float8, spot earth GENERATED ALWAYS AS (ll_to_earth(lat, lon)) STORED,
    area cube DEFAULT cube(ARRAY[0, 0], ARRAY[1, 2]) CHECK (area && '(0, 0)'), seen earth[]);
CREATE INDEX ON places USING gist (ll_to_earth(lat, lon));
CREATE INDEX ON places USING gist (located(lat, lon)) WITH (fillfactor = 100);
CREATE INDEX ON places USING gist (area, spot gist_cube_ops);
CREATE INDEX ON places (earth_box(ll_to_earth(lat, lon), 50));
CREATE VIEW nearby AS
    SELECT name, round(earth_distance(spot, ll_to_earth(48, 11))) AS metres, round(point(lon, lat) <@> '(11,48)') AS miles, area ~> 4 AS top
    FROM places WHERE earth_box(ll_to_earth(48, 11), 90000) @> spot AND area <> cube(7) ORDER BY spot <-> ll_to_earth(48, 11) LIMIT 3;
INSERT INTO places (name, lat, lon, seen) VALUES ('near', 48.1, 11.5, ARRAY[ll_to_earth(0, 0)]), ('far', 52.5, 13.4, NULL);
"""
NEARBY = "near|38837|24|2\n"


def test_binary_formats(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute("CREATE EXTENSION earthdistance CASCADE")

        def receive(name, data):
            result = c.pgconn.exec_params(f"SELECT $1::{name}".encode(), [data], param_formats=[1])
            return result.error_field(psycopg.pq.DiagnosticField.SQLSTATE) or result.get_value(0, 0)

        point, box = struct.pack(">I2d", 1 << 31 | 2, 0, 6378168), struct.pack(">I2d", 1, 3, -1)
        for name, text, data in [("cube", "(3),(-1)", box), ("cube", "()", b"\x80\0\0\0"), ("earth", "(0, 6378168)", point)]:
            assert c.execute(f"SELECT '{text}'::{name}", binary=True).fetchone() == (data,)
            assert receive(name, data) == text.encode()
        for data, code in [(b"", b"08P01"), (box[:-1], b"08P01"), (box + b"x", b"22P03"), (struct.pack(">I", 101), b"54000")]:
            assert receive("cube", data) == code
        assert receive("earth", box) == b"23514"


def test_only_the_owner_sets_the_search_path_of_a_function(secure_node):
    secure_node.sql("CREATE DATABASE geofences")
    with psycopg.connect(secure_node.url("geofences"), autocommit=True) as c:
        c.execute("CREATE EXTENSION earthdistance CASCADE; CREATE EXTENSION unaccent")
        c.execute("ALTER FUNCTION ll_to_earth SET search_path = public")
        for change in ("ll_to_earth SET work_mem = '1MB'", "ll_to_earth SECURITY DEFINER", "unaccent(text) SET search_path = public"):
            with pytest.raises(psycopg.errors.FeatureNotSupported):
                c.execute(f"ALTER FUNCTION {change}")
        c.execute("SET ROLE ann")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            c.execute("ALTER FUNCTION ll_to_earth SET search_path = public")


def test_the_extensions_need_cluster_version_9(start):
    with psycopg.connect(start(flags=["--hold-version", "8"]).url(), autocommit=True) as c:
        for statement in ("CREATE EXTENSION cube", "CREATE EXTENSION earthdistance CASCADE"):
            with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState):
                c.execute(statement)


@pytest.mark.long
def test_dumps_restore_on_both_sides(fresh_node):
    def dump(url):
        return subprocess.check_output([postgres_18() / "pg_dump", "--no-owner", url], text=True)

    psql(fresh_node.url(), stdin=SCHEMA + "CREATE DATABASE back")
    with temporary_postgres(postgres_18()) as postgres:
        psql(postgres.url(), stdin=dump(fresh_node.url()))
        psql(fresh_node.url("back"), stdin=dump(postgres.url()))
        for url in (fresh_node.url(), postgres.url(), fresh_node.url("back")):
            assert psql(url, "-c", "TABLE nearby") == NEARBY
            assert psql(url, "-c", "SELECT seen FROM places WHERE name = 'near'") == '{"(6378168, 0, 0)"}\n'
            assert psql(url, "-c", "SELECT count(*) FROM pg_indexes WHERE tablename = 'places'") == "5\n"


@pytest.mark.long
def test_backups_and_templates(start, tmp_path):
    flags = ["--external-io-dir", str(tmp_path / "backups")]
    node = start(flags=flags)
    node.sql("CREATE DATABASE first")
    psql(node.url("first"), stdin=SCHEMA)
    psql(node.url(), stdin="""
        BACKUP DATABASE first INTO 'nodelocal://1/first';
        RESTORE DATABASE first FROM LATEST IN 'nodelocal://1/first' WITH new_db_name = restored;
        CREATE DATABASE copied TEMPLATE first;
        DROP DATABASE first""")
    for name in ("restored", "copied"):
        assert psql(node.url(name), "-c", "TABLE nearby") == NEARBY
    with psycopg.connect(start(flags=[*flags, "--hold-version", "8"]).url(), autocommit=True) as held:
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState):
            held.execute("RESTORE DATABASE first FROM LATEST IN 'nodelocal://1/first'")
