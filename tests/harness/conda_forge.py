"""Installs programs that Debian lacks from conda-forge, once, outside the checkout."""

import fcntl
import pathlib
import shutil
import subprocess

from .commands import cache_dir
from .errors import Missing


def install(folder: str, packages: list[str], programs: str, cache: pathlib.Path | None = None) -> pathlib.Path:
    """The directory with the programs of these packages, below a folder of the cache. `programs` names them for people."""
    cache = cache or cache_dir()
    cache.mkdir(parents=True, exist_ok=True)
    prefix = cache / folder
    wanted, installed = " ".join(packages), prefix / "installed"
    with open(cache / f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != wanted:
            installer = next(filter(None, map(shutil.which, ["micromamba", "mamba", "conda"])), None)
            if installer is None:
                raise Missing(f"put {programs} on the PATH, or micromamba, which then does the installation")
            shutil.rmtree(prefix, ignore_errors=True)
            create = [installer, "create", "-y", "-q", "-p", str(prefix), "--override-channels", "-c", "conda-forge"]
            subprocess.run([*create, *packages], check=True, timeout=300)
            installed.write_text(wanted)
    return prefix / "bin"
