"""docs/start/moving-from-postgresql.md: its commands move a database in and back, with the programs of the old server."""

import os
import subprocess

import pytest
from manual import blocks

from harness import psql
from harness.postgres import temporary_postgres

SHOP = """SET ROLE app;
CREATE TABLE customers (id serial PRIMARY KEY, name text NOT NULL UNIQUE);
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer int REFERENCES customers);
INSERT INTO customers (name) VALUES ('Ann');
INSERT INTO orders (customer) VALUES (1)"""


@pytest.mark.long
def test_the_commands_move_a_database_in_and_back(fresh_node, tmp_path):
    (tmp_path / "holdfast").symlink_to(os.path.abspath(os.environ["HOLDFAST_BIN"]))
    with temporary_postgres() as old:
        psql(old.url(), "-c", "CREATE ROLE app LOGIN", "-c", "CREATE DATABASE shop OWNER app")
        psql(old.url("shop"), "-c", SHOP)
        env = {**os.environ, "PATH": f"{tmp_path}:{old.programs}:{os.environ['PATH']}",
               "OLD": f"postgres://root@{old.sql_addr}", "NEW": f"postgres://root@{fresh_node.sql_addr}"}
        output, errors = "", ""
        for block in blocks("start/moving-from-postgresql.md"):
            if block.language == "sql":
                fresh_node.sql(block.text)
            elif block.language == "sh" and not block.text.startswith("OLD="):
                done = subprocess.run(["bash", "-c", block.text], cwd=tmp_path, env=env, capture_output=True, text=True)
                output, errors = output + done.stdout, errors + done.stderr
        assert [line for line in errors.splitlines() if "error" in line.lower()] == ['ERROR:  role "root" already exists']
        assert "the rows are the same" in output
        differences = [line for line in output.splitlines() if line.startswith(("<", ">"))]
        assert [line for line in differences if "restrict " not in line and "database version" not in line] == []
        for url in (fresh_node.url("shop_import"), old.url("shop_back")):
            assert psql(url, "-c", "SELECT name FROM orders JOIN customers ON customers.id = customer") == "Ann\n"
