"""A small real file system on a loop device, which can be frozen and filled. It needs root."""

import errno
import os
import pathlib
import shutil
import subprocess

from harness import Missing, pipe

# The image is sparse, and filling it writes nothing.
SIZE = 1 << 30
# As in the runbook: a file that is there only to be deleted when the disk is full.
BALLAST = 400 << 20
# It runs in a process of its own, which waits for the end of its input. So it also cleans up after a run that was killed.
# The loop device goes with the mount.
CLEAN_UP = 'read -r _; if mountpoint -q "$0"; then fsfreeze --unfreeze "$0" 2>/dev/null; umount --lazy "$0" || exit; fi; rm -f "$1"'


class Volume:
    """A new ext4 at a new directory, with its image beside it. `close` thaws it and removes it."""

    def __init__(self, directory: pathlib.Path) -> None:
        programs = ["mkfs.ext4", "mount", "umount", "mountpoint", "fsfreeze"]
        if os.geteuid() != 0 or not os.path.exists("/dev/loop-control") or not all(map(shutil.which, programs)):
            raise Missing("a real file system needs root, loop devices, e2fsprogs and util-linux")
        self.directory = directory.resolve()
        self._image = self.directory.with_suffix(".image")
        self._is_frozen = False
        self.directory.mkdir()
        with open(self._image, "xb") as image:
            image.truncate(SIZE)
        self._cleaner = subprocess.Popen(["sh", "-c", CLEAN_UP, self.directory, self._image], stdin=subprocess.PIPE, start_new_session=True)
        try:
            subprocess.run(["mkfs.ext4", "-q", "-m", "0", self._image], check=True)
            subprocess.run(["mount", "-o", "loop", self._image, self.directory], check=True)
            self._allocate("ballast", BALLAST)
        except BaseException:
            self.close()
            raise

    def freeze(self) -> None:
        """Makes all writes and syncs wait. A process that waits so cannot even be killed."""
        self._check_is_own()
        self._is_frozen = True
        subprocess.run(["fsfreeze", "--freeze", self.directory], check=True)

    def thaw(self) -> None:
        if self._is_frozen:
            self._is_frozen = False
            subprocess.run(["fsfreeze", "--unfreeze", self.directory], check=True)

    def fill(self, left: int = 0) -> None:
        """Takes all free space but so many bytes, as another program could."""
        self._allocate("filler", shutil.disk_usage(self.directory).free - left)

    def delete_ballast(self) -> None:
        (self.directory / "ballast").unlink(missing_ok=True)

    def empty(self) -> None:
        """Takes back `fill` and `delete_ballast`."""
        (self.directory / "filler").unlink(missing_ok=True)
        self._allocate("ballast", BALLAST)

    def close(self) -> None:
        pipe(self._cleaner.stdin).close()
        assert self._cleaner.wait() == 0, f"{self.directory} could not be unmounted"

    def _allocate(self, name: str, size: int) -> None:
        self._check_is_own()
        with open(self.directory / name, "ab") as file:
            try:
                os.posix_fallocate(file.fileno(), 0, max(size, 1))
            except OSError as error:
                # The node has written meanwhile. The file keeps what it has got.
                if error.errno != errno.ENOSPC:
                    raise

    def _check_is_own(self) -> None:
        """Without the mount, the directory belongs to a file system of the machine, which nothing here may touch."""
        device = self.directory.stat().st_dev
        backing = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
        if not (os.path.ismount(self.directory) and backing.exists() and backing.read_text().strip() == str(self._image)):
            raise RuntimeError(f"{self.directory} is not the file system in {self._image}")
