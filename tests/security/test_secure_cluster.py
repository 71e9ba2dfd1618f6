"""The rpc port of secure nodes, and new certificates for a cluster under load."""

import copy
import itertools
import shutil
import socket
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from test_logins import guess

from harness import Certs, eventually, holdfast, psql


def test_commands_need_the_certificate_of_root_or_of_a_node(secure_node, certs, tmp_path):
    ours, at = secure_node.certs, ["--rpc-addr", secure_node.rpc_addr]
    for command in (["node", "ls"], ["debug", "check"]):
        status, said = holdfast(*command, *at, *ours.flags)
        assert status == 0, said
        status, said = holdfast(*command, *at)
        assert status == 1 and "a secure cluster needs --certs-dir" in said
    # It trusts the node, but the node does not trust it.
    shutil.copy(ours.authority, certs.folder)
    assert holdfast("node", "drain", *at, *certs.flags)[0] == 1
    ours.create("client", "bob")
    for end in ("crt", "key"):
        shutil.copy(ours.folder / f"client.bob.{end}", certs.folder / f"client.root.{end}")
    assert holdfast("node", "drain", *at, *certs.flags)[0] == 1
    assert secure_node.get("/readyz") == "ready\n"


def test_only_a_node_with_a_certificate_of_the_cluster_joins(cluster, certs, tmp_path):
    [first] = nodes = cluster(certs=certs)
    foreign = Certs(tmp_path / "foreign")
    with open(foreign.authority, "a") as trusted:
        trusted.write((certs.folder / "ca.crt").read_text())
    stranger = nodes.add(start=False)
    stranger.certs = foreign
    stranger.launch()
    eventually(lambda: "UnknownIssuer" in first.log.read_text())
    insecure = nodes.add(start=False)
    insecure.certs = None
    insecure.launch()
    for node in (stranger, insecure):
        eventually(lambda node=node: f"{first.rpc_addr} does not answer" in node.log.read_text())

    def members():
        return first.admin("ls")[1].count(" 127.")

    assert members() == 1
    # It needs no restart when it gets the right files.
    for name in ("node.crt", "node.key"):
        shutil.copy(certs.folder / name, foreign.folder)
    stranger.await_ready()
    assert members() == 2


def test_a_server_of_the_same_authority_is_not_taken_for_a_node(certs):
    make = ("openssl req -x509 -config /dev/null -newkey rsa:2048 -nodes -keyout web.key -out web.crt -subj /CN=web "
            "-CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=serverAuth")
    subprocess.run(make.split(), cwd=certs.folder, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certs.folder / "web.crt", certs.folder / "web.key")
    with ThreadPoolExecutor(1) as threads:
        with socket.create_server(("127.0.0.1", 0)) as server:
            server.settimeout(60)
            asked = threads.submit(holdfast, "node", "ls", "--rpc-addr", f"127.0.0.1:{server.getsockname()[1]}", *certs.flags)
            with pytest.raises(ssl.SSLError, match="alert"):
                context.wrap_socket(server.accept()[0], server_side=True).close()
        assert asked.result()[0] == 1


class Writer:
    """Inserts rows at one node, over a connection that stays and over new ones in turn."""

    def __init__(self, url, ids):
        self.url, self.ids, self.rows, self.stop = url, ids, 0, threading.Event()

    def run(self):
        with psycopg.connect(self.url(), autocommit=True) as old:
            while not self.stop.is_set():
                with psycopg.connect(self.url(), autocommit=True) as new:
                    for c in (old, new):
                        c.execute("INSERT INTO t VALUES (%s)", [next(self.ids)])
                        self.rows += 1


@pytest.mark.long
def test_all_certificates_and_the_authority_are_replaced_under_load(cluster, certs, tmp_path):
    """The steps of docs/operate/security.md. `certs` is the operator's directory, and each node has its own."""
    nodes = cluster(3, start=False)
    for node in nodes:
        node.certs = Certs(tmp_path / f"certs{node.number}")
        shutil.copytree(certs.folder, node.certs.folder, dirs_exist_ok=True)
        (node.certs.folder / "ca.key").unlink()
    nodes.start()
    psql(nodes[0].url(), "-c", "CREATE TABLE t (id int PRIMARY KEY)", "-c", "CREATE ROLE ann LOGIN PASSWORD 'a'",
         "-c", "GRANT INSERT ON t TO ann")
    assert len({guess(node, "nobody") for node in nodes}) == 1
    old, generation = copy.copy(certs), itertools.count()
    old.folder = shutil.copytree(certs.folder, tmp_path / "old")
    clients = {"user": "ann", "password": "a", "channel_binding": "require"}

    def trust():
        clients["sslrootcert"] = str(shutil.copy(certs.authority, tmp_path / f"trusted{next(generation)}.crt"))

    trust()
    ids = itertools.count()
    writers = [Writer(lambda node=node: node.url(**clients), ids) for node in nodes]
    with ThreadPoolExecutor(3) as threads:
        running = [threads.submit(writer.run) for writer in writers]

        def install(node, *names):
            def put():
                for name in names:
                    shutil.copy(certs.folder / name, node.certs.folder)
                node.hang_up()

            node.logs("loaded new certificates", put)
            before = [writer.rows for writer in writers]
            eventually(lambda: any(r.done() for r in running) or all(w.rows >= n + 6 for w, n in zip(writers, before)))

        try:
            certs.create("ca", "--overwrite")
            trust()
            for node in nodes:
                install(node, "ca.crt")
            for node in nodes:
                certs.create("node", "--overwrite")
                install(node, "node.key", "node.crt")
            end = "-----END CERTIFICATE-----\n"
            (certs.folder / "ca.crt").write_text((certs.folder / "ca.crt").read_text().partition(end)[0] + end)
            trust()
            for node in nodes:
                install(node, "ca.crt")
        finally:
            for writer in writers:
                writer.stop.set()
        for writing in running:
            writing.result()

    assert "alert unknown ca" in psql(nodes[0].url(**{**old.settings("root"), "sslrootcert": certs.authority}), check=False)
    # A restart shows that the nodes also accept each other's new certificates.
    certs.create("client", "root", "--overwrite")
    nodes[2].kill()
    nodes[2].launch()
    nodes[2].await_ready()
    count = psql(nodes[2].url(**certs.settings("root")), "-c", "SELECT count(*) FROM t")
    assert int(count) == sum(writer.rows for writer in writers)
    psql(nodes[2].url(**certs.settings("root")), "-c", "ALTER ROLE ann PASSWORD NULL")
    for node in nodes:
        assert "password authentication failed" in psql(node.url(**clients), "-c", "SELECT 1", check=False)
