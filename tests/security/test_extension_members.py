"""No object of a user takes the place of an extension's member, or of a built-in function."""

import psycopg
import pytest

OWN = "RETURNS text LANGUAGE sql AS $$SELECT 'own'$$"


@pytest.fixture
def db(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("CREATE EXTENSION fuzzystrmatch; CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE SCHEMA other")
        yield session


def value(db, query):
    return db.execute(query).fetchone()[0]


def test_no_statement_makes_a_duplicate(db):
    db.execute(f"CREATE FUNCTION other.soundex(text) {OWN}; CREATE FUNCTION sound(text) {OWN}; CREATE FUNCTION unaccent(text) {OWN}")
    db.execute("CREATE OPERATOR other.= (FUNCTION = citext_ne, LEFTARG = citext, RIGHTARG = citext)")
    for statement in (
        f"CREATE FUNCTION soundex(text) {OWN}",
        f"CREATE OR REPLACE FUNCTION soundex(word text) {OWN}",
        f"CREATE FUNCTION skeys(hstore) {OWN}",
        f"CREATE FUNCTION populate_record(anyelement, hstore) {OWN}",
        "CREATE PROCEDURE soundex(text) LANGUAGE sql AS 'SELECT 1'",
        "CREATE AGGREGATE max(citext) (SFUNC = textcat, STYPE = text, INITCOND = '')",
        "CREATE OPERATOR = (FUNCTION = citext_ne, LEFTARG = citext, RIGHTARG = citext)",
        "ALTER FUNCTION sound RENAME TO soundex",
        "ALTER FUNCTION other.soundex SET SCHEMA public",
        "ALTER OPERATOR other.= (citext, citext) SET SCHEMA public",
        "ALTER EXTENSION fuzzystrmatch SET SCHEMA other",
        "ALTER EXTENSION citext SET SCHEMA other",
        "CREATE EXTENSION unaccent",
    ):
        with pytest.raises(psycopg.errors.DuplicateFunction):
            db.execute(statement)
    with pytest.raises(psycopg.errors.DuplicateObject):
        db.execute("CREATE CAST (text[] AS hstore) WITH INOUT")
    db.execute(f"CREATE FUNCTION soundex(int) {OWN}; CREATE EXTENSION unaccent SCHEMA other")
    with pytest.raises(psycopg.errors.DuplicateObject):
        db.execute("CREATE TEXT SEARCH DICTIONARY other.unaccent (TEMPLATE = simple)")


@pytest.mark.parametrize("params", ["text, int DEFAULT 0", "VARIADIC text[]"])
def test_defaults_and_variadic_parameters_hide_no_member(db, params):
    db.execute(f"CREATE FUNCTION soundex({params}) {OWN}; CREATE VIEW v AS SELECT soundex('Anne')")
    for query in ("SELECT soundex('Anne')", "SELECT * FROM public.soundex('Anne')", "TABLE v"):
        assert value(db, query) == "A500", query
    assert value(db, "SELECT soundex('Anne', '1')") == "own"


def test_a_later_schema_hides_no_member_although_it_precedes_pg_catalog(db):
    db.execute(f"CREATE FUNCTION other.soundex(text) {OWN}")
    db.execute("CREATE OPERATOR other.= (FUNCTION = citext_ne, LEFTARG = citext, RIGHTARG = citext)")
    query = "SELECT soundex('Anne'), 'a'::citext = 'A'::citext"
    db.execute("SET search_path = public, other, pg_catalog")
    assert db.execute(query).fetchone() == ("A500", True)
    db.execute("SET search_path = other, public, pg_catalog")
    assert db.execute(query).fetchone() == ("own", False)


@pytest.mark.parametrize("name, params, args", [
    ("pg_stat_statements_reset", "oid, oid, int8", "1::oid, 1::oid, 1::int8"),
    ("pg_drop_replication_slot", "name", "'none'"),
    ("undistribute_table", "regclass", "'pg_class'"),
])
def test_a_function_in_public_hides_no_built_in_one(db, name, params, args):
    db.execute(f"CREATE FUNCTION {name}({params}) {OWN}")
    assert db.pgconn.prepare(b"call", f"SELECT {name}({args})".encode()).status == psycopg.pq.ExecStatus.COMMAND_OK
    assert db.pgconn.describe_prepared(b"call").ftype(0) != psycopg.postgres.types["text"].oid


def test_a_recent_function_yields_only_to_an_owner_that_gains_nothing(secure_node):
    secure_node.sql("CREATE DATABASE recent")
    with psycopg.connect(secure_node.url("recent"), autocommit=True) as db:
        db.execute(f"CREATE FUNCTION uuidv7() {OWN}; ALTER FUNCTION uuidv7 OWNER TO ann")
        query = "SELECT pg_typeof(uuidv7())::text"
        assert value(db, query) == "uuid"
        db.execute("SET ROLE ann")
        assert value(db, query) == "text"
        db.execute("RESET ROLE; ALTER DATABASE recent OWNER TO ann")
        assert value(db, query) == "text"
    secure_node.sql("DROP DATABASE recent")


def test_an_existing_duplicate_gets_no_rights_of_its_callers(start, tmp_path):
    """RESTORE stores a duplicate as 0.5.0 did, because the function of a restored table keeps its name."""
    node = start(secure=True, flags=["--external-io-dir", str(tmp_path / "external")])
    node.sql("CREATE USER ann PASSWORD 'p'; CREATE DATABASE source")
    node.sql(f"""CREATE FUNCTION soundex(text) {OWN}; ALTER FUNCTION soundex OWNER TO ann;
        CREATE TABLE t (code text DEFAULT soundex('Anne')); GRANT ALL ON t TO ann""", dbname="source")
    node.sql("BACKUP DATABASE source INTO 'nodelocal://1/b'")
    node.sql("CREATE EXTENSION fuzzystrmatch")
    node.sql("RESTORE TABLE source.public.t FROM LATEST IN 'nodelocal://1/b' WITH into_db = holdfast")

    assert node.sql("SELECT soundex('Anne'), s FROM public.soundex('Anne') s") == [("A500", "A500")]
    insert = "INSERT INTO t DEFAULT VALUES RETURNING code"
    with pytest.raises(psycopg.errors.DuplicateFunction, match='of role "ann" duplicates'):
        node.sql(insert)
    with psycopg.connect(node.url(user="ann", password="p")) as ann:
        assert value(ann, insert) == "own"
    node.sql("ALTER FUNCTION soundex(text) RENAME TO trusted")
    assert node.sql(insert) == [("own",)]


@pytest.mark.parametrize("params", ["text, int DEFAULT 0", "VARIADIC text[]"])
def test_a_stored_call_through_defaults_gets_no_rights_of_its_callers(secure_node, params):
    """The definitions are older than the extension, so they call the user's function, as those of 0.5.0 do."""
    secure_node.sql("DROP DATABASE IF EXISTS through_defaults WITH (FORCE)")
    secure_node.sql("CREATE DATABASE through_defaults")
    with psycopg.connect(secure_node.url("through_defaults"), autocommit=True) as root:
        root.execute(f"""CREATE FUNCTION soundex({params}) {OWN}; ALTER FUNCTION soundex OWNER TO ann;
            CREATE TABLE t (code text DEFAULT soundex('Anne')); CREATE TABLE c (code text CHECK (soundex(code) = 'own'));
            GRANT ALL ON t, c TO ann; CREATE EXTENSION fuzzystrmatch""")
        stored = ["INSERT INTO t DEFAULT VALUES RETURNING code", "INSERT INTO c VALUES ('own') RETURNING code"]
        for statement in stored:
            with pytest.raises(psycopg.errors.DuplicateFunction, match='of role "ann"'):
                root.execute(statement)
        assert value(root, "SELECT soundex('Anne', '1')") == "own"
        root.execute("SET ROLE ann")
        assert [value(root, statement) for statement in stored] == ["own", "own"]
    secure_node.sql("DROP DATABASE through_defaults WITH (FORCE)")


def test_an_index_on_a_function_with_the_name_of_a_member_elsewhere_serves_queries(db):
    db.execute("""CREATE FUNCTION other.soundex(text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN lower($1); END';
        CREATE TABLE t (name text); CREATE UNIQUE INDEX ON t (other.soundex(name)); INSERT INTO t VALUES ('Anne')""")
    assert db.execute("INSERT INTO t VALUES ('ANNE') ON CONFLICT (other.soundex(name)) DO NOTHING").rowcount == 0
