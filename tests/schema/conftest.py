"""A node whose jobs and indexes are all of these tests, and sessions on it."""

import contextlib

import pytest

import harness
from backup.conftest import folder, three  # noqa: F401
from schema.client import TABLE, Session


@pytest.fixture(scope="session")
def node(tmp_path_factory):
    with harness.cluster(folder=tmp_path_factory.mktemp("schema")) as [node]:
        yield node
        assert node.stop() == 0


@pytest.fixture
def connect(database):
    """Opens sessions that end with the test."""
    with contextlib.ExitStack() as stack:
        yield lambda: stack.enter_context(Session(database))


@pytest.fixture
def ddl(connect):
    """The session that changes the table `t`."""
    session = connect()
    session.run(TABLE)
    return session


@pytest.fixture
def other(connect, ddl):
    """A session that fails if it is held up."""
    session = connect()
    session.run("SET lock_timeout = '10s'")
    return session
