"""Limits and pins as stored things: the cluster version that they need, backups, and the end of their owners."""

import psycopg
import pytest

LIMITS = "SELECT rolname, datname, name, value FROM holdfast_limits ORDER BY name, datname"
STORE = "'nodelocal://1/backups'"


def test_limits_return_from_a_backup_and_end_with_their_role_or_database(start, tmp_path):
    flags = ["--external-io-dir", str(tmp_path / "external")]
    source, target = start(flags=flags), start(flags=flags)
    source.sql("CREATE ROLE batch LOGIN")
    source.sql("CREATE DATABASE shop")
    source.sql("CREATE TABLE t (v text)", dbname="shop")
    source.sql("ALTER ROLE batch SET cpu_share_limit = 20; ALTER DATABASE shop SET storage_limit = '1MB'")
    source.sql("ALTER ROLE batch IN DATABASE shop SET memory_limit = '64MB'")
    source.sql(f"BACKUP INTO {STORE}")

    target.sql(f"RESTORE FROM LATEST IN {STORE}")
    assert target.sql(LIMITS) == source.sql(LIMITS)
    target.sql(f"RESTORE DATABASE shop FROM LATEST IN {STORE} WITH new_db_name = copy")
    for database in ("shop", "copy"):
        with pytest.raises(psycopg.errors.ConfigurationLimitExceeded, match=f'storage_limit of database "{database}"'):
            target.sql("INSERT INTO t SELECT repeat('x', 10000) FROM generate_series(1, 200)", dbname=database, user="batch")

    target.sql("DROP DATABASE shop WITH (FORCE)")
    of_copy = (None, "copy", "storage_limit", 1 << 20)
    assert target.sql(LIMITS) == [("batch", None, "cpu_share_limit", 20), ("batch", "copy", "memory_limit", 64 << 20), of_copy]
    target.sql("DROP ROLE batch")
    assert target.sql(LIMITS) == [of_copy]
