"""Mistakes on the command line get one line with their cause, and sizes take units."""

import socket
import threading

import pytest

from harness import eventually, holdfast
from harness.addresses import free_addr

SIZES = ["max-statement-bytes", "process-bytes", "memory-bytes", "cache-bytes", "memtable-bytes", "range-max-bytes", "rebalance-rate",
         "history-bytes"]


def failure(*words):
    status, said = holdfast(*words)
    assert (status, said.count("\n")) == (1, 1), said
    return said


def test_a_command_names_the_wrong_port(node, secure_node):
    for server in (node, secure_node):
        for flags in ([], secure_node.certs.flags):
            assert f"{server.sql_addr} is a SQL port, not an rpc port; give --rpc-addr" in failure("node", "ls", "--rpc-addr", server.sql_addr, *flags)
    for server, flags in [(node, []), (node, secure_node.certs.flags), (secure_node, secure_node.certs.flags)]:
        assert f"{server.http_addr} is an HTTP port" in failure("node", "ls", "--rpc-addr", server.http_addr, *flags)
    assert "--rpc-addr has the right HOST:PORT" in failure("node", "ls", "--rpc-addr", "127.0.0.1")


def test_each_command_names_a_closed_port(tmp_path):
    closed = free_addr()
    for words in ["node ls", "node status", "node drain", "node decommission 1", "node recommission 1", "node log-level", "node log-level --all",
                  "debug check", "debug recover", f"debug bundle {tmp_path}/bundle"]:
        assert f"{closed} does not answer: nothing listens there" in failure(*words.split(), "--rpc-addr", closed)


def test_a_command_names_certificates_that_do_not_fit(node, secure_node, certs):
    assert "requires TLS; a secure cluster needs --certs-dir" in failure("node", "ls", "--rpc-addr", secure_node.rpc_addr)
    assert "runs with --insecure and has no TLS; leave out --certs-dir" in failure("node", "ls", "--rpc-addr", node.rpc_addr, *certs.flags)
    foreign = ["node", "ls", "--rpc-addr", secure_node.rpc_addr, *certs.flags]
    assert "do not accept each other's certificates" in failure(*foreign)
    # Now it trusts the node, but the node does not trust it.
    (certs.folder / "ca.crt").write_bytes((secure_node.certs.folder / "ca.crt").read_bytes())
    assert "do not accept each other's certificates" in failure(*foreign)


def test_another_program_is_not_taken_for_a_node():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)

        def greet_the_call_and_the_diagnosis():
            for _ in range(2):
                with server.accept()[0] as connection:
                    connection.recv(4096)
                    connection.sendall(b"SSH-2.0-mock\r\n")

        greeting = threading.Thread(target=greet_the_call_and_the_diagnosis)
        greeting.start()
        assert "is no port of a Holdfast node" in failure("node", "ls", "--rpc-addr", f"127.0.0.1:{server.getsockname()[1]}")
        greeting.join()


def test_a_node_says_what_is_wrong_with_join(cluster, node, secure_node):
    closed = free_addr()
    waiting = []
    for own, other, mismatch in [(node, secure_node, "requires TLS, but this node runs with --insecure"), (secure_node, node, "runs with --insecure and has no TLS")]:
        causes = {own.sql_addr: "is a SQL port", own.http_addr: "is an HTTP port", closed: "does not answer: nothing listens", other.rpc_addr: mismatch}
        [new] = cluster(certs=own.certs, start=False)
        new.founders, new.join = 0, list(causes)
        new.launch()
        waiting += [(new, f"--join: {addr} {cause}") for addr, cause in causes.items()]
    for new, line in waiting:
        eventually(lambda new=new, line=line: new.log.read_text().count(line) == 1, what=line)
        assert new.runs()


def test_sizes_take_units_in_flags_variables_and_the_file(cluster, tmp_path):
    config = tmp_path / "holdfast.toml"
    config.write_text('max-statement-bytes = "1.5 MiB"\nrange-max-bytes = 67108864\n')
    [node] = cluster(flags=["--cache-bytes", "1GB", "--config", str(config)], env={"HOLDFAST_MEMTABLE_BYTES": "8192kB"})
    eventually(lambda: f"cache_bytes={1 << 30} memtable_bytes={8 << 20} " in node.log.read_text())
    assert node.sql(f"SELECT length('{'x' * 1_550_000}')") == [(1_550_000,)]
    with pytest.raises(Exception, match="1572864|closed"):
        node.sql(f"SELECT length('{'x' * 1_600_000}')")


def test_a_wrong_size_is_refused(tmp_path):
    for words in [*(f"start --{flag}" for flag in SIZES), "import a.csv --max-row-bytes", "workload init kv --value-bytes"]:
        status, said = holdfast(*words.split(), "1G")
        assert status == 2 and f"{words.split()[-1]} <BYTES>': expected a size such as" in said, said
    assert "from 16 to 10000" in holdfast("workload", "init", "kv", "--value-bytes", "10kB")[1]
    config = tmp_path / "holdfast.toml"
    for value, why in [('"1 apple"', "expected a size"), ("-1", "expected a size"), ("1.5", "expected a size"), ('"99999999TB"', "too large")]:
        config.write_text(f"insecure = true\ncache-bytes = {value}\n")
        status, said = holdfast("start", "--config", config)
        assert status == 2 and why in said and said.endswith("(line 2)\n"), said
