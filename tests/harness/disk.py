"""A disk that can stall, fail, fill and lose power. `preload.c` is loaded into the node, and looks for flag files."""

import os
import pathlib
import random
import struct
from typing import Literal

from .commands import compiled


class Disk:
    """The disk below one data directory."""

    def __init__(self, directory: pathlib.Path) -> None:
        self._directory = directory
        self._synced = directory.with_suffix(".synced")
        self.ballast = directory.with_suffix(".ballast")
        self.library = preload_library()
        self.env = {"CHAOS_DISK": str(directory)}

    def trouble(self, kind: Literal["stall", "fail"]) -> None:
        """Makes syncs and writes wait, or fail with EIO."""
        self._directory.with_suffix(f".{kind}").touch()

    def hold_flushes(self) -> None:
        """Makes the sync of a directory wait if it follows that of a new table file."""
        self._directory.with_suffix(".hold").touch()

    def holds_a_flush(self) -> bool:
        return self._directory.with_suffix(".hold").stat().st_size > 0

    def slow(self, ms: int) -> None:
        """Makes each sync take this long."""
        self._publish(".slow", ms)

    def fill(self, free_bytes: int = 200 << 20) -> None:
        """Makes the volume report this much free space, less the size of `ballast`. The default is within a node's reserve."""
        self._publish(".free", free_bytes)

    def _publish(self, suffix: str, number: int) -> None:
        # The node may read the file at any moment, so it gets its name when it is complete.
        partial = self._directory.with_suffix(".partial")
        partial.write_text(str(number))
        partial.rename(partial.with_suffix(suffix))

    def crash_at_sync(self, number: int, first: str) -> None:
        """Kills the node before this sync. Number 1 is the first sync of a file with `first` in its path."""
        self._directory.with_suffix(".crash").write_text(f"{number} {first}")

    def heal(self) -> None:
        for suffix in (".stall", ".hold", ".fail", ".slow", ".free", ".crash"):
            self._directory.with_suffix(suffix).unlink(missing_ok=True)

    def settle(self) -> None:
        """Counts all files as synced. Call it after copying files into the directory."""
        with open(self._synced, "ab") as synced:
            for path in self._directory.rglob("*"):
                if path.is_file():
                    synced.write(struct.pack("=QQ", path.stat().st_ino, path.stat().st_size))

    def lose_power(self, random: random.Random) -> int:
        """Removes all or some of what a killed node had not synced. Returns the number of lost bytes.

        A file may lose its end, or keep its length and have a sector that was never written.
        """
        safe: dict[int, int] = {}
        for inode, size in struct.iter_unpack("=QQ", self._synced.read_bytes()):
            safe[inode] = max(size, safe.get(inode, 0))
        lost = 0
        for path in self._directory.rglob("*"):
            about = path.stat()
            kept = safe.get(about.st_ino, 0)
            if path.is_file() and kept < about.st_size:
                torn = random.randint(kept, about.st_size)
                if random.random() < 0.5:
                    if path.name.startswith("MANIFEST-"):
                        # No disk writes half a sector. In a manifest, the node rightly takes that for damage.
                        torn = max(kept, torn - torn % 512)
                    lost += blank_sectors(path, torn, about.st_size)
                    continue
                kept = random.choice([kept, torn])
                os.truncate(path, kept)
                lost += about.st_size - kept
        return lost


def preload_library() -> pathlib.Path:
    return compiled("preload.c", "-shared", "-fPIC", "-ldl")


def blank_sectors(path: pathlib.Path, start: int, end: int, sector: int = 512) -> int:
    """Zeroes from a place in a file to the end of its sector, or to the end of the file; how many bytes."""
    end = min(end, (start // sector + 1) * sector)
    with open(path, "r+b") as file:
        file.seek(start)
        file.write(bytes(end - start))
    return end - start
