"""One `holdfast start`: its command line, its process and its log."""

import os
import pathlib
import re
import signal
import subprocess
import threading
import time
from collections.abc import Callable

from .addresses import ANY_PORT
from .clock import Clock
from .commands import holdfast, pipe
from .cpu_limit import CpuLimit
from .disk import Disk
from .endpoints import HttpEndpoint, SqlEndpoint
from .errors import Broken
from .relay import Relay
from .waiting import eventually

# A line of the log that no input and no fault may cause.
BUG = re.compile(r"panicked at|invariant violated")


class Node(SqlEndpoint, HttpEndpoint):
    """A node of a `Cluster`, which can be stopped and started again on the same directory.

    Each start reads the attributes again. Change `flags`, `env`, `certs` or `binary` to restart with other settings.
    """

    # These exist after the first launch.
    process: subprocess.Popen[str]
    _reader: threading.Thread
    # These exist with the options `clocks`, `disks` and `relays`.
    clock: Clock
    disk: Disk
    relay: Relay

    def __init__(self, number: int, directory: pathlib.Path, binary: str) -> None:
        # The position in the `Cluster`, from 1. The nodes choose their ids themselves, in another order.
        self.number = number
        self.id: int | None = None
        self.directory = directory
        self.log = directory.with_suffix(".log")
        self.binary = binary
        self.flags: list[str] = []
        self.env: dict[str, str] = {}
        self.libraries: set[pathlib.Path] = set()
        # A program that runs the binary, with its arguments.
        self.launcher: list[str] = []
        self.cpu_limit: CpuLimit | None = None
        self.locality = ""
        # It is set with the option `regions`.
        self.region = ""
        self.advertise_addr = ""
        self.join: list[str] = []
        # How many nodes create the cluster together. It is 0 for a node that only joins.
        self.founders = 0
        self.startup_seconds = 300.0
        # It is set while the node serves.
        self.ready = threading.Event()
        self.sql_addr = self.rpc_addr = self.http_addr = ANY_PORT
        self._listen = {"sql": ANY_PORT, "rpc": ANY_PORT, "http": ANY_PORT}
        self._stray_output: list[str] = []
        self._log_bytes_checked = 0
        self.log.touch()

    def listen(self, **addrs: str) -> None:
        """Chooses the address of the port `sql`, `rpc` or `http` for the following starts."""
        self._listen |= addrs
        for port, addr in addrs.items():
            setattr(self, f"{port}_addr", addr)

    def start(self) -> None:
        """Launches the node and waits until it serves."""
        self.launch()
        self.await_ready()

    def launch(self) -> None:
        """Starts the process and returns at once, as a node needs that must wait for others."""
        assert not self.runs(), f"node {self.number} runs already"
        self._forget_process()
        env = {**os.environ, **self.env}
        if self.libraries:
            env["LD_PRELOAD"] = " ".join(map(str, sorted(self.libraries)))
        command = [*(self.cpu_limit.launcher if self.cpu_limit else []), *self.launcher, self.binary, *self.arguments(), *self.flags]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True)
        self._reader = threading.Thread(target=self._read_output, daemon=True)
        self._reader.start()

    def await_ready(self) -> None:
        await_all([self])

    def runs(self) -> bool:
        return hasattr(self, "process") and self.process.poll() is None

    def signal(self, which: int) -> None:
        self.process.send_signal(which)

    def hang_up(self) -> None:
        self.signal(signal.SIGHUP)

    def kill(self) -> None:
        """Sends SIGKILL, if the node runs."""
        self.ready.clear()
        if self.runs():
            self.process.kill()
            self.process.wait()
        self._forget_process()

    def stop(self, timeout: float = 60) -> int:
        """Sends SIGTERM. Returns the exit status."""
        self.signal(signal.SIGTERM)
        return self.await_exit(timeout)

    def await_exit(self, timeout: float = 60) -> int:
        """Returns the exit status."""
        try:
            status = self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            raise Broken(f"node {self.number} does not end within {timeout} s") from None
        self._forget_process()
        return status

    def admin(self, *words: object, binary: str | None = None, timeout: float | None = 120) -> tuple[int, str]:
        """Runs `holdfast node WORDS` against this node. Returns the exit status and the output."""
        security = self.certs.flags if self.certs else []
        return holdfast("node", *words, "--rpc-addr", self.rpc_addr, *security, binary=binary or self.binary, timeout=timeout)

    def logs(self, text: str, cause: Callable[[], object]) -> None:
        """Calls `cause`, and waits until the node has logged this text."""
        before = self.log.stat().st_size
        cause()
        eventually(lambda: text.encode() in self.log.read_bytes()[before:], what=f"the log line {text!r}")

    def log_tail(self) -> str:
        return self.log.read_text(errors="replace")[-2000:]

    def take_bugs(self) -> list[str]:
        """The panics and violated invariants that were logged since the last call. What is taken fails no test."""
        with open(self.log, "rb") as log:
            log.seek(self._log_bytes_checked)
            new = log.read()
        if self.runs():
            # The node may be in the middle of a line.
            new = new[: new.rfind(b"\n") + 1]
        self._log_bytes_checked += len(new)
        return [f"{self.log}: {line}" for line in new.decode(errors="replace").splitlines() if BUG.search(line)]

    def arguments(self) -> list[str]:
        """The arguments of the binary, apart from `flags`."""
        values = {
            "--data-dir": self.directory,
            **{f"--{port}-addr": addr for port, addr in self._listen.items()},
            "--advertise-addr": self.advertise_addr,
            "--join": ",".join(self.join),
            "--bootstrap-expect": self.founders,
            "--locality": self.locality,
        }
        words = [word for flag, value in values.items() if value for word in (flag, str(value))]
        return ["start", *(self.certs.flags if self.certs else ["--insecure"]), *words]

    def _read_output(self) -> None:
        """A node prints lines of the form `name=value`, and then `ready`."""
        with pipe(self.process.stdout) as output:
            for line in output:
                name, equals, value = line.strip().partition("=")
                if name in ("sql_addr", "rpc_addr", "http_addr"):
                    setattr(self, name, value)
                elif name == "node_id":
                    self.id = int(value)
                elif name == "ready":
                    self.ready.set()
                elif not equals:
                    self._stray_output.append(line)

    def _forget_process(self) -> None:
        # The reader may still be about to see the `ready` of the process that has ended.
        if hasattr(self, "_reader"):
            self._reader.join()
        self.ready.clear()
        self._stray_output.clear()


def await_all(nodes: list[Node]) -> None:
    """Waits until all serve. It fails as soon as one has ended, because the others may wait for that one."""
    begun = time.monotonic()
    while starting := [node for node in nodes if not node.ready.is_set()]:
        for node in starting:
            if not node._reader.is_alive() and not node.ready.is_set():
                raise Broken(f"node {node.number} did not start: {node.log_tail()}")
            if time.monotonic() - begun > node.startup_seconds:
                raise Broken(f"node {node.number} does not serve within {node.startup_seconds} s: {node.log_tail()}")
        starting[0].ready.wait(0.05)
    for node in nodes:
        if node._stray_output:
            raise Broken(f"node {node.number} printed {node._stray_output}")
