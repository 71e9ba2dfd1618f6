"""Runs the programs that many tests need: holdfast, psql, Node.js and the C compiler."""

import fcntl
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
from typing import IO, Any

from .errors import Missing

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
# Debian's `psql` is a Perl script that finds this program, which takes longer than most statements.
PSQL = shutil.which("/usr/lib/postgresql/15/bin/psql") or "psql"


def default_binary() -> str:
    binary = os.environ.get("HOLDFAST_BIN")
    assert binary, "HOLDFAST_BIN names no binary: run `cargo xtask pytest`"
    return binary


def cache_dir(*parts: str) -> pathlib.Path:
    """A directory outside the checkout, for what is installed or compiled once."""
    folder = pathlib.Path(os.environ.get("HOLDFAST_CACHE", pathlib.Path.home() / ".cache/holdfast"), *parts)
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def promtool(*arguments: object, stdin: str | None = None) -> tuple[int, str]:
    """Runs the tool of Prometheus. Returns its exit status and all that it prints."""
    program = shutil.which("promtool") or cache_dir() / "promtool"
    done = subprocess.run([program, *map(str, arguments)], input=stdin, capture_output=True, text=True, timeout=300)
    return done.returncode, done.stdout + done.stderr


def holdfast(*arguments: object, binary: str | None = None, timeout: float | None = 120, **options: Any) -> tuple[int, str]:
    """Runs a command of the binary. Returns its exit status and all that it prints."""
    command = [binary or default_binary(), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=timeout, **options)
    return done.returncode, done.stdout + done.stderr


def psql(url: str, *arguments: str | pathlib.Path, check: bool = True, stdin: str | None = None) -> str:
    """Runs psql and returns its output. With `check=False` it may fail, and its errors are returned too."""
    command = [PSQL, "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", url, *arguments]
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120)
    if check:
        assert done.returncode == 0, done.stderr
        return done.stdout
    return done.stdout + done.stderr


def require_node_js() -> None:
    """Raises `Missing` unless the PATH has the Node.js that `tests/drivers/package.json` asks for."""
    oldest = int(json.loads((ROOT / "tests/drivers/package.json").read_text())["engines"]["node"].removeprefix(">="))
    found = subprocess.check_output(["node", "--version"], text=True).strip() if shutil.which("node") else ""
    if not found or int(found.removeprefix("v").partition(".")[0]) < oldest:
        raise Missing(f"needs Node.js {oldest} or later on the PATH, which has {found or 'none'}: see https://nodejs.org/en/download")


def node_js(script: str, *arguments: str) -> str:
    """Runs a script of `tests/drivers` with Node.js and returns its output. The first call installs node-postgres."""
    require_node_js()
    drivers = ROOT / "tests" / "drivers"
    cache = cache_dir("node-postgres")
    wanted = (drivers / "package.json").read_text()
    installed = cache / "installed.json"
    with open(cache / "install.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != wanted:
            (cache / "package.json").write_text(wanted)
            subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund"], cwd=cache, check=True, timeout=300)
            installed.write_text(wanted)
    env = {**os.environ, "NODE_PATH": str(cache / "node_modules")}
    done = subprocess.run(["node", drivers / script, *arguments], env=env, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout


def compiled(source: str, *flags: str) -> pathlib.Path:
    """Compiles a C file of the harness, once for each content."""
    path = HERE / source
    digest = hashlib.sha256(path.read_bytes() + repr(flags).encode()).hexdigest()[:16]
    target = cache_dir("harness") / f"{path.stem}-{digest}"
    if not target.exists():
        # Another process may load the file at any moment, so it gets its name when it is complete.
        with tempfile.TemporaryDirectory(dir=target.parent) as folder:
            subprocess.run(["gcc", "-O2", "-o", f"{folder}/output", path, *flags], check=True)
            os.rename(f"{folder}/output", target)
    return target


def pipe(end: IO[Any] | None) -> IO[Any]:
    assert end, "the process was started without a pipe"
    return end
