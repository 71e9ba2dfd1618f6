"""Statistics objects in psql, dumps, backups and copies. The golden sessions have their statements and estimates."""

import pathlib
import re
import subprocess
from collections.abc import Callable

import pytest

from harness import Node, psql
from harness.postgres import postgres_18, temporary_postgres

SCHEMA = """
    CREATE SCHEMA kit;
    CREATE TYPE side AS ENUM ('east', 'west');
    CREATE TABLE homes (id int PRIMARY KEY, zip int, side side);
    INSERT INTO homes SELECT i, i % 10, CASE WHEN i % 10 < 5 THEN 'east' ELSE 'west' END::side FROM generate_series(1, 200) i;
    CREATE STATISTICS places ON zip, side FROM homes;
    CREATE STATISTICS kit.computed (ndistinct) ON zip, (side = 'east'), abs(id) FROM homes;
    ALTER STATISTICS places SET STATISTICS 50;
    COMMENT ON STATISTICS places IS 'a postcode has one side';
    ANALYZE homes;
"""
LISTINGS = r"""
    \d homes
    \dX *.*
    SELECT stxname, obj_description(oid, 'pg_statistic_ext') FROM pg_statistic_ext ORDER BY 1;
"""


def estimate(url: str, table: str = "homes") -> int:
    """20 rows match. With independent columns they would be 10."""
    plan = psql(url, "-c", f"EXPLAIN SELECT * FROM {table} WHERE zip = 3 AND side = 'east'")
    return int(re.findall(r"rows=(\d+)", plan)[0])


def dump(url: str, program: str | pathlib.Path = "pg_dump") -> str:
    return subprocess.run([program, url], capture_output=True, text=True, timeout=120, check=True).stdout


@pytest.mark.long
def test_a_dump_goes_to_postgres_and_back(fresh_node: Node) -> None:
    psql(fresh_node.url(), stdin=SCHEMA + "CREATE DATABASE back")
    with temporary_postgres() as postgres:
        psql(postgres.url(), stdin=dump(fresh_node.url()))
        psql(fresh_node.url("back"), stdin=dump(postgres.url()) + "ANALYZE")
        assert psql(fresh_node.url("back"), stdin=LISTINGS) == psql(postgres.url(), stdin=LISTINGS)
    assert estimate(fresh_node.url("back")) == 20


@pytest.mark.long
def test_a_dump_of_version_18_has_the_objects(fresh_node: Node) -> None:
    psql(fresh_node.url(), stdin=SCHEMA + "ALTER DATABASE holdfast SET compatibility = 'postgresql-18'")
    dumped = dump(fresh_node.url(), postgres_18() / "pg_dump")
    assert "CREATE STATISTICS kit.computed (ndistinct) ON zip, (side = 'east'::public.side), abs(id) FROM public.homes;" in dumped
    assert "ALTER STATISTICS public.places SET STATISTICS 50;" in dumped
    assert dumped.count("SET STATISTICS") == 1


def test_copies_have_their_own_objects_and_findings(start: Callable[..., Node], tmp_path: pathlib.Path) -> None:
    node = start(flags=["--external-io-dir", str(tmp_path / "backups")])
    node.sql("CREATE DATABASE first")
    psql(node.url("first"), stdin=SCHEMA + """
        BACKUP TABLE homes INTO 'nodelocal://1/table';
        RESTORE TABLE homes AS beside FROM LATEST IN 'nodelocal://1/table'""")
    names = "SELECT stxname FROM pg_statistic_ext WHERE stxrelid = 'beside'::regclass ORDER BY 1"
    assert psql(node.url("first"), "-c", names) == "computed1\nplaces1\n"
    assert estimate(node.url("first"), "beside") == 20
    psql(node.url("first"), "-c", "DROP TABLE beside")
    listed = psql(node.url("first"), stdin=LISTINGS)
    psql(node.url(), stdin="""
        BACKUP DATABASE first INTO 'nodelocal://1/first';
        RESTORE DATABASE first FROM LATEST IN 'nodelocal://1/first' WITH new_db_name = restored;
        CREATE DATABASE copied TEMPLATE first;
        DROP DATABASE first""")
    node.kill()
    node.start()
    for database in ["restored", "copied"]:
        assert psql(node.url(database), stdin=LISTINGS) == listed
        assert estimate(node.url(database)) == 20
