"""Upgrades three real nodes, while clients transfer money through all of them.

    cargo xtask upgrade-test OLD_BINARY
    python -m upgrade OLD_BINARY NEW_BINARY

The old binary creates the cluster. No acknowledged transfer may be lost, and no statement may fail, except with 57P01 at
a node that stops.

From 0.5.0 on, the nodes are upgraded one by one with `--hold-version`, go back, and are upgraded for good. An old binary
with the new cluster version needs no `--hold-version`. These run all the time, and are checked after each restart:

- a slot, a subscription, a changefeed, a backup schedule, row TTL and schema changes;
- a database in three regions, with clients in each;
- indexes on letters that Unicode 18 has changed, and on the operators of a domain.

A second cluster, in one region, then goes the same way with the features of the new cluster version. Until it is raised,
new nodes refuse their statements and use no new format. Afterwards all of them work, and a standby follows the cluster.

An older cluster is upgraded by a full stop. While the third node runs the old binary, the other two must wait for it
without a change to their directories, on which the old binary must run again.

From 0.4.0 on, both ways also check:

- a sequence: it repeats no value, and is in order after the upgrade;
- views of both binaries: they give the same rows at all nodes, and keep their meaning after the upgrade.
"""

import contextlib
import pathlib
import shutil
import sys
import tempfile
from collections.abc import Iterator, Sequence

import harness
from regions.far_waits import REGIONS

from .member import NEW_VERSION
from .run import OLDEST_VERSION, Run


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    old, new = sys.argv[1:]
    with new_run(old, new, REGIONS) as run, contextlib.ExitStack() as cleanup:
        run.begin_old_features(cleanup)
        if run.has_new_version():
            run.replace_within_version()
        elif run.old_version < OLDEST_VERSION:
            run.upgrade_by_full_stop()
            run.old_binary_is_kept_out()
        else:
            run.upgrade()
            run.old_binary_is_kept_out()
        run.check()
    if OLDEST_VERSION <= run.old_version < NEW_VERSION:
        # Followers get replica leases only in the region of their leaseholder.
        with new_run(old, new, [REGIONS[0]] * 3) as run:
            run.begin_new_features()
            run.upgrade()
            run.check()


@contextlib.contextmanager
def new_run(old: str, new: str, regions: Sequence[str]) -> Iterator[Run]:
    folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-upgrade-"))
    print(f"logs and data are in {folder}, and stay there after a failure")
    with harness.cluster(3, binary=old, folder=folder, fixed_ports=True, startup_seconds=120, start=False) as nodes:
        run = Run(old, new, nodes)
        run.create(regions)
        yield run
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
