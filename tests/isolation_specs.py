"""Runs the specs of PostgreSQL's isolation tests, and counts the permutations whose output is PostgreSQL's.

The specs are in `src/test/isolation` of PostgreSQL's sources. `isolationtester` comes with Debian's `postgresql-client`.
"""

import argparse
import difflib
import os
import pathlib
import subprocess
import sys

import psycopg

TESTER = "/usr/lib/postgresql/15/lib/pgxs/src/test/isolation/isolationtester"
HEADING = "\nstarting permutation: "
# What PostgreSQL's own runner sets.
ENVIRONMENT = {"PGTZ": "PST8PDT", "PGDATESTYLE": "Postgres, MDY", "PGOPTIONS": "-c intervalstyle=postgres_verbose"}


def run_spec(url: str, tester: str, spec: pathlib.Path, seconds: int) -> str:
    """The output of a spec in a new database, as far as it got."""
    database = f"spec_{os.getpid()}_{spec.stem.replace('-', '_')}"
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {database}")
        if connection.execute("SELECT 1 FROM pg_settings WHERE name = 'isolation_levels'").fetchall():
            connection.execute(f"ALTER DATABASE {database} SET isolation_levels = 'postgresql'")
        command = ["timeout", str(seconds), tester, psycopg.conninfo.make_conninfo(url, dbname=database)]
        environment = os.environ | ENVIRONMENT | {"PGAPPNAME": f"isolation/{spec.stem}"}
        output = subprocess.run(command, input=spec.read_text(), env=environment, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout
        connection.execute(f"DROP DATABASE {database} WITH (FORCE)")
    return output


def equal_permutations(output: str, expected: str) -> tuple[int, int]:
    """How many of the expected permutations are in the output, and how many there are."""
    found, wanted = set(output.split(HEADING)[1:]), expected.split(HEADING)[1:]
    return sum(permutation in found for permutation in wanted), len(wanted)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", help="of a superuser; each spec gets a new database")
    parser.add_argument("folder", type=pathlib.Path, help="src/test/isolation")
    parser.add_argument("names", nargs="*", metavar="name", help="default: those in the file isolation_schedule")
    parser.add_argument("--tester", default=TESTER, help="default: %(default)s")
    parser.add_argument("--seconds", type=int, default=120, help="the limit of one spec (default: %(default)s)")
    parser.add_argument("--diffs", type=pathlib.Path, help="write the differences to this folder")
    options = parser.parse_intermixed_args()
    schedule = (options.folder / "isolation_schedule").read_text().splitlines()
    names = options.names or [line.split()[1] for line in schedule if line.startswith("test:")]
    results = []
    for name in names:
        output = run_spec(options.url, options.tester, options.folder / "specs" / f"{name}.spec", options.seconds)
        # Some specs have several right outputs.
        files = [options.folder / "expected" / f"{name}.out", *(options.folder / "expected").glob(f"{name}_[0-9].out")]
        (equal, total), expected = max((equal_permutations(output, text), text) for text in map(pathlib.Path.read_text, files))
        results.append((equal, total))
        print(f"{name}: {equal} of {total}", flush=True)
        if options.diffs and equal < total:
            options.diffs.mkdir(parents=True, exist_ok=True)
            lines = difflib.unified_diff(expected.splitlines(True), output.splitlines(True), "expected", "found", n=8)
            (options.diffs / f"{name}.diff").write_text("".join(lines))
    whole = sum(equal == total for equal, total in results)
    print(f"{whole} of {len(results)} specs, {sum(equal for equal, _ in results)} of {sum(total for _, total in results)} permutations")
    return 0 if whole == len(results) else 1


if __name__ == "__main__":
    sys.exit(main())
