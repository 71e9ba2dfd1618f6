"""Real clients at a secure node: what lets them in, and what they show when they are refused."""

import asyncio
import json
import pathlib
import ssl
import subprocess
import threading
import urllib.parse

import asyncpg
import psycopg
import pytest

from harness import ROOT, eventually, holdfast, node_js, psql

WHO = "SELECT current_user"


def with_psql(node, user, **settings):
    binding = {"channel_binding": "require"} if "password" in settings else {}
    return psql(node.url(user=user, **binding, **settings), "-w", "-c", WHO, check=False).strip()


def with_psycopg(node, user, **settings):
    binding = {"channel_binding": "require"} if "password" in settings else {}
    try:
        with psycopg.connect(node.url(user=user, **binding, **settings)) as c:
            return c.execute(WHO).fetchone()[0]
    except psycopg.OperationalError as error:
        return str(error)


def with_asyncpg(node, user, **settings):
    """asyncpg has no channel binding."""

    async def run():
        c = await asyncpg.connect(node.url(user=user, **settings))
        try:
            return await c.fetchval(WHO)
        finally:
            await c.close()

    try:
        return asyncio.run(run())
    except (OSError, asyncpg.PostgresError) as error:
        return str(error)


def with_node_postgres(node, user, password=None, **settings):
    files = {**node.certs.settings(), **settings}
    names = {"sslrootcert": "ca", "sslcert": "cert", "sslkey": "key"}
    tls = {names[name]: pathlib.Path(path).read_text() for name, path in files.items() if name in names}
    config = {"host": node.host, "port": node.port, "database": "holdfast", "user": user, "password": password, "ssl": tls}
    said = node_js("node_postgres_login.js", json.dumps(config)).strip()
    return user if said == f"{user} {'SCRAM-SHA-256-PLUS' if password else 'none'}" else said


CLIENTS = [with_psql, with_psycopg, with_asyncpg, with_node_postgres]
each_client = pytest.mark.parametrize("client", CLIENTS)


@each_client
def test_a_password_with_verify_full(secure_node, client):
    assert client(secure_node, "ann", password="pencil") == "ann"


@each_client
def test_a_client_certificate(secure_node, client):
    assert client(secure_node, "root", **secure_node.certs.settings("root")) == "root"


@each_client
def test_a_changed_or_revoked_password(secure_node, client):
    role = client.__name__
    refused = f'password authentication failed for user "{role}"'
    psql(secure_node.url(), "-c", f"CREATE ROLE {role} LOGIN PASSWORD 'old'", "-c", f"ALTER ROLE {role} PASSWORD 'Grüße ☃'")
    assert refused in client(secure_node, role, password="old")
    assert client(secure_node, role, password="Grüße ☃") == role
    psql(secure_node.url(), "-c", f"ALTER ROLE {role} PASSWORD NULL")
    assert refused in client(secure_node, role, password="Grüße ☃")


@each_client
def test_a_server_of_another_authority(secure_node, certs, client):
    expected = "unable to verify the first certificate" if client is with_node_postgres else "certificate verify failed"
    assert expected in client(secure_node, "ann", password="pencil", sslrootcert=certs.authority)


def test_a_wrong_host_name(start, certs):
    # The certificate has 127.0.0.1, but no other loopback address.
    node = start(certs=certs, start=False)
    node.listen(sql="127.0.0.2:0")
    node.start()
    assert 'does not match host name "127.0.0.2"' in with_psql(node, "root")
    assert 'does not match host name "127.0.0.2"' in with_psycopg(node, "root")
    assert "certificate is not valid for '127.0.0.2'" in with_asyncpg(node, "root")
    assert "does not match certificate's altnames" in with_node_postgres(node, "root")
    for client in (with_psql, with_psycopg, with_asyncpg):
        assert client(node, "root", sslmode="verify-ca") == "root"
    node.logs("loaded new certificates", lambda: (certs.create("node", "127.0.0.2", "--overwrite"), node.hang_up()))
    assert [client(node, "root", **certs.settings("root")) for client in CLIENTS] == ["root"] * 4


def test_an_expired_server(start, certs, tmp_path):
    node = start(certs=certs)
    node.logs("loaded new certificates", lambda: (certs.create("node", "--overwrite", "--lifetime", "4s"), node.hang_up()))
    eventually(lambda: "certificate verify failed" in with_psycopg(node, "root"))
    assert "certificate verify failed" in with_psql(node, "root")
    assert "certificate has expired" in with_asyncpg(node, "root")
    assert "certificate has expired" in with_node_postgres(node, "root")
    assert "expires soon" in node.log.read_text()
    # A certificate is valid during its last second for the node, but not for OpenSSL.
    eventually(lambda: "certificate expired" in holdfast("node", "ls", "--rpc-addr", node.rpc_addr, *certs.flags)[1])
    status, said = holdfast("start", "--data-dir", tmp_path / "other", *certs.flags)
    assert status == 2 and "node.crt has expired" in said


def test_client_certificates_that_do_not_count(secure_node, certs):
    ours = secure_node.certs
    foreign = {**certs.settings("root"), "sslrootcert": ours.authority}
    assert "alert unknown ca" in with_psql(secure_node, "root", **foreign)
    # The certificate of another role is no proof, so the password is asked for.
    assert "no password supplied" in with_psql(secure_node, "ann", **ours.settings("root"))
    ours.create("client", "ann", "--lifetime", "0s")
    eventually(lambda: "alert certificate expired" in with_psql(secure_node, "ann", **ours.settings("ann")))
    # Other tests share the directory, and `holdfast sql` would use these files.
    for end in ("crt", "key"):
        (ours.folder / f"client.ann.{end}").unlink()


@pytest.mark.parametrize("client", [with_psql, with_psycopg, with_asyncpg])
def test_modes_that_check_less(secure_node, client):
    for mode in ("prefer", "require", "verify-ca"):
        assert client(secure_node, "ann", password="pencil", sslmode=mode) == "ann"
    refused = 'no pg_hba.conf entry for host "127.0.0.1", user "root", database "holdfast", no encryption'
    assert refused in client(secure_node, "root", sslmode="disable")


@pytest.mark.long
def test_jdbc(secure_node, certs, tmp_path):
    """All logins share one start of Java, which is slow."""
    root, key = secure_node.certs.settings("root"), tmp_path / "root.pk8"
    subprocess.run(["openssl", "pkcs8", "-topk8", "-nocrypt", "-outform", "DER", "-in", root["sslkey"], "-out", key], check=True)
    ann = {"user": "ann", "password": "pencil", **secure_node.certs.settings()}
    logins = [
        *(({**ann, "sslmode": mode}, "ann true") for mode in ("require", "verify-ca", "verify-full")),
        ({"user": "root", **root, "sslkey": key}, "root true"),
        ({**ann, "password": "pen"}, 'password authentication failed for user "ann"'),
        ({**ann, "sslrootcert": certs.authority}, "SSL error: PKIX path"),
    ]
    urls = [f"jdbc:postgresql://{secure_node.sql_addr}/holdfast?{urllib.parse.urlencode(settings)}" for settings, _ in logins]
    command = ["java", "-cp", "/usr/share/java/postgresql.jar", ROOT / "tests" / "drivers" / "JdbcLogin.java", *urls]
    said = subprocess.run(command, capture_output=True, text=True, timeout=120, check=True).stdout.splitlines()
    for line, (_, expected) in zip(said, logins, strict=True):
        assert expected in line


def test_direct_negotiation(secure_node):
    assert with_psycopg(secure_node, "ann", password="pencil", sslnegotiation="direct") == "ann"

    async def without_alpn():
        context = ssl.create_default_context(cafile=secure_node.certs.authority)
        reader, writer = await asyncio.open_connection(secure_node.host, secure_node.port, ssl=context)
        said = await reader.read()
        writer.close()
        return said

    assert b"without ALPN" in asyncio.run(without_alpn())


@pytest.mark.parametrize("version", ["TLSv1.2", "TLSv1.3"])
def test_a_session_shows_its_encryption(secure_node, version):
    url = secure_node.url(user="ann", password="pencil", channel_binding="require", ssl_max_protocol_version=version)
    query = "SELECT ssl, version FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
    assert psql(url, "-c", "SHOW ssl", "-c", query) == f"on\nt|{version}\n"


@pytest.mark.parametrize("how", ["cancel", "cancel_safe"])
def test_a_cancel_request(secure_node, how):
    """The first sends it in clear text, as libpq did before version 17."""
    with psycopg.connect(secure_node.url(), autocommit=True) as c:
        ended = threading.Event()

        def cancel():
            while not ended.wait(0.05):
                getattr(c, how)()

        thread = threading.Thread(target=cancel)
        thread.start()
        try:
            with pytest.raises(psycopg.errors.QueryCanceled):
                c.execute("SELECT pg_sleep(60)")
        finally:
            ended.set()
            thread.join()


def test_large_messages_in_both_directions(secure_node):
    with psycopg.connect(secure_node.url()) as c:
        text = "0123456789" * 400_000
        assert c.execute("SELECT %s::text", [text]).fetchone() == (text,)


def test_import(secure_node, certs, tmp_path):
    (tmp_path / "imported.csv").write_text("id,name\n1,a\n2,b\n")
    psql(secure_node.url(), "-c", "CREATE DATABASE of_ann OWNER ann")

    def load(**settings):
        url = secure_node.url("of_ann", "ann", password="pencil", channel_binding="require", **settings)
        return holdfast("import", "--url", url, tmp_path / "imported.csv")

    status, said = load(sslrootcert=certs.authority)
    assert status == 1 and "UnknownIssuer" in said
    status, said = load()
    assert status == 0, said
    assert psql(secure_node.url("of_ann"), "-c", "SELECT count(*) FROM imported") == "2\n"
    status, said = holdfast("import", "--url", secure_node.url(), tmp_path / "imported.csv")
    assert status == 0, said
