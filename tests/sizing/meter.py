"""What a node uses during one step, from Linux's /proc."""

import contextlib
import os
import pathlib
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass

from harness import Node

EVICT_EVERY_SECONDS = 5
HEADER = "| step | seconds | CPU seconds | peak memory, MiB | read, MB | written, MB | notes |\n" + "|---" * 7 + "|"


@dataclass
class Usage:
    step: str
    seconds: float = 0
    cpu_seconds: float = 0
    peak_bytes: int = 0
    # Reads of files, whether the kernel had cached them or not.
    read_bytes: int = 0
    written_bytes: int = 0
    notes: str = ""

    def row(self) -> str:
        sizes = f"{self.peak_bytes >> 20} | {self.read_bytes / 1e6:,.1f} | {self.written_bytes / 1e6:,.1f}"
        return f"| {self.step} | {self.seconds:.1f} | {self.cpu_seconds:.1f} | {sizes} | {self.notes} |"


@contextlib.contextmanager
def measure(node: Node, step: str) -> Iterator[Usage]:
    """Fills in the result when the block ends. The block may start the node."""
    usage = Usage(step)
    before = (0.0, 0, 0)
    if node.runs():
        # This resets the peak of the resident memory.
        _proc(node, "clear_refs").write_text("5")
        before = _totals(node)
    begun = time.monotonic()
    yield usage
    usage.seconds = time.monotonic() - begun
    cpu_seconds, read_bytes, written_bytes = _totals(node)
    usage.cpu_seconds = cpu_seconds - before[0]
    usage.read_bytes = read_bytes - before[1]
    usage.written_bytes = written_bytes - before[2]
    usage.peak_bytes = _field(node, "status", "VmHWM") << 10


def table_files(node: Node) -> list[pathlib.Path]:
    return list((node.directory / "engine/data").glob("*.sst"))


@contextlib.contextmanager
def without_page_cache(node: Node) -> Iterator[None]:
    """Regularly drops the node's table files from the kernel's cache, for which a small machine has no memory."""
    done = threading.Event()

    def evict() -> None:
        while not done.wait(EVICT_EVERY_SECONDS):
            for path in table_files(node):
                with contextlib.suppress(FileNotFoundError), open(path, "rb", buffering=0) as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    thread = threading.Thread(target=evict)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def _totals(node: Node) -> tuple[float, int, int]:
    user, system = _proc(node, "stat").read_text().rpartition(")")[2].split()[11:13]
    return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK"), _field(node, "io", "rchar"), _field(node, "io", "write_bytes")


def _field(node: Node, file: str, name: str) -> int:
    return next(int(line.split()[1]) for line in _proc(node, file).read_text().splitlines() if line.startswith(f"{name}:"))


def _proc(node: Node, file: str) -> pathlib.Path:
    return pathlib.Path(f"/proc/{node.process.pid}/{file}")
