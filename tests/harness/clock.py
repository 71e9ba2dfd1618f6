"""The wall clock and the boot id that one node sees. `clock.c` is loaded into the node, and reads them from files."""

import pathlib
import struct
import uuid

from .commands import compiled


class Clock:
    def __init__(self, directory: pathlib.Path) -> None:
        self._offset = directory.with_suffix(".clock")
        self._boot_id = directory.with_suffix(".boot")
        self.library = compiled("clock.c", "-shared", "-fPIC")
        self.env = {"CHAOS_CLOCK": str(self._offset), "CHAOS_BOOT_ID": str(self._boot_id)}
        self._offset.write_bytes(bytes(8))
        self.reboot()

    def set(self, ahead_seconds: float) -> None:
        """Steps the clock to this distance from true time, also while the node runs."""
        with open(self._offset, "r+b") as file:
            file.write(struct.pack("=q", int(ahead_seconds * 1000)))

    def reboot(self) -> None:
        """At its next start, the node finds that its machine has booted again."""
        self._boot_id.write_text(f"{uuid.uuid4()}\n")
