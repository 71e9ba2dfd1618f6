"""Databases of the test's own, in Holdfast and in PostgreSQL. Their servers keep their addresses when they are started again."""

import contextlib

import pytest

from backup.conftest import folder, single, three  # noqa: F401
from harness.postgres import temporary_postgres
from streams.database import Database

# It runs only if it is named.
collect_ignore = ["test_debezium.py"]


@pytest.fixture
def start_postgres():
    """Starts a PostgreSQL with these settings; its `Database`. The end of its log is printed if the test fails."""
    with contextlib.ExitStack() as stack:

        def start_postgres(**settings):
            server = stack.enter_context(temporary_postgres(**settings))
            stack.callback(print_log, server)
            return Database([server], "postgres")

        yield start_postgres


@pytest.fixture
def postgres(start_postgres):
    return start_postgres()


@pytest.fixture
def start_cluster(cluster, folder):  # noqa: F811
    """Starts so many nodes with these flags; their `Database`. `nodelocal://` means `folder`."""
    started = []

    def start_cluster(count, *flags):
        nodes = cluster(count, flags=["--external-io-dir", str(folder), *flags], fixed_ports=True).nodes
        started.extend(nodes)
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
