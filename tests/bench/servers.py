"""Holdfast and PostgreSQL, started in temporary directories. The `ExitStack` stops and removes them."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

import psycopg
from psycopg.conninfo import make_conninfo
from psycopg.rows import dict_row

import harness
from harness import Certs, Node, free_port, own_host

APP = {"user": "app", "password": "pencil"}
CREATE_APP = "CREATE ROLE app LOGIN PASSWORD 'pencil'"
MEMORY_BYTES = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")


class Failed(Exception):
    """A server does not start, a transaction fails, or a result is wrong."""


def temporary(stack: contextlib.ExitStack) -> pathlib.Path:
    return pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-bench-")))


def wait_until(is_done: Callable[[], object], what: str, seconds: float = 300) -> None:
    deadline = time.monotonic() + seconds
    while not is_done():
        if time.monotonic() > deadline:
            raise Failed(f"waited {seconds} s until {what}")
        time.sleep(0.1)


class Server:
    """All nodes of one database."""

    # Whether clients have the role app, which needs privileges.
    has_app: bool
    # The first process of each node.
    pids: list[int]

    def admin(self) -> str:
        """The connection string of a superuser."""
        raise NotImplementedError

    def client(self) -> str:
        """The connection string of the measured clients."""
        raise NotImplementedError

    def gateways(self) -> list[str]:
        """As `client`, once for each node. Standbys take no writes, so by default all are the same."""
        return [self.client()] * len(self.pids)

    def split(self, table: str, keys: list[int]) -> None:
        """Starts ranges at these keys, if the database has ranges."""

    def finish_load(self) -> str:
        """Ends the work that a load leaves. Returns a description of the server."""
        raise NotImplementedError

    def sql(self, statement: str) -> list[tuple[Any, ...]]:
        with psycopg.connect(self.admin(), autocommit=True) as session:
            done = session.execute(statement.encode())
            return done.fetchall() if done.description else []


class Holdfast(Server):
    """One node leads all ranges. Clients use it, or with `follower` another one.

    Without `one_leader` the nodes have their default settings: they split ranges by load, and choose the leaseholders.
    """

    def __init__(self, stack: contextlib.ExitStack, binary: str, count: int, certs: Certs | None, follower: bool, *more: str,
                 one_leader: bool = True) -> None:
        self.binary, self.certs, self.follower, self.has_app = binary, certs, follower, certs is not None
        # The first release neither splits ranges nor moves leases by itself, and has no settings for that.
        places = one_leader and "--range-max-requests" in subprocess.run([binary, "start", "--help"], capture_output=True, text=True).stdout
        flags = [*(["--range-max-requests", "0"] if places else []), *more]
        zones = [f"zone=z{number}" for number in range(count)]
        self.nodes = stack.enter_context(harness.cluster(count, binary=binary, folder=temporary(stack), certs=certs, flags=flags,
                                                         localities=zones, startup_seconds=600)).nodes
        self.pids = [node.process.pid for node in self.nodes]
        self.wait_until_whole()
        self.preferred = self._leader() if places and count > 1 else None
        if self.preferred:
            self.sql(f"ALTER RANGE default CONFIGURE ZONE USING lease_preferences = '[[+{self.preferred.locality}]]'")
        if certs:
            self.sql(CREATE_APP)

    def _at(self, node: Node, as_app: bool = False) -> str:
        tls = self.certs.settings(None if as_app else "root") if self.certs else {"sslmode": "disable"}
        return make_conninfo(f"host=127.0.0.1 port={node.port} dbname=holdfast", **(APP if as_app else {"user": "root"}), **tls)

    def _ranges(self) -> list[dict[str, Any]]:
        with psycopg.connect(self._at(self.nodes[0]), autocommit=True, row_factory=dict_row) as session:
            return session.execute("SHOW RANGES").fetchall()

    def _is_whole(self) -> bool:
        return all(one["mode"] == "target" and one["replicas"].count(",") + 1 == len(self.nodes) for one in self._ranges())

    def wait_until_whole(self) -> None:
        wait_until(self._is_whole, "all ranges have their replicas", 900)

    def spread_leaders(self) -> None:
        """Leaves it to the cluster which node leads a range."""
        self.sql("ALTER RANGE default CONFIGURE ZONE USING lease_preferences = '[]'")
        self.preferred = None

    def _leader(self) -> Node:
        """The node that leads most ranges."""
        if len(self.nodes) == 1:
            return self.nodes[0]
        leads = self.leaderships()
        return self.nodes[leads.index(max(leads))]

    def admin(self) -> str:
        return self._at(self._leader())

    def client(self) -> str:
        leader = self._leader()
        return self._at(next(node for node in self.nodes if node is not leader) if self.follower else leader, self.has_app)

    def gateways(self) -> list[str]:
        return [self._at(node, self.has_app) for node in self.nodes]

    def leaderships(self) -> list[int]:
        """How many ranges each node leads."""
        leads = Counter(one["leaseholder"] for one in self._ranges())
        return [leads[node.id] for node in self.nodes]

    def split(self, table: str, keys: list[int]) -> None:
        self.sql(f"ALTER TABLE {table} SPLIT AT VALUES {', '.join(f'({key})' for key in keys)}")

    def finish_load(self) -> str:
        self.sql("ANALYZE")
        self.wait_until_whole()
        if leader := self.preferred:
            wait_until(lambda: all(one["leaseholder"] == leader.id for one in self._ranges()), "one node leads all ranges")
        return f"`{self.binary}`; nodes: {len(self.nodes)}, ranges: {len(self._ranges())}"


class Postgres(Server):
    """A primary and `count - 1` standbys. A commit waits for the disk of one of them."""

    has_app = True

    def __init__(self, stack: contextlib.ExitStack, programs: pathlib.Path, count: int, certs: Certs | None, clients: int, **more: str) -> None:
        self.stack, self.programs, self.certs = stack, programs, certs
        self.folder, self.pids = temporary(stack), []
        # The cache has the default size of Holdfast's. No checkpoint falls into a run.
        self.settings = {"listen_addresses": own_host(), "unix_socket_directories": str(self.folder), "shared_buffers": f"{MEMORY_BYTES // 8 >> 20}MB",
                         "max_wal_size": "8GB", "checkpoint_timeout": "1h", "max_connections": str(2 * clients + 20), **more}
        if certs:
            for end in ("crt", "key"):
                shutil.copy(certs.folder / f"node.{end}", self.folder)
            self.settings |= {"ssl": "on", "ssl_cert_file": f"{self.folder}/node.crt", "ssl_key_file": f"{self.folder}/node.key"}
        # It does not run as root.
        self.user = "postgres" if os.geteuid() == 0 else None
        # With TLS, a standby looks for a client certificate in the home directory, and may not read root's.
        self.environment = {**os.environ, "HOME": str(self.folder)}
        if self.user:
            for path in (self.folder, *self.folder.iterdir()):
                shutil.chown(path, self.user)
        self._run("initdb", "-D", "primary", "--no-sync", "--no-locale", "-E", "UTF8", "-U", "postgres")
        remote = "hostssl all app 127.0.0.0/8 scram-sha-256" if certs else "host all app 127.0.0.0/8 trust"
        (self.folder / "primary" / "pg_hba.conf").write_text(
            f"local all all trust\nlocal replication all trust\nhost replication postgres 127.0.0.0/8 trust\n{remote}\n")
        standbys = [f"standby{number}" for number in range(1, count)]
        self.port = self._start("primary", synchronous_standby_names=f"ANY 1 ({', '.join(standbys)})" if standbys else "")
        for name in standbys:
            self._run("pg_basebackup", "-D", name, "--write-recovery-conf", "--checkpoint=fast", "--no-sync", "-d",
                      f"host={own_host()} port={self.port} user=postgres sslmode={'require' if certs else 'disable'}")
            self._start(name)
        quorum = "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'quorum'"
        wait_until(lambda: len(self.sql(quorum)) == len(standbys), "the standbys are synchronous")
        self.sql(CREATE_APP)

    def _run(self, program: str, *arguments: str) -> None:
        done = subprocess.run([self.programs / program, *arguments], cwd=self.folder, user=self.user, env=self.environment,
                              capture_output=True, text=True)
        if done.returncode:
            raise Failed(f"{program}: {done.stderr}")

    def _start(self, name: str, **more: str) -> int:
        """Returns the port."""
        port, log = free_port(), self.folder / f"{name}.log"
        settings = {**self.settings, **more, "port": port, "cluster_name": name}
        with open(log, "wb") as file:
            process = subprocess.Popen([self.programs / "postgres", "-D", name, *(f"--{key}={value}" for key, value in settings.items())],
                                       cwd=self.folder, user=self.user, env=self.environment,
                                       stdin=subprocess.DEVNULL, stdout=file, stderr=file)
        self.stack.callback(process.wait)
        self.stack.callback(process.send_signal, signal.SIGQUIT)
        self.pids.append(process.pid)

        def serves() -> bool:
            if process.poll() is not None:
                raise Failed(f"PostgreSQL has stopped: {log.read_text(errors='replace')[-2000:]}")
            return psycopg.pq.PGconn.ping(self._local(port).encode()) == psycopg.pq.Ping.OK

        wait_until(serves, "PostgreSQL serves")
        return port

    def _local(self, port: int) -> str:
        return make_conninfo(host=str(self.folder), port=port, user="postgres", dbname="postgres")

    def admin(self) -> str:
        return self._local(self.port)

    def client(self) -> str:
        tls = self.certs.settings() if self.certs else {"sslmode": "disable"}
        return make_conninfo(f"host=localhost hostaddr={own_host()} port={self.port} dbname=postgres", **APP, **tls)

    def finish_load(self) -> str:
        self.sql("VACUUM ANALYZE")
        self.sql("CHECKPOINT")
        return f"version {self.sql('SHOW server_version')[0][0].split()[0]}; synchronous standbys: {len(self.pids) - 1}"
