"""`compatibility = 'postgresql-18'`: the setting, the system tables, the DDL of versions 16 to 18, and their programs.

The `.out` files in `version18` are PostgreSQL 18's answers. With UPDATE_GOLDENFILES=1, a long test records them again.
"""

import os
import pathlib
import re
import subprocess
import uuid

import psycopg
import pytest

from harness import psql
from harness.postgres import postgres_18, temporary_postgres

HERE = pathlib.Path(__file__).parent
SCRIPTS = ["clauses", "constraints", "roles"]
SWITCH = "SET compatibility = 'postgresql-18'"
FLAGS = ["--compatibility", "postgresql-18"]
ROLES = """CREATE ROLE manager; CREATE ROLE porter NOINHERIT;
    GRANT porter TO manager WITH ADMIN OPTION, INHERIT FALSE, SET FALSE; GRANT pg_maintain TO porter WITH INHERIT TRUE"""
# Each kind of object in psql's help.
COMMANDS = """d da dA dAc dAf dAo dAp db dc dconfig dC dd ddp dD dE des det deu dew df dfa dfn dfp dft dfw dF dFd dFp dFt dg di dl
    dL dm dn do dO dp dP dPi dPtn drds drg dRp dRs ds dt dT du dv dx dX dy l""".split()


@pytest.fixture(scope="module")
def real():
    with temporary_postgres(postgres_18(), wal_level="logical") as server:
        server.sql(ROLES)
        yield server


def new_database(server) -> str:
    name = f"d{uuid.uuid4().hex[:8]}"
    psql(server.url(), "-c", f"CREATE DATABASE {name}")
    return str(server.url(name))


def run(program: str, *arguments: object) -> str:
    """Runs a program of PostgreSQL 18, which must succeed."""
    done = subprocess.run([postgres_18() / program, *map(str, arguments)], capture_output=True, text=True, timeout=300)
    assert done.returncode == 0 and "ERROR" not in done.stderr, done.stderr
    return re.sub(r"(?m)^(\\(un)?restrict |-- Dumped ).*\n", "", done.stdout)


def answers(url: str, script: str, options: str = "") -> str:
    """Each line of a script, with its rows or its SQLSTATE."""
    said = []
    with psycopg.connect(url, autocommit=True, options=options, prepare_threshold=None) as session:
        for line in (HERE / "version18" / f"{script}.sql").read_text().splitlines():
            said.append(line)
            try:
                cursor = session.execute(line.encode())
                said += [f"    {row}" for row in (cursor.fetchall() if cursor.description else [])]
            except psycopg.Error as error:
                said.append(f"    ERROR {error.sqlstate}")
    return "\n".join(said) + "\n"


def load_hotel(url: str) -> None:
    psql(url, "-f", HERE / "version18/hotel.sql")


@pytest.mark.parametrize("script", SCRIPTS)
def test_ddl_has_the_results_of_postgresql(database, script):
    found = answers(database, script, "-c compatibility=postgresql-18 -c enforce_privileges=on")
    assert found == (HERE / "version18" / f"{script}.out").read_text()


def test_a_session_cannot_widen_createrole(start):
    found = answers(start(flags=FLAGS).url(), "creators", "-c compatibility=holdfast -c enforce_privileges=on")
    assert found == (HERE / "version18/creators.out").read_text()


@pytest.mark.long
@pytest.mark.parametrize("script", [*SCRIPTS, "creators"])
def test_the_recorded_results_are_those_of_postgresql(real, script):
    found, recorded = answers(new_database(real), script), HERE / "version18" / f"{script}.out"
    if os.environ.get("UPDATE_GOLDENFILES"):
        recorded.write_text(found)
    assert found == recorded.read_text()


def test_the_nearest_setting_decides(start):
    node = start(flags=FLAGS)

    def seen(**options):
        with psycopg.connect(node.url(), autocommit=True, **options) as session:
            [(text, level)] = session.execute("SELECT version(), current_setting('transaction_isolation')").fetchall()
            assert text.startswith(f"PostgreSQL {session.info.server_version // 10_000}.")
            return session.info.server_version // 10_000, level

    old, new = (15, "serializable"), (18, "read committed")
    assert seen() == new
    assert "template1" in psql(node.url(), "-c", "\\l", "-c", "\\dO")
    assert seen(options="-c isolation_levels=serializable") == (18, "serializable")
    assert seen(replication="database") == old
    node.sql("ALTER ROLE ALL SET compatibility = 'holdfast'")
    assert seen() == old
    node.sql(f"ALTER DATABASE holdfast {SWITCH}")
    assert seen() == new
    node.sql("ALTER ROLE root SET compatibility = 'holdfast'")
    assert seen() == old
    assert seen(options="-c compatibility=postgresql-18") == new


def test_plans_follow_the_session_and_views_their_creator(database):
    with psycopg.connect(database, autocommit=True) as session:
        query = "SELECT pg_typeof(attndims)::text AS name FROM pg_attribute LIMIT 1"
        session.execute(f"CREATE FUNCTION f() RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN ({query}); END $$")
        session.execute(f"CREATE VIEW of_15 AS {query}; {SWITCH}; CREATE VIEW of_18 AS {query}; RESET compatibility")
        for change, own in [("RESET ALL", "integer"), ("BEGIN; SET LOCAL compatibility = 'postgresql-18'", "smallint"),
                            ("ROLLBACK", "integer"), (SWITCH, "smallint"), ("RESET ALL", "integer")]:
            session.execute(change)
            found = session.execute(f"SELECT ({query}), f(), (TABLE of_15), (TABLE of_18)", prepare=True).fetchone()
            assert found == (own, own, "integer", "smallint"), change


def test_functions_of_monitors_return_the_rows_of_their_session(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("""CREATE TABLE kept (c pg_class);
            CREATE FUNCTION classes() RETURNS SETOF pg_class LANGUAGE sql AS 'SELECT * FROM pg_class WHERE relname = ''kept'''""")
        session.execute(f"""{SWITCH}; CREATE FUNCTION kind(c pg_class) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN c.relkind; END'""")
        for change in ("RESET ALL", SWITCH):
            session.execute(change)
            assert session.execute("SELECT relkind, kind(c) FROM classes() c").fetchall() == [("r", "r")]
        for statement in ("INSERT INTO kept SELECT classes()", "CREATE TABLE copied AS SELECT classes()"):
            with pytest.raises(psycopg.errors.FeatureNotSupported):
                session.execute(statement)


def test_tools_identify_the_cluster_and_measure_columns(database):
    with psycopg.connect(database, autocommit=True, replication="database") as replication:
        [(system, *_)] = replication.execute("IDENTIFY_SYSTEM").fetchall()
    assert int(psql(database, "-c", "SELECT system_identifier FROM pg_control_system()")) % 2**64 == int(system)
    psql(database, "-c", "CREATE DOMAIN code AS varchar(7); CREATE TABLE m (c code, n numeric(5, 2))")
    of_type = "information_schema._pg_truetypid(a, t), information_schema._pg_truetypmod(a.*, t.*)"
    query = f"""SELECT information_schema._pg_char_max_length({of_type}), information_schema._pg_numeric_scale({of_type})
        FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid WHERE attrelid = 'm'::regclass AND attnum > 0 ORDER BY attnum"""
    assert psql(database, "-c", query, "-c", SWITCH, "-c", query) == "7|\n|2\n" * 2


def test_migrations_for_version_15_keep_their_not_null(database):
    """They give a CHECK the name that version 18 generates for NOT NULL, and may use a name twice."""
    psql(database, "-c", """CREATE TABLE t (a int, b int CONSTRAINT nn NOT NULL, c int CONSTRAINT nn NOT NULL);
        ALTER TABLE t ADD CONSTRAINT t_a_not_null CHECK (a IS NOT NULL); ALTER TABLE t ALTER a SET NOT NULL;
        ALTER TABLE t DROP CONSTRAINT t_a_not_null; ALTER TABLE t DROP CONSTRAINT IF EXISTS t_a_not_null""")
    names = "SELECT string_agg(conname, ' ' ORDER BY conkey) FROM pg_constraint WHERE conrelid = 't'::regclass"
    assert psql(database, "-c", names, "-c", SWITCH, "-c", names) == "\nt_a_not_null nn t_c_not_null\n"


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
@pytest.mark.parametrize("order", [1, -1])
def test_a_period_stays_covered_beside_a_writer(database, level, order):
    psql(database, "-c", """CREATE TABLE price (room int4range, during int4range, PRIMARY KEY (room, during WITHOUT OVERLAPS));
        CREATE TABLE stay (room int4range, during int4range, FOREIGN KEY (room, PERIOD during) REFERENCES price);
        INSERT INTO price VALUES ('[1,2)', '[1,9)')""")
    first, second = ["INSERT INTO stay VALUES ('[1,2)', '[5,8)')", "UPDATE price SET during = '[1,6)'"][::order]
    options = "-c compatibility=postgresql-18 -c lock_timeout=200ms"
    with psycopg.connect(database, autocommit=True, options=options) as a, psycopg.connect(database, autocommit=True, options=options) as b:
        a.execute(f"BEGIN ISOLATION LEVEL {level}; {first}")
        with pytest.raises((psycopg.errors.LockNotAvailable, psycopg.errors.SerializationFailure, psycopg.errors.ForeignKeyViolation)):
            b.execute(f"BEGIN ISOLATION LEVEL {level}; {second}; COMMIT")
            a.execute("COMMIT")
    assert psql(database, "-c", "SELECT count(*) FROM stay, price WHERE NOT price.during @> stay.during") == "0\n"


@pytest.mark.long
def test_system_tables_have_the_columns_of_postgresql(real, database):
    columns = """SELECT relnamespace::regnamespace || '.' || relname, array_agg(attname || ' ' || b.typname ORDER BY attnum)
        FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 JOIN pg_type t ON t.oid = atttypid
        JOIN pg_type b ON b.oid = CASE t.typbasetype WHEN 0 THEN t.oid ELSE t.typbasetype END
        WHERE relkind IN ('r', 'v') AND relname !~ '^(_|holdfast_|pg_statistic$|pg_stat_statements)' GROUP BY 1"""
    as_text = re.compile(r"(?<= )(anyarray|pg_ndistinct|pg_dependencies|pg_mcv_list|_pg_statistic)$")
    wanted = {name: [as_text.sub("text", column) for column in found] for name, found in real.sql(columns)}
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(SWITCH)
        assert dict(session.execute(columns).fetchall()) == wanted
        for name, found in wanted.items():
            shown = session.execute(f"TABLE {name}").description or []
            assert [column.name for column in shown] == [column.split()[0] for column in found]


@pytest.mark.long
def test_settings_have_the_units_and_types_of_postgresql(real, node):
    query = "SELECT name, vartype, unit, vartype <> 'integer' OR setting ~ '^-?[0-9]+$' FROM pg_settings"
    theirs, ours = ({name: rest for name, *rest in server.sql(query)} for server in (real, node))
    # Holdfast has released the first two in other units. The third is a Boolean in version 15.
    names = (theirs.keys() & ours.keys()) - {"idle_replication_slot_timeout", "vacuum_cost_delay", "log_connections"}
    assert {name: ours[name] for name in names} == {name: theirs[name] for name in names}


@pytest.mark.long
def test_psql_describes_everything(real, start):
    node, theirs = start(flags=FLAGS), new_database(real)
    node.sql(ROLES)
    for url in (node.url(), theirs):
        load_hotel(url)
    commands = [f"-c\\{name}{form}" for name in COMMANDS for form in ("", "+ hotel*")]
    run("psql", "-X", node.url(), *commands, "-c\\d+ hotel.*", "-c\\dRp+", "-c\\dx+", "-c\\dF+ english", "-c\\sv hotel.pets", "-c\\z")
    for command in ["d+ hotel.(guest|price|stay|stay_1|staff|cook)", "dp hotel.*", "ddp", "drg", "dO hotel.*", "dD hotel.*", "dRp+"]:
        assert run("psql", "-X", node.url(), f"-c\\{command}") == run("psql", "-X", theirs, f"-c\\{command}")
    assert "3.2" in run("psql", "-X", node.url(min_protocol_version="3.2"), "-c\\conninfo")


@pytest.mark.long
@pytest.mark.parametrize("schema", ["version18/hotel.sql", "version18/parcels.sql", "shop.sql", "clinic.sql"])
def test_a_dump_returns_from_holdfast_unchanged(real, start, tmp_path, schema):
    node, source, returned = start(flags=FLAGS), new_database(real), new_database(real)
    psql(source, "-f", HERE / schema, "-c", "ANALYZE")
    roles = run("pg_dumpall", "--roles-only", "--no-role-passwords", "--dbname", source)
    psql(node.url(), stdin=roles.replace("CREATE ROLE root;", ""))
    run("pg_dump", "--format=custom", "--statistics", "--file", tmp_path / "there", source)
    run("pg_restore", "--exit-on-error", "--dbname", node.url(), tmp_path / "there")
    run("pg_dump", "--format=directory", "--jobs=2", "--file", tmp_path / "back", node.url())
    run("pg_restore", "--exit-on-error", "--dbname", returned, tmp_path / "back")
    assert run("pg_dump", "--schema-only", returned) == run("pg_dump", "--schema-only", source)
    # Holdfast returns rows in the order of their keys.
    assert sorted(run("pg_dump", returned).splitlines()) == sorted(run("pg_dump", source).splitlines())
    everything = run("pg_dumpall", "--no-role-passwords", "--dbname", node.url())
    assert [line for line in roles.splitlines() if not line.startswith("--") and line not in everything] == []
