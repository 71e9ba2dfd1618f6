"""For each sslmode and kind of certificate, a subscription does what libpq does: it encrypts, uses clear text, or fails."""

import subprocess

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from harness import eventually, holdfast
from harness.postgres import USER

P256 = "ec -pkeyopt ec_paramgen_curve:P-256"
HOST = "db.shop.test"
AUTHORITY = "basicConstraints=critical,CA:TRUE"
NAMED = f"subjectAltName=DNS:{HOST}"

# The arguments of `Publisher.issue` for the server, and for an intermediate authority if there is one.
KINDS = {
    "version-1": [{}],
    "version-1-rsa": [{"key": "rsa:2048"}],
    "rsa-pss": [{"key": "rsa-pss", "extensions": [NAMED]}],
    "ed25519": [{"key": "ed25519", "extensions": [NAMED]}],
    "its-own-authority": [{"issuer": None, "extensions": [AUTHORITY]}],
    "wildcard": [{"subject": "*.shop.test"}],
    "wildcard-for-two-labels": [{"subject": "*.test"}],
    "other-name": [{"subject": "other.shop.test"}],
    "other-alternative-name": [{"extensions": ["subjectAltName=DNS:other.shop.test"]}],
    "intermediate": [{"issuer": "middle"}, {"extensions": [AUTHORITY]}],
}
# No mode that verifies accepts these.
FORGERIES = {
    "signed-by-a-server": [{"issuer": "middle"}, {"extensions": ["basicConstraints=CA:FALSE"]}],
    "signed-by-version-1": [{"issuer": "middle"}, {}],
    "outside-of-constraints": [{"issuer": "middle", "extensions": [NAMED]}, {"extensions": [AUTHORITY, "nameConstraints=permitted;DNS:other.test"]}],
    "root-sent-along": [{"issuer": "middle"}, {"issuer": None, "extensions": [AUTHORITY]}],
    "for-clients": [{"extensions": ["extendedKeyUsage=clientAuth"]}],
}


class Publisher:
    """A PostgreSQL with TLS, and two clients of it. Each answers "tls", "clear" or "refused"."""

    def __init__(self, database, subscriber):
        [self.server] = database.servers
        self.folder = self.server.folder / "data"
        self.subscriber = subscriber
        database.run("CREATE PUBLICATION p")
        for name in ("ca", "stranger"):
            self.issue(name, subject="authority", issuer=None, extensions=[AUTHORITY])

    def openssl(self, command):
        done = subprocess.run(["openssl", *command.split()], cwd=self.folder, user=USER, capture_output=True, text=True, check=True)
        return done.stdout + done.stderr

    def issue(self, name, subject=HOST, issuer="ca", key=P256, extensions=()):
        """Without extensions it is of version 1, which newer versions of openssl make only on request."""
        version = "-x509v1" if not extensions and "-x509v1" in self.openssl("req -help") else "-x509"
        signer = f"-CA {issuer}.crt -CAkey {issuer}.key" if issuer else ""
        added = " ".join(f"-addext {extension}" for extension in extensions)
        self.openssl(f"req {version} -config /dev/null -newkey {key} -nodes -subj /CN={subject} -keyout {name}.key -out {name}.crt {signer} {added}")

    def serve(self, own, middle=None, **settings):
        if middle is not None:
            self.issue("middle", subject="middle", **middle)
        self.issue("server", **own)
        if middle is not None:
            with (self.folder / "server.crt").open("a") as chain:
                chain.write((self.folder / "middle.crt").read_text())
        self.restart(**settings)

    def restart(self, **settings):
        self.server.stop()
        self.server.settings.update(ssl="on", log_connections="on", **settings)
        self.server.start()

    def options(self, mode, files, given):
        named = {option: given(self.folder / name) for option, name in files.items()}
        return make_conninfo(host=HOST, hostaddr=self.server.host, port=self.server.port, user="root", dbname="postgres", sslmode=mode, **named)

    def libpq(self, mode, **files):
        try:
            with psycopg.connect(self.options(mode, files, str)) as session:
                return "tls" if session.pgconn.ssl_in_use else "clear"
        except psycopg.OperationalError:
            return "refused"

    def subscription(self, mode, **files):
        options = self.options(mode, files, lambda path: path.read_text())
        try:
            self.subscriber.run(f"CREATE SUBSCRIPTION s CONNECTION $${options}$$ PUBLICATION p "
                                "WITH (enabled = false, create_slot = false, slot_name = NONE)")
        except psycopg.errors.ConnectionFailure:
            return "refused"
        self.subscriber.run("DROP SUBSCRIPTION s")
        logins = [line for line in self.server.log.read_text().splitlines() if "replication connection authorized" in line]
        return "tls" if "SSL enabled" in logins[-1] else "clear"

    def compare(self, *roots):
        cases = [(mode, {}) for mode in ("disable", "allow", "prefer", "require")]
        cases += [(mode, {"sslrootcert": root}) for root in roots for mode in ("prefer", "require", "verify-ca", "verify-full")]
        for mode, files in cases:
            assert self.subscription(mode, **files) == self.libpq(mode, **files), (mode, files)


@pytest.fixture
def publisher(postgres, one_node):
    return Publisher(postgres, one_node)


@pytest.mark.parametrize("kind", [kind if kind == "version-1" else pytest.param(kind, marks=pytest.mark.long) for kind in KINDS])
def test_kinds_of_certificates(publisher, kind):
    publisher.serve(*KINDS[kind])
    root = "server.crt" if kind == "its-own-authority" else "ca.crt"
    assert publisher.subscription("verify-ca", sslrootcert=root) == "tls"
    publisher.compare(root, "stranger.crt")


@pytest.mark.long
def test_forgeries_are_refused(publisher):
    for kind, certificates in FORGERIES.items():
        publisher.serve(*certificates)
        for client in (publisher.libpq, publisher.subscription):
            assert (client("require"), client("verify-ca", sslrootcert="ca.crt")) == ("tls", "refused"), kind


@pytest.mark.long
def test_an_expired_certificate(publisher):
    publisher.issue("server")
    publisher.openssl("req -new -config /dev/null -key server.key -subj /CN=old -out request")
    publisher.openssl("x509 -req -in request -CA ca.crt -CAkey ca.key -days 0 -out server.crt")
    publisher.restart()
    eventually(lambda: publisher.subscription("verify-ca", sslrootcert="ca.crt") == "refused")
    publisher.compare("ca.crt")


@pytest.mark.long
def test_rules_that_allow_only_one_way(publisher):
    for way in ("hostssl", "hostnossl"):
        (publisher.folder / "pg_hba.conf").write_text(f"{way} all all 127.0.0.0/8 trust\n")
        publisher.serve({}, ssl_max_protocol_version="TLSv1.2")
        publisher.compare("ca.crt")
    assert "has fallen back to clear text" in publisher.subscriber.servers[0].log.read_text()


@pytest.mark.long
def test_a_client_certificate_of_version_1(publisher):
    (publisher.folder / "pg_hba.conf").write_text("hostssl all all 127.0.0.0/8 cert\n")
    publisher.issue("client", subject="root")
    publisher.serve({}, ssl_ca_file="ca.crt")
    files = {"sslcert": "client.crt", "sslkey": "client.key", "sslrootcert": "ca.crt"}
    assert publisher.subscription("verify-full", **files) == "tls"
    status, said = holdfast("sql", "--url", publisher.options("verify-full", files, str), "-e", "SELECT 6 * 7")
    assert status == 0 and "42" in said, said


@pytest.mark.long
def test_what_only_openssl_supports_never_leads_to_clear_text(publisher):
    publisher.serve({"key": "ec -pkeyopt ec_paramgen_curve:P-521"})
    publisher.compare()
    assert publisher.subscription("prefer", sslrootcert="ca.crt") == "refused"
    publisher.serve({"key": "rsa:2048"}, ssl_max_protocol_version="TLSv1.2", ssl_ciphers="AES256-SHA")
    assert (publisher.libpq("prefer"), publisher.subscription("prefer")) == ("tls", "refused")


@pytest.mark.long
def test_the_shell_keeps_a_required_mode_in_any_spelling(one_node):
    host, port = one_node.servers[0].sql_addr.split(":")
    status, said = holdfast("sql", "--url", f"host={host} port={port} user=root dbname=holdfast sslmode = require", "-e", "SELECT 1")
    assert status != 0 and "TLS" in said, said
