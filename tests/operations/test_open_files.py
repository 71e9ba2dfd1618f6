"""Idle connections cannot take the file descriptors that a node needs."""

import contextlib
import os
import socket

import psycopg
import pytest

from harness import holdfast, psql


@pytest.mark.long
@pytest.mark.parametrize("is_secure", [False, True])
def test_idle_connections_leave_a_reserve(start, certs, tmp_path, is_secure):
    limited = tmp_path / "limited"
    limited.write_text(f'#!/bin/sh\nulimit -n 256\nexec "{os.environ["HOLDFAST_BIN"]}" "$@"\n')
    limited.chmod(0o755)
    node = start(binary=str(limited), certs=certs if is_secure else None)
    assert "the limit of 256 open files allows only 56 of the 10000 connections" in node.log.read_text()
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(psycopg.connect(node.url(), autocommit=True)) for _ in range(56)]
        assert sessions[0].execute("SHOW max_connections").fetchone() == ("56",)
        for addr, first in [(node.sql_addr, b""), (node.http_addr, b""), (node.rpc_addr, b""), (node.rpc_addr, b"PRI * HT")]:
            host, _, port = addr.rpartition(":")
            for _ in range(100):
                stack.enter_context(socket.create_connection((host, int(port)))).sendall(first)
        assert "too many clients" in psql(node.url(), "-c", "SELECT 1", check=False)
        assert node.get("/readyz") == "ready\n"
        assert holdfast("node", "ls", "--rpc-addr", node.rpc_addr, *(certs.flags if is_secure else []))[0] == 0
        assert node.metrics()["process_open_fds"] < 150
        # The sort needs temporary files.
        sessions[0].execute("SET work_mem = '64kB'; CREATE TABLE t AS SELECT g FROM generate_series(1, 9000) g ORDER BY -g")
    assert node.stop() == 0
