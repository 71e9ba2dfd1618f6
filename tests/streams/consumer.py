"""A program that prints a stream."""

import os
import select
import subprocess
from collections import deque


class Consumer:
    """It gets only as far as the test reads, and a pipe's buffer further. Its errors go to the file `log`."""

    def __init__(self, command, log):
        self.log, self.lines, self.unfinished = log, deque(), b""
        with open(log, "ab") as file:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=file)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def line(self):
        while not self.lines:
            assert self._read(), f"the consumer has ended: {self.errors()}"
        return self.lines.popleft()

    def rest(self):
        """The whole lines until it ends."""
        while self._read():
            pass
        self.process.wait()
        rest, self.lines = list(self.lines), deque()
        return rest

    def kill(self):
        """kill -9; the lines that were not read yet."""
        self.process.kill()
        return self.rest()

    def errors(self):
        return self.log.read_text(errors="replace")[-4000:]

    def _read(self):
        assert select.select([self.process.stdout], [], [], 60)[0], f"the consumer prints nothing: {self.errors()}"
        more = os.read(self.process.stdout.fileno(), 1 << 16)
        *whole, self.unfinished = (self.unfinished + more).split(b"\n")
        self.lines.extend(line.decode() for line in whole)
        return bool(more)
