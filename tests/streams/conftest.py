"""Databases of the test's own, in Holdfast and in PostgreSQL. Their servers keep their addresses when they are started again."""

import contextlib
import pathlib
import tempfile

import pytest
from backup.conftest import folder, single, three  # noqa: F401
from chaos.cluster import RPC_PORTS, own_host
from conftest import Founder

from streams.database import Database
from streams.postgres import Postgres

# It runs only if it is named.
collect_ignore = ["test_debezium.py"]


@pytest.fixture
def start_postgres():
    """Starts a PostgreSQL with these settings; its `Database`. The end of its log is printed if the test fails."""
    with contextlib.ExitStack() as stack:

        def start_postgres(**settings):
            # The user postgres may not enter `tmp_path`.
            server = Postgres(pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-test-"))), **settings)
            stack.callback(print_log, server)
            stack.callback(server.kill)
            return Database([server], "postgres")

        yield start_postgres


@pytest.fixture
def postgres(start_postgres):
    return start_postgres()


@pytest.fixture
def start_cluster(start, folder):  # noqa: F811
    """Starts so many nodes with these flags; their `Database`. `nodelocal://` means `folder`."""
    started = []

    def start_cluster(count, *flags):
        addrs = [f"{own_host()}:{next(RPC_PORTS)}" for _ in range(count)]
        nodes = [start("--rpc-addr", addr, "--join", ",".join(addrs), "--bootstrap-expect", str(count), kind=Founder,
                       flags=["--external-io-dir", str(folder), *flags], sql_host=own_host(), sql_port=next(RPC_PORTS))
                 for addr in addrs]
        started.extend(nodes)
        for node in nodes:
            node.await_ready()
        database = Database(nodes, "holdfast")
        if count > 1:
            database.await_replicas()
        return database

    yield start_cluster
    for node in started:
        print_log(node)


@pytest.fixture
def one_node(start_cluster):
    return start_cluster(1)


@pytest.fixture
def three_nodes(start_cluster):
    return start_cluster(3)


def print_log(server):
    print(f"The log of {server.sql_addr} ends with:", *server.log.read_text(errors="replace").splitlines()[-25:], sep="\n")
