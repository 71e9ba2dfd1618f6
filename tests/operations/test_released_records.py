"""Slots, subscriptions, jobs, schedules and connections that version 0.3.0 has stored are still there."""

import tarfile

from harness import ROOT, psql

RELEASED = ROOT / "crates/holdfast/testdata/released/background_work/f84280d.tar.gz"


def test_records_of_cluster_version_6_are_read(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "external")], start=False)
    with tarfile.open(RELEASED) as archive:
        archive.extractall(node.directory)
    node.start()

    def rows(sql):
        return psql(node.url(), "-c", "SET enable_seqscan = off", "-c", sql).splitlines()

    assert rows("SELECT slot_name, plugin FROM pg_replication_slots") == ["reader|test_decoding"]
    assert rows("SELECT subname, subenabled, subpublications FROM pg_subscription") == ["mirror|f|{stays}"]
    assert rows("SELECT pubname, tablename FROM pg_publication_tables") == ["stays|stay"]
    assert rows("SHOW EXTERNAL CONNECTIONS") == ["vault|nodelocal://1/vault|nodelocal"]
    assert rows("SELECT schedule_status FROM holdfast_schedules WHERE label = 'yearly'") == ["PAUSED"]
    assert rows("SELECT count(*) FROM stay_before") == ["40"]
    assert rows("SELECT id FROM stay WHERE nights @> 7 ORDER BY id") == ["6", "7"]
    assert rows("SELECT id FROM stay WHERE net <<= '10.0.0.8/31' ORDER BY id") == ["8", "9"]
