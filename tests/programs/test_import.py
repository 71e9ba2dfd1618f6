"""`holdfast import`: dumps and CSV files, wrong rows, and an import that is killed."""

import gzip
import os
import pathlib
import signal
import subprocess
import time

import pytest

from harness import psql

SHOP = pathlib.Path(__file__).parent.parent / "psql" / "shop.sql"


def command(database, *arguments):
    return [os.environ["HOLDFAST_BIN"], "import", "--url", database, *map(str, arguments)]


def load(database, *arguments, stdin=None, status=0):
    """Runs an import. Returns what it prints."""
    done = subprocess.run(command(database, *arguments), input=stdin, capture_output=True, timeout=120)
    assert done.returncode == status, done.stderr.decode()
    return done.stdout.decode()


def refused(database, *arguments):
    """Runs an import that must fail. Returns its message, which is one line."""
    done = subprocess.run(command(database, *arguments), capture_output=True, text=True, timeout=120)
    assert done.returncode == 1, done.stdout
    *_, line = done.stderr.splitlines()
    assert line.startswith("holdfast: ")
    return line


def query(database, sql):
    return psql(database, "-c", sql)


@pytest.mark.long
def test_a_dump_of_postgresql(database, node):
    """The copy has the same dump as the original."""
    psql(database, "-f", str(SHOP))
    original = pg_dump(database)
    copy = database + "_copy"
    psql(node.url(), "-c", f'CREATE DATABASE "{copy.rpartition("/")[2]}"')
    try:
        load(copy, "-", stdin=original.encode())
        assert pg_dump(copy) == original
    finally:
        psql(node.url(), "-c", f'DROP DATABASE "{copy.rpartition("/")[2]}"')


def pg_dump(url):
    """A dump without the lines that name a random key."""
    dump = ["pg_dump", "--exclude-schema=holdfast_import", url]
    text = subprocess.run(dump, capture_output=True, text=True, check=True, timeout=120).stdout
    return "".join(line for line in text.splitlines(True) if not line.startswith((r"\restrict", r"\unrestrict")))


@pytest.mark.long
def test_a_file_is_imported_once(database, tmp_path):
    file = tmp_path / "orders.csv.gz"
    file.write_bytes(gzip.compress("Order;Net\n0123;1.234,50\n0124;7,00\n".encode()))
    assert "imported 2 rows into 1 table" in load(database, file)
    assert query(database, 'SELECT "order", net * 2 FROM orders ORDER BY 1') == "0123|2469.00\n0124|14.00\n"
    assert "already been imported" in refused(database, file)
    load(database, file, "--again")
    assert query(database, "SELECT count(*) FROM orders") == "4\n"
    query(database, "DROP TABLE orders")
    load(database, file)
    assert query(database, "SELECT count(*) FROM orders") == "2\n"


@pytest.mark.long
def test_a_wrong_row_is_named_or_skipped(database, tmp_path):
    query(database, "CREATE TABLE price (id int PRIMARY KEY, net numeric CHECK (net > 0))")
    file, skipped = tmp_path / "price.csv", tmp_path / "skipped.csv"
    file.write_text("id,net\n1,5\n2,-1\n1,6\n3,7\n")
    assert "line 3" in refused(database, file)
    load(database, file, "--skip-bad-rows", skipped)
    assert query(database, "SELECT * FROM price ORDER BY id") == "1|5\n3|7\n"
    assert skipped.read_text() == "id,net\n2,-1\n1,6\n"
    # The skipped rows can be corrected and imported.
    skipped.write_text("id,net\n2,1\n4,6\n")
    load(database, skipped, "--table", "price")
    assert query(database, "SELECT count(*), sum(net) FROM price") == "4|19\n"


@pytest.mark.long
def test_a_corrected_file_continues(database, tmp_path):
    query(database, "CREATE TABLE price (id int PRIMARY KEY, net numeric)")
    file = tmp_path / "price.csv"
    file.write_text("id,net\n1,5\n2,6\n2,7\n")
    assert "line 4" in refused(database, file)
    assert query(database, "SELECT count(*) FROM price") == "2\n"
    file.write_text("id,net\n1,5\n2,6\n3,7\n")
    load(database, file)
    assert query(database, "SELECT * FROM price ORDER BY id") == "1|5\n2|6\n3|7\n"


@pytest.fixture
def large(tmp_path):
    """More rows than fit into one transaction of an import."""
    file = tmp_path / "large.csv"
    file.write_text("id,text\n" + "".join(f"{i},{str(i) * 700}\n" for i in range(1000, 5000)))
    return file


def committed_rows(database):
    rows = psql(database, "-c", "SELECT sum(rows) FROM holdfast_import.files", check=False).strip()
    return int(rows) if rows.isdigit() else 0


@pytest.mark.long
def test_an_import_that_is_killed_continues(database, large):
    query(database, "CREATE TABLE large (id int PRIMARY KEY, text text)")
    before = 0
    for _ in range(2):
        importing = subprocess.Popen(command(database, large))
        # The import stands still while its progress is read, so a slow psql cannot miss a transaction.
        importing.send_signal(signal.SIGSTOP)
        while (rows := committed_rows(database)) == before:
            assert importing.poll() is None
            importing.send_signal(signal.SIGCONT)
            time.sleep(0.01)
            importing.send_signal(signal.SIGSTOP)
        before = rows
        importing.kill()
        importing.wait()
    assert 0 < before < 4000
    load(database, large)
    assert query(database, "SELECT count(*), count(DISTINCT id), min(length(text)) FROM large") == "4000|4000|2800\n"


@pytest.mark.long
def test_a_pipe_with_a_path(database):
    """As in `holdfast import <(mysqldump shop)`."""
    load(database, "/dev/stdin", stdin=b"CREATE TABLE `t` (a int); INSERT INTO t VALUES (1), (2);")
    assert query(database, "SELECT sum(a) FROM t") == "3\n"


@pytest.mark.long
@pytest.mark.parametrize(
    ("first", "last"),
    [
        ("-- MariaDB dump 10.19", "-- Dump completed"),
        ("-- PostgreSQL database dump", "-- PostgreSQL database dump complete"),
        ("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;", "COMMIT;"),
    ],
    ids=["mysql", "postgres", "sqlite"],
)
def test_a_cut_dump(database, tmp_path, first, last):
    file = tmp_path / "cut.sql"
    text = f"{first}\nCREATE TABLE t (a int);\nINSERT INTO t VALUES (1);\n"
    file.write_text(text)
    assert f'not complete: it ends without "{last}"' in refused(database, file)
    assert query(database, "SELECT to_regclass('t')") == "\n"
    file.write_text(text + last)
    assert "imported 1 row" in load(database, file)


@pytest.mark.long
@pytest.mark.parametrize(
    "first", ["/*!40101 SET NAMES latin1 */;", "SET client_encoding = 'LATIN1';"], ids=["mysql", "postgres"]
)
def test_utf_16(database, tmp_path, first):
    """PowerShell converts the output of a program."""
    file = tmp_path / "shop.sql"
    file.write_bytes(f"{first}\r\nCREATE TABLE t (a text);\r\nINSERT INTO t VALUES ('Köln');\r\n".encode("utf-16"))
    load(database, file)
    assert query(database, "SELECT a FROM t") == "Köln\n"


@pytest.mark.long
def test_several_files_continue(database, tmp_path):
    first, same, wrong = tmp_path / "a.csv", tmp_path / "b.csv", tmp_path / "c.csv"
    first.write_text("x,y\n1,2\n")
    same.write_text("x,y\n1,2\n")
    wrong.write_text("x,y\n3,4\n5\n")
    assert "c.csv: line 3" in refused(database, first, same, wrong)
    wrong.write_text("x,y\n3,4\n5,6\n")
    assert load(database, first, same, wrong).count("already been imported") == 2
    assert query(database, "SELECT (SELECT sum(x) FROM a), (SELECT sum(x) FROM b), sum(x) FROM c") == "1|1|8\n"


@pytest.mark.long
def test_each_file_has_its_own_bad_rows(database, tmp_path):
    files = [tmp_path / "a.csv", tmp_path / "b.csv"]
    files[0].write_text("x,y\n1,2\n3,4,5\n6,7\n")
    files[1].write_text("v;w\n1;2\n3;4;5\n6;7\n")
    load(database, *files, "--skip-bad-rows", tmp_path / "bad.csv")
    assert (tmp_path / "bad.csv").read_text() == "x,y\n3,4,5\n"
    assert (tmp_path / "bad-2.csv").read_text() == "v;w\n3;4;5\n"


@pytest.mark.long
def test_bad_rows_of_an_interrupted_import(database, tmp_path):
    """The import stops twice, at tables that do not exist yet: before it has committed a bad row, and after it."""
    file, bad, other = tmp_path / "rows.sql", tmp_path / "bad.sql", tmp_path / "other.txt"
    file.write_text("INSERT INTO `a` VALUES (1), (nothing());\nINSERT INTO `b` VALUES (2), (nothing());\n")
    options = [file, "--format", "mysql", "--skip-bad-rows"]
    assert '"a" does not exist' in refused(database, *options, bad)
    query(database, "CREATE TABLE a (x int)")
    assert '"b" does not exist' in refused(database, *options, bad)
    query(database, "CREATE TABLE b (x int)")
    other.write_text("precious\n" * 100)
    assert "exists already" in refused(database, *options, other)
    assert other.read_text() == "precious\n" * 100
    assert "skipped 2 rows" in load(database, *options, bad)
    assert bad.read_text().count("nothing()") == 2


@pytest.mark.long
def test_bad_rows_of_pg_dump(database, tmp_path):
    file, bad = tmp_path / "shop.sql", tmp_path / "bad.sql"
    file.write_text("CREATE TABLE t (a int);\nCOPY t (a) FROM stdin;\n1\ntwo\n3\n\\.\n")
    load(database, file, "--skip-bad-rows", bad)
    bad.write_text(bad.read_text().replace("two", "2"))
    load(database, bad)
    assert query(database, "SELECT sum(a) FROM t") == "6\n"


@pytest.mark.long
def test_a_continued_csv_file(database, tmp_path):
    """A dash is 0 in a column of money. The first run stops at a row that is too large as COPY data."""
    file = tmp_path / "sales.csv"
    file.write_text("net,note\n-,a\n$5,b\n$7," + "\\" * 30 + "\n")
    assert "line 4" in refused(database, file, "--max-row-bytes", 50)
    load(database, file)
    assert query(database, "SELECT count(*), sum(net) FROM sales") == "3|12\n"


@pytest.mark.long
def test_dry_run_and_table(database, tmp_path):
    file = tmp_path / "shop.sql"
    file.write_text("CREATE TABLE t (a int);\nCREATE INDEX i ON t (a);\n")
    assert file.read_text() in load(database, file, "--dry-run")
    # It would not choose a table of the dump.
    assert "for CSV files only" in refused(database, file, "--table", "t")
    assert query(database, "SELECT to_regclass('t')") == "\n"


@pytest.mark.long
def test_mysql_rows_for_existing_tables(database, tmp_path):
    query(database, "CREATE TABLE t (b bytea, s text, at timestamptz)")
    file = tmp_path / "rows.sql"
    file.write_text(
        r"""/*!40103 SET TIME_ZONE='+02:00' */;
        INSERT INTO t VALUES ('a\\\\b', 0x4142, '2026-01-01 12:00:00');
        INSERT INTO t (at, b) VALUES (NULL, '\\x41');"""
    )
    load(database, file)
    rows = query(database, "SELECT encode(b, 'hex'), s, at AT TIME ZONE 'UTC' FROM t ORDER BY 1")
    assert rows == "5c783431||\n615c5c62|AB|2026-01-01 10:00:00\n"


@pytest.mark.long
def test_mysql_changes_columns(database, tmp_path):
    file = tmp_path / "shop.sql"
    script = """CREATE TABLE `t` (id serial, price int, a text, day date);
        ALTER TABLE t MODIFY price decimal(5,2), ADD b text AFTER price;
        INSERT INTO t VALUES (NULL, 1.25, 'b', 'a', '2010-11-12');
        """
    for change in ["MODIFY price int", "MODIFY a text FIRST", "CHANGE a c text"]:
        file.write_text(f"{script} ALTER TABLE t {change};")
        assert "line 4: cannot apply" in refused(database, file)
    file.write_text(script + "INSERT INTO t (day) VALUES ('10-11-12');")
    assert 'column day: "10-11-12" does not begin with a year' in refused(database, file)
    assert query(database, "SELECT id, price, a, b FROM t") == "1|1.25|a|b\n"


@pytest.mark.long
def test_sql_server_dates_and_identity(database, tmp_path):
    file = tmp_path / "shop.sql"
    script = """CREATE TABLE [dbo].[a] (id int IDENTITY(1000, 5), x int)
        CREATE TABLE [dbo].[b] (born datetime)
        GO
        INSERT [b] VALUES ('03/04/55'), ('03/04/49')"""
    file.write_text("SET DATEFORMAT dmy\n" + script)
    assert 'line 1: cannot import dates after "SET DATEFORMAT dmy"' in refused(database, file)
    file.write_text("SET DATEFORMAT mdy\n" + script)
    assert "line 2: column a.id: IDENTITY(1000, 5)" in load(database, file)
    assert query(database, "SELECT born::date FROM b ORDER BY 1") == "1955-03-04\n2049-03-04\n"
    assert query(database, "INSERT INTO a (x) VALUES (1) RETURNING id") == "1000\n"


@pytest.mark.long
def test_a_row_of_sums_is_listed(database, tmp_path):
    file = tmp_path / "sales.csv"
    file.write_text("name,net\nTotal,1\nShell,2\n")
    assert "the last row" not in load(database, file, "--dry-run")
    file.write_text("name,net\nApple,1\nPear,2\nTotal,3\n\nSource: shop\n")
    assert "line 4: the last row seems to have the sums" in load(database, file)


@pytest.mark.long
def test_mysql_substring_from_the_end(database):
    script = """CREATE TABLE `t` (a text); INSERT INTO t VALUES ('a'), ('abc');
        CREATE VIEW v AS SELECT a, substr(a, -2) AS b FROM t;"""
    load(database, "-", stdin=script.encode())
    assert query(database, "SELECT * FROM v ORDER BY a") == "a|\nabc|bc\n"


@pytest.mark.long
def test_a_year_of_two_digits_can_be_first(database, tmp_path):
    file = tmp_path / "days.csv"
    file.write_text("id,day\n1,26-03-14\n2,26-12-25\n")
    assert 'column day: in "26-03-14" (line 2), the year can be first' in refused(database, file)
    load(database, file, "--date-order", "ymd")
    assert query(database, "SELECT min(day) FROM days") == "2026-03-14\n"
    file.write_text("id,day\n1,26-03-14\n2,26-12-99\n")
    assert '"day" date' in load(database, file, "--dry-run")


@pytest.mark.long
def test_mysql_computes_values(database, tmp_path):
    """The values are those of MariaDB."""
    file = tmp_path / "shop.sql"
    file.write_text(
        """CREATE TABLE `t` (n decimal(10,6), a text);
        INSERT INTO t VALUES (10/3, CONCAT(2/3, UPPER('aß'))), (7.5 MOD 2, '');"""
    )
    assert '"MOD" is unexpected' in refused(database, file)
    assert query(database, "SELECT * FROM t") == "3.333333|0.6667Aß\n"


@pytest.mark.long
def test_postgresql_clauses_that_are_unknown(database):
    script = b"""SET default_with_oids = true;
        CREATE TYPE shape (INPUT = shape_in, OUTPUT = shape_out);
        CREATE TABLE p (id int, a shape NOT NULL, b int DEFAULT nothing(1) CHECK (b > 0), CHECK (a IS CONVEX)) USING columnar;
        CREATE TABLE c (CONSTRAINT n NOT NULL id) INHERITS (p);
        COPY p FROM
        STDIN;
1\t(a)\t2
\\.
"""
    listed = load(database, "-", stdin=script, status=1)
    for what in ["default_with_oids", "CREATE TYPE shape", "text instead of shape", "DEFAULT nothing(1)", "a IS CONVEX"]:
        assert what in listed
    assert query(database, "TABLE p") == "1|(a)|2\n"
    for wrong in ["p VALUES (1, NULL, 1)", "p VALUES (1, '', 0)", "c VALUES (NULL, '', 1)"]:
        assert "violates" in psql(database, "-c", f"INSERT INTO {wrong}", check=False)


@pytest.mark.long
@pytest.mark.parametrize(
    ("last", "message"),
    [
        ("ROLLBACK;", "line 2: an import cannot roll"),
        ("SELECT 'DROP TABLE t' \\gexec\nINSERT INTO t VALUES (2);", "line 2: \\gexec is a command of psql"),
        ("CREATE PROCEDURE p() BEGIN ATOMIC SELECT 1; DELETE FROM t;", "line 2: a quote, comment, parenthesis or body"),
    ],
    ids=["rollback", "gexec", "body"],
)
def test_a_script_for_psql_only(database, tmp_path, last, message):
    file = tmp_path / "script.sql"
    file.write_text(f"BEGIN; CREATE TABLE t (a int); INSERT INTO t VALUES (1);\n{last}")
    assert message in refused(database, file)
    assert query(database, "SELECT to_regclass('t')") == "\n"


@pytest.mark.long
def test_a_statement_that_always_conflicts(database, tmp_path):
    file = tmp_path / "script.sql"
    file.write_text("DO $$ BEGIN RAISE serialization_failure; END $$;")
    assert "in each of 30 attempts" in refused(database, file)


@pytest.mark.long
def test_nested_expressions_take_no_exponential_time(database, tmp_path):
    def nested(form):
        text = "a"
        for _ in range(45):
            text = form.format(text)
        return text

    file = tmp_path / "deep.sql"
    for dialect, value in [
        ("mssql", nested("{} + a")),
        ("mysql", nested("CAST({} AS signed)")),
        ("mysql", nested("(SELECT a FROM (SELECT {} AS a) x)")),
        ("sqlite", nested("CAST({} AS int)")),
        ("sqlite", nested("max({}, 1)")),
    ]:
        file.write_text(f"CREATE TABLE t (a int);\nINSERT INTO t VALUES (1);\nCREATE VIEW v AS SELECT {value} AS b FROM t;")
        assert '"t": 1 rows' in load(database, file, "--format", dialect, "--dry-run")


@pytest.mark.long
@pytest.mark.parametrize("has_duplicate", [False, True])
def test_a_large_empty_table_is_one_load_unless_a_row_is_wrong(fresh_node, tmp_path, has_duplicate):
    file = tmp_path / "huge.csv"
    ids = [*range(4000), *[7] * has_duplicate, *range(4000, 5000)]
    file.write_text("id,text\n" + "".join(f"{id},{'x' * 7000}\n" for id in ids))
    fresh_node.sql("CREATE TABLE huge (id int PRIMARY KEY, text text)")
    printed = load(fresh_node.url(), file, "--skip-bad-rows", tmp_path / "bad.csv")
    assert "imported 5000 rows" in printed
    assert ("skipped 1 row" in printed) == has_duplicate
    assert fresh_node.sql("SELECT count(*) FROM huge") == [(5000,)]
    assert fresh_node.metrics()['holdfast_sql_private_loads_total{outcome="published"}'] == (not has_duplicate)


def test_a_sequence_gets_its_name_and_position_or_the_import_fails(database, tmp_path):
    script = b"""CREATE TABLE public.invoice (id int NOT NULL);
        ALTER TABLE public.invoice ALTER COLUMN id ADD GENERATED BY DEFAULT AS IDENTITY (SEQUENCE NAME public.bill_id_seq);
        SELECT pg_catalog.setval('public.bill_id_seq', 7, true);"""
    load(database, "-", stdin=script)
    assert query(database, "INSERT INTO invoice DEFAULT VALUES RETURNING id") == "8\n"
    file = tmp_path / "position.sql"
    file.write_text("-- PostgreSQL database dump\nSELECT pg_catalog.setval('public.missing', 7, true);\n-- PostgreSQL database dump complete\n")
    assert "public.missing" in refused(database, file)
