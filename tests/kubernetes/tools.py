"""Finds helm and kubectl. Debian has no helm, and its kubectl is too old."""

import os
import pathlib
import shutil

from harness import conda_forge

ROOT = pathlib.Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/holdfast"
BASE = ROOT / "deploy/kubernetes"
INSECURE = ROOT / "deploy/kubernetes-insecure"
EARLIER_BASE = pathlib.Path(__file__).with_name("earlier_base.yaml")

PACKAGES = ["kubernetes-helm=4.2.0", "kubernetes-client=1.34.3"]


def search_path() -> str:
    """A PATH with both programs. If one is missing, they are installed once from conda-forge, outside the checkout."""
    path = os.environ["PATH"]
    if shutil.which("helm") and shutil.which("kubectl"):
        return path
    return f"{conda_forge.install('kubernetes-tools', PACKAGES, 'helm and kubectl')}{os.pathsep}{path}"
