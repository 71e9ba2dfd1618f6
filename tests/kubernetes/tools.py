"""Finds helm and kubectl. Debian has no helm, and its kubectl is too old."""

import fcntl
import os
import pathlib
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/holdfast"
BASE = ROOT / "deploy/kubernetes"
INSECURE = ROOT / "deploy/kubernetes-insecure"
EARLIER_BASE = pathlib.Path(__file__).with_name("earlier_base.yaml")

PACKAGES = ["kubernetes-helm=4.2.0", "kubernetes-client=1.34.3"]


class Missing(Exception):
    """The programs are not installed, and there is no way to install them."""


def search_path() -> str:
    """A PATH with both programs. If one is missing, they are installed once from conda-forge, outside the checkout."""
    path = os.environ["PATH"]
    if shutil.which("helm") and shutil.which("kubectl"):
        return path
    cache = pathlib.Path(os.environ.get("HOLDFAST_CACHE", pathlib.Path.home() / ".cache/holdfast"))
    cache.mkdir(parents=True, exist_ok=True)
    prefix = cache / "kubernetes-tools"
    wanted, installed = " ".join(PACKAGES), prefix / "installed"
    with open(cache / "kubernetes-tools.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != wanted:
            installer = next(filter(None, map(shutil.which, ["micromamba", "mamba", "conda"])), None)
            if installer is None:
                raise Missing("put helm and kubectl on the PATH, or micromamba, which then installs them")
            shutil.rmtree(prefix, ignore_errors=True)
            create = [installer, "create", "-y", "-q", "-p", str(prefix), "--override-channels", "-c", "conda-forge"]
            subprocess.run([*create, *PACKAGES], check=True, timeout=300)
            installed.write_text(wanted)
    return f"{prefix / 'bin'}{os.pathsep}{path}"
