"""`holdfast import` names the tables that cannot take rows because it has left something out."""

import psycopg
import pytest

from harness import holdfast

DUMP = """
SET check_function_bodies = false;
CREATE FUNCTION public.shout(text) RETURNS text LANGUAGE plperl AS $$ return uc $_[0] $$;
CREATE FUNCTION public.fill() RETURNS trigger LANGUAGE plperl AS $$ $_TD->{new}{slug} = 'x'; return 'MODIFY' $$;
CREATE FUNCTION public.tidy(a text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN public.shout(a); END $$;
CREATE FUNCTION public.clean() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.a := tidy(NEW.a); RETURN NEW; END $$;
CREATE FUNCTION public.code() RETURNS text LANGUAGE sql AS 'SELECT public.of_an_extension(''a'', 1)';
CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql AS $f$
DECLARE n numeric(5, 2);
BEGIN
    IF (coalesce(NEW.a, '') IN ('a') OR NOT (EXISTS (SELECT count(*) FILTER (WHERE true) OVER ()))) THEN
        WITH one (x) AS (VALUES (1)), two (y) AS (SELECT extract(year FROM now())) INSERT INTO public.optional (a) SELECT trim(both 'x' FROM 'a');
        RETURN (NEW);
    END IF;
    n := greatest(1, nullif(2, 3), CAST(position('a' IN substring('a' FROM 1)) AS numeric(5, 2)), int4(1.0));
    RETURN NEW; -- shout(a)
END $f$;
CREATE TABLE public."No default" (a text, "Id" text DEFAULT public.shout('a') NOT NULL);
CREATE TABLE public.later (a text, id text NOT NULL);
CREATE TABLE public.optional (a text, b text DEFAULT public.shout('a'));
CREATE TABLE public.pages (a text NOT NULL, slug text NOT NULL);
CREATE TABLE public.cleaned (a text);
CREATE TABLE public.coded (a text, b text DEFAULT public.code());
CREATE TABLE public.sound (a text);
CREATE TABLE public.parted (a text) PARTITION BY LIST (a);
CREATE FOREIGN TABLE public.remote (a text) SERVER far;
ALTER TABLE ONLY public.parted ATTACH PARTITION public.remote DEFAULT;
ALTER TABLE ONLY public.later ALTER COLUMN id SET DEFAULT public.shout('a');
CREATE TRIGGER fill BEFORE INSERT OR UPDATE ON public.pages FOR EACH ROW EXECUTE FUNCTION public.fill();
CREATE TRIGGER clean BEFORE INSERT ON public.cleaned FOR EACH ROW EXECUTE FUNCTION public.clean();
CREATE TRIGGER note AFTER INSERT ON public.sound FOR EACH ROW EXECUTE FUNCTION public.note();
"""


def report(database, folder, dump, dialect):
    (folder / "dump.sql").write_text(dump)
    status, said = holdfast("import", "--url", database, "--format", dialect, folder / "dump.sql")
    assert status == 1 and "cannot check" not in said, said
    *lines, last = said.partition("tables that cannot take rows as before:\n")[2].splitlines()
    assert "the rows are loaded, but" in last
    return [line.strip() for line in lines]


def test_exactly_the_tables_that_refuse_a_row_are_named(database, tmp_path):
    lines = report(database, tmp_path, DUMP, "postgres")
    assert lines == [
        'public."No default": column Id is NOT NULL, and its default is left out',
        "public.cleaned: its function tidy uses shout, which does not exist",
        "public.coded: its function code uses of_an_extension, which does not exist",
        "public.later: column id is NOT NULL, and its default is left out",
        "public.pages: column slug is NOT NULL, and trigger fill, which may fill it, is left out",
        "public.parted: its partition public.remote is not attached",
    ]
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("INSERT INTO sound VALUES ('a'), ('b')")
        for line in lines:
            with pytest.raises(psycopg.Error):
                session.execute(f"INSERT INTO {line.partition(':')[0]} (a) VALUES ('a')")


@pytest.mark.parametrize("dialect, default", [("mysql", "uuid_short()"), ("sqlite", "sqlite_version()")])
def test_a_default_without_an_equivalent(database, tmp_path, dialect, default):
    dump = f"CREATE TABLE T (a int, B varchar(30) NOT NULL DEFAULT ({default}));"
    assert report(database, tmp_path, dump, dialect) == ['"t": column b is NOT NULL, and its default is left out']


@pytest.mark.parametrize("dialect, definitions, is_lost", [
    ("postgres", "CREATE FUNCTION f() RETURNS int LANGUAGE plperl AS 'return 1'; CREATE TABLE t (a int, b int);", True),
    ("postgres", "CREATE TABLE t (a int, b int GENERATED ALWAYS AS (unknown(a)) STORED);", True),
    ("postgres", "CREATE TABLE t (a int, b int); ALTER TABLE t ALTER b SET DEFAULT unknown();", True),
    ("postgres", "CREATE TABLE t (a int, b int); CREATE INDEX ON t USING unknown (a); ALTER FUNCTION f OWNER TO nobody;", False),
    ("mysql", "CREATE FUNCTION f() RETURNS int RETURN 1; CREATE TABLE t (a int, b int);", True),
    ("mysql", "CREATE TABLE t (a int, b int AS (unknown(a)) STORED);", True),
    ("sqlite", "CREATE TABLE t (a int, b text AS (typeof(zeroblob(a))));", True),
    ("mssql", "CREATE FUNCTION f() RETURNS int AS BEGIN RETURN 1 END\nGO\nCREATE TABLE t (a int, b int)\nGO", True),
])
def test_the_status_tells_of_a_lost_function_or_expression(database, tmp_path, dialect, definitions, is_lost):
    """The status was 0, so a script went on with a database that stores other rows."""
    (tmp_path / "dump.sql").write_text(f"{definitions}\nINSERT INTO t (a) VALUES (7);\n")
    status, said = holdfast("import", "--url", database, "--format", dialect, tmp_path / "dump.sql")
    assert "not imported, or changed" in said
    assert (status, "the rows are loaded, but" in said) == (int(is_lost), is_lost), said
    with psycopg.connect(database) as session:
        assert session.execute("SELECT a FROM t").fetchall() == [(7,)]


@pytest.mark.parametrize("dialect, script", [
    ("postgres", "no statement;"),
    ("postgres", "id,name\n1,a"),
    ("postgres", "CREATE INDEX ON missing (a); SET search_path = public;"),
    ("mysql", "no statement;"),
    ("mssql", "no statement;"),
])
def test_a_file_that_gives_nothing_fails(database, tmp_path, dialect, script):
    (tmp_path / "dump.sql").write_text(f"{script}\n")
    status, said = holdfast("import", "--url", database, "--format", dialect, tmp_path / "dump.sql")
    assert status == 1 and "nothing was created, and no row was loaded: line 1: " in said, said


@pytest.mark.parametrize("dialect, statement, is_lost", [
    ("postgres", "INSRT INTO t VALUES (2)", True),
    ("postgres", "stray INSERT INTO t VALUES (2)", True),
    ("postgres", "WITH s AS (SELECT 1 / 0 AS a) INSERT INTO t SELECT a FROM s", True),
    ("postgres", "MERGE INTO t USING missing ON false WHEN NOT MATCHED THEN INSERT VALUES (2)", True),
    ("postgres", "COPY t FROM 'missing.txt'", True),
    ("postgres", "COPY missing TO 'missing.txt'", False),
    ("postgres", "GRANT INSERT ON t TO nobody", False),
    ("postgres", "REFRESH MATERIALIZED VIEW public.insert", False),
    ("mysql", "INSRT INTO t VALUES (2)", True),
    ("mysql", "LOAD DATA INFILE 'missing.txt' INTO TABLE t", True),
    ("mysql", "source missing.sql", True),
    ("mysql", "SELECT 1 INTO @a", False),
    ("mysql", "TRUNCATE TABLE `values`", False),
    ("mssql", "INSRT INTO t VALUES (2)", True),
    ("mssql", "BULK INSERT t FROM 'missing.txt'", True),
    ("sqlite", ".import missing.csv t", True),
])
def test_the_status_tells_of_lost_rows(database, tmp_path, dialect, statement, is_lost):
    (tmp_path / "dump.sql").write_text(f"CREATE TABLE t (a int);\nINSERT INTO t VALUES (1);\n{statement};\n")
    status, said = holdfast("import", "--url", database, "--format", dialect, tmp_path / "dump.sql")
    assert status == int(is_lost) and "line 3" in said.splitlines()[-1], said


def test_the_timing_of_sqlites_foreign_keys_is_kept_and_its_conflict_clauses_are_listed(database, tmp_path):
    script = tmp_path / "shop.sql"
    script.write_text("""
        CREATE TABLE Parent (id INTEGER PRIMARY KEY, code TEXT UNIQUE ON CONFLICT IGNORE);
        CREATE TABLE child (a INTEGER REFERENCES "Parent" (id) DEFERRABLE INITIALLY DEFERRED, "B" INTEGER, c INTEGER REFERENCES parent,
            d INTEGER REFERENCES parent NOT DEFERRABLE INITIALLY DEFERRED,
            CONSTRAINT late FOREIGN KEY (b) REFERENCES parent ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED);""")
    status, output = holdfast("import", script, "--format", "sqlite", "--url", database)
    assert status == 0 and "table Parent: ON CONFLICT IGNORE" in output, output
    with psycopg.connect(database) as session:
        keys = session.execute("SELECT conkey[1], condeferred FROM pg_constraint WHERE contype = 'f' ORDER BY 1").fetchall()
    assert keys == [(1, True), (2, True), (3, False), (4, False)]


@pytest.mark.parametrize("cast", ["TRY_CAST([a] AS int)", "TRY_CONVERT(int, [a])"])
def test_a_cast_that_gives_null_for_a_wrong_value_is_listed(database, tmp_path, cast):
    script = tmp_path / "shop.sql"
    script.write_text(f"CREATE TABLE [dbo].[t] ([a] [varchar](9))\nGO\nCREATE VIEW [dbo].[v] AS SELECT {cast} AS n FROM [dbo].[t]\nGO\n")
    status, output = holdfast("import", script, "--format", "mssql", "--url", database)
    assert status == 0 and cast.split("(")[0] in output, output


def test_a_failed_login_names_the_server(node, tmp_path):
    (tmp_path / "t.csv").write_text("a\n1\n")
    status, output = holdfast("import", tmp_path / "t.csv", "--url", f"postgres://root:secret@{node.sql_addr}/nowhere")
    assert status == 1 and f"cannot connect to {node.sql_addr}: " in output and "secret" not in output, output
