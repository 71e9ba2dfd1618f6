"""`holdfast cert`, certificates of other tools, and new files at a running node."""

import http.client
import os
import re
import ssl
import subprocess
import time
import urllib.request

import psycopg
import pytest

from harness import eventually, holdfast, psql

DAY = 24 * 3600
EXPIRY = 'holdfast_certificate_expiry_timestamp_seconds{certificate="%s"}'
UNUSABLE = 'holdfast_security_files_unusable{files="certificates"}'


def days_left(node, certificate="node"):
    return round((node.metrics()[EXPIRY % certificate] - time.time()) / DAY)


def test_the_error_of_a_start_has_commands_that_work(tmp_path):
    status, said = holdfast("start", "--data-dir", "data", cwd=tmp_path)
    assert status == 2
    commands = re.search("`(holdfast cert .*?)`", said)[1]
    status, said = holdfast("start", "--data-dir", "data", "--certs-dir", "certs", cwd=tmp_path)
    assert status == 2 and "cannot read certs/ca.crt" in said and commands in said
    assert list(tmp_path.iterdir()) == []
    for command in commands.replace("HOST...", "a.example.com *.example.org").split("&&"):
        assert holdfast(*command.split()[1:], cwd=tmp_path)[0] == 0
    modes = {path.name: path.stat().st_mode & 0o777 for path in tmp_path.rglob("*")}
    assert set(modes) == {"certs", *(f"{name}.{end}" for name in ("ca", "node", "client.root") for end in ("crt", "key"))}
    assert modes["certs"] == 0o700 and {mode for name, mode in modes.items() if name.endswith(".key")} == {0o600}
    verify = "openssl verify -x509_strict -purpose sslserver -CAfile ca.crt -verify_hostname db.example.org node.crt"
    subprocess.run(verify.split(), cwd=tmp_path / "certs", check=True)


def test_wrong_commands_change_no_file(certs, tmp_path):
    before = {path: path.read_bytes() for path in certs.folder.iterdir()}
    for command, expected in [
        ("create-ca", "ca.crt exists; --overwrite replaces it"),
        ("create-node", "node.crt exists"),
        ("create-node a:5433 --overwrite", "neither a host name nor an IP address"),
        ("create-client node", "reserved"),
        ("create-client ../ann", "cannot be a part of a file name"),
        ("create-client ann --lifetime soon", "is not a duration"),
        ("create-ca --overwrite --lifetime 99999d", "longer than 100 years"),
        (f"create-client ann --ca-key {certs.folder}/node.key", "does not fit ca.crt"),
        (f"create-client ann --ca-key {certs.folder}/ca.crt", "is not an unencrypted private key"),
    ]:
        status, said = holdfast("cert", *command.split(), *certs.flags)
        assert status in (1, 2) and expected in said, command
    assert {path: path.read_bytes() for path in certs.folder.iterdir()} == before
    assert "`holdfast cert create-ca` must run first" in holdfast("cert", "create-node", "--certs-dir", tmp_path / "none")[1]


def test_new_files_apply_and_connections_stay(start, certs):
    node = start(certs=certs)
    assert (days_left(node), days_left(node, "ca")) == (730, 3650)

    def served():
        host, _, port = node.http_addr.rpartition(":")
        return ssl.get_server_certificate((host, int(port)))

    with psycopg.connect(node.url()) as c:
        c.execute("CREATE TABLE t (id int)")
        node.logs("the certificates have not changed", node.hang_up)
        # Without a signal.
        certs.create("node", "--overwrite", "--lifetime", "10d")
        eventually(lambda: days_left(node) == 10)
        good = (certs.folder / "node.crt").read_text()
        assert served() == good
        node.logs("the old ones stay", lambda: ((certs.folder / "node.crt").write_text(good[:200]), node.hang_up()))
        eventually(lambda: node.metrics()[UNUSABLE] == 1)
        assert served() == good and psql(node.url(), "-c", "SELECT 1") == "1\n"
        node.logs("loaded new certificates", lambda: (certs.create("node", "--overwrite"), node.hang_up()))
        eventually(lambda: node.metrics()[UNUSABLE] == 0 and days_left(node) == 730)
        c.execute("INSERT INTO t VALUES (1)")
    assert psql(node.url(), "-c", "TABLE t") == "1\n"


@pytest.mark.parametrize("digest", ["sha256", "sha384"])
@pytest.mark.long
def test_certificates_of_openssl_in_the_layout_of_cert_manager(start, certs, tmp_path, digest):
    """RSA, an intermediate authority, a key in PKCS #1, and links to the files. Channel binding uses the digest."""

    def make(name, subject, days, issuer, *extensions):
        signer = f"-CA {issuer}.crt -CAkey {issuer}.key" if issuer else ""
        command = (f"openssl req -x509 -config /dev/null -newkey rsa:2048 -nodes -{digest} -keyout {name}.key -out {name}.crt "
                   f"-subj /CN={subject} -days {days} {signer}").split()
        subprocess.run(command + [word for text in extensions for word in ("-addext", text)], cwd=tmp_path, check=True, capture_output=True)
        return (tmp_path / f"{name}.crt").read_text()

    authority = ("basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign")
    root, middle = make("top", "top", 300, None, *authority), make("middle", "middle", 200, "top", *authority)
    names, usage = "subjectAltName=DNS:node,IP:127.0.0.1", "extendedKeyUsage=serverAuth"
    for path in certs.folder.iterdir():
        path.unlink()
    (certs.folder / "ca.crt").write_text(root)
    (certs.folder / "client.root.crt").write_text(make("root", "root", 100, "middle", "extendedKeyUsage=clientAuth") + middle)
    (tmp_path / "root.key").rename(certs.folder / "client.root.key")
    for link, target in (("tls.crt", "chain.crt"), ("tls.key", "db.key")):
        os.symlink(tmp_path / target, certs.folder / link)
    for extensions, expected in [
        (["subjectAltName=IP:127.0.0.1"], "it needs the common name or DNS name `node`"),
        ([names, usage], "must allow both server authentication and client authentication"),
    ]:
        (tmp_path / "chain.crt").write_text(make("db", "db", 100, "middle", *extensions) + middle)
        assert expected in holdfast("start", "--data-dir", tmp_path / "other", *certs.flags)[1]
    (tmp_path / "chain.crt").write_text(make("db", "db", 100, "middle", names, usage + ",clientAuth") + middle)
    subprocess.run("openssl rsa -traditional -in db.key -out db.key".split(), cwd=tmp_path, check=True, capture_output=True)

    node = start(certs=certs)
    psql(node.url(), "-c", "CREATE ROLE ann LOGIN PASSWORD 'a'")
    assert psql(node.url(user="ann", password="a", channel_binding="require"), "-c", "SELECT current_user") == "ann\n"
    assert (days_left(node), days_left(node, "ca")) == (100, 200)
    assert " live " in holdfast("node", "ls", "--rpc-addr", node.rpc_addr, *certs.flags)[1]


def test_the_http_port_speaks_only_tls(secure_node):
    assert secure_node.get("/healthz") == "ok\n"
    with pytest.raises((OSError, http.client.HTTPException)):
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{secure_node.http_addr}/healthz")
