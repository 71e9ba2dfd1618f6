"""docs/start/connect.md: the example of each driver runs, and the retry loop retries what the page says."""

import os
import subprocess
import sys

import psycopg
import pytest
from manual import blocks

from harness import node_js, psql

BALANCES = "SELECT balance FROM wallets ORDER BY id"


def example(heading, language):
    [text] = [block.text for block in blocks("start/connect.md") if (block.heading, block.language) == (heading, language)]
    return text


@pytest.fixture
def wallets(database, monkeypatch):
    """A database with the table of the page; its URL, which is also in DATABASE_URL."""
    psql(database, stdin=example("Drivers", "sql"))
    monkeypatch.setenv("DATABASE_URL", database)
    return database


@pytest.fixture
def loop(wallets):
    """The names that the example for psycopg defines, after it has run."""
    names = {}
    exec(example("psycopg", "python"), names)
    return names


def test_psycopg(loop, wallets):
    assert psql(wallets, "-c", BALANCES) == "90\n110\n"


def test_sqlalchemy(wallets):
    env = {**os.environ, "DATABASE_URL": wallets.replace("postgres://", "postgresql+psycopg://")}
    subprocess.run([sys.executable, "-c", example("SQLAlchemy", "python")], env=env, check=True, timeout=120)
    assert psql(wallets, "-c", BALANCES) == "90\n110\n"


def test_node_postgres(wallets, tmp_path):
    (tmp_path / "transfer.js").write_text(example("node-postgres", "javascript"))
    node_js(tmp_path / "transfer.js")
    assert psql(wallets, "-c", BALANCES) == "90\n110\n"


def test_jdbc(wallets, tmp_path):
    (tmp_path / "Transfer.java").write_text(example("JDBC", "java"))
    env = {**os.environ, "DATABASE_URL": wallets.replace("postgres://root@", "jdbc:postgresql://") + "?user=root"}
    subprocess.run(["java", "-cp", "/usr/share/java/postgresql.jar", tmp_path / "Transfer.java"], env=env, check=True, timeout=120)
    assert psql(wallets, "-c", BALANCES) == "90\n110\n"


def test_the_loop_runs_a_conflicting_transaction_again(loop, wallets):
    balances = []

    def double(connection):
        balances.append(connection.execute("SELECT balance FROM wallets WHERE id = 1").fetchone()[0])
        if len(balances) == 1:
            psql(wallets, "-c", "UPDATE wallets SET balance = 7 WHERE id = 1")
        connection.execute("UPDATE wallets SET balance = %s WHERE id = 1", [2 * balances[-1]])

    loop["run_transaction"](loop["connect"], double)
    assert balances == [90, 7]
    assert psql(wallets, "-c", BALANCES) == "14\n110\n"


@pytest.mark.parametrize("sqlstate, runs", [("40001", 2), ("40P01", 2), ("57P01", 2), ("57P03", 2), ("40003", 1), ("23505", 1)])
def test_the_loop_retries_only_what_is_safe(loop, sqlstate, runs):
    connections = []

    def fail(connection):
        connections.append(connection)
        connection.execute(f"DO $$ BEGIN RAISE SQLSTATE '{sqlstate}'; END $$")

    with pytest.raises(psycopg.errors.lookup(sqlstate)):
        loop["run_transaction"](loop["connect"], fail, attempts=2)
    assert len(connections) == runs
