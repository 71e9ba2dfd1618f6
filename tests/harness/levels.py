"""Which tests wait for the middle level, `cargo xtask test --full`."""

import functools

from .commands import ROOT


@functools.cache
def full_tests() -> frozenset[str]:
    """The test functions of `tests/full.txt`, each as FILE::FUNCTION."""
    lines = (ROOT / "tests/full.txt").read_text().splitlines()
    return frozenset(line for line in lines if line and not line.startswith("#"))
