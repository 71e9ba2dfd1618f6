"""A backup is a stored format: that of each release is restored."""

import pathlib
import tarfile

import pytest

from backup.client import comparable, dump, rows, run
from harness import holdfast

RELEASED = pathlib.Path(__file__).with_name("released")


@pytest.mark.parametrize("archive", sorted(path.name for path in RELEASED.glob("*.tar.gz")))
def test_the_backup_of_a_release_is_restored(single, folder, archive):
    with tarfile.open(RELEASED / archive) as files:
        files.extractall(folder, filter="data")
    status, said = holdfast("backup", "verify", folder / "backups", "--encryption-passphrase", "released")
    assert status == 0 and "(1 compared" in said, said
    node, source = single(), "FROM LATEST IN 'nodelocal://1/backups'"
    run(node, f"RESTORE {source} WITH encryption_passphrase = 'released'")
    assert dump(node, "shop") == comparable((folder / "shop.sql").read_text())
    moment = (folder / "moment").read_text()
    run(node, f"RESTORE TABLE dropped {source} AS OF SYSTEM TIME {moment} WITH encryption_passphrase = 'released'")
    assert rows(node, "dropped") == [(1,), (3,)]


def test_the_minor_version_of_pg_dump_does_not_matter():
    earlier = "-- Dumped by pg_dump version 15.8\n\nCREATE SCHEMA s;\n"
    later = "\\restrict key\n\n-- Dumped by pg_dump version 15.20\n\nCREATE SCHEMA s;\n\n\\unrestrict key\n"
    assert comparable(earlier) == comparable(later) == ["CREATE SCHEMA s;"]
