"""A superuser maintains the objects of another role. Their code runs as that role, and leaves nothing in the session.

With PRIVILEGES_URL the tests run against PostgreSQL, as those of test_privileges.py do.
"""

import psycopg
import pytest

from security.test_privileges import POSTGRES, Session, url  # noqa: F401 (a fixture)

SETUP = """
CREATE FUNCTION app.act() RETURNS void LANGUAGE plpgsql AS 'BEGIN END';
CREATE FUNCTION app.f(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN PERFORM app.act(); RETURN n; END';
CREATE FUNCTION app.fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TABLE app.triggered (n int);
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON app.triggered INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION app.fire();
CREATE TABLE app.t (id int PRIMARY KEY, g int GENERATED ALWAYS AS (app.f(id)) STORED);
CREATE INDEX by_f ON app.t (app.f(id));
INSERT INTO app.t VALUES (1), (2);
CREATE TABLE app.referring (id int REFERENCES app.t INITIALLY DEFERRED);
CREATE MATERIALIZED VIEW app.m AS SELECT app.f(id) FROM app.t;
CREATE UNIQUE INDEX ON app.m (f)
"""
MAINTENANCE = [
    "REFRESH MATERIALIZED VIEW app.m",
    "REFRESH MATERIALIZED VIEW CONCURRENTLY app.m",
    "CREATE INDEX ON app.t (id) WHERE app.f(id) > 0",
    "REINDEX INDEX app.by_f",
    "ALTER TABLE app.t ADD COLUMN r float8 DEFAULT random()",
]
REFUSED = {
    "INSERT INTO app.triggered VALUES (1)": "fire deferred trigger",
    "INSERT INTO app.referring VALUES (1)": "fire deferred trigger",
    "CREATE TEMP TABLE x ()": "create temporary table",
    "CREATE VIEW pg_temp.x AS SELECT 1": "create temporary table",
    "DECLARE c CURSOR WITH HOLD FOR SELECT 1": "create a cursor WITH HOLD",
    "RESET ROLE": 'set parameter "role"',
    "SET SESSION AUTHORIZATION root": 'set parameter "session_authorization"',
    "PREPARE p AS SELECT 1": "execute PREPARE",
    "DEALLOCATE ALL": "execute DEALLOCATE",
    "CLOSE ALL": "execute CLOSE",
    "DISCARD TEMP": "execute DISCARD",
    "LISTEN c": "execute LISTEN",
    "UNLISTEN *": "execute UNLISTEN",
}
REQUIRE_OWNER = "IF current_user = 'root' THEN RAISE 'runs as root'; END IF"


@pytest.fixture
def root(url):  # noqa: F811
    with Session(url) as session:
        session.run("CREATE SCHEMA app AUTHORIZATION $owner")
        as_owner(session, SETUP)
        yield session


def as_owner(root, statements):
    root.connection.execute(f"SET ROLE {root.names['owner']}; {statements}; RESET ROLE")


def set_code(root, body):
    as_owner(root, f"CREATE OR REPLACE FUNCTION app.act() RETURNS void LANGUAGE plpgsql AS $$ BEGIN {body}; END $$")


def rows(root, query):
    return root.connection.execute(query).fetchall()


def test_what_would_outlast_the_operation_is_refused(root):
    for statement, action in REFUSED.items():
        set_code(root, f"EXECUTE '{statement}'")
        for maintenance in [*MAINTENANCE[:4], "CREATE MATERIALIZED VIEW app.other AS SELECT app.f(id) FROM app.t"]:
            with pytest.raises(psycopg.errors.InsufficientPrivilege, match=f"cannot {action} within security-restricted"):
                root.run(maintenance)
    root.run("LISTEN c; CREATE TEMP TABLE x (); INSERT INTO app.triggered VALUES (1)")


@pytest.mark.parametrize("is_online", [False, True])
def test_the_code_runs_as_the_owner_and_its_settings_end(root, is_online):
    if is_online and not POSTGRES:
        root.run("SET schema_change_online_rows = 1")
    set_code(root, f"{REQUIRE_OWNER}; SET search_path = app; PERFORM set_config('app.tenant', 'other', false)")
    state = "SELECT current_user::text, current_setting('search_path'), current_setting('app.tenant')"
    for maintenance in [*MAINTENANCE, "REINDEX INDEX app.t_pkey", "ANALYZE app.t"]:
        root.run(f"BEGIN; SET search_path = public; SET app.tenant = 'own'; SET LOCAL app.tenant = 'local'; {maintenance}")
        assert rows(root, state) == [("root", "public", "local")], maintenance
        root.run("COMMIT")
        assert rows(root, state) == [("root", "public", "own")], maintenance


def test_a_refresh_has_only_the_privileges_of_the_owner(root):
    root.run("CREATE TABLE app.secrets AS SELECT n FROM generate_series(1, 2) n")
    root.run("CREATE FUNCTION app.secret() RETURNS int LANGUAGE sql AS 'SELECT 7'; REVOKE ALL ON FUNCTION app.secret FROM PUBLIC")
    as_owner(root, """CREATE VIEW app.through WITH (security_invoker) AS SELECT n FROM app.secrets;
        CREATE MATERIALIZED VIEW app.read AS SELECT n FROM app.through WITH NO DATA;
        CREATE MATERIALIZED VIEW app.called AS SELECT app.secret() WITH NO DATA""")
    for view in ("read", "called"):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            root.run(f"REFRESH MATERIALIZED VIEW app.{view}")
    root.run("""GRANT SELECT ON app.secrets TO $owner; ALTER TABLE app.secrets ENABLE ROW LEVEL SECURITY;
        CREATE POLICY p ON app.secrets USING (n = 1); REFRESH MATERIALIZED VIEW app.read""")
    assert rows(root, "TABLE app.read") == [(1,)]


def test_the_action_of_a_foreign_key_runs_as_the_owner(root):
    root.run("CREATE TABLE app.parent (name text PRIMARY KEY); GRANT ALL ON app.parent TO $owner")
    root.run("INSERT INTO app.parent VALUES ('old'), ('root'), ('$owner')")
    as_owner(root, """CREATE TABLE app.by_default (name text DEFAULT current_user REFERENCES app.parent ON DELETE SET DEFAULT);
        CREATE TABLE app.checked (name text REFERENCES app.parent ON DELETE SET NULL CHECK (app.f(length(name)) > 0));
        CREATE TABLE app.indexed (name text REFERENCES app.parent ON DELETE CASCADE);
        CREATE INDEX ON app.indexed (app.f(length(name)))""")
    for table in ("by_default", "checked", "indexed"):
        root.run(f"INSERT INTO app.{table} VALUES ('old')")
    set_code(root, REQUIRE_OWNER)
    assert rows(root, "DELETE FROM app.parent WHERE name = 'old' RETURNING current_user::text") == [("root",)]
    assert rows(root, "TABLE app.by_default") == [(root.names["owner"],)]
