"""What the tests of backups ask of a node."""

import re
import subprocess

import psycopg
import pytest
from psycopg.rows import namedtuple_row


def run(node, statement, *parameters, database="holdfast", notices=None):
    """The rows of one statement, in a session of its own."""
    with psycopg.connect(node.url(database), autocommit=True, row_factory=namedtuple_row) as session:
        if notices is not None:
            session.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        cursor = session.execute(statement, parameters or None)
        return cursor.fetchall() if cursor.description else None


def one(node, statement, *parameters, **more):
    [row] = run(node, statement, *parameters, **more)
    return row


def now(node):
    return one(node, "SELECT cluster_logical_timestamp() AS at").at


def refused(node, code, text, statement, *parameters, **more):
    """Checks that a statement fails with this SQLSTATE and this text."""
    with pytest.raises(psycopg.Error) as caught:
        run(node, statement, *parameters, **more)
    assert caught.value.sqlstate == code and text in str(caught.value), f"{caught.value.sqlstate} {caught.value}"


def rows(node, table, at=None, database="holdfast"):
    """All rows of a table, now or in the past."""
    past = f"AS OF SYSTEM TIME {at}" if at else ""
    return sorted(map(tuple, run(node, f"SELECT * FROM {table} {past}", database=database)))


def job(node, job_id):
    return one(node, f"SHOW JOB {job_id}")


def dump(node, database=None):
    """What pg_dump prints of a database, or pg_dumpall of the cluster.

    Without the positions of sequences: a restored one has passed the values that nodes had reserved.
    """
    command = ["pg_dump", node.url(database)] if database else ["pg_dumpall", "--dbname", node.url(), "--database", "holdfast"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return comparable(done.stdout)


def comparable(dumped):
    """The lines of a dump, without those that depend on the run or on the minor version of pg_dump.

    Later minor versions print `\\restrict`, and an empty line with it.
    """
    left_out = r"$|\\(un)?restrict |-- Dumped |SELECT pg_catalog.setval"
    return [line for line in dumped.splitlines() if not re.match(left_out, line)]
