"""Passwords, rules, limits before a login, and what logins leave in the logs."""

import base64
import contextlib
import json
import resource
import socket
import ssl
import struct
import time

import psycopg
import pytest

from harness import eventually, holdfast, psql

SSL_REQUEST = struct.pack("!ii", 8, 80877103)


def login(node, user, database="holdfast", **settings):
    """The role of the session, or the error."""
    return psql(node.url(database, user, **settings), "-w", "-c", "SELECT current_user", check=False).strip()


def plain(addr):
    host, _, port = addr.rpartition(":")
    return socket.create_connection((host, int(port)), timeout=15)


@contextlib.contextmanager
def begun(node, user):
    """An encrypted connection that has sent its startup packet and was asked for SCRAM."""
    with plain(node.sql_addr) as raw:
        raw.sendall(SSL_REQUEST)
        assert raw.recv(1) == b"S"
        context = ssl.create_default_context(cafile=node.certs.authority)
        with context.wrap_socket(raw, server_hostname=node.host) as tls, tls.makefile("rwb") as wire:
            send(wire, b"", b"\0\3\0\0user\0" + user.encode() + b"\0database\0holdfast\0\0")
            assert receive(wire) == b"R\0\0\0\x0aSCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0"
            yield wire


def send(wire, kind, body):
    wire.write(kind + struct.pack("!i", len(body) + 4) + body)
    wire.flush()


def receive(wire):
    kind, length = struct.unpack("!ci", wire.read(5))
    return kind + wire.read(length - 4)


def guess(node, user):
    """A login with a wrong proof. Returns the salt, and the rest that the server says, without the name of the user."""
    with begun(node, user) as wire:
        send(wire, b"p", b"SCRAM-SHA-256\0" + struct.pack("!i", 9) + b"n,,n=,r=a")
        nonce, salt, iterations = receive(wire)[5:].split(b",")
        send(wire, b"p", b"c=biws," + nonce + b",p=" + base64.b64encode(bytes(32)))
        return salt, (len(nonce), len(salt), iterations, receive(wire).replace(user.encode(), b"USER"))


def test_a_wrong_user_and_a_wrong_password_are_told_the_same(secure_node):
    psql(secure_node.url(), "-c", """CREATE ROLE has_one LOGIN PASSWORD 'a'; CREATE ROLE has_none LOGIN;
        CREATE ROLE too_late LOGIN PASSWORD 'a' VALID UNTIL '2001-01-01'; CREATE ROLE no_login PASSWORD 'a'""")
    users = ["has_one", "has_none", "too_late", "no_login", "nobody"]
    first = [guess(secure_node, user) for user in users]
    assert [guess(secure_node, user) for user in users] == first
    assert len({salt for salt, _ in first}) == len(users)
    [(*_, error)] = {rest for _, rest in first}
    assert b'C28P01\0Mpassword authentication failed for user "USER"\0' in error


def test_valid_until(secure_node):
    psql(secure_node.url(), "-c", "CREATE ROLE guest LOGIN PASSWORD 'a' VALID UNTIL '2001-01-01'")
    assert 'FATAL:  password authentication failed for user "guest"' in login(secure_node, "guest", password="a")
    psql(secure_node.url(), "-c", "ALTER ROLE guest VALID UNTIL 'infinity'")
    assert login(secure_node, "guest", password="a") == "guest"


def test_connection_limit_and_nologin(secure_node):
    psql(secure_node.url(), "-c", "CREATE ROLE single LOGIN PASSWORD 'a' CONNECTION LIMIT 1")
    with psycopg.connect(secure_node.url(user="single", password="a")):
        assert 'FATAL:  too many connections for role "single"' in login(secure_node, "single", password="a")
    eventually(lambda: login(secure_node, "single", password="a") == "single")
    psql(secure_node.url(), "-c", "ALTER ROLE single NOLOGIN")
    assert 'FATAL:  role "single" is not permitted to log in' in login(secure_node, "single", password="a")


def test_a_startup_packet_cannot_choose_another_role(secure_node):
    for setting in ("role", "session_authorization"):
        said = login(secure_node, "ann", password="pencil", options=f"-c {setting}=root")
        assert said == "ann" or "FATAL" in said
    # Names are cut after 63 bytes. The password and the session must belong to the same role.
    name = "n" * 63
    psql(secure_node.url(), "-c", f"CREATE ROLE {name} LOGIN")
    secure_node.certs.create("client", name + "x")
    assert name != login(secure_node, name + "x", **secure_node.certs.settings(name + "x"))


def test_a_verifier_that_libpq_has_made(secure_node):
    with psycopg.connect(secure_node.url(), autocommit=True) as c:
        verifier = c.pgconn.encrypt_password(b"secret", b"dumped", b"scram-sha-256").decode()
        c.execute(f"CREATE ROLE dumped LOGIN PASSWORD '{verifier}'")
    assert login(secure_node, "dumped", password="secret") == "dumped"
    assert "password authentication failed" in login(secure_node, "dumped", password=verifier)


def test_failed_logins_are_counted_and_delayed(secure_node):
    def counts():
        metrics = secure_node.metrics()
        return [metrics.get(f'holdfast_sql_logins_total{{outcome="{outcome}"}}', 0) for outcome in ("accepted", "refused")]

    psql(secure_node.url(), "-c", "CREATE ROLE target LOGIN PASSWORD 'a'")
    accepted, refused = counts()
    for delay in (0.1, 0.2, 0.4):
        before = time.monotonic()
        guess(secure_node, "target")
        assert time.monotonic() - before >= delay
    assert login(secure_node, "target", password="a") == "target"
    assert counts() == [accepted + 1, refused + 3]


def test_long_messages_are_refused_before_they_are_read(secure_node):
    with plain(secure_node.sql_addr) as raw:
        raw.sendall(struct.pack("!i", 10_001))
        assert b"invalid length of startup packet" in raw.recv(1000)
    with begun(secure_node, "ann") as wire:
        wire.write(b"p" + struct.pack("!i", 4097))
        wire.flush()
        assert b"invalid message length" in receive(wire)
        assert wire.read() == b""


def test_silent_connections_keep_nobody_out(start, certs):
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    node = start(certs=certs, flags=["--max-connections", "5"])
    for addr, is_served in [
        (node.sql_addr, lambda: login(node, "root") == "root"),
        (node.http_addr, lambda: node.get("/readyz") == "ready\n"),
        (node.rpc_addr, lambda: holdfast("node", "ls", "--rpc-addr", node.rpc_addr, *certs.flags)[0] == 0),
    ]:
        with contextlib.ExitStack() as stack:
            # More than a port has room for.
            silent = [stack.enter_context(plain(addr)) for _ in range(2100)]
            assert is_served()
            silent[0].settimeout(3)
            assert silent[0].recv(1) == b""


def test_rules(start, certs, tmp_path):
    rules = tmp_path / "pg_hba.conf"
    rules.write_text("""
        hostssl   all      root    all          cert
        host      all      mallory all          reject
        hostssl   holdfast +staff  127.0.0.1/32 scram-sha-256
        hostssl   all      both    all          scram-sha-256 clientcert=verify-full
        hostnossl all      old     127.0.0.0/8  password
        host      all      all     10.0.0.0/8   trust
    """)
    node = start(certs=certs, flags=["--hba-file", str(rules)])
    psql(node.url(), "-c", """CREATE ROLE staff; CREATE ROLE ann LOGIN PASSWORD 'a'; GRANT staff TO ann;
        CREATE ROLE "both" LOGIN PASSWORD 'a'; CREATE ROLE old LOGIN PASSWORD 'a'; CREATE ROLE bob LOGIN PASSWORD 'a'""")
    certs.create("client", "both")
    assert login(node, "ann", password="a") == "ann"
    assert 'no pg_hba.conf entry for host "127.0.0.1", user "ann", database "other", SSL encryption' in login(node, "ann", "other")
    assert "no pg_hba.conf entry" in login(node, "bob", password="a")
    assert 'pg_hba.conf rejects connection for host "127.0.0.1", user "mallory"' in login(node, "mallory")
    assert 'certificate authentication failed for user "root"' in login(node, "root", **certs.settings("both"))
    assert "connection requires a valid client certificate" in login(node, "both", password="a")
    assert "password authentication failed" in login(node, "both", password="b", **certs.settings("both"))
    assert login(node, "both", password="a", **certs.settings("both")) == "both"
    assert login(node, "old", password="a", sslmode="disable") == "old"
    assert "no pg_hba.conf entry" in login(node, "old", password="a")
    assert "no pg_hba.conf entry" in login(node, "ann", password="a", sslmode="disable")
    assert "password authentication failed" in login(node, "old", password="b", sslmode="disable")

    def replace(text):
        rules.with_suffix(".new").write_text(text)
        rules.with_suffix(".new").rename(rules)
        node.hang_up()

    unusable = 'holdfast_security_files_unusable{files="rules"}'
    node.logs("line 2: the method `ldap` is not supported", lambda: replace("host all bob all trust\nhost all all all ldap"))
    eventually(lambda: node.metrics()[unusable] == 1)
    assert login(node, "ann", password="a") == "ann" and "no pg_hba.conf entry" in login(node, "bob")
    status, said = holdfast("start", "--data-dir", tmp_path / "other", *certs.flags, "--hba-file", rules)
    assert status == 2 and "pg_hba.conf: line 2" in said
    node.logs("loaded new rules", lambda: replace("host all bob all trust"))
    eventually(lambda: node.metrics()[unusable] == 0)
    assert login(node, "bob") == "bob" and "no pg_hba.conf entry" in login(node, "ann", password="a")


def test_the_audit_file_has_records_and_no_log_has_a_password(start, certs, tmp_path, monkeypatch):
    monkeypatch.setenv("HOLDFAST_LOG", "info,openraft=error,gateway=trace,exec=trace,sql=trace,security=trace")
    audit = tmp_path / "audit.jsonl"
    node = start(certs=certs, flags=["--audit-file", str(audit)])
    psql(node.url(), "-c", "ALTER ROLE ALL SET audit_log = 'login,ddl,role,write,read'")
    with psycopg.connect(node.url(), autocommit=True) as c:
        c.execute("CREATE ROLE ann LOGIN PASSWORD 'hunter1'")
        c.execute("SELECT 1; ALTER ROLE ann PASSWORD $$hunter2$$")
        for wrong in ("CREATE ROLE ann PASSWORD 'hunter3'", "ALTER ROLE ann PASSWORD 'hunter4' NONSENSE"):
            with pytest.raises(psycopg.Error):
                c.execute(wrong)
        assert "password authentication failed" in login(node, "ann", password="hunter5")
        assert login(node, "ann", password="hunter2") == "ann"
        eventually(lambda: "28P01" in audit.read_text())
        rotated = audit.rename(tmp_path / "audit.1")
        c.execute("CREATE TABLE after_rotation (id int)")
    assert node.stop() == 0
    assert "after_rotation" in audit.read_text() and audit.stat().st_mode & 0o777 == 0o600
    text = rotated.read_text() + audit.read_text()
    records = [json.loads(line) for line in text.splitlines()]
    [refused] = [record for record in records if record.get("sqlstate") == "28P01"]
    assert (refused["class"], refused["user"]) == ("login", "ann") and refused["peer"].startswith("127.0.0.1")
    assert {"login", "role", "ddl"} <= {record["class"] for record in records}
    for secret in ("hunter", "SCRAM-SHA-256$", "PRIVATE KEY"):
        assert secret not in text + node.log.read_text()


def test_passwords_are_normalised_as_libpq_does(start, certs):
    node = start(certs=certs)
    psql(node.url(), "-c", "CREATE ROLE ann LOGIN")
    for password in ("\u2168", "a\u0340", "\U0001f130", "\u05d0\u2122\u05d0", "\u00ad"):
        psql(node.url(), "-c", f"ALTER ROLE ann PASSWORD '{password}'")
        assert login(node, "ann", password=password) == "ann", ascii(password)
