"""Runs real applications with an ordinary role, on three secure nodes or on a given server: python -m applications BINARY|URL [NAME ...]"""

import argparse
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from applications.catalog import APPLICATIONS, run_application
from applications.run import Failed
from applications.site import Site, three_nodes
from harness import Broken, Missing


def attempt(name: str, site: Site, keep: bool, settings: dict[str, str]) -> bool:
    """Runs one application in a new database, and prints the result. A failure keeps the database and the log."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix=f"holdfast-{name}-"))
    database = site.create(name, settings)
    start, problem = time.monotonic(), None
    try:
        run_application(name, directory, site, database)
    except Missing as error:
        problem = f"NOT RUN: {error}"
    except (Failed, Broken, OSError, LookupError, subprocess.CalledProcessError) as error:
        problem, keep = f"FAILED: {type(error).__name__}: {error}", True
    counts = site.take_connections()
    connections = f", connections to the nodes: {' + '.join(map(str, counts))}" if counts else ""
    print(f"{name}: {problem or 'ok'} ({time.monotonic() - start:.0f} s){connections}", flush=True)
    if keep:
        print(f"    database {database}, output in {directory / 'log'}", flush=True)
    else:
        site.drop(database)
        shutil.rmtree(directory)
    return problem is None


def attempt_all(site: Site, arguments: argparse.Namespace, compatibility: str | None) -> bool:
    settings = {"isolation_levels": "postgresql"} if arguments.read_committed else {}
    if compatibility:
        settings["compatibility"] = compatibility
    results = [attempt(name, site, arguments.keep, settings) for name in arguments.names or APPLICATIONS]
    print(f"{sum(results)} of {len(results)} passed")
    return all(results)


def attempt_on_three_nodes(binary: str, arguments: argparse.Namespace) -> bool:
    folder, passed = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-nodes-")), False
    try:
        with three_nodes(binary, folder) as site:
            results = attempt_all(site, arguments, arguments.compatibility or "postgresql-18")
        passed = results
    finally:
        if passed and not arguments.keep:
            shutil.rmtree(folder)
        else:
            print(f"    the data and the logs of the nodes are in {folder}")
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m applications", description=__doc__)
    parser.add_argument("target", metavar="binary|url", help="the holdfast binary, or postgres://USER@HOST:PORT/DATABASE of a superuser")
    parser.add_argument("names", nargs="*", metavar="name", help=f"default: all of {', '.join(APPLICATIONS)}")
    parser.add_argument("--keep", action="store_true", help="keep the database and the output after a success, too")
    parser.add_argument("--read-committed", action="store_true", help="set Holdfast's isolation_levels = 'postgresql' in each database")
    parser.add_argument("--compatibility", choices=["holdfast", "postgresql-18"],
                        help="set Holdfast's compatibility in each database; with a binary the default is postgresql-18")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.names if name not in APPLICATIONS]:
        parser.error(f"unknown application: {', '.join(unknown)}")
    if "://" in arguments.target:
        return 0 if attempt_all(Site(arguments.target), arguments, arguments.compatibility) else 1
    if not (binary := shutil.which(arguments.target)):
        parser.error(f"{arguments.target} is neither a program nor a URL")
    return 0 if attempt_on_three_nodes(binary, arguments) else 1


if __name__ == "__main__":
    sys.exit(main())
