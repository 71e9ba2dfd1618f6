"""`holdfast sql` against a real node: scripts, pipes, logins, and a terminal."""

import contextlib
import csv
import fcntl
import io
import os
import pty
import re
import select
import shutil
import signal
import socket
import stat
import struct
import subprocess
import termios

import pytest

from harness import eventually, psql
from harness.relay import Relay

# A terminal would change its title, clear its screen, and show the rest backwards.
CONTROLS = r"E'a\x1b]0;x\x07\u009b2J\u202eb'"
ESCAPED = r"a\x1B]0;x\x07\u009B2J\u202Eb"


def command(*arguments):
    return [os.environ["HOLDFAST_BIN"], "sql", *map(str, arguments)]


def environment(**more):
    return {"PATH": os.environ["PATH"], "TERM": "xterm", **{name: str(value) for name, value in more.items()}}


def sql(*arguments, stdin=b"", **env):
    """The exit status, standard output and standard error. The process has no terminal."""
    done = subprocess.run(command(*arguments), input=stdin, capture_output=True, env=environment(**env), timeout=60, start_new_session=True)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def sleeps(url, marker):
    return psql(url, "-c", f"SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_sleep%{marker}%'") != "0\n"


class Terminal:
    """The shell on a pseudo-terminal."""

    def __init__(self, *arguments, **env):
        self.master, self.slave = pty.openpty()
        fcntl.ioctl(self.slave, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 200, 0, 0))
        self.process = subprocess.Popen(["setsid", "--ctty", *command(*arguments)], stdin=self.slave, stdout=self.slave, stderr=self.slave, env=environment(**env))
        self.unread = b""

    def expect(self, text):
        """Waits for a text. Returns what came before it."""
        while text.encode() not in self.unread:
            assert select.select([self.master], [], [], 30)[0], f"no {text!r} in {self.unread!r}"
            self.unread += os.read(self.master, 1 << 16)
        before, _, self.unread = self.unread.partition(text.encode())
        return before.decode()

    def type(self, keys):
        os.write(self.master, keys.encode())

    def enter(self, keys, prompt="=> "):
        """Types at a prompt, and returns the output up to the next one. The editor turns bracketed paste off and on between them."""
        self.type(keys)
        self.expect("\x1b[?2004l")
        output = self.expect("\x1b[?2004h")
        self.expect(prompt)
        return output


@pytest.fixture
def terminal():
    opened = []

    def terminal(*arguments, **env):
        opened.append(Terminal(*arguments, **env))
        return opened[-1]

    yield terminal
    for one in opened:
        one.process.kill()
        one.process.wait()
        os.close(one.master)
        os.close(one.slave)


@pytest.mark.long
def test_a_table(database):
    done = sql("--url", database, "-e", "CREATE TABLE t (id int PRIMARY KEY, name text, note text)",
               "-e", r"INSERT INTO t VALUES (1, '東京', NULL), (200, 'Bonn am Rhein', E'a\nb'); SELECT * FROM t ORDER BY id",
               "-e", "-- a comment\nDELETE FROM t WHERE false")
    assert done == (0, """CREATE
INSERT 2
  id | name          | note
-----+---------------+------
   1 | 東京          | NULL
 200 | Bonn am Rhein | a\\nb
(2 rows)
DELETE 0
""", "")


@pytest.mark.long
def test_csv_is_what_copy_writes(database):
    query = rf"""SELECT 1 AS "a,b", NULL AS n, '' AS e, 'x"y' AS q, E'l\r\nm' AS l, {CONTROLS} AS c"""
    status, out, _ = sql("--url", database, "--format", "csv", "-e", "SET TIME ZONE UTC", "-e", query)
    assert (status, out) == sql("--url", database, "-e", f"COPY ({query}) TO STDOUT (FORMAT csv, HEADER)")[:2]
    assert list(csv.reader(io.StringIO(out, newline="")))[1] == ["1", "", "", 'x"y', "l\r\nm", "a\x1b]0;x\x07\x9b2J\u202eb"]


@pytest.mark.long
def test_the_default_is_the_local_node(node):
    done = sql("--format", "csv", "-e", "SELECT current_user AS u, current_database() AS d", HOLDFAST_SQL_ADDR=f"0.0.0.0:{node.port}")
    assert done == (0, "u,d\nroot,holdfast\n", "")


@pytest.mark.long
def test_a_script_from_windows(database, tmp_path):
    script = "\ufeffCREATE TABLE t (a text); /* ; */\r\nINSERT INTO t\r\nVALUES ('a;b'), ($x$;'$x$); -- '\r\nCOPY t FROM stdin;\r\nc;\r\n\\.\r\nSELECT a FROM t ORDER BY a"
    (tmp_path / "a.sql").write_bytes(script.encode())
    assert sql("--url", database, "--format", "csv", "-f", tmp_path / "a.sql") == (0, "a\n;'\na;b\nc;\n", "")


@pytest.mark.long
def test_a_script_stops_at_the_first_error(database):
    script = b"DROP TABLE IF EXISTS t;\nCREATE TABLE t (a int PRIMARY KEY);\n\nINSERT INTO t VALUES (1), (1);\nINSERT INTO t VALUES (2);"
    status, out, err = sql("--url", database, stdin=script)
    assert (status, out) == (1, "DROP\nCREATE\n")
    assert err.startswith('''NOTICE: table "t" does not exist, skipping
<stdin>:4: ERROR: duplicate key value violates unique constraint "t_pkey"
SQLSTATE: 23505
DETAIL: Key (a)=(1) already exists.
''')
    assert psql(database, "-c", "SELECT count(*) FROM t") == "0\n"
    assert sql("--url", database, stdin=b"SELECT 1,\n\n2 2;")[2].startswith("<stdin>:3: ERROR: syntax error")
    assert "\nHINT: " in sql("--url", database, "-e", "SELECT nothing(1)")[2]


@pytest.mark.long
def test_a_missing_commit_is_an_error(database):
    status, _, err = sql("--url", database, "-e", "CREATE TABLE t (a int)", "-e", "BEGIN", "-e", "INSERT INTO t VALUES (1)")
    assert status == 1 and "rolled back" in err
    assert sql("--url", database, "-e", "BEGIN; INSERT INTO t VALUES (2)", "-e", "COMMIT")[0] == 0
    assert psql(database, "-c", "SELECT a FROM t") == "2\n"


@pytest.mark.long
def test_bad_input_gets_one_line(database, tmp_path):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        addr = f"127.0.0.1:{closed.getsockname()[1]}"
        for expected, text, done in [
            (1, f"cannot connect to {addr}", sql("--url", f"postgres://u:secret@{addr}/d")),
            (2, "--url", sql("--url", "nonsense")),
            (2, "HOLDFAST_SQL_ADDR", sql(HOLDFAST_SQL_ADDR="nonsense")),
            (1, "3D000", sql("--url", database, "-d", "nowhere")),
            (1, "cannot read", sql("--url", database, "-f", "-", "-f", tmp_path / "missing", stdin=b"SELECT 1;")),
            (1, "cannot read", sql("--url", database, "-f", tmp_path)),
            (1, "ca.crt", sql("--url", database, "--certs-dir", tmp_path)),
            (1, "line 1 of <stdin> is not text in UTF-8", sql("--url", database, stdin="SELECT 1;".encode("utf-16"))),
        ]:
            status, out, err = done
            assert (status, out, err.count("\n")) == (expected, "", 1) and text in err and "secret" not in err, done
    for script in (b"SELECT 'a", b"/* SELECT 1;", b"\\nothing\n"):
        assert sql("--url", database, stdin=script)[:2] == (1, "")


@pytest.mark.long
@pytest.mark.parametrize("options", ["FORMAT csv", "FORMAT binary"])
def test_copy_through_a_pipe(database, options):
    psql(database, "-c", "CREATE TABLE t (a int, b text)")
    copying = command("--url", database, "-e", f"COPY (SELECT i, md5(i::text) FROM generate_series(1, 3000) i) TO STDOUT ({options})")
    data = subprocess.run(copying, capture_output=True, check=True).stdout
    assert sql("--url", database, "-e", f"COPY t FROM STDIN ({options})", stdin=data) == (0, "COPY 3000\n", "")
    status, _, err = sql("--url", database, "-e", f"COPY t FROM STDIN ({options})", stdin=data[:-5] + b",x,y\n")
    assert status == 1 and "SQLSTATE: 22P04" in err
    assert psql(database, "-c", "SELECT count(*) FROM t WHERE b = md5(a::text)") == "3000\n"


@pytest.mark.long
def test_a_commit_that_fails_after_the_rows_is_an_error(database):
    psql(database, "-c", "CREATE TABLE p (a int PRIMARY KEY); CREATE TABLE c (a int REFERENCES p DEFERRABLE INITIALLY DEFERRED)")
    status, _, err = sql("--url", database, "-e", "INSERT INTO c VALUES (1) RETURNING a")
    assert status == 1 and "23503" in err
    status, _, err = sql("--url", database, "-e", "COPY (INSERT INTO c VALUES (1) RETURNING a) TO STDOUT")
    assert status == 1 and "--format csv" in err


@pytest.mark.long
@pytest.mark.parametrize("format", ["table", "csv"])
def test_rows_stream_until_the_pipe_is_closed(database, format):
    endless = command("--url", database, "--format", format, "-e", "SELECT * FROM generate_series(1, 100000000000)")
    with subprocess.Popen(endless, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert [process.stdout.readline() for _ in range(5000)][-1].strip().isdigit()
        process.stdout.close()
        assert (process.wait(30), process.stderr.read()) == (141, b"")


@pytest.mark.long
def test_a_full_disk_is_an_error(database):
    with open("/dev/full", "w") as full:
        done = subprocess.run(command("--url", database, "-e", "SELECT 1"), stdout=full, stderr=subprocess.PIPE, text=True)
    assert done.returncode == 1 and "cannot write the result" in done.stderr


@pytest.mark.long
def test_sigint_cancels_and_ends_a_script(database):
    with subprocess.Popen(command("--url", database, "-e", "SELECT pg_sleep(601)", "-e", "SELECT 1"), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        eventually(lambda: sleeps(database, 601))
        process.send_signal(signal.SIGINT)
        out, err = process.communicate(timeout=30)
    assert (process.returncode, out) == (130, "") and "57014" in err
    with subprocess.Popen(command("--url", database), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        process.stdin.write(b"BEGIN;\n")
        assert process.stdout.readline() == b"BEGIN\n"
        process.send_signal(signal.SIGINT)
        assert process.wait(30) == 130


@pytest.mark.long
def test_backslash_commands(database):
    psql(database, "-c", '''CREATE TABLE "it's" (id int PRIMARY KEY, name varchar(9) DEFAULT 'x'); CREATE INDEX by_name ON "it's" (name); CREATE VIEW v AS SELECT 1''')

    def show(line):
        status, out, err = sql("--url", database, "--format", "csv", "-e", line)
        assert status == 0, err
        return out.splitlines()

    assert "holdfast,root" in show(r"\l")
    assert show(r"\dt")[1:] == ["public,it's,table,root"]
    assert show(r"\d")[1:] == ["public,it's,table,root", "public,v,view,root"]
    assert show('\\d "it\'s"') == [
        "column,type,nullable,default", 'id,integer,not null,""', "name,character varying(9),\"\",'x'::character varying",
        "index or constraint,definition", 'by_name,"CREATE INDEX by_name ON public.""it\'s"" USING btree (name)"', "it's_pkey,PRIMARY KEY (id)"]
    assert show("\\q\nSELECT 1") == []
    assert any(line.startswith(r"\dt") for line in show(r"\?"))
    assert "42P01" in sql("--url", database, "-e", r"\d missing")[2]


def rows(url, line):
    """What a command prints as CSV, without its first header."""
    status, out, err = sql("--url", url, "--format", "csv", "-e", line)
    assert status == 0, err
    return list(csv.reader(io.StringIO(out)))[1:]


def test_listings_take_patterns(database):
    psql(database, "-c", """
        CREATE SCHEMA far; CREATE TABLE far.orders (a int); CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE "Or.d'er*" (a int);
        CREATE VIEW v AS SELECT 1; CREATE MATERIALIZED VIEW m AS SELECT 1; CREATE SEQUENCE s; CREATE TYPE mood AS ENUM ('sad', 'glad');
        CREATE FUNCTION twice(a int) RETURNS int LANGUAGE sql AS 'SELECT 2 * a'; COMMENT ON TABLE orders IS 'paid';
        CREATE ROLE shell_group; CREATE ROLE shell_member LOGIN CONNECTION LIMIT 3 IN ROLE shell_group; GRANT SELECT ON orders TO shell_member""")
    for line, names in {
        r"\dt": ["far.orders", "public.Or.d'er*", "public.orders"], r"\dt ORD*": ["public.orders"], r"\dt *.order?": ["far.orders", "public.orders"],
        '\\dt "Or.d\'er*"': ["public.Or.d'er*"], r'\dt "ord*"': [], r"\dt ';--": [], r"\dt pg_class": ["pg_catalog.pg_class"],
        r"\di": ["public.orders_pkey"], r"\dv": ["public.v"], r"\dm": ["public.m"], r"\ds": ["public.s"], r"\dvs+": ["public.s", "public.v"],
        r"\df": ["public.twice"], r"\dT": ["public.mood"], r"\dT integer": ["pg_catalog.int4"],
    }.items():
        assert [".".join(row[:2]) for row in rows(database, line)] == names, line
    assert "pg_class" in [row[1] for row in rows(database, r"\dtS")]
    assert [row[0] for row in rows(database, r"\dn+")] == ["far", "public"]
    assert rows(database, r"\du shell_m*") == [["shell_member", "login, connection limit 3", "shell_group"]]
    assert rows(database, r"\l+ holdfas?")[0][:3] == ["holdfast", "root", "UTF8"]
    assert rows(database, r"\dx+ plpgsql")[0][:3] == ["plpgsql", "1.0", "pg_catalog"]
    for line, cell in [(r"\dt+ orders", "paid"), (r"\df+", "SELECT 2 * a"), (r"\dT+", "sad, glad"), (r"\di", "orders"),
                       (r"\dp orders", "root=arwdDxt/root, shell_member=r/root")]:
        assert cell in rows(database, line)[0], line
    for line, why in [(r"\dt a.b.c", "too many dots"), (r'\dt "a', "not closed"), (r"\dt a b", "double quotes"), (r"\dt (", "2201B"),
                      (r"\du a.b", "no schema"), (r"\dp+", "no form with +"), (r"\dq", "unknown command"), (r"\d none*", "no relation matches")]:
        status, out, err = sql("--url", database, "-e", line)
        assert (status, out) == (1, "") and why in err, line


def test_a_relation_in_detail(database):
    psql(database, "-c", """
        CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE t1 PARTITION OF t FOR VALUES FROM (1) TO (9);
        CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (a int REFERENCES a); COMMENT ON COLUMN a.id IS 'the key';
        CREATE POLICY own ON a USING (id > 0); CREATE VIEW v AS SELECT 1 AS one""")
    shown = rows(database, r"\d+ a")
    assert shown[0] == ["id", "integer", "not null", "", "", "the key"]
    assert shown[-2:] == [["referenced by", "b FOREIGN KEY (a) REFERENCES a(id)"], ["policy", "own AS PERMISSIVE FOR ALL TO public USING ((id > 0))"]]
    assert rows(database, r"\d+ t")[-2:] == [["partition key", "RANGE (id)"], ["partition", "t1 FOR VALUES FROM (1) TO (9)"]]
    assert rows(database, r"\d+ v")[-1] == ["definition", " SELECT 1 AS one;"]
    assert re.findall("Relation (.*)", sql("--url", database, "-e", r"\d public.t?")[1]) == ["t1"]


def test_expanded_rows_and_timing(node, terminal):
    url, query = node.url(), r"SELECT i, E'a\nb' AS 名前, NULL AS n FROM generate_series(1, 2) i"
    record = "-[ RECORD {0} ]\ni    | {0}\n名前 | a\\nb\nn    | NULL\n"
    assert sql("--url", url, "-e", r"\x", "-e", query, "-e", "SELECT 1 WHERE false", "-e", r"\x", "-e", "SELECT 1 AS a") == (
        0, f"Expanded display is on.\n{record.format(1)}{record.format(2)}(0 rows)\nExpanded display is off.\n a\n---\n 1\n(1 row)\n", "")
    status, out, err = sql("--url", url, "--format", "csv", "-e", r"\x on", "-e", r"\timing", "-e", "SELECT 'a,b' AS c, pg_sleep(0.02) IS NULL AS d",
                           "-e", r"\timing off", "-e", "SELECT 1 AS e")
    [took] = re.findall(r"^Time: (\d+\.\d{3}) ms$", err, re.MULTILINE)
    assert (status, out) == (0, 'c,"a,b"\nd,f\ne,1\n') and float(took) >= 20
    shown = terminal("--url", url, "-e", r"\x auto", "-e", "SELECT 1 AS a", "-e", "SELECT repeat('x', 150) AS b, repeat('y', 150) AS c").expect("\nc | y")
    assert "(1 row)" in shown and shown.count("RECORD") == 1
    for line in (r"\x wide", r"\timing 2"):
        assert sql("--url", url, "-e", line)[:2] == (1, "")


def test_a_script_connects_again_and_ends_if_that_fails(node, database):
    psql(database, "-c", 'CREATE ROLE "Shell guest" LOGIN')
    who = "SELECT current_database() || ' ' || current_user AS who"
    host, port = node.sql_addr.split(":")
    lines = [r"\c postgres", who, r'\c - "Shell guest"', who, rf"\connect holdfast - {host} {port}", who, rf"\c {node.url('postgres')}", who]
    assert rows(database, ";\n".join(lines))[::2] == [["postgres root"], ["postgres Shell guest"], ["holdfast Shell guest"], ["postgres root"]]
    assert sql("--url", node.url(), "-e", r"\conninfo")[1] == f'You are connected to database "holdfast" as user "root" at {node.sql_addr}.\n'
    status, _, err = sql("--url", database, "-e", "BEGIN; CREATE TABLE t ()", "-e", r"\c", "-e", "CREATE TABLE t ()")
    assert status == 1 and "would roll back the open transaction" in err
    for key, status in [("secret", 0), ("guess", 1)]:
        lines = [r"\restrict secret", r"\restrict guess", rf"\unrestrict {key}", r"\c postgres"]
        assert sql("--url", database, *(word for line in lines for word in ("-e", line)))[0] == status
    for line, why in [(r"\c nowhere", "3D000"), (r"\c - - - x", "not a port"), (r"\c a b c d e", "takes a URL"), (r"\c 'a", "not closed"), (r"\c -x", "no options"),
                      (r"\c dbname=postgres", "needs a host")]:
        status, out, err = sql("--url", database, "-e", line, "-e", "SELECT 1")
        assert (status, out) == (1, "") and why in err and "kept" not in err, line


def test_a_person_keeps_the_connection_if_another_fails(node, terminal, tmp_path):
    shell = terminal("--url", node.url(), HOME=tmp_path)
    shell.expect("=> ")
    shell.enter("BEGIN;\r", "=*> ")
    assert "Previous connection kept" in shell.enter("\\c nowhere\r", "holdfast=*> ")
    shell.enter(f"\\c postgres://root:hunter2@{node.sql_addr}/postgres\r", "postgres=> ")
    shell.type("SELECT pg_sleep(603);\r")
    eventually(lambda: sleeps(node.url(), 603))
    assert "57014" in shell.enter("\x03")
    assert "hunter2" not in (tmp_path / ".holdfast_history").read_text()


def test_ctrl_c_gives_up_only_the_attempt_to_connect(node, terminal, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(30)
        line = rf"\c - - 127.0.0.1 {silent.getsockname()[1]}"
        shell = terminal("--url", node.url(), HOME=tmp_path)
        shell.expect("=> ")
        shell.enter("BEGIN;\r", "=*> ")
        for _ in range(2):
            shell.type(f"{line}\r")
            with silent.accept()[0]:
                shell.type("\x03")
                shell.expect("Previous connection kept")
                shell.expect("holdfast=*> ")
        assert " 42\r\n" in shell.enter("SELECT 6 * 7;\r", "holdfast=*> ")

        # A script must not go on in the wrong database.
        with subprocess.Popen(command("--url", node.url(), "-e", line, "-e", "SELECT 1"), stdout=subprocess.PIPE) as script, silent.accept()[0]:
            script.send_signal(signal.SIGINT)
            assert (script.wait(30), script.stdout.read()) == (130, b"")


def test_a_password_is_used_again_only_for_its_role_and_server(secure_node, terminal):
    url = f"postgres://ann:pencil@{secure_node.sql_addr}/holdfast"
    assert sql("--url", url, "-e", r"\c postgres", "-e", rf"\c - - - {secure_node.port}")[0] == 0
    assert "wants a password for root" in sql("--url", url, "-e", r"\c - root")[2]
    with contextlib.closing(Relay(secure_node.sql_addr)) as other:
        assert "wants a password for ann" in sql("--url", url, "-e", r"\c - - " + other.addr.replace(":", " "))[2]
    shell = terminal("--url", url.replace(":pencil", ""), "-e", r"\c postgres")
    shell.expect("Password for ann: ")
    shell.type("pencil\n")
    shell.expect('You are now connected to database "postgres"')


@pytest.mark.long
def test_logins_at_a_secure_node(secure_node, certs, terminal, tmp_path):
    pod = {"HOLDFAST_SQL_ADDR": f"0.0.0.0:{secure_node.port}", "HOLDFAST_CERTS_DIR": secure_node.certs.folder}
    who = ["--format", "csv", "-e", "SELECT current_user AS u"]
    assert sql(*who, **pod) == (0, "u\nroot\n", "")
    assert sql(*who, "--user", "ann", PGPASSWORD="pencil", **pod) == (0, "u\nann\n", "")
    assert "28P01" in sql(*who, "--user", "ann", PGPASSWORD="pen", **pod)[2]
    assert "set PGPASSWORD" in sql(*who, "--user", "ann", **pod)[2]
    assert sql(*who, "--url", secure_node.url())[:2] == (0, "u\nroot\n")
    assert "UnknownIssuer" in sql(*who, *certs.flags, **pod)[2]
    # A Secret of cert-manager.
    shutil.copy(secure_node.certs.authority, tmp_path)
    for end in ("crt", "key"):
        shutil.copy(secure_node.certs.folder / f"client.root.{end}", tmp_path / f"tls.{end}")
    assert sql(*who, "--certs-dir", tmp_path, **pod)[:2] == (0, "u\nroot\n")

    shell = terminal(*who, "-U", "ann", **pod)
    shell.expect("Password for ann: ")
    shell.type("pencil\n")
    assert "pencil" not in shell.expect("u\r\nann")
    shell = terminal(*who, "-U", "ann", **pod)
    shell.expect("Password for ann: ")
    shell.type("pen\x03")
    assert shell.process.wait(30) == 130 and termios.tcgetattr(shell.slave)[3] & termios.ECHO


@pytest.mark.long
def test_a_certificate_directory_never_falls_back_to_plain_text(node, certs):
    status, _, err = sql("--url", node.url(), *certs.flags, "-e", "SELECT 1")
    assert status == 1 and "TLS" in err


@pytest.mark.long
def test_an_interactive_session(database, terminal, tmp_path):
    history = tmp_path / ".holdfast_history"
    history.touch(0o644)
    shell = terminal("--url", database, HOME=tmp_path)
    shell.expect("=> ")
    shell.enter("SELECT 6 *\r", "-> ")
    assert " 42\r\n" in shell.enter("7;\r")
    shell.enter("CREATE ROLE shell_user PassWord\r", "-> ")
    shell.enter("'hunter2';\r")
    shell.enter("SHOW BACKUPS IN 'nodelocal://1/a?key=hunter2';\r")

    shell.enter("SELECT 'dropped\r", "-> ")
    shell.enter("\x03")
    shell.enter("BEGIN;\r", "=*> ")
    shell.type("SELECT pg_sleep(602);\r")
    eventually(lambda: sleeps(database, 602))
    assert "57014" in shell.enter("\x03", "=!> ")
    assert "ROLLBACK" in shell.enter("COMMIT;\r")

    assert "CREATE" not in shell.enter("\x1b[200~SELECT 1 / 0;\nCREATE TABLE t (a text);\x1b[201~\r")
    shell.enter("CREATE TABLE t (a text);\r")
    for end, result in [("\x03", ""), ("\\.\r", "COPY 1")]:
        shell.enter("COPY t FROM STDIN;\r", ">> ")
        shell.enter("a row\r", ">> ")
        assert result in shell.enter(end)
    assert psql(database, "-c", "SELECT a FROM t") == "a row\n"
    shell.type("\x04")
    assert shell.process.wait(30) == 0

    assert stat.S_IMODE(history.stat().st_mode) == 0o600
    assert "SELECT 6 *" in history.read_text() and "hunter2" not in history.read_text()
    shell = terminal("--url", database, HOME=tmp_path)
    shell.expect("=> ")
    assert " 42\r\n" in shell.enter("\x12SELECT 6\r")


@pytest.mark.long
@pytest.mark.parametrize("env", [{}, {"HOME": "/proc/self"}, {"HOME": "/no/such/home"}, {"HOLDFAST_HISTORY": ""}])
def test_the_history_needs_no_file(database, terminal, env):
    shell = terminal("--url", database, **env)
    shell.expect("=> ")
    assert "WARNING" not in shell.enter("SELECT 6 * 7;\r")
    assert " 42\r\n" in shell.enter("\x1b[A\r")
    shell.type("\\q\r")
    assert shell.process.wait(30) == 0


@pytest.mark.long
@pytest.mark.parametrize("arguments", [
    ["-e", f"SELECT {CONTROLS}"], ["--format", "csv", "-e", f"SELECT {CONTROLS}"],
    ["-e", f"COPY (SELECT {CONTROLS}) TO STDOUT"], ["-e", f"SELECT {CONTROLS}::int"]])
def test_control_characters_do_not_reach_a_terminal(node, terminal, arguments):
    assert "\x1b" not in terminal("--url", node.url(), *arguments).expect(ESCAPED)


@pytest.mark.long
def test_the_shell_ends_with_its_connection(fresh_node, terminal):
    shell = terminal("--url", fresh_node.url())
    shell.expect("=> ")
    assert fresh_node.stop() == 0
    shell.type("SELECT 1;\r")
    shell.expect("57P01")
    assert shell.process.wait(30) == 1


@pytest.mark.long
def test_getenv_gives_a_value_that_needs_no_quoting(database):
    value = "a'; \\q $$ :'v' é\n\\"
    script = "\\getenv v VALUE\nSELECT:'v' AS a, $$:'v'$$ AS b, 'v' AS c /* :'v' */, :'v'::text AS d"
    status, out, errors = sql("--url", database, "--format", "csv", "-e", script, VALUE=value)
    assert (status, errors) == (0, "") and list(csv.reader(io.StringIO(out)))[1] == [value, ":'v'", "v", value]
    status, _, errors = sql("--url", database, "-e", script)
    assert status == 1 and "42601" in errors
