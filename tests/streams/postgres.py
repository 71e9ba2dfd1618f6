"""A real PostgreSQL that can publish and subscribe."""

import os
import shutil
import signal
import subprocess

import psycopg
from bench.servers import postgres_programs
from chaos.cluster import RPC_PORTS, own_host
from conftest import Node, eventually

# It does not run as root.
USER = "postgres" if os.geteuid() == 0 else None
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


def program(name):
    programs = postgres_programs()
    assert programs, "PostgreSQL is not installed: run `cargo xtask setup`"
    return programs / name


class Postgres:
    """A server in an empty folder, with the superuser root. Like a `Node` it can be killed and started again; its address stays."""

    certs = None

    def __init__(self, folder, **settings):
        self.folder, self.log = folder, folder / "log"
        self.host, self.port = own_host(), next(RPC_PORTS)
        self.sql_addr = f"{self.host}:{self.port}"
        # A change takes effect at the next start.
        self.settings = {**SETTINGS, "listen_addresses": self.host, "port": self.port, **settings}
        if USER:
            shutil.chown(folder, USER)
        initdb = [program("initdb"), "-D", "data", "--no-sync", "--no-locale", "-E", "UTF8", "-U", "root"]
        done = subprocess.run(initdb, cwd=folder, user=USER, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        (folder / "data" / "pg_hba.conf").write_text(HBA)
        self.start()

    def start(self):
        self.launch()
        self.await_ready()

    def launch(self):
        command = [program("postgres"), "-D", "data", *(f"--{name}={value}" for name, value in self.settings.items())]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, user=USER, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def await_ready(self):
        def serves():
            assert self.process.poll() is None, f"PostgreSQL has stopped: {self.log.read_text()[-2000:]}"
            return psycopg.pq.PGconn.ping(self.url().encode()) == psycopg.pq.Ping.OK

        eventually(serves)

    def url(self, database="postgres", user="root", **settings):
        return Node.url(self, database, user, **settings)

    def kill(self):
        """Without a checkpoint, as in a crash: slots forget their last acknowledgements."""
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait()

    def stop(self, timeout=60):
        """A fast shutdown, which waits until consumers have acknowledged everything; the exit status."""
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(timeout)
