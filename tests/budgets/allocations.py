"""Counts the allocations in a profile, also where the compiler has inlined the allocator."""

import os
import re
import subprocess
from collections import Counter

from .callgrind import Profile

ALLOCATOR = re.compile(r"__rust_(alloc|alloc_zeroed|realloc)$|^(malloc|calloc|realloc|posix_memalign|aligned_alloc)$|^operator new")


class Allocations:
    """Link-time optimisation leaves few calls of Rust's allocator. The line tables of the binary tell where its copies are."""

    def __init__(self, binary: str) -> None:
        self.binary = os.path.realpath(binary)
        # For each address, the place where the allocator was inlined, or nothing if it has other code.
        self._sites: dict[int, tuple[str, ...]] = {}

    def count(self, profile: Profile) -> Counter[str]:
        """By the function that allocates."""
        own = [instruction for instruction in profile.executions if instruction.file == self.binary]
        self._look_up(sorted({instruction.address for instruction in own} - self._sites.keys()))
        # The allocator has no loop, so a copy has run as often as its most frequent instruction.
        copies: Counter[tuple[str, tuple[str, ...]]] = Counter()
        for instruction in own:
            if site := self._sites[instruction.address]:
                copy = (instruction.function, site)
                copies[copy] = max(copies[copy], profile.executions[instruction])
        counts = profile.callers(ALLOCATOR)
        for (function, _), count in copies.items():
            counts[function] += count
        return counts

    def _look_up(self, addresses: list[int]) -> None:
        # The linker names have hashes, which keep the instances of a generic function apart.
        command = ["llvm-symbolizer", "--inlines", "--no-demangle", "--basenames", f"--obj={self.binary}"]
        done = subprocess.run(command, input="".join(f"{address:#x}\n" for address in addresses), capture_output=True, text=True, check=True)
        for address, frames in zip(addresses, done.stdout.split("\n\n")[:-1], strict=True):
            self._sites[address] = site_of(frames.splitlines()) if "__rust_" in frames else ()


def site_of(frames: list[str]) -> tuple[str, ...]:
    """The frames around the allocator. Each frame is a function and a position, and the innermost comes first."""
    for index in reversed(range(0, len(frames), 2)):
        if ALLOCATOR.search(frames[index]):
            return tuple(frames[index + 2:])
    return ()
