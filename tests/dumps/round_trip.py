"""What one seed checks.

    statements ──► PostgreSQL ──dump──► PostgreSQL    the reference
                                   └──► Holdfast      dumps as the reference does, and stores the same next rows
               └─► Holdfast   ──dump──► PostgreSQL    dumps as the reference does, and takes the next rows

The two first dumps must be equal too. The reference is a restored database, because PostgreSQL itself prints some
expressions differently after a restore. Only the positions of sequences may differ, and only in Holdfast's own dump:
its nodes take blocks of values, and the dump has the end of the block.

Holdfast shows standard bodies and some views as they were written. Their texts are compared after PostgreSQL has restored
them, and their rows everywhere.
"""

import contextlib
import difflib
import random
import re
import subprocess
from collections.abc import Iterator
from typing import Any

import psycopg

from harness import Node, SqlEndpoint
from harness.postgres import Postgres

from .statements import ROLE, SEEN, Generator

FLAGS = ["--compatibility", "postgresql-18"]
STEPS = 75
KEYS_TRIED_MAX = 30
POSITION = re.compile(r"^(SELECT pg_catalog\.setval\('.*'), .*", re.MULTILINE)
ROWS = re.compile(r"(FROM stdin;\n)((?:.*\n)*?)(\\\.\n)")
# docs/reference/without-effect.md: each sequence is replicated through the log.
PERSISTENCE = re.compile(r"(?<=^CREATE )UNLOGGED (?=SEQUENCE)|^    (UN)?LOGGED\n", re.MULTILINE)
# docs/sql/postgresql-18.md: only PostgreSQL numbers a generated name that another table has. The dump omits a plain one.
NUMBERED_NOT_NULL = re.compile(r' CONSTRAINT (\w+_not_null\d+|"[^"]+_not_null\d+")(?= NOT NULL)')
# pg_dump 18 does not quote the name of a child's own NOT NULL on an inherited column.
UNQUOTED_NOT_NULL = re.compile(r'(?<=^    CONSTRAINT )([A-Z][\w ]*|\w+ [\w ]+)(?= NOT NULL )', re.MULTILINE)
AS_WRITTEN = re.compile(rf"^    RETURN [^;]*;|^    BEGIN ATOMIC[^;]*;\s*END;|^ SELECT [^;]* AS {SEEN}\n[^;]*;", re.MULTILINE)

Session = psycopg.Connection[Any]


class Difference(AssertionError):
    """`script` has the statements that PostgreSQL has accepted until then."""

    script: list[str]


class Servers:
    def __init__(self, postgres: Postgres, holdfast: Node) -> None:
        self.postgres, self.holdfast = postgres, holdfast
        for server in postgres, holdfast:
            server.sql(f"CREATE ROLE {ROLE}")

    def check(self, seed: int) -> None:
        script: list[str] = []
        with contextlib.ExitStack() as stack:
            def database(server: SqlEndpoint, name: str) -> Session:
                return stack.enter_context(new_database(server, f"{name}_{seed}"))

            try:
                theirs, ours = database(self.postgres, "built"), database(self.holdfast, "built")
                generator = Generator(random.Random(seed), theirs)
                build(generator, theirs, ours, script)
                their_dump, our_dump = self.dump(theirs), self.dump(ours)
                same("the dumps differ", without_queries(without_positions(their_dump)), without_queries(without_positions(our_dump)))

                reference = self.restore(database(self.postgres, "reference"), their_dump, "PostgreSQL's own dump")
                here = self.restore(database(self.holdfast, "restored"), their_dump, "PostgreSQL's dump")
                there = self.restore(database(self.postgres, "restored"), our_dump, "Holdfast's dump")
                expected = self.dump(reference)
                same("PostgreSQL's dump differs after a restore in Holdfast", without_queries(expected), without_queries(self.dump(here)))
                same("Holdfast's dump differs after a restore in PostgreSQL", without_aliases(without_positions(expected)),
                     without_aliases(without_positions(self.dump(there))))

                for query in generator.readings():
                    for where, session in ("Holdfast", ours), ("a restore in Holdfast", here), ("a restore in PostgreSQL", there):
                        same(f"in {where}: {query}", sorted_rows(theirs, query), sorted_rows(session, query))

                for insert in generator.next_rows():
                    wanted = answer(reference, insert)
                    same_answer(f"after a restore in Holdfast: {insert}", wanted, answer(here, insert))
                    if not wanted.startswith("ERROR") and (got := insert_into_any_partition(there, insert)).startswith("ERROR"):
                        raise Difference(f"after a restore in PostgreSQL: {insert}\n{got}")
            except Difference as difference:
                difference.script = script
                raise

    def dump(self, session: Session) -> str:
        """Without comments and the documented differences, and with the rows of each table sorted."""
        done = self.run("pg_dump", session, "--restrict-key=key")
        if done.returncode or done.stderr:
            raise Difference(f"pg_dump fails: {done.stderr}")
        text = PERSISTENCE.sub("", re.sub(r"^(--.*)?\n", "", done.stdout, flags=re.MULTILINE))
        text = UNQUOTED_NOT_NULL.sub(r'"\1"', NUMBERED_NOT_NULL.sub("", text))
        return ROWS.sub(lambda copy: copy[1] + "".join(sorted(copy[2].splitlines(True))) + copy[3], text)

    def restore(self, session: Session, dump: str, what: str) -> Session:
        done = self.run("psql", session, "-X", "-q", "-v", "ON_ERROR_STOP=1", "--echo-errors", stdin=dump)
        if done.returncode:
            raise Difference(f"{what} cannot be restored: {done.stderr}")
        return session

    def run(self, program: str, session: Session, *arguments: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        command = [str(self.postgres.programs / program), *arguments, "--dbname", session.info.dsn]
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=300)


def build(generator: Generator, theirs: Session, ours: Session, script: list[str]) -> None:
    """PostgreSQL decides which statements are valid. Holdfast gets these, and each INSERT, which uses sequences even if it fails."""
    for statement in generator.statements(STEPS):
        wanted = answer(theirs, statement)
        if not wanted.startswith("ERROR") or statement.startswith("INSERT"):
            script.append(f"{statement};")
            got = answer(ours, statement, with_message=not wanted.startswith("ERROR"))
            same_answer(statement, wanted, got)


@contextlib.contextmanager
def new_database(server: SqlEndpoint, name: str) -> Iterator[Session]:
    server.sql(f"CREATE DATABASE {name}")
    try:
        with psycopg.connect(server.url(name, options="-c timezone=UTC"), autocommit=True, prepare_threshold=None) as session:
            yield session
    finally:
        server.sql(f"DROP DATABASE {name} WITH (FORCE)")


def answer(session: Session, statement: str, with_message: bool = False) -> str:
    try:
        done = session.execute(statement.encode())
    except psycopg.Error as error:
        return f"ERROR {error.sqlstate}" + (f": {error}" if with_message else "")
    return str(done.fetchall()) if done.description else "done"


def sorted_rows(session: Session, query: str) -> str:
    return answer(session, f'SELECT * FROM ({query}) AS reading (value) ORDER BY value COLLATE "C"')


def insert_into_any_partition(session: Session, insert: str) -> str:
    """The sequences of Holdfast's dump go on elsewhere, so the next key may hash to a partition that the table lacks."""
    for _ in range(KEYS_TRIED_MAX):
        got = answer(session, insert, with_message=True)
        if not got.startswith("ERROR 23514: no partition"):
            break
    return got


def without_positions(dump: str) -> str:
    return POSITION.sub(r"\1, …);", dump)


def without_queries(dump: str) -> str:
    return AS_WRITTEN.sub("…", dump)


def without_aliases(dump: str) -> str:
    """Numbers for the columns of a function in FROM. PostgreSQL makes aliases of the names that they had at first."""
    def numbered(query: re.Match[str]) -> str:
        aliases = re.search(r"\) a\(([^()]*)\)", query[0])
        if not aliases:
            return query[0]
        numbers = {alias: f"#{at}" for at, alias in enumerate(aliases[1].split(", "))}
        # PostgreSQL lists no column that was added later.
        text = query[0].replace(aliases[0], ") a")
        # Names with another qualifier are matched as a whole, and stay.
        return re.sub(r'(a\.)?((?:\w+|"[^"]+")(?:\.(?:\w+|"[^"]+"))?)', lambda name: numbers.get(name[2], name[0]), text)

    return AS_WRITTEN.sub(numbered, dump)


def same(what: str, theirs: str, ours: str) -> None:
    if theirs != ours:
        lines = difflib.unified_diff(theirs.splitlines(), ours.splitlines(), "PostgreSQL", "Holdfast", n=1, lineterm="")
        raise Difference("\n".join([what, *lines]))


def same_answer(what: str, theirs: str, ours: str) -> None:
    """Of two violated constraints, either may give the error."""
    if not (theirs.startswith("ERROR 23") and ours.startswith("ERROR 23")):
        same(what, theirs, ours)
