"""Upgrades three real nodes one by one, while clients transfer money through all of them.

    cargo xtask upgrade-test OLD_BINARY
    python -m upgrade OLD_BINARY NEW_BINARY

The old binary creates the cluster. The nodes are upgraded with `--hold-version`, go back, and are upgraded for good.
An old binary with the new cluster version needs no `--hold-version`.
No acknowledged transfer may be lost, and no statement may fail, except with 57P01 at a node that stops.

From 0.3.0 on, a slot, a subscription, a changefeed, a backup schedule, row TTL and schema changes run all the time.
They are checked after each restart. From 0.4.0 on, so are:

- a sequence: it repeats no value, and is in order after the upgrade;
- a database in three regions, with clients in each;
- views of both binaries: they give the same rows at all nodes, and keep their meaning after the upgrade.

From 0.5.0 on, so are indexes on letters that Unicode 18 has changed, and on the operators of a domain.
"""

import contextlib
import pathlib
import shutil
import sys
import tempfile

import harness

from .run import Run


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    old, new = sys.argv[1:]
    folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-upgrade-"))
    print(f"logs and data are in {folder}, and stay there after a failure")
    with contextlib.ExitStack() as cleanup:
        nodes = cleanup.enter_context(harness.cluster(3, binary=old, folder=folder, fixed_ports=True, startup_seconds=120, start=False))
        run = Run(old, new, nodes)
        run.create(cleanup)
        if run.has_new_version():
            run.replace_within_version()
        else:
            run.upgrade()
            run.old_binary_is_kept_out()
        run.check()
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
