"""`holdfast import` of what the real pg_dump, mariadb-dump and sqlite3 write: each table must equal its source.

The databases are in `sources`. Their servers listen only on sockets in temporary directories.
"""

import contextlib
import datetime
import decimal
import getpass
import os
import pathlib
import shutil
import sqlite3
import subprocess
import tempfile

import psycopg
import pytest
from psycopg import sql

from harness import eventually, psql
from harness.postgres import postgres_programs

SOURCES = pathlib.Path(__file__).parent / "sources"
CLINIC = pathlib.Path(__file__).parent.parent / "psql" / "clinic.sql"


def run(*command, status=0, **options):
    done = subprocess.run(command, capture_output=True, timeout=120, **options)
    assert done.returncode == status, done.stderr.decode(errors="replace")
    return done.stdout


def load(database, dump, status=0, **environment):
    """Imports from standard input. Returns what is printed."""
    command = [os.environ["HOLDFAST_BIN"], "import", "--url", database, "-"]
    return run(*command, status=status, input=dump, env={**os.environ, **environment}).decode()


@contextlib.contextmanager
def server(command, is_ready, **options):
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **options)
    try:
        eventually(lambda: process.poll() is not None or subprocess.run(is_ready, capture_output=True).returncode == 0)
        assert process.poll() is None, f"{command[0]} did not start"
        yield
    finally:
        process.terminate()
        process.wait()


def tables(url, read):
    """What `read` makes of each table, by its name."""
    names = "SELECT schemaname, tablename FROM pg_tables WHERE schemaname !~ '^(pg_|information_schema|holdfast_import)'"
    with psycopg.connect(url) as connection:
        connection.execute("SET TimeZone = 'UTC'")
        return {name[1]: read(connection, sql.Identifier(*name)) for name in connection.execute(names).fetchall()}


def as_text(connection, table):
    """The rows as the server prints them, with the names of their columns."""
    result = connection.execute(sql.SQL("SELECT * FROM ONLY {}").format(table)).pgresult
    columns = range(result.nfields)
    return sorted(([(result.fname(at), result.get_value(row, at)) for at in columns] for row in range(result.ntuples)), key=repr)


def plain(value):
    """A value in a form that does not depend on the type that a database has for it."""
    match value:
        case None | bytes() | str():
            return value
        case bool() | int() | decimal.Decimal():
            return decimal.Decimal(value)
        case float():
            return decimal.Decimal(repr(value))
        case datetime.datetime():
            return value.replace(tzinfo=None).isoformat()
        case _:
            return str(value)


def as_values(connection, table):
    """The rows with the names of their columns. Generated columns have moved, so their order does not count."""
    cursor = connection.execute(sql.SQL("SELECT * FROM {}").format(table))
    names = [column.name.removesuffix("_") for column in cursor.description]
    return [dict(zip(names, map(plain, row))) for row in cursor]


def assert_same(copy, source):
    assert copy.keys() == source.keys()
    for name, rows in source.items():
        assert rows and len(copy[name]) == len(rows), name
        assert [row for row in rows if row not in copy[name]] == [], name


@pytest.fixture(scope="module")
def postgres():
    """A server of PostgreSQL; the URL of a database by its name."""
    programs = postgres_programs()
    assert programs, "PostgreSQL is not installed: run `cargo xtask setup`"
    with tempfile.TemporaryDirectory(prefix="holdfast-test-") as folder:
        # It does not run as root.
        user = "postgres" if os.geteuid() == 0 else None
        if user:
            shutil.chown(folder, user)
        run(programs / "initdb", "-D", "data", "--no-sync", "--no-locale", "-E", "UTF8", "-U", "root", cwd=folder, user=user)

        def url(name):
            return f"postgresql:///{name}?host={folder}&port=5432&user=root"

        command = [programs / "postgres", "-D", "data", "-F", "-k", folder, "-p", "5432", "--listen_addresses="]
        with server(command, ["psql", "-Xc", "", url("postgres")], cwd=folder, user=user):
            for name, script in [("odd", SOURCES / "postgres.sql"), ("clinic", CLINIC)]:
                psql(url("postgres"), "-c", f"CREATE DATABASE {name}")
                psql(url(name), "-f", str(script))
            yield url


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "settings"),
    [
        pytest.param([], "", id="copy"),
        pytest.param(["--inserts", "--clean", "--if-exists", "--disable-dollar-quoting"], "", id="inserts"),
        pytest.param(["--column-inserts", "--rows-per-insert=4", "--quote-all-identifiers", "--create"], "", id="columns"),
        pytest.param(["--inserts", "--encoding=GB18030"], "-c standard_conforming_strings=off", id="escapes"),
        pytest.param(["--load-via-partition-root", "--use-set-session-authorization", "--verbose"], "", id="root"),
    ],
)
def test_pg_dump(database, postgres, options, settings):
    listed = load(database, run("pg_dump", *options, postgres("odd"), env={**os.environ, "PGOPTIONS": settings}))
    assert tables(database, as_text) == tables(postgres("odd"), as_text)
    assert "RULE" in listed and "IS DOCUMENT" in listed
    assert psql(database, "-c", "CALL atomic_body()", "-c", "TABLE log") == "from the procedure\n"
    assert psql(database, "-c", "INSERT INTO texts (value) VALUES ('') RETURNING id", "-c", "SELECT count(*) FROM log") == "16\n2\n"


@pytest.mark.long
def test_pg_dump_that_windows_has_saved(database, postgres):
    dump = b"\xef\xbb\xbf" + run("pg_dump", postgres("odd")).replace(b"\n", b"\r\n")
    load(database, dump)
    assert tables(database, as_text) == tables(postgres("odd"), as_text)


@pytest.mark.long
def test_pg_dump_of_the_clinic(database, postgres):
    listed = load(database, run("pg_dump", "--no-owner", "--no-privileges", postgres("clinic")))
    assert "not imported" not in listed
    assert tables(database, as_text) == tables(postgres("clinic"), as_text)


@pytest.mark.long
def test_pg_dump_with_large_objects(database, postgres):
    psql(postgres("postgres"), "-c", "CREATE DATABASE objects")
    content = "decode(repeat('00275cff3b', 9000), 'hex')"
    psql(postgres("objects"), "-c", f"SELECT lo_from_bytea(50001, {content}), lo_from_bytea(50002, ''), lo_from_bytea(50003, 'a')")
    load(database, run("pg_dump", postgres("objects")))
    assert psql(database, "-c", f"SELECT lo_get(50001) = {content}, lo_get(50002), lo_get(50003)") == "t|\\x|\\x61\n"


@pytest.mark.long
def test_pg_dump_of_an_imported_database(database, node, postgres):
    """It has the journal of the first import."""
    load(database, run("pg_dump", postgres("odd")))
    psql(node.url(), "-c", "CREATE DATABASE second_copy")
    try:
        load(node.url("second_copy"), run("pg_dump", database))
        assert tables(node.url("second_copy"), as_text) == tables(postgres("odd"), as_text)
    finally:
        psql(node.url(), "-c", "DROP DATABASE second_copy")


@pytest.fixture(scope="module")
def mariadb():
    """A server of MariaDB with the database `odd`; the options of its clients."""
    program = shutil.which("mariadbd", path=f"{os.environ['PATH']}:/usr/sbin")
    assert program, "MariaDB is not installed: run `cargo xtask setup`"
    with tempfile.TemporaryDirectory(prefix="holdfast-test-") as folder:
        small = ["--no-defaults", f"--datadir={folder}/data", "--innodb-log-file-size=4M", "--innodb-buffer-pool-size=16M"]
        run("mariadb-install-db", *small, "--skip-test-db", "--auth-root-authentication-method=normal")
        client = ["--no-defaults", f"--socket={folder}/socket", "--user=root"]
        command = [program, *small, client[1], "--skip-networking", f"--user={getpass.getuser()}", "--default-time-zone=+05:00"]
        with server(command, ["mariadb", *client, "-e", "CREATE DATABASE odd CHARACTER SET utf8mb4"]):
            run("mariadb", *client, "--comments", "odd", input=(SOURCES / "mariadb.sql").read_bytes())
            yield client


@pytest.fixture(scope="module")
def mariadb_tables(mariadb):
    """The rows of each table. They are read in hexadecimal digits, so no escapes are involved."""

    def query(text):
        options = ["--batch", "--skip-column-names", "--default-character-set=utf8mb4"]
        lines = run("mariadb", *mariadb, *options, "odd", "-e", f"SET time_zone = '+00:00'; {text}").decode()
        return [line.split("\t") for line in lines.splitlines()]

    def value(digits, kind):
        if digits == "NULL":
            return None
        raw = bytes.fromhex(digits)
        if kind in ("blob", "binary"):
            return raw
        if kind in ("int", "tinyint", "bigint", "decimal", "double", "year", "bit"):
            return decimal.Decimal(raw.decode())
        parse = {"datetime": datetime.datetime, "timestamp": datetime.datetime, "time": datetime.time}.get(kind)
        return plain(parse.fromisoformat(raw.decode())) if parse else raw.decode()

    def quoted(name):
        return "`" + name.replace("`", "``") + "`"

    forms = {"blob": "hex({})", "binary": "hex({})", "bit": "hex(CAST({} + 0 AS char))"}
    found = {}
    for table, kind in query("SHOW FULL TABLES"):
        if kind not in ("VIEW", "SEQUENCE"):
            columns = [(name, kind.split("(")[0]) for name, kind, *_ in query(f"SHOW COLUMNS FROM {quoted(table)}")]
            values = ", ".join(forms.get(kind, "hex(CAST({} AS char))").format(quoted(name)) for name, kind in columns)
            rows = query(f"SELECT {values} FROM {quoted(table)}")
            found[table] = [{name: value(digits, kind) for (name, kind), digits in zip(columns, row)} for row in rows]
    return found


@pytest.mark.long
@pytest.mark.parametrize(
    "options",
    [
        pytest.param([], id="plain"),
        pytest.param(["--databases", "--hex-blob", "--complete-insert", "--skip-extended-insert", "--add-drop-trigger"], id="complete"),
        pytest.param(["--compatible=ansi", "--default-character-set=utf8mb4", "--replace", "--no-autocommit"], id="ansi"),
        pytest.param(["--skip-comments", "--insert-ignore", "--single-transaction"], id="ignore"),
    ],
)
def test_mariadb_dump(database, mariadb, mariadb_tables, options):
    # Its routines are left out.
    listed = load(database, run("mariadb-dump", *mariadb, "--routines", "--events", *options, "odd"), status=1)
    assert_same(tables(database, as_values), mariadb_tables)
    for what in ["trigger noted", "trigger other_charset", "procedure with_body", "event nightly", "renamed to xmin_", "OVERLAPS"]:
        assert what in listed
    assert psql(database, "-c", "INSERT INTO texts (value) VALUES ('') RETURNING id", "-c", "TABLE counted") == "16\n15\n"
    assert "violates check" in psql(database, "-c", "INSERT INTO box VALUES (3, 2)", check=False)


@pytest.fixture(scope="module")
def sqlite(tmp_path_factory):
    """A database file of SQLite."""
    path = tmp_path_factory.mktemp("sqlite") / "odd.db"
    run("sqlite3", "-bail", path, input=(SOURCES / "sqlite.sql").read_bytes() + b"PRAGMA journal_mode = WAL;")
    return path


@pytest.mark.long
@pytest.mark.parametrize("form", [".dump", ".dump --newlines", ".dump --nosys", "python", "file"])
def test_sqlite(database, sqlite, form):
    with contextlib.closing(sqlite3.connect(sqlite)) as source:
        source.row_factory = lambda cursor, row: {column[0]: plain(value) for column, value in zip(cursor.description, row)}
        names = source.execute("SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite%'").fetchall()
        rows = {row["name"]: source.execute(f"SELECT * FROM [{row['name']}]").fetchall() for row in names}
        source.row_factory = None
        dumps = {"python": "\n".join(source.iterdump()).encode(), "file": sqlite.read_bytes()}
    # The image has no directory for a copy of standard input.
    listed = load(database, dumps.get(form) or run("sqlite3", sqlite, form), status=1, TMPDIR="/nonexistent", HOLDFAST_DATA_DIR="/nonexistent")
    assert "column computed.b: its default" in listed
    assert_same(tables(database, as_values), rows)
    assert "trigger noted" in listed and "renamed to xmin_" in listed
    # The greatest id was deleted.
    assert psql(database, "-c", "INSERT INTO texts (value) VALUES ('') RETURNING id") == ("14\n" if "nosys" in form else "15\n")
