"""MinIO: a real S3 server in one process."""

import shutil

from backup.seaweed import ADMIN_ID, ADMIN_SECRET
from harness import conda_forge

VARIABLES = {"MINIO_ROOT_USER": ADMIN_ID, "MINIO_ROOT_PASSWORD": ADMIN_SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}


def program() -> str:
    """Its path. If it is missing, it is installed once from conda-forge."""
    return shutil.which("minio") or str(conda_forge.install("minio", ["minio-server=2025.01.20.14.49.07"], "minio") / "minio")
