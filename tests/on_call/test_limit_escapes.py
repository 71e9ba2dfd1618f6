"""A role can neither lift its limits nor store data where they do not count."""

import concurrent.futures

import psycopg
import pytest
from psycopg.errors import ConfigurationLimitExceeded, InsufficientPrivilege

from harness import eventually

NOISE = " || ".join(["md5(random()::text)"] * 40)


@pytest.fixture
def url(secure_node):
    secure_node.sql("CREATE USER tenant PASSWORD 'p'")
    secure_node.sql("CREATE DATABASE tenant OWNER tenant")
    secure_node.sql("ALTER ROLE tenant SET storage_limit = '300kB'; ALTER ROLE tenant SET temp_file_limit = '64kB'")
    yield secure_node.url("tenant", "tenant", password="p")
    secure_node.sql("DROP DATABASE tenant WITH (FORCE)")
    secure_node.sql("DROP ROLE tenant")


@pytest.fixture
def tenant(url):
    with psycopg.connect(url, autocommit=True) as session:
        yield session


def test_only_a_superuser_changes_temp_file_limit(url, tenant):
    for statement in (
        "SET temp_file_limit = -1",
        "SELECT set_config('Temp_File_Limit', '-1', true)",
        "ALTER ROLE tenant RESET temp_file_limit",
        "ALTER ROLE tenant IN DATABASE tenant SET temp_file_limit = -1",
        "CREATE FUNCTION f() RETURNS int SET temp_file_limit = -1 RETURN 1",
    ):
        with pytest.raises(InsufficientPrivilege):
            tenant.execute(statement)
    with pytest.raises(psycopg.OperationalError, match="permission denied to set parameter"):
        psycopg.connect(url, options="-c temp_file_limit=-1")
    tenant.execute("ALTER ROLE tenant RESET ALL")
    with psycopg.connect(url) as again:
        assert again.execute("SHOW temp_file_limit").fetchone() == ("64kB",)


@pytest.mark.parametrize("change", [
    f"ALTER TABLE t ADD v text DEFAULT {NOISE}",
    f"BEGIN; ALTER TABLE t ALTER w TYPE text USING {NOISE}; COMMIT",
    "CREATE INDEX ON t ((" + " || ".join(f"md5((k + {n})::text)" for n in range(40)) + "))",
], ids=["column", "type", "index"])
def test_an_online_schema_change_counts(tenant, change):
    tenant.execute("CREATE TABLE t (k int PRIMARY KEY, w int); INSERT INTO t SELECT generate_series(1, 1000)")
    tenant.execute("SET schema_change_online_rows = 1")
    with pytest.raises(ConfigurationLimitExceeded):
        tenant.execute(change)
    tenant.rollback()
    tenant.execute("CREATE INDEX ON t (w)")


@pytest.mark.parametrize("definition", [
    "COMMENT ON TABLE t{n} IS '{text}'",
    "COMMENT ON CONSTRAINT t{n}_pkey ON t{n} IS '{text}'",
    "ALTER TABLE t{n} ADD v text DEFAULT '{text}'",
    "CREATE POLICY p ON t{n} USING (k::text <> '{text}')",
    "CREATE FUNCTION f{n}() RETURNS text RETURN '{text}'",
    "ALTER ROLE tenant SET own.name{n} = '{text}'",
])
def test_definitions_count(tenant, definition):
    statements = [definition.format(n=n, text="x" * 120_000) for n in range(3)]
    tenant.execute("; ".join(f"CREATE TABLE t{n} (k int PRIMARY KEY)" for n in range(3)))
    tenant.execute(statements[0])
    with pytest.raises(ConfigurationLimitExceeded):
        for statement in statements[1:]:
            tenant.execute(statement)


def test_a_role_above_its_limit_can_revoke_truncate_and_drop(secure_node, tenant):
    tenant.execute("CREATE TABLE t (k serial PRIMARY KEY); CREATE FUNCTION f() RETURNS int RETURN 1")
    secure_node.sql("ALTER ROLE tenant SET storage_limit = '1'")
    with pytest.raises(ConfigurationLimitExceeded):
        tenant.execute("CREATE VIEW v AS TABLE t")
    for statement in ("REVOKE ALL ON FUNCTION f FROM PUBLIC", "ALTER ROLE tenant PASSWORD 'q'", "TRUNCATE t RESTART IDENTITY", "DROP TABLE t"):
        tenant.execute(statement)


WIDE_INDEX = "CREATE INDEX ON t ((repeat(md5(k::text), 30)))"


def fill(node, tenant, rows, *limits):
    node.sql("ALTER ROLE tenant RESET storage_limit")
    tenant.execute(f"CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, {rows})")
    for limit in limits:
        node.sql(f"ALTER ROLE tenant SET {limit}")


@pytest.mark.parametrize("limits, name", [([], "temp_file_limit"), (["temp_file_limit = -1", "temp_disk_limit = '64kB'"], "temp_disk_limit")])
def test_the_sort_of_an_online_build_counts(secure_node, url, tenant, limits, name):
    fill(secure_node, tenant, 6000, "memory_limit = '4MB'", *limits)
    with psycopg.connect(url, autocommit=True) as builder:
        builder.execute("SET schema_change_online_rows = 1")
        with pytest.raises(ConfigurationLimitExceeded, match=name):
            builder.execute(WIDE_INDEX)


def test_an_online_build_waits_for_the_rate_of_writes(secure_node, tenant):
    fill(secure_node, tenant, 3000, "write_rate_limit = '10kB'")
    tenant.execute("SET schema_change_online_rows = 1")
    job_waits = """SELECT 1 FROM holdfast_limits WHERE rolname = 'tenant' AND name = 'write_rate_limit' AND waiting > 0
                   AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'WriteRate')"""
    with concurrent.futures.ThreadPoolExecutor() as threads:
        building = threads.submit(tenant.execute, WIDE_INDEX)
        try:
            eventually(lambda: building.done() or secure_node.sql(job_waits))
            assert not building.done()
        finally:
            secure_node.sql("ALTER ROLE tenant RESET write_rate_limit")
        building.result()
