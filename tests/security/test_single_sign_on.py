"""Logins with the tokens of a real Vault, by the methods oauth and jwt (LG1 to LG4)."""

import hmac
import json
import time

import pytest

import harness
from harness import Certs, eventually
from harness.tokens import Signer, decode, encode
from harness.vault import temporary_vault
from security.token_clients import Browser, with_libpq_18, with_node_postgres, with_psycopg

ALGORITHMS = ["RS256", "RS384", "RS512", "ES256", "ES384", "EdDSA"]
ROLES = """CREATE ROLE staff; CREATE ROLE ann LOGIN IN ROLE staff; CREATE ROLE app LOGIN; CREATE ROLE partner LOGIN;
    CREATE ROLE guest LOGIN PASSWORD 'a'; ALTER ROLE ALL SET audit_log = 'login, ddl'"""
FAILURES = "holdfast_token_key_failures_total"


class Issuer:
    """Vault's identity tokens for one user."""

    def __init__(self, vault):
        self.vault = vault
        self.url = f"{vault.url}/v1/identity/oidc"
        vault.call("POST", "sys/auth/userpass", {"type": "userpass"})
        vault.call("POST", "sys/policy/tokens", {"policy": 'path "identity/oidc/token/*" { capabilities = ["read"] }'})
        vault.call("POST", "auth/userpass/users/ann", {"password": "a", "token_policies": "tokens"})
        login = vault.call("POST", "auth/userpass/login/ann", {"password": "a"})["auth"]
        self.login, self.subject = login["client_token"], login["entity_id"]
        for algorithm in ALGORITHMS:
            vault.call("POST", f"identity/oidc/key/{algorithm}", {"algorithm": algorithm, "allowed_client_ids": ["*"]})
            # Vault publishes only the keys that a role uses.
            vault.call("POST", f"identity/oidc/role/{algorithm}", {"key": algorithm})

    def token(self, key="RS256", audience="db", ttl="1h", **claims):
        template = json.dumps({"scope": "openid sql", "roles": ["ann", "app", "partner"], **claims})
        self.vault.call("POST", "identity/oidc/role/db", {"key": key, "client_id": audience, "ttl": ttl, "template": template})
        return self.vault.call("GET", "identity/oidc/token/db", token=self.login)["data"]["token"]

    def node_options(self, folder):
        """`partner` trusts the same keys under the name of another issuer, which nobody contacts."""
        options = 'audience=db scope="openid sql" claim=roles'
        (folder / "pg_hba.conf").write_text(f"""
            hostssl all root    all cert
            hostssl all +staff  all oauth issuer={self.url} {options}
            hostssl all app     all jwt   issuer={self.url} {options}
            hostssl all partner all jwt   issuer=other keys={self.url}/.well-known/keys {options}
            hostssl all guest   all scram-sha-256""")
        flags = ["--hba-file", str(folder / "pg_hba.conf"), "--audit-file", str(folder / "audit.json")]
        return {"certs": self.vault.certs, "flags": flags, "env": {"SSL_CERT_FILE": self.vault.certs.authority}}


@pytest.fixture(scope="module")
def issuer(tmp_path_factory):
    with temporary_vault(Certs(tmp_path_factory.mktemp("certs"))) as vault:
        yield Issuer(vault)


@pytest.fixture(scope="module")
def shared(issuer, tmp_path_factory):
    folder = tmp_path_factory.mktemp("tokens")
    with harness.cluster(folder=folder, **issuer.node_options(folder)) as [node]:
        node.sql(ROLES)
        yield node


@pytest.fixture
def own(issuer, start, tmp_path):
    node = start(**issuer.node_options(tmp_path))
    node.sql(ROLES)
    return node


def test_libpq_18_learns_the_issuer_and_logs_in(issuer, own, tmp_path):
    token = issuer.token()
    said, requests = with_libpq_18(own, "ann", token, issuer.url)
    assert said == f"oauth:{issuer.subject}"
    assert requests == [[f"{issuer.url}/.well-known/openid-configuration", "openid sql"]]

    def logins():
        records = map(json.loads, (tmp_path / "audit.json").read_text().splitlines())
        return [(record["system_user"], record["sqlstate"]) for record in records if record["user"] == "ann"]

    # The connection that has only asked for the issuer is no refused login.
    assert "OAuth bearer authentication failed" in with_libpq_18(own, "ann", issuer.token(audience="other"), issuer.url)[0]
    eventually(lambda: len(logins()) >= 2)
    assert logins() == [(said, None), (None, "28000")]
    assert own.metrics()['holdfast_sql_logins_total{outcome="refused"}'] == 1
    assert token.rpartition(".")[2] not in own.log.read_text() + (tmp_path / "audit.json").read_text()


def test_other_drivers_and_the_console_send_the_token_as_a_password(issuer, shared):
    for algorithm in ALGORITHMS:
        token = issuer.token(algorithm)
        assert decode(token.partition(".")[0])["alg"] == algorithm
        assert with_psycopg(shared, "app", token) == f"jwt:{issuer.subject}"
    assert with_node_postgres(shared, "app", token) == "app none"
    for user in "ann", "app":
        browser = Browser(shared)
        assert not browser.is_logged_in()
        assert browser.log_in(user, token) == 200 and browser.is_logged_in()


def expired(issuer, _):
    token = issuer.token(ttl="1s")
    eventually(lambda: time.time() > decode(token.split(".")[1])["exp"])
    return token


def unsigned(issuer, _):
    header, claims, _ = issuer.token().split(".")
    return f"{encode({**decode(header), 'alg': 'none'})}.{claims}."


def signed_with_the_public_key_as_a_secret(issuer, _):
    header, claims, _ = issuer.token().split(".")
    [key] = [key for key in issuer.vault.call("GET", "identity/oidc/.well-known/keys")["keys"] if key["kid"] == decode(header)["kid"]]
    message = f"{encode({**decode(header), 'alg': 'HS256'})}.{claims}"
    return f"{message}.{encode(hmac.digest(key['n'].encode(), message.encode(), 'sha256'))}"


def of_a_foreign_key(issuer, folder):
    signer = Signer(folder)
    return signer.sign(decode(issuer.token().split(".")[1]), jwk=signer.jwk)


def of_a_foreign_key_with_the_right_id(issuer, folder):
    header, claims, _ = issuer.token().split(".")
    return Signer(folder, decode(header)["kid"]).sign(decode(claims))


REFUSED = {
    "it has expired": expired,
    "it is not valid yet": lambda issuer, _: issuer.token(nbf=int(time.time()) + 600),
    "it is not a signed JSON Web Token": unsigned,
    "it is signed with a shared secret": signed_with_the_public_key_as_a_secret,
    "the issuer does not have its key": of_a_foreign_key,
    "its signature is wrong": of_a_foreign_key_with_the_right_id,
    "it is for another audience": lambda issuer, _: issuer.token(audience="other"),
    "it lacks a scope": lambda issuer, _: issuer.token(scope="openid"),
    "its claim does not name the role": lambda issuer, _: issuer.token(roles=["bob"]),
}


@pytest.mark.parametrize("reason", REFUSED)
def test_lg1_a_wrong_token_is_refused(issuer, shared, tmp_path, reason):
    token = REFUSED[reason](issuer, tmp_path)
    assert 'FATAL:  OAuth bearer authentication failed for user "ann"' in with_libpq_18(shared, "ann", token, issuer.url)[0]
    assert 'FATAL:  JWT authentication failed for user "app"' in with_psycopg(shared, "app", token)
    assert Browser(shared).log_in("app", token) == 403
    eventually(lambda: shared.log.read_text().count(reason) == 3, what="the reason in the log")
    assert token.split(".")[1] not in shared.log.read_text()
    # A success ends the delays.
    assert [Browser(shared).log_in(user, issuer.token()) for user in ("ann", "app")] == [200, 200]


def test_lg1_a_token_of_another_issuer_is_refused(issuer, shared):
    assert "JWT authentication failed" in with_psycopg(shared, "partner", issuer.token())
    eventually(lambda: "it is from another issuer" in shared.log.read_text())


@pytest.mark.long
def test_lg4_a_new_key_is_fetched_at_once_and_a_withdrawn_one_ends(issuer, own):
    issuer.vault.call("POST", "identity/oidc/key/old", {"allowed_client_ids": ["*"]})
    old = issuer.token("old")
    own.stop()
    own.start()
    assert with_psycopg(own, "app", old) == f"jwt:{issuer.subject}"
    # Vault publishes each key one rotation ahead, so only the second rotation brings a key that the node lacks.
    for _ in range(2):
        issuer.vault.call("POST", "identity/oidc/key/old/rotate", {"verification_ttl": 0})
    new = issuer.token("old")

    def is_published(token):
        return decode(token.partition(".")[0])["kid"] in str(issuer.vault.call("GET", "identity/oidc/.well-known/keys"))

    eventually(lambda: not is_published(old), 180, "the end of the old key", interval=0.5)
    assert with_psycopg(own, "app", new) == f"jwt:{issuer.subject}"
    assert "JWT authentication failed" in with_psycopg(own, "app", old)


@pytest.mark.long
def test_lg4_an_outage_affects_only_tokens_at_a_node_without_keys(issuer, own):
    token, accepted = issuer.token(), f"jwt:{issuer.subject}"
    assert with_psycopg(own, "app", token) == accepted
    issuer.vault.kill()
    try:
        assert with_psycopg(own, "app", token) == accepted
        own.stop()
        own.start()
        assert "cannot get the keys of the token's issuer" in with_psycopg(own, "app", token)
        assert "cannot get the keys of the token's issuer" in with_libpq_18(own, "ann", token, issuer.url)[0]
        assert own.sql("SELECT system_user") == [("cert:CN=root",)]
        assert with_psycopg(own, "guest", "a") == "scram-sha-256:guest"
        assert own.metrics()[FAILURES] > 0
    finally:
        issuer.vault.start()
    eventually(lambda: with_psycopg(own, "app", token) == accepted, 120, interval=0.5)
