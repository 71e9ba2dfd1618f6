"""Large objects through libpq's fast-path calls: psql, pg_dump and pg_restore."""

import random
import subprocess

import psycopg
import pytest
from psycopg import errors

from harness import psql

CONTENT = random.Random(1).randbytes(100_001)


def imported(url, directory):
    """Imports CONTENT with a comment; its OID."""
    (directory / "in").write_bytes(CONTENT)
    return int(
        psql(url, stdin=f"\\lo_import '{directory}/in' 'a picture'\n\\echo :LASTOID")
    )


def exported(url, oid, directory):
    psql(url, "-c", f"\\lo_export {oid} '{directory}/out'")
    return (directory / "out").read_bytes()


@pytest.mark.long
def test_a_file_goes_in_at_one_node_and_comes_out_at_another(urls, tmp_path):
    oid = imported(urls[1], tmp_path)
    assert exported(urls[2], oid, tmp_path) == CONTENT
    assert psql(urls[0], "-c", r"\lo_list") == f"{oid}|root|a picture\n"
    psql(urls[2], "-c", rf"\lo_unlink {oid}")
    assert "does not exist" in psql(
        urls[1], "-c", rf"\lo_export {oid} '{tmp_path}/out'", check=False
    )


@pytest.mark.long
@pytest.mark.parametrize("form", ["plain", "custom"])
def test_a_dump_has_the_objects_of_its_database(node, database, tmp_path, form):
    oid, name = imported(database, tmp_path), f"large_objects_{form}"
    psql(database, "-c", f"GRANT SELECT ON LARGE OBJECT {oid} TO PUBLIC")
    dump, copy = str(tmp_path / "dump"), node.url(name)
    subprocess.run(
        ["pg_dump", f"--format={form}", f"--file={dump}", database],
        check=True,
        timeout=120,
    )
    psql(node.url(), "-c", f"CREATE DATABASE {name}")
    assert psql(copy, "-c", r"\lo_list") == ""
    if form == "plain":
        psql(copy, "-f", dump)
    else:
        subprocess.run(
            ["pg_restore", "--exit-on-error", f"--dbname={copy}", dump],
            check=True,
            timeout=120,
        )
    assert exported(copy, oid, tmp_path) == CONTENT
    assert psql(copy, "-c", r"\lo_list+") == psql(database, "-c", r"\lo_list+")
    psql(node.url(), "-c", f"DROP DATABASE {name}")


@pytest.mark.long
def test_privileges_decide_who_reads_writes_and_deletes(urls):
    psql(
        urls[0], "-c", "CREATE ROLE reader; SELECT lo_from_bytea(7, 'x'), lo_create(8)"
    )
    psql(urls[0], "-c", "GRANT SELECT ON LARGE OBJECT 7 TO reader")
    with psycopg.connect(urls[1], autocommit=True) as c:
        c.execute("SET ROLE reader")
        assert c.execute("SELECT lo_get(7)").fetchone() == (b"x",)
        for refused in [
            "SELECT lo_get(8)",
            "SELECT lo_put(7, 0, 'y')",
            "SELECT lo_open(7, 131072)",
            "SELECT lo_unlink(7)",
            "SELECT * FROM pg_largeobject",
            "ALTER LARGE OBJECT 7 OWNER TO reader",
            "COMMENT ON LARGE OBJECT 7 IS 'mine'",
            "GRANT ALL ON LARGE OBJECT 8 TO reader",
        ]:
            with pytest.raises(errors.InsufficientPrivilege):
                c.execute(refused)
        c.execute("RESET ROLE")
        with pytest.raises(errors.FeatureNotSupported):
            c.execute("SELECT lo_import('missing')")
        c.execute("SET default_transaction_read_only = on")
        with pytest.raises(errors.ReadOnlySqlTransaction):
            c.execute("SELECT lo_unlink(7)")
