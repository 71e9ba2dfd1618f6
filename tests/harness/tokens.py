"""JSON Web Tokens that a test signs itself, with OpenSSL."""

import base64
import json
import pathlib
import subprocess
import time
from typing import Any


def encode(data: bytes | dict[str, Any]) -> str:
    """One part of a token."""
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip("=")


def decode(part: str) -> dict[str, Any]:
    """The header or the claims of a token."""
    return dict(json.loads(base64.urlsafe_b64decode(part + "==")))


def openssl(*arguments: str, given: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=given, capture_output=True, check=True).stdout


class Signer:
    """An issuer with one RSA key, which it writes to a file of this folder."""

    def __init__(self, folder: pathlib.Path, key_id: str = "first", issuer: str = "tests", bits: int = 2048) -> None:
        self.key_id, self.issuer = key_id, issuer
        self.key = folder / f"{key_id}.key"
        self.key.write_bytes(openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", f"rsa_keygen_bits:{bits}"))
        modulus = openssl("rsa", "-in", str(self.key), "-noout", "-modulus").decode().partition("=")[2]
        self.jwk = {"kty": "RSA", "kid": key_id, "n": encode(bytes.fromhex(modulus)), "e": "AQAB"}
        self.key_set = json.dumps({"keys": [self.jwk]})

    def sign(self, claims: dict[str, Any], algorithm: str = "RS256", **header: object) -> str:
        message = f"{encode({'alg': algorithm, 'kid': self.key_id, **header})}.{encode(claims)}"
        padding = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if algorithm.startswith("PS") else []
        signature = openssl("dgst", f"-sha{algorithm[2:]}", "-sign", str(self.key), *padding, given=message.encode())
        return f"{message}.{encode(signature)}"

    def token(self, subject: str, algorithm: str = "RS256", **claims: object) -> str:
        """A token for the audience `db` and the scope `sql`, which lasts an hour."""
        usual = {"iss": self.issuer, "aud": "db", "scope": "sql", "sub": subject, "exp": int(time.time()) + 3600}
        return self.sign({**usual, **claims}, algorithm)
