"""A bucket outside of Kubernetes, which the pods reach at the address of their machine."""

import contextlib
from collections.abc import Iterator

from backup import minio

from .cluster import Cluster


@contextlib.contextmanager
def temporary_bucket(cluster: Cluster) -> Iterator[str]:
    """Yields its URL, with the keys and the endpoint."""
    with minio.bucket(cluster.pods()["holdfast-0"]["status"]["hostIP"]) as url:
        yield url("backups")
