"""Runs Holdfast on a real Kubernetes, and checks what clients notice: python -m kubernetes TOOL BINARY [SCENARIO...]

TOOL starts a Kubernetes on this machine. It must know these commands:

    TOOL DIR up N                          N machines, named node-1 and so on, and a default storage class with 15 volumes
    TOOL DIR load-image ROOTFS NAME CMD    makes an image of a directory, with CMD as its entrypoint
    TOOL DIR run CMD...                    runs a program of this machine where kubectl works and Services can be reached
    TOOL DIR down
"""

import argparse
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

import psycopg

from backup import minio
from harness import Missing

from . import scenarios, tools
from .cluster import Cluster, run

ENTRYPOINT = "/usr/local/bin/holdfast"


def main() -> int:
    listed = "\n".join(f"  {name:<14}{scenario.__doc__}" for name, scenario in scenarios.ALL.items())
    parser = argparse.ArgumentParser("python -m kubernetes", description=__doc__, epilog=f"scenarios:\n{listed}",
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("tool", type=existing)
    parser.add_argument("binary", type=existing)
    parser.add_argument("scenario", nargs="*", help="default: all. The installation always comes first")
    parser.add_argument("--dir", type=pathlib.Path, default=pathlib.Path(tempfile.gettempdir()) / "holdfast-kubernetes",
                        help="for the tool; the logs of the pods stay in its folder `holdfast` (default: %(default)s)")
    parser.add_argument("--earlier-binary", type=existing, help="what the scenario earlier-base begins with (default: BINARY)")
    parser.add_argument("--keep", action="store_true", help="leave Kubernetes running")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_intermixed_args()
    if unknown := set(options.scenario) - set(scenarios.ALL):
        parser.error(f"there is no scenario {', '.join(sorted(unknown))}")
    folder = options.dir.resolve() / "holdfast"
    if options.inside:
        return run_scenarios(Cluster("default", folder), options.scenario or list(scenarios.ALL))

    begun, tool = time.monotonic(), [options.tool, options.dir.resolve()]
    try:
        path = tools.search_path()
        if not options.scenario or "backup" in options.scenario:
            # Nothing can be installed from inside.
            minio.program()
        run(*tool, "up", len(scenarios.ZONES))
    except (Missing, AssertionError) as error:
        sys.exit(str(error))
    try:
        # The commands of the documentation run here, as in a checkout after a build.
        shutil.rmtree(folder, ignore_errors=True)
        (folder / "target/release").mkdir(parents=True)
        (folder / "deploy").symlink_to(tools.ROOT / "deploy")
        shutil.copy(options.binary, folder / "target/release/holdfast")
        load_images(tool, options.binary, scenarios.IMAGES)
        if not options.scenario or "earlier-base" in options.scenario:
            load_images(tool, options.earlier_binary or options.binary, (scenarios.EARLIER_IMAGE,))
        inside = [*tool, "run", sys.executable, "-m", "kubernetes", "--inside", *sys.argv[1:]]
        status = subprocess.run(inside, env={**os.environ, "PATH": path}).returncode
    finally:
        if not options.keep:
            run(*tool, "down")
    print(f"{'FAILED' if status else 'passed'} after {time.monotonic() - begun:.0f} s; the logs of the pods are in {folder}")
    return status


def existing(text: str) -> pathlib.Path:
    if not os.access(text, os.X_OK) or not os.path.isfile(text):
        raise argparse.ArgumentTypeError(f"{text} is not a program")
    return pathlib.Path(text).resolve()


def load_images(tool: list[pathlib.Path], binary: pathlib.Path, names: tuple[str, ...]) -> None:
    """Images with the files of deploy/Dockerfile, made without a builder and a registry."""
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        root.chmod(0o755)
        for library in re.findall(r"/\S+", run("ldd", binary)):
            run("install", "-D", library, f"{root}{library}")
        run("install", "-D", "--strip", binary, f"{root}{ENTRYPOINT}")
        (root / "etc").mkdir()
        (root / "etc/nsswitch.conf").write_text("hosts: files dns\n")
        for name in names:
            run(*tool, "load-image", root, name, ENTRYPOINT)


def run_scenarios(cluster: Cluster, names: list[str]) -> int:
    """A scenario that fails does not end the run, as long as the cluster becomes whole again."""
    try:
        if not passes("install", scenarios.install, cluster):
            return 1
        failed = []
        for name in names:
            if not passes(name, scenarios.ALL[name], cluster):
                failed.append(name)
                cluster.await_whole()
        print(f"failed: {', '.join(failed) or 'none'}")
        return 1 if failed else 0
    finally:
        cluster.close()


def passes(name: str, scenario: Callable[[Cluster], scenarios.Report], cluster: Cluster) -> bool:
    print(f"{time.strftime('%T')} {name}", flush=True)
    passed = True
    try:
        for line in scenario(cluster):
            print(f"    {line}", flush=True)
            passed = passed and "FAILED" not in line
    except (AssertionError, psycopg.Error, subprocess.TimeoutExpired) as error:
        print(f"    FAILED: {error!s:.3000}", flush=True)
        return False
    return passed


if __name__ == "__main__":
    sys.exit(main())
