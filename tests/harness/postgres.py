"""A real PostgreSQL to compare answers with, or as the other end of a stream."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator

import psycopg

from . import conda_forge
from .addresses import free_addr
from .endpoints import SqlEndpoint
from .errors import Missing
from .waiting import eventually

# It does not run as root.
USER = "postgres" if os.geteuid() == 0 else None
# The user postgres may not enter root's cache, and the programs cannot be moved after their installation.
CACHE = pathlib.Path("/var/cache/holdfast") if USER else None
SETTINGS = {
    "wal_level": "logical",
    "fsync": "off",
    "unix_socket_directories": "",
    "shared_buffers": "32MB",
    "max_worker_processes": 20,
    "max_logical_replication_workers": 16,
    "max_replication_slots": 20,
    "max_wal_senders": 20,
    # A subscriber tries again and acknowledges without long pauses.
    "wal_retrieve_retry_interval": "200ms",
    "wal_receiver_status_interval": "1s",
    "wal_writer_delay": "20ms",
}
# The role `app` of a test logs in with its password.
HBA = "host all app 127.0.0.0/8 scram-sha-256\nhost all,replication all 127.0.0.0/8 trust\n"


@contextlib.contextmanager
def temporary_postgres(programs: pathlib.Path | None = None, **settings: object) -> Iterator["Postgres"]:
    """Starts a server with these settings. It has its own directory, because the user postgres may not enter pytest's."""
    with tempfile.TemporaryDirectory(prefix="holdfast-test-") as folder:
        server = Postgres(pathlib.Path(folder), programs, **settings)
        try:
            yield server
        finally:
            server.kill()


def postgres_programs() -> pathlib.Path | None:
    """The directory of initdb: Debian's for version 15, or for its newest version, or the one on the PATH."""
    found = {path.parts[-3]: path.parent for path in pathlib.Path("/usr/lib/postgresql").glob("[0-9]*/bin/initdb")}
    if found:
        return found.get("15") or found[max(found, key=float)]
    on_path = shutil.which("initdb")
    return pathlib.Path(on_path).resolve().parent if on_path else None


def postgres_18() -> pathlib.Path:
    """The directory of PostgreSQL 18's programs: HOLDFAST_POSTGRES_18, a package's, or one that this installs from conda-forge."""
    for place in filter(None, [os.environ.get("HOLDFAST_POSTGRES_18"), "/usr/lib/postgresql/18/bin", "/usr/pgsql-18/bin"]):
        if pathlib.Path(place, "initdb").exists():
            return pathlib.Path(place)
    try:
        return conda_forge.install("postgresql-18", ["postgresql=18"], "PostgreSQL 18", CACHE)
    except (Missing, OSError, subprocess.SubprocessError) as error:
        raise Missing("needs PostgreSQL 18: set HOLDFAST_POSTGRES_18 to the directory of its initdb, "
                      "or put micromamba on the PATH, which then installs it from conda-forge") from error


def postgres_with_pgvector() -> pathlib.Path:
    """The directory of the programs of a PostgreSQL 18 with pgvector, which this installs from conda-forge."""
    return conda_forge.install("pgvector", ["postgresql=18", "pgvector=0.8"], "PostgreSQL with pgvector", CACHE)


def program(name: str) -> pathlib.Path:
    programs = postgres_programs()
    assert programs, "PostgreSQL is not installed: run `cargo xtask setup`"
    return programs / name


class Postgres(SqlEndpoint):
    """A server in an empty folder, with the superuser root. Like a `Node` it can be killed and started again; its address stays."""

    def __init__(self, folder: pathlib.Path, programs: pathlib.Path | None = None, **settings: object) -> None:
        self.programs = programs or program("initdb").parent
        self.folder, self.log = folder, folder / "log"
        self.sql_addr = free_addr()
        # A change takes effect at the next start.
        self.settings = {**SETTINGS, "listen_addresses": self.host, "port": self.port, **settings}
        if USER:
            shutil.chown(folder, USER)
        initdb = [str(self.programs / "initdb"), "-D", "data", "--no-sync", "--no-locale", "-E", "UTF8", "-U", "root"]
        done = subprocess.run(initdb, cwd=folder, user=USER, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        (folder / "data" / "pg_hba.conf").write_text(HBA)
        self.start()

    def start(self) -> None:
        self.launch()
        self.await_ready()

    def launch(self) -> None:
        command = [str(self.programs / "postgres"), "-D", "data", *(f"--{name}={value}" for name, value in self.settings.items())]
        # As a subscriber it looks for certificates in its home.
        env = {**os.environ, "HOME": str(self.folder)}
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, env=env, user=USER, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def await_ready(self) -> None:
        def serves() -> bool:
            assert self.process.poll() is None, f"PostgreSQL has stopped: {self.log.read_text()[-2000:]}"
            return psycopg.pq.PGconn.ping(self.url().encode()) == psycopg.pq.Ping.OK

        eventually(serves)

    def url(self, database: str = "postgres", user: str = "root", **settings: object) -> str:
        return super().url(database, user, **settings)

    def kill(self) -> None:
        """Without a checkpoint, as in a crash: slots forget their last acknowledgements."""
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait()

    def stop(self, timeout: float = 60) -> int:
        """A fast shutdown, which waits until consumers have acknowledged everything; the exit status."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(timeout)
