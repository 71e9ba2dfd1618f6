"""The two ways in which the harness ends a test or a program."""


class Broken(AssertionError):
    """A node or a cluster does what it must not do."""


class Missing(Exception):
    """A package or a program is not installed. pytest skips the test, or fails it under `--require-programs`."""
