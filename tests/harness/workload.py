"""A `holdfast workload run` that goes on until it is closed, and the lines of progress that it prints."""

import dataclasses
import re
import subprocess
import threading
import time

from .commands import pipe
from .errors import Broken

PROGRESS = re.compile(r"\d+\.\ds ")


@dataclasses.dataclass(frozen=True)
class Progress:
    """Totals since the start of the load, at a time of the monotonic clock."""

    at: float
    transactions: int = 0
    # Attempts that the client had to repeat after a conflict.
    retries: int = 0
    errors: int = 0


class Load:
    def __init__(self, binary: str, arguments: list[str], urls: list[str], clients: int) -> None:
        command = [binary, "workload", "run", *arguments, f"--clients={clients}", "--duration=365d", "--progress=250ms"]
        command += [f"--url={url}" for url in urls]
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self._progress = Progress(time.monotonic())
        # All other lines, which describe errors.
        self.messages: list[str] = []
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def progress(self) -> Progress:
        if not self._reader.is_alive():
            raise Broken(f"the workload has ended: {' '.join(self.messages[-5:])}")
        return self._progress

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
        self._reader.join()

    def _read(self) -> None:
        titles: list[str] = []
        with pipe(self._process.stdout) as output:
            for line in output:
                if line.startswith("elapsed"):
                    titles = line.split()
                elif PROGRESS.match(line):
                    cells = dict(zip(titles, line.split(), strict=True))
                    last = self._progress
                    self._progress = Progress(
                        time.monotonic(),
                        last.transactions + int(cells["count"]),
                        last.retries + int(cells["retries"]),
                        last.errors + int(cells["errors"]),
                    )
                else:
                    self.messages.append(line.strip())
