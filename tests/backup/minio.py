"""MinIO: a real S3 server in one process."""

import contextlib
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from backup.seaweed import ADMIN_ID, ADMIN_SECRET, s3_url, signed_request
from harness import conda_forge, eventually

VARIABLES = {"MINIO_ROOT_USER": ADMIN_ID, "MINIO_ROOT_PASSWORD": ADMIN_SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}


def program() -> str:
    """Its path. If it is missing, it is installed once from conda-forge."""
    return shutil.which("minio") or str(conda_forge.install("minio", ["minio-server=2025.01.20.14.49.07"], "minio") / "minio")


@contextlib.contextmanager
def bucket(host: str = "127.0.0.1") -> Iterator[Callable[[str], str]]:
    """Runs a server with one bucket. Yields a function that gives the URL of a folder, with the keys and the endpoint."""
    with socket.create_server((host, 0)) as free:
        addr = f"{host}:{free.getsockname()[1]}"

    def has_created() -> bool:
        assert process.poll() is None, "minio has ended"
        with contextlib.suppress(OSError):
            signed_request(addr, "PUT", "/vault")
            return True
        return False

    command = [program(), "server", "--quiet", f"--address={addr}", "minio"]
    with tempfile.TemporaryDirectory() as home, subprocess.Popen(command, cwd=home, env={"HOME": home, **VARIABLES}) as process:
        try:
            eventually(has_created, 120, "the bucket", interval=0.5)
            yield lambda folder: s3_url("vault", folder, f"http://{addr}", AWS_ACCESS_KEY_ID=ADMIN_ID, AWS_SECRET_ACCESS_KEY=ADMIN_SECRET)
        finally:
            process.kill()
