"""Installs an application from its registry into the cache directory, once for each list of versions."""

import dataclasses
import fcntl
import json
import pathlib
import shutil
import subprocess
import sys

from harness import Missing, cache_dir, conda_forge, require_node_js


@dataclasses.dataclass(frozen=True)
class PyPI:
    """A virtual environment. uv fills it if it is on the PATH, otherwise pip."""

    packages: list[str]
    # Packages of conda-forge, for an application that needs a newer Python and other servers. They are in `programs/bin`.
    programs: list[str] = dataclasses.field(default_factory=list)

    def install(self, directory: pathlib.Path) -> None:
        python, base = directory / "bin/python", sys.executable
        if self.programs:
            base = str(conda_forge.install("programs", self.programs, directory.name, directory) / "python")
        subprocess.run([base, "-m", "venv", "--without-pip", directory], check=True)
        if shutil.which("uv"):
            command = ["uv", "pip", "install", "--quiet", "--python", str(python)]
        else:
            command = [sys.executable, "-m", "pip", "--python", str(python), "install", "--quiet", "--no-compile"]
        subprocess.run([*command, *self.packages], check=True)

    def check(self) -> None:
        """The Python that runs the tests is enough."""


@dataclasses.dataclass(frozen=True)
class Npm:
    """A `node_modules` directory. No install script runs: they compile drivers of other databases, or report the installation."""

    packages: list[str]
    # Other versions for some of their dependencies.
    overrides: dict[str, str] = dataclasses.field(default_factory=dict)
    # More options of `npm install`.
    options: tuple[str, ...] = ()

    def install(self, directory: pathlib.Path) -> None:
        (directory / "package.json").write_text(json.dumps({"private": True, "overrides": self.overrides}))
        options = ["--loglevel=error", "--no-audit", "--no-fund", "--ignore-scripts", "--save-exact", *self.options]
        subprocess.run(["npm", "install", *options, *self.packages], cwd=directory, check=True)

    def check(self) -> None:
        require_node_js()


@dataclasses.dataclass(frozen=True)
class Debian:
    """Packages of the system. They change the machine, so the user installs them."""

    packages: list[str]

    def install(self, directory: pathlib.Path) -> None:
        """`check` has found the packages."""

    def check(self) -> None:
        command = ["dpkg-query", "--show", "--showformat=${db:Status-Status} ", *self.packages]
        states = subprocess.run(command, capture_output=True, text=True).stdout.split() if shutil.which(command[0]) else []
        if states != ["installed"] * len(self.packages):
            raise Missing(f"needs Debian's packages: apt-get install {' '.join(self.packages)}")


@dataclasses.dataclass(frozen=True)
class CondaForge:
    """Compiled programs."""

    packages: list[str]

    def install(self, directory: pathlib.Path) -> None:
        (directory / "bin").symlink_to(conda_forge.install("programs", self.packages, directory.name, directory))

    def check(self) -> None:
        """The installation looks for micromamba."""


Source = PyPI | Npm | Debian | CondaForge


def install(name: str, source: Source) -> pathlib.Path:
    """Returns the directory that has the packages."""
    source.check()
    directory = cache_dir("applications") / name
    wanted, installed = "\n".join(source.packages), directory / "installed.txt"
    with open(cache_dir("applications") / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != wanted:
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            source.install(directory)
            installed.write_text(wanted)
    return directory
