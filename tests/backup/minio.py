"""MinIO: a real S3 server in one process."""

import base64
import contextlib
import hashlib
import http.client
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from backup.seaweed import ADMIN_ID, ADMIN_SECRET, s3_url, signed_request
from harness import conda_forge, eventually

VARIABLES = {"MINIO_ROOT_USER": ADMIN_ID, "MINIO_ROOT_PASSWORD": ADMIN_SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
RETENTION = b"""<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>
    <Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>"""


def program() -> str:
    """Its path. If it is missing, it is installed once from conda-forge."""
    return shutil.which("minio") or str(conda_forge.install("minio", ["minio-server=2025.01.20.14.49.07"], "minio") / "minio")


class Minio:
    """A server with the bucket `vault`. It can be killed and started again; its address and its files stay."""

    def __init__(self, host: str, home: str) -> None:
        with socket.create_server((host, 0)) as free:
            self.addr = f"{host}:{free.getsockname()[1]}"
        self.home = home
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, password: str = ADMIN_SECRET) -> None:
        """With another password, the server refuses the earlier one."""
        def serves() -> bool:
            assert self.process and self.process.poll() is None, "minio has ended"
            with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(self.addr, timeout=10)) as connection:
                connection.request("GET", "/minio/health/cluster")
                return connection.getresponse().status == 200
            return False

        command = [program(), "server", "--quiet", f"--address={self.addr}", "minio"]
        self.process = subprocess.Popen(command, cwd=self.home, env={"HOME": self.home, **VARIABLES, "MINIO_ROOT_PASSWORD": password})
        eventually(serves, 120, "MinIO", interval=0.2)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def url(self, folder: str) -> str:
        """The URL of a folder, with the keys and the endpoint."""
        return s3_url("vault", folder, f"http://{self.addr}", AWS_ACCESS_KEY_ID=ADMIN_ID, AWS_SECRET_ACCESS_KEY=ADMIN_SECRET)

    def url_with_secret(self, folder: str, secret: str) -> str:
        return f"s3://vault/{folder}?AUTH=secret:{secret}&AWS_ENDPOINT=http://{self.addr}"

    def request(self, method: str, name: str, body: bytes = b"", query: dict[str, str] | None = None) -> bytes:
        """A request of the administrator for a file, or without a name for the bucket."""
        digest = base64.b64encode(hashlib.md5(body).digest()).decode()
        return signed_request(self.addr, method, f"/vault/{name}".rstrip("/"), body, query, {"content-md5": digest} if body else None)


@contextlib.contextmanager
def server(host: str = "127.0.0.1", locked: bool = False) -> Iterator[Minio]:
    """Runs a server. With `locked`, Object Lock keeps each version in its bucket for a day."""
    def has_created() -> bool:
        with contextlib.suppress(OSError):
            signed_request(minio.addr, "PUT", "/vault", headers={"x-amz-bucket-object-lock-enabled": "true"} if locked else None)
            return True
        return False

    with tempfile.TemporaryDirectory() as home:
        minio = Minio(host, home)
        try:
            minio.start()
            eventually(has_created, 120, "the bucket", interval=0.5)
            if locked:
                minio.request("PUT", "", RETENTION, {"object-lock": ""})
            yield minio
        finally:
            minio.kill()


@contextlib.contextmanager
def bucket(host: str = "127.0.0.1") -> Iterator[Callable[[str], str]]:
    """Runs a server with one bucket. Yields a function that gives the URL of a folder, with the keys and the endpoint."""
    with server(host) as minio:
        yield minio.url
