"""Records the backup of a release for test_released.py. In tests/:

    HOLDFAST_BIN=BINARY python -m backup.record VERSION
"""

import pathlib
import sys
import tarfile
import tempfile

import harness
from backup.client import dump, now, one, run
from harness import Node, eventually, psql

HERE = pathlib.Path(__file__).parent
SCHEDULE = """CREATE OR REPLACE SCHEDULE s FOR BACKUP INTO 'nodelocal://1/backups'
    WITH revision_history, encryption_passphrase = 'released' RECURRING '@yearly' FULL BACKUP '{}'"""


def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    return entry.replace(uid=0, gid=0, uname="", gname="", mtime=0, deep=False)


def record(node: Node, folder: pathlib.Path) -> None:
    """A chain of a full backup, an increment, a full backup and an increment."""

    def back_up(full: str) -> None:
        # An increment of a schedule ends half a second ago.
        wanted = now(node)
        eventually(lambda: now(node) > wanted + 1_000_000_000)
        run(node, SCHEDULE.format(full))
        eventually(lambda: (it := one(node, "SHOW SCHEDULES")).jobsrunning == 0 and (it.moment or 0) > wanted)

    run(node, "CREATE DATABASE shop")
    back_up("@yearly")
    psql(node.url("shop"), "-f", HERE / "everything.sql")
    back_up("@every 1s")
    psql(node.url(), "-c", "CREATE TABLE dropped AS SELECT generate_series(1, 3) AS id", "-c", "DELETE FROM dropped WHERE id = 2")
    (folder / "moment").write_text(str(now(node)))
    run(node, "DROP TABLE dropped")
    back_up("@yearly")
    (folder / "shop.sql").write_text("".join(f"{line}\n" for line in dump(node, "shop")))


def main(version: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        folder = pathlib.Path(directory) / "external"
        with harness.cluster(flags=["--external-io-dir", str(folder)]) as [node]:
            record(node, folder)
        with tarfile.open(HERE / "released" / f"{version}.tar.gz", "w:gz") as archive:
            for path in sorted(folder.iterdir()):
                archive.add(path, path.name, filter=anonymous)


if __name__ == "__main__":
    main(*sys.argv[1:])
