"""Real nodes, and the network and disks between which and on which they run."""

import itertools
import mmap
import os
import pathlib
import random
import signal
import struct
import subprocess
import threading
import time
from typing import IO, Any

import psycopg

from harness import Certs

HERE = pathlib.Path(__file__).resolve().parent.parent / "harness"
HOLD = -1
# A text in each row of the history. With TLS, nobody between the nodes can read it.
MARKER = "in-clear-text"
PAGE = os.sysconf("SC_PAGE_SIZE")


RPC_PORTS = itertools.count(17433)


def own_host() -> str:
    """A loopback address of this process alone.

    Nodes have to know each other's ports before they start. On 127.0.0.1 somebody else may take one meanwhile.
    """
    pid = os.getpid()
    return f"127.{1 + (pid >> 16)}.{pid >> 8 & 255}.{pid & 255}"


def pipe(end: IO[Any] | None) -> IO[Any]:
    assert end, "the process was started without a pipe"
    return end


class Network:
    """What lies between the nodes: `proxy.c`, and the rules that it follows."""

    WIDTH = 8

    def __init__(self, folder: pathlib.Path, host: str, ports: list[int]) -> None:
        binary, rules = folder / "proxy", folder / "rules"
        subprocess.run(["gcc", "-O2", "-pthread", f'-DMARKER="{MARKER}"', "-o", binary, HERE / "proxy.c"], check=True)
        rules.write_bytes(bytes(4 * self.WIDTH**2 + 16))
        with open(rules, "r+b") as file:
            self.rules = mmap.mmap(file.fileno(), 0)
        self.process = subprocess.Popen([binary, rules, host, *map(str, ports)], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.ports = [int(pipe(self.process.stdout).readline()) for _ in ports]

    def rule(self, source: int, target: int, late: int) -> None:
        """Bytes from one node to another are so many milliseconds late, or wait (HOLD)."""
        struct.pack_into("=i", self.rules, 4 * (source * self.WIDTH + target), late)

    def seen(self) -> tuple[int, int]:
        """How many bytes have passed, and how often MARKER could be read in them."""
        return struct.unpack_from("=qq", self.rules, 4 * self.WIDTH**2)

    def isolate(self, node: int) -> None:
        for other in range(1, len(self.ports) + 1):
            if other != node:
                self.rule(node, other, HOLD)
                self.rule(other, node, HOLD)

    def heal(self) -> None:
        for source in range(self.WIDTH):
            for target in range(self.WIDTH):
                self.rule(source, target, 0)

    def stop(self) -> None:
        self.heal()
        pipe(self.process.stdin).close()
        self.process.wait()


class Node:
    """One `holdfast start`, with its own disk."""

    def __init__(self, number: int, folder: pathlib.Path, binary: str, preload: pathlib.Path | None, command: list[str]) -> None:
        self.number, self.folder = number, folder
        self.log, self.disk = folder / f"node{number}.log", folder / f"disk{number}"
        self.command = [binary, "start", "--data-dir", str(folder / f"data{number}"), *command]
        self.environment = {**os.environ, "LD_PRELOAD": str(preload or ""), "CHAOS_DISK": str(self.disk),
                            "CHAOS_FROM": str(10 + number)}
        # A subprocess.Popen, once it was started.
        self.process: Any = None
        self.port: int | None = None
        self.id: int | None = None
        self.ready = threading.Event()
        # libpq's settings for TLS.
        self.tls: dict[str, str] = {}

    def start(self) -> None:
        """Begins; `ready` tells when it serves."""
        self.ready.clear()
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command, env=self.environment, stdin=subprocess.DEVNULL,
                                            stdout=subprocess.PIPE, stderr=log, text=True)
        threading.Thread(target=self._listen, args=(self.process,), daemon=True).start()

    def _listen(self, process: subprocess.Popen[str]) -> None:
        with pipe(process.stdout) as said:
            for line in said:
                name, _, value = line.strip().partition("=")
                if name == "sql_addr":
                    self.port = int(value.rpartition(":")[2])
                elif name == "node_id":
                    self.id = int(value)
                elif name == "ready" and process is self.process:
                    self.ready.set()

    def wait(self, seconds: float = 60) -> None:
        """Waits until it serves."""
        if not self.ready.wait(seconds):
            raise Broken(f"node {self.number} does not serve within {seconds} s after its start")

    def signal(self, which: signal.Signals) -> None:
        self.process.send_signal(which)

    def end(self, seconds: float = 60) -> int:
        """Waits until the process has ended; its status."""
        try:
            status = self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            raise Broken(f"node {self.number} does not end within {seconds} s") from None
        self.ready.clear()
        return status

    def kill(self) -> None:
        self.ready.clear()
        self.process.kill()
        self.process.wait()

    def trouble(self, kind: str, there: bool = True) -> None:
        """Makes the disk `stall` or `fail`, or well again."""
        flag = self.disk.with_suffix(f".{kind}")
        flag.touch() if there else flag.unlink(missing_ok=True)

    def slow_disk(self, ms: int) -> None:
        """Makes each sync take so many milliseconds; 0: none."""
        flag = self.disk.with_suffix(".slow")
        # Under another name first: a sync may read it at any moment.
        partial = flag.with_suffix(".partial")
        partial.write_text(str(ms))
        partial.rename(flag)
        if not ms:
            flag.unlink()

    @property
    def data(self) -> pathlib.Path:
        return self.folder / f"data{self.number}"

    def settle(self) -> None:
        """What lies on its disk was copied there, and counts as synced."""
        with open(self.disk.with_suffix(".synced"), "ab") as synced:
            for path in self.data.rglob("*"):
                if path.is_file():
                    synced.write(struct.pack("=QQ", path.stat().st_ino, path.stat().st_size))

    def lose_power(self, random: random.Random) -> int:
        """Of a node that was killed: what it had not synced is gone, or only a part of it has reached the disk.

        That part may be its beginning, or a file of full length in which some sectors were never written.
        """
        safe: dict[int, int] = {}
        for inode, size in struct.iter_unpack("=QQ", self.disk.with_suffix(".synced").read_bytes()):
            safe[inode] = max(size, safe.get(inode, 0))
        lost = 0
        for path in self.data.rglob("*"):
            about = path.stat()
            kept = safe.get(about.st_ino, 0)
            if path.is_file() and kept < about.st_size:
                torn = random.randint(kept, about.st_size)
                if random.random() < 0.5:
                    lost += blank_sectors(path, torn, about.st_size)
                    continue
                kept = random.choice([kept, torn])
                os.truncate(path, kept)
                lost += about.st_size - kept
        return lost

    def runs(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def connect(self, **options: Any) -> psycopg.Connection[Any]:
        return psycopg.connect(host="127.0.0.1", port=self.port, user="root", dbname="holdfast", connect_timeout=3,
                               **{**self.tls, **options})

    def usage(self) -> tuple[float, int, int, int] | None:
        """Seconds of processor time so far, MiB of memory, threads, and open files."""
        try:
            stat = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
            files = len(os.listdir(f"/proc/{self.process.pid}/fd"))
        except OSError:
            return None
        return (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK"), int(stat[21]) * PAGE >> 20, int(stat[17]), files


def blank_sectors(path: pathlib.Path, start: int, end: int, sector: int = 512) -> int:
    """Zeroes from a place in a file to the end of its sector, or to the end of the file; how many bytes."""
    end = min(end, (start // sector + 1) * sector)
    with open(path, "r+b") as file:
        file.seek(start)
        file.write(bytes(end - start))
    return end - start


class Broken(Exception):
    """The cluster does what it must not do."""


class Cluster:
    """See the module."""

    def __init__(self, folder: pathlib.Path, binary: str, count: int = 3, secure: bool = False) -> None:
        self.folder = folder
        self.certs = Certs(folder / "certs", binary) if secure else None
        self.flags = self.certs.flags if self.certs else []
        preload = folder / "preload.so"
        subprocess.run(["gcc", "-O2", "-shared", "-fPIC", "-o", preload, HERE / "preload.c", "-ldl"], check=True)
        host, ports = own_host(), [next(RPC_PORTS) for _ in range(count)]
        self.network = Network(folder, host, ports)
        outside = [f"127.0.0.1:{port}" for port in self.network.ports]
        self.nodes = [
            Node(number, folder, binary, preload,
                 [*(self.flags or ["--insecure"]), "--sql-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0", "--rpc-addr", f"{host}:{port}",
                  "--advertise-addr", advertise, "--join", ",".join(outside), "--bootstrap-expect", str(count)])
            for number, (port, advertise) in enumerate(zip(ports, outside), 1)
        ]
        for node in self.nodes:
            node.tls = self.certs.settings("root") if self.certs else {}
        self.binary, self.rpc_addrs = binary, [f"{host}:{port}" for port in ports]
        self.start()

    def start(self) -> None:
        """Starts whoever does not run, and waits until all serve."""
        for node in self.nodes:
            if not node.runs():
                node.start()
        for node in self.nodes:
            node.wait()

    def mend(self) -> None:
        """Ends all faults."""
        self.network.heal()
        for node in self.nodes:
            node.trouble("stall", False)
            node.trouble("fail", False)
            node.slow_disk(0)
            if node.runs():
                node.signal(signal.SIGCONT)
        self.start()

    def ranges(self, node: Node | None = None) -> list[dict[str, Any]]:
        """SHOW RANGES: a dictionary each."""
        for asked in [node] if node else [node for node in self.nodes if node.ready.is_set()]:
            try:
                with asked.connect(autocommit=True, row_factory=psycopg.rows.dict_row) as c:
                    return c.execute("SHOW RANGES").fetchall()
            except psycopg.Error:
                continue
        return []

    def leader(self) -> Node:
        """Whoever leads most ranges."""
        leads = [row["leaseholder"] for row in self.ranges()]
        return max(self.nodes, key=lambda node: leads.count(node.id))

    def wait_until_whole(self, seconds: float = 60) -> tuple[float, list[str]]:
        """Waits for a replica of each range at each node, and nodes that see each other; how long that took, or what is missing."""
        begun = time.monotonic()
        while True:
            missing = self.missing()
            took = time.monotonic() - begun
            if not missing or took > seconds:
                return took, missing
            time.sleep(0.2)

    def missing(self) -> list[str]:
        missing = []
        everywhere = "{%s}" % ",".join(str(number) for number in range(1, len(self.nodes) + 1))
        for node, addr in zip(self.nodes, self.rpc_addrs):
            ranges = self.ranges(node)
            if not ranges:
                missing.append(f"node {node.number} does not list the ranges")
            bad = [row for row in ranges if row["replicas"] != everywhere or row["mode"] != "target" or not row["leaseholder"]]
            missing += [f"node {node.number} sees {row}" for row in bad[:3]]
            listed = subprocess.run([self.binary, "node", "ls", "--rpc-addr", addr, *self.flags], capture_output=True, text=True)
            if listed.stdout.count(" live ") != len(self.nodes):
                missing.append(f"node {node.number} sees {listed.stdout or listed.stderr}")
        return missing

    def stop(self) -> None:
        """Ends everything, by force."""
        for node in self.nodes:
            if node.runs():
                node.kill()
        self.network.stop()
