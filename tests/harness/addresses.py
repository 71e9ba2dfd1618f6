"""Addresses that are known before a server starts, and that no other process takes meanwhile."""

import itertools
import os

# The kernel chooses the port.
ANY_PORT = "127.0.0.1:0"

_PORTS = itertools.count(7433)


def own_host() -> str:
    """A loopback address that only this process uses. It is derived from the process id."""
    pid = os.getpid()
    return f"127.{1 + (pid >> 16)}.{pid >> 8 & 255}.{pid & 255}"


def free_port() -> int:
    """A port of `own_host` that this process has not used yet."""
    return next(_PORTS)


def free_addr() -> str:
    return f"{own_host()}:{free_port()}"
