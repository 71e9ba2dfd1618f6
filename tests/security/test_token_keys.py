"""Logins with tokens that the test signs: keys in a file, the rules for roles, and a provider that misbehaves."""

import concurrent.futures
import http.server
import json
import ssl
import threading

import psycopg
import pytest

from harness import eventually
from harness.tokens import Signer, encode
from security.token_clients import Browser, with_psycopg

OPTIONS = "audience=db scope=sql"
REFUSED = "JWT authentication failed"
UNAVAILABLE = "cannot get the keys of the token's issuer"


@pytest.fixture
def signer(tmp_path):
    signer = Signer(tmp_path)
    (tmp_path / "keys.json").write_text(signer.key_set)
    return signer


@pytest.fixture
def start_with(start, certs, tmp_path):
    """Starts a node with the role ann and this rule. Roles that the rule does not list need their passwords."""

    def start_with(rule):
        (tmp_path / "pg_hba.conf").write_text(f"hostssl all root all cert\n{rule}\nhostssl all all all scram-sha-256\n")
        flags = ["--hba-file", str(tmp_path / "pg_hba.conf"), "--audit-file", str(tmp_path / "audit.json")]
        node = start(certs=certs, flags=flags, env={"SSL_CERT_FILE": certs.authority})
        node.sql("CREATE ROLE staff; CREATE ROLE ann LOGIN PASSWORD 'a' IN ROLE staff")
        return node

    return start_with


@pytest.fixture
def with_file(start_with, signer, tmp_path):
    return start_with(f"hostssl all +staff,admin all jwt issuer=tests {OPTIONS} keys={tmp_path}/keys.json")


def test_lg3_the_records_name_the_subject_and_nothing_has_the_token(with_file, signer, tmp_path):
    with_file.sql("ALTER ROLE ann SET audit_log = 'login, read'")
    good, bad = signer.token("ann"), signer.token("ann", aud="other")
    assert with_psycopg(with_file, "ann", good) == "jwt:ann"
    said = with_psycopg(with_file, "ann", bad)
    assert REFUSED in said
    assert Browser(with_file).log_in("ann", good) == 200

    def records():
        return [json.loads(line) for line in (tmp_path / "audit.json").read_text().splitlines()]

    def events():
        return [(r["command"], r["system_user"], r["sqlstate"]) for r in records() if r["user"] == "ann" and r["class"] in ("login", "read")]

    eventually(lambda: len(events()) >= 4 and "another audience" in with_file.log.read_text())
    assert events() == [("LOGIN", "jwt:ann", None), ("SELECT", "jwt:ann", None), ("LOGIN", None, "28P01"), ("LOGIN", "jwt:ann", None)]
    written = said + with_file.log.read_text() + str(records())
    assert [part for token in (good, bad) for part in token.split(".") if part in written] == []


def test_lg2_a_superuser_and_its_members_must_be_listed_by_name(with_file, signer):
    with_file.sql("""CREATE ROLE admin LOGIN SUPERUSER; CREATE ROLE boss LOGIN SUPERUSER IN ROLE staff; CREATE ROLE admins IN ROLE admin;
        CREATE ROLE deputy LOGIN NOINHERIT IN ROLE staff, admins; CREATE ROLE gone IN ROLE staff""")
    assert with_psycopg(with_file, "admin", signer.token("admin")) == "jwt:admin"
    for role in "boss", "deputy":
        assert REFUSED in with_psycopg(with_file, role, signer.token(role))
        assert Browser(with_file).log_in(role, signer.token(role)) == 403
    assert "is not permitted to log in" in with_psycopg(with_file, "gone", signer.token("gone"))
    assert REFUSED in with_psycopg(with_file, "admin", signer.token("ann"))
    # The rule has taken the place of the password.
    assert REFUSED in with_psycopg(with_file, "ann", "a")
    assert Browser(with_file).log_in("ann", "a") == 403


def test_each_algorithm_of_rsa_and_long_tokens(with_file, signer):
    for algorithm in "RS256", "RS384", "RS512", "PS256", "PS384", "PS512":
        assert with_psycopg(with_file, "ann", signer.token("ann", algorithm)) == "jwt:ann"
    long, too_long = (signer.token("ann", padding="x" * size) for size in (48_000, 55_000))
    assert 60_000 < len(long) <= 65_536 < len(too_long)
    assert with_psycopg(with_file, "ann", long) == "jwt:ann"
    assert Browser(with_file).log_in("ann", long) == 200
    assert "jwt:ann" not in with_psycopg(with_file, "ann", too_long)
    assert Browser(with_file).log_in("x" * 5000, "a") == 413


@pytest.mark.parametrize("change", [
    "ALTER ROLE ann NOLOGIN",
    "ALTER ROLE ann SUPERUSER",
    "REVOKE staff FROM ann",
    "DROP ROLE ann; CREATE ROLE ann LOGIN IN ROLE staff",
])
def test_a_login_of_the_console_ends_with_the_right_to_it(with_file, signer, change):
    browser = Browser(with_file)
    assert browser.log_in("ann", signer.token("ann")) == 200 and browser.is_logged_in()
    with_file.sql(change)
    eventually(lambda: not browser.is_logged_in())


def test_a_new_file_of_keys_applies_and_sessions_go_on(with_file, signer, tmp_path):
    def write(text):
        (tmp_path / "new.json").write_text(text)
        (tmp_path / "new.json").replace(tmp_path / "keys.json")

    second, weak = Signer(tmp_path, "second"), Signer(tmp_path, "weak", bits=1024)
    padded = {**second.jwk, "n": encode(bytes(3)) + second.jwk["n"]}
    with psycopg.connect(with_file.url(user="ann"), password=signer.token("ann")) as session:
        with_file.logs("it is not a JSON Web Key Set", lambda: write("{"))
        assert with_psycopg(with_file, "ann", signer.token("ann")) == "jwt:ann"
        write(json.dumps({"keys": [padded, weak.jwk]}))
        assert with_psycopg(with_file, "ann", second.token("ann")) == "jwt:ann"
        assert REFUSED in with_psycopg(with_file, "ann", signer.token("ann"))
        assert REFUSED in with_psycopg(with_file, "ann", weak.token("ann"))
        assert session.execute("SELECT system_user").fetchone() == ("jwt:ann",)


class Provider(http.server.ThreadingHTTPServer):
    """An HTTPS server with a discovery document and a key set. It answers only while `answers` is set."""

    def __init__(self, certs, folder):
        super().__init__(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certs.folder / "node.crt", certs.folder / "node.key")
        self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"https://127.0.0.1:{self.server_port}"
        self.signer = Signer(folder, issuer=self.url)
        self.discovery = {"issuer": self.url, "jwks_uri": f"{self.url}/keys?of=tests"}
        self.status, self.keys = 200, self.signer.key_set
        self.requests = []
        self.answers = threading.Event()
        self.answers.set()

    def handle_error(self, request, client_address):
        """The node hangs up on late and long answers."""


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        self.server.answers.wait()
        body = self.server.keys if self.path.startswith("/keys") else json.dumps(self.server.discovery)
        self.send_response(self.server.status)
        self.send_header("Location", f"{self.server.url}/moved")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


@pytest.fixture
def provider(certs, tmp_path):
    with Provider(certs, tmp_path) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.answers.set()
        server.shutdown()


def test_lg4_many_logins_cause_one_fetch_and_no_url_of_a_token_is_used(provider, start_with, tmp_path):
    node = start_with(f"hostssl all ann all jwt issuer={provider.url} {OPTIONS}")
    one_fetch = ["/.well-known/openid-configuration", "/keys?of=tests"]
    eventually(lambda: provider.requests == one_fetch, what="the fetch before any login")
    good = provider.signer.token("ann")
    unknown = Signer(tmp_path, "unknown").sign({"iss": f"{provider.url}/token"}, jku=f"{provider.url}/jku", x5u=f"{provider.url}/x5u")
    with concurrent.futures.ThreadPoolExecutor(8) as clients:
        assert set(clients.map(lambda token: with_psycopg(node, "ann", token), [good] * 8)) == {"jwt:ann"}
        assert provider.requests == one_fetch
        assert all(REFUSED in said for said in clients.map(lambda token: with_psycopg(node, "ann", token), [unknown] * 8))
    assert provider.requests == 2 * one_fetch


@pytest.mark.long
def test_lg4_a_provider_that_hangs_holds_up_only_its_tokens(provider, start_with):
    provider.answers.clear()
    node = start_with(f"hostssl all ann all jwt issuer={provider.url} {OPTIONS}")
    node.sql("CREATE ROLE bob LOGIN PASSWORD 'b'")
    token = provider.signer.token("ann")
    with concurrent.futures.ThreadPoolExecutor(1) as client:
        waiting = client.submit(with_psycopg, node, "ann", token)
        assert with_psycopg(node, "bob", "b") == "scram-sha-256:bob" and Browser(node).log_in("bob", "b") == 200
        assert not waiting.done()
        assert UNAVAILABLE in waiting.result()
    assert "there was no complete answer within 5 s" in node.log.read_text()
    provider.answers.set()
    eventually(lambda: with_psycopg(node, "ann", token) == "jwt:ann", interval=0.5)


FAULTS = {
    "names another issuer": lambda provider: provider.discovery.update(issuer=f"{provider.url}/other"),
    "only by HTTPS": lambda provider: provider.discovery.update(jwks_uri=f"http://127.0.0.1:{provider.server_port}/keys"),
    "more than 524288 bytes": lambda provider: setattr(provider, "keys", provider.keys + " " * 524_288),
    "not a JSON Web Key Set": lambda provider: setattr(provider, "keys", "[" * 100_000),
    "has answered 302": lambda provider: setattr(provider, "status", 302),
}


@pytest.mark.parametrize("reason", FAULTS)
def test_lg4_a_wrong_answer_gives_no_keys(provider, start_with, reason):
    FAULTS[reason](provider)
    node = start_with(f"hostssl all ann all jwt issuer={provider.url} {OPTIONS}")
    assert UNAVAILABLE in with_psycopg(node, "ann", provider.signer.token("ann"))
    eventually(lambda: reason in node.log.read_text())
    assert "/moved" not in provider.requests


def test_lg4_the_certificate_of_the_provider_is_verified(provider, start_with):
    node = start_with(f"hostssl all ann all jwt issuer={provider.url} {OPTIONS}")
    node.stop()
    del node.env["SSL_CERT_FILE"]
    node.start()
    assert UNAVAILABLE in with_psycopg(node, "ann", provider.signer.token("ann"))
    eventually(lambda: "invalid peer certificate" in node.log.read_text())
