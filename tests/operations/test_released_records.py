"""The records that each release has added are still there, and keep their meaning."""

import tarfile

import psycopg
import pytest

from harness import ROOT, psql

RELEASED = ROOT / "crates/holdfast/testdata/released"


@pytest.fixture
def node(start, tmp_path):
    return start(flags=["--external-io-dir", str(tmp_path / "external")], start=False)


def start_on(node, name):
    """Returns a function that gives the rows of a query."""
    with tarfile.open(RELEASED / f"{name}.tar.gz") as archive:
        archive.extractall(node.directory)
    node.start()
    return lambda sql: psql(node.url(), "-c", "SET enable_seqscan = off", "-c", sql).splitlines()


def test_records_of_cluster_version_6_are_read(node):
    rows = start_on(node, "background_work/f84280d")
    assert rows("SELECT slot_name, plugin FROM pg_replication_slots") == ["reader|test_decoding"]
    assert rows("SELECT subname, subenabled, subpublications FROM pg_subscription") == ["mirror|f|{stays}"]
    assert rows("SELECT pubname, tablename FROM pg_publication_tables") == ["stays|stay"]
    assert rows("SHOW EXTERNAL CONNECTIONS") == ["vault|nodelocal://1/vault|nodelocal"]
    assert rows("SELECT schedule_status FROM holdfast_schedules WHERE label = 'yearly'") == ["PAUSED"]
    assert rows("SELECT count(*) FROM stay_before") == ["40"]
    assert rows("SELECT id FROM stay WHERE nights @> 7 ORDER BY id") == ["6", "7"]
    assert rows("SELECT id FROM stay WHERE net <<= '10.0.0.8/31' ORDER BY id") == ["8", "9"]


def test_records_of_cluster_version_7_are_read(node):
    rows = start_on(node, "version_7/2a391d3")
    assert rows("SELECT name, count(*) FROM depot JOIN parcel USING (city) WHERE city = 2 GROUP BY name") == ["depot 2|5"]
    assert rows("SELECT id, doubled, spot, kept FROM parcel WHERE label = 'p7'") == ["7|14|[7,0]|infinity"]
    assert rows("TABLE gaps") == ["29|'parcel':1"]
    assert rows("SELECT relpersistence FROM pg_class WHERE relname = 'scratch'") == ["u"]
    assert rows("SELECT datistemplate FROM pg_database WHERE datname = 'pattern'") == ["t"]
    assert rows("SHOW CLUSTER SETTING kv.snapshot_rebalance.max_rate") == ["4MB"]
    newer = "SET compatibility = 'postgresql-18';"
    assert rows(f"{newer} SELECT conname, conenforced FROM pg_constraint WHERE conname IN ('has_name', 'light') ORDER BY 1") == [
        "has_name|t", "light|f"]
    assert rows(f"{newer} SELECT pubgencols, suborigin FROM pg_publication, pg_subscription") == ["s|none"]
    assert rows(f"{newer} SELECT relacl[2] FROM pg_class WHERE relname = 'depot'") == ["keeper=m/root"]
    assert rows(f"{newer} SELECT inherit_option FROM pg_auth_members WHERE member = 'porter'::regrole") == ["f"]
    with pytest.raises(psycopg.errors.RaiseException, match="nothing is dropped"):
        node.sql("DROP TABLE scratch")
