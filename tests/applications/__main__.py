"""Runs real applications against Holdfast or PostgreSQL: python -m applications URL [NAME ...]"""

import argparse
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.parse
import uuid

from applications.catalog import APPLICATIONS, run_application
from applications.run import Failed
from harness import Missing


def psql(url: str, statement: str, check: bool = True) -> None:
    subprocess.run(["psql", "-X", "-q", url, "-c", statement], check=check)


def attempt(name: str, url: str, keep: bool, settings: dict[str, str]) -> bool:
    """Runs one application in a new database, and prints the result. A failure keeps the database and the log."""
    database = f"{name.replace('-', '_')}_{uuid.uuid4().hex[:8]}"
    directory = pathlib.Path(tempfile.mkdtemp(prefix=f"holdfast-{name}-"))
    # Synapse refuses other collations.
    psql(url, f"CREATE DATABASE {database} TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C'")
    for setting, value in settings.items():
        psql(url, f"ALTER DATABASE {database} SET {setting} = '{value}'")
    start, problem = time.monotonic(), None
    try:
        run_application(name, directory, urllib.parse.urlsplit(url)._replace(path=f"/{database}").geturl())
    except Missing as error:
        problem = f"NOT RUN: {error}"
    except (Failed, OSError, LookupError, subprocess.CalledProcessError) as error:
        problem, keep = f"FAILED: {type(error).__name__}: {error}", True
    print(f"{name}: {problem or 'ok'} ({time.monotonic() - start:.0f} s)", flush=True)
    if keep:
        print(f"    database {database}, output in {directory / 'log'}", flush=True)
    else:
        # A statement of a killed server can still be running. Then psql says so, and the database stays.
        psql(url, f"DROP DATABASE {database}", check=False)
        shutil.rmtree(directory)
    return problem is None


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m applications", description=__doc__)
    parser.add_argument("url", help="postgres://USER@HOST:PORT/DATABASE of a superuser; each application gets a new database")
    parser.add_argument("names", nargs="*", metavar="name", help=f"default: all of {', '.join(APPLICATIONS)}")
    parser.add_argument("--keep", action="store_true", help="keep the database and the output after a success, too")
    parser.add_argument("--read-committed", action="store_true", help="set Holdfast's isolation_levels = 'postgresql' in each database")
    parser.add_argument("--compatibility", choices=["holdfast", "postgresql-18"], help="set Holdfast's compatibility in each database")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.names if name not in APPLICATIONS]:
        parser.error(f"unknown application: {', '.join(unknown)}")
    settings = {"isolation_levels": "postgresql"} if arguments.read_committed else {}
    if arguments.compatibility:
        settings["compatibility"] = arguments.compatibility
    results = [attempt(name, arguments.url, arguments.keep, settings) for name in arguments.names or APPLICATIONS]
    print(f"{sum(results)} of {len(results)} passed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
