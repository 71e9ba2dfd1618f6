"""A real Vault, as a store of secrets and as an issuer of tokens.

    with temporary_vault() as vault:
        vault.call("POST", "secret/backup", {"value": "long passphrase"})
        assert vault.call("GET", "secret/backup")["data"] == {"value": "long passphrase"}
"""

import contextlib
import json
import pathlib
import shutil
import socket
import ssl
import subprocess
import tempfile
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

from . import conda_forge
from .certs import Certs
from .waiting import eventually

PACKAGES = ["vault=2.0.1"]


def program() -> str:
    """Its path. If it is missing, it is installed once from conda-forge."""
    return shutil.which("vault") or str(conda_forge.install("vault", PACKAGES, "vault") / "vault")


@contextlib.contextmanager
def temporary_vault(certs: Certs | None = None) -> Iterator["Vault"]:
    """Starts an unsealed server with a key-value store (version 1) at `secret/`. With `certs` it speaks HTTPS, as a node of theirs."""
    with tempfile.TemporaryDirectory(prefix="holdfast-test-") as folder:
        vault = Vault(pathlib.Path(folder), certs)
        try:
            vault.start()
            vault.call("POST", "sys/mounts/secret", {"type": "kv"})
            yield vault
        finally:
            vault.kill()


class Vault:
    """A server on 127.0.0.1. It can be killed and started again; its address and its data stay."""

    def __init__(self, folder: pathlib.Path, certs: Certs | None) -> None:
        self.folder, self.certs = folder, certs
        self.process: subprocess.Popen[bytes] | None = None
        self.root_token, self.unseal_key = "", ""
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.addr = f"127.0.0.1:{free.getsockname()[1]}"
        self.url = f"{'https' if certs else 'http'}://{self.addr}"
        trusted = ssl.create_default_context(cafile=certs.authority) if certs else None
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trusted))

    @property
    def env(self) -> dict[str, str]:
        """The variables with which `program()` is a client of this server."""
        return {"VAULT_ADDR": self.url, "VAULT_TOKEN": self.root_token, **({"VAULT_CACERT": self.certs.authority} if self.certs else {})}

    def call(self, method: str, path: str, body: object = None, token: str | None = None) -> Any:
        """The JSON answer to a request for a path below /v1/, by default with the root token."""
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}/v1/{path}", data, {"X-Vault-Token": token or self.root_token}, method=method)
        try:
            with self.opener.open(request, timeout=60) as answer:
                return json.loads(answer.read() or "null")
        except urllib.error.HTTPError as error:
            with error:
                error.add_note(error.read().decode())
            raise

    def start(self) -> None:
        """Returns when it is unsealed and serves."""
        keys = {"tls_cert_file": f"{self.certs.folder}/node.crt", "tls_key_file": f"{self.certs.folder}/node.key"} if self.certs else {}
        listener = {"address": self.addr, "tls_disable": not keys, **keys}
        settings = {"storage": {"file": {"path": "data"}}, "listener": {"tcp": listener}, "api_addr": self.url,
                    "disable_mlock": True, "disable_clustering": True}
        (self.folder / "vault.json").write_text(json.dumps(settings))
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen([program(), "server", "-config=vault.json"], cwd=self.folder, env={"HOME": str(self.folder)},
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.await_answer("sys/seal-status")
        if not self.unseal_key:
            created = self.call("POST", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
            self.root_token, self.unseal_key = created["root_token"], created["keys"][0]
        self.call("POST", "sys/unseal", {"key": self.unseal_key})
        self.await_answer("sys/health")

    def await_answer(self, path: str) -> None:
        def answers() -> bool:
            assert self.process and self.process.poll() is None, f"Vault has ended: {(self.folder / 'log').read_text()[-2000:]}"
            with contextlib.suppress(OSError):
                self.call("GET", path)
                return True
            return False

        eventually(answers, 120, f"Vault's answer to {path}", interval=0.1)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
