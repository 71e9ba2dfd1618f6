"""node-postgres, run by node."""

from harness import node_js


def test_node_postgres(database):
    assert node_js("node_postgres.js", database) == "node-postgres: ok\n"
