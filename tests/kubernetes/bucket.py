"""A bucket outside of Kubernetes, which the pods reach at the address of their machine."""

import contextlib
import socket
import subprocess
import tempfile
from collections.abc import Iterator

import harness
from backup import minio
from backup.seaweed import ADMIN_ID, ADMIN_SECRET, s3_url, signed_request

from .cluster import Cluster


@contextlib.contextmanager
def temporary_bucket(cluster: Cluster) -> Iterator[str]:
    """Yields its URL, with the keys and the endpoint."""
    host = cluster.pods()["holdfast-0"]["status"]["hostIP"]
    with socket.create_server((host, 0)) as free:
        addr = f"{host}:{free.getsockname()[1]}"

    def has_created() -> bool:
        assert process.poll() is None, "minio has ended"
        with contextlib.suppress(OSError):
            signed_request(addr, "PUT", "/vault")
            return True
        return False

    command = [minio.program(), "server", "--quiet", f"--address={addr}", "minio"]
    with tempfile.TemporaryDirectory() as home, subprocess.Popen(command, cwd=home, env={"HOME": home, **minio.VARIABLES}) as process:
        try:
            harness.eventually(has_created, 120, "the bucket", interval=0.5)
            yield s3_url("vault", "backups", f"http://{addr}", AWS_ACCESS_KEY_ID=ADMIN_ID, AWS_SECRET_ACCESS_KEY=ADMIN_SECRET)
        finally:
            process.kill()
