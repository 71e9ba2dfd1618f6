"""A certificate directory, made by `holdfast cert`."""

import pathlib
import subprocess

from .commands import default_binary


class Certs:
    """An authority, a certificate for nodes, and one for the client root."""

    def __init__(self, folder: pathlib.Path, binary: str | None = None) -> None:
        self.folder = folder
        self.binary = binary or default_binary()
        self.flags = ["--certs-dir", str(folder)]
        self.authority = str(folder / "ca.crt")
        self.create("ca")
        self.create("node")
        self.create("client", "root")

    def create(self, what: str, *arguments: str) -> None:
        subprocess.run([self.binary, "cert", f"create-{what}", *arguments, *self.flags], check=True, stdout=subprocess.DEVNULL)

    def settings(self, role: str | None = None) -> dict[str, str]:
        """libpq's settings for verify-full, with the certificate of this role or without one."""
        own = {"sslcert": f"{self.folder}/client.{role}.crt", "sslkey": f"{self.folder}/client.{role}.key"} if role else {}
        return {"sslmode": "verify-full", "sslrootcert": self.authority, **own}
