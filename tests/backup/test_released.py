"""A backup is a stored format: that of each release is restored."""

import pathlib
import tarfile

import pytest

from backup.client import dump, rows, run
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
    assert dump(node, "shop") == (folder / "shop.sql").read_text().splitlines()
    moment = (folder / "moment").read_text()
    run(node, f"RESTORE TABLE dropped {source} AS OF SYSTEM TIME {moment} WITH encryption_passphrase = 'released'")
    assert rows(node, "dropped") == [(1,), (3,)]
