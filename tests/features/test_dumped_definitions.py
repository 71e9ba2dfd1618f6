"""The definitions that the catalog shows can be run with the empty search path of a dump."""

import psycopg
import pytest

SCHEMA = """
    CREATE SCHEMA tools;
    SET search_path = tools, public;
    CREATE EXTENSION fuzzystrmatch;
    CREATE EXTENSION pg_trgm;
    CREATE EXTENSION ltree;
    CREATE TABLE public.word (spelling text);
    INSERT INTO word VALUES ('kitten');
    CREATE FUNCTION shouted(word) RETURNS text RETURN upper($1.spelling);
"""


@pytest.fixture
def session(database):
    with psycopg.connect(database, autocommit=True, prepare_threshold=None) as session:
        yield session


def one(session, query):
    return session.execute(query).fetchone()[0]


@pytest.mark.parametrize("value, expected", [
    ("levenshtein(w.spelling, 'sitting')", "3"),
    ("w.spelling % 'kittens'", "true"),
    ("w.spelling::ltree || 'toy'::ltree = 'kitten.toy'", "true"),
    ("w.shouted", "KITTEN"),
    ("(w).shouted || '!'", "KITTEN!"),
])
def test_a_body_a_view_and_a_policy_name_their_schemas(session, value, expected):
    """The members of extensions and the functions that are called as fields had none."""
    query = f"SELECT ({value})::text AS value FROM word w"
    session.execute(f"""{SCHEMA}
        CREATE FUNCTION public.f() RETURNS text RETURN ({query});
        CREATE VIEW public.v AS {query};
        CREATE POLICY p ON word USING (({query}) IS NOT NULL);
        SET search_path = ''""")
    function = one(session, "SELECT pg_get_functiondef('public.f'::regproc)")
    view = one(session, "SELECT pg_get_viewdef('public.v')")
    policy = one(session, "SELECT qual FROM pg_policies")
    session.execute(f"{function}; CREATE OR REPLACE VIEW public.v AS {view} ALTER POLICY p ON public.word USING ({policy})")
    assert session.execute("SELECT public.f(), value FROM public.v").fetchall() == [(expected, expected)]
    # PostgreSQL finds no operator without its schema.
    if "ltree" in value:
        assert all("OPERATOR(tools.=)" in text for text in (function, view, policy))


@pytest.mark.parametrize("test, shown, expected", [
    ("n IN ('ada', lower('BOB')::citext)", "OPERATOR(tools.=) ANY", True),
    ("n IN (NULL)", "OPERATOR(tools.=) ANY", None),
    ("n NOT IN ('ada', 'bob')", "OPERATOR(tools.<>) ALL", False),
    ("n IN (SELECT 'ada'::citext)", "OPERATOR(tools.=) ANY", True),
    ("n NOT IN (SELECT 'ada'::citext)", "OPERATOR(tools.=) ANY", False),
    ("n BETWEEN 'a' AND CASE WHEN n LIKE 'a%' AND true THEN 'b'::citext END", "OPERATOR(tools.<=)", True),
    ("n NOT BETWEEN SYMMETRIC 'b' AND 'a'", "OPERATOR(tools.>)", False),
    ("n LIKE 'a' || '%' AND 1 IN (1, 2)", "OPERATOR(tools.~~)", True),
    ("n NOT LIKE 'a!d_' ESCAPE '!'", "OPERATOR(tools.!~~)", False),
    ("n LIKE ANY (ARRAY['a%'])", "OPERATOR(tools.~~) ANY", True),
    ("n SIMILAR TO '(a|b)da'", "OPERATOR(tools.~)", True),
])
def test_a_predicate_names_the_operator_of_citext(session, test, shown, expected):
    """Without its schema, PostgreSQL takes the operator of text."""
    query = f"SELECT {test} AS found FROM person"
    session.execute(f"""{SCHEMA}
        CREATE EXTENSION citext;
        CREATE TABLE public.person AS SELECT 'Ada'::citext AS n;
        CREATE FUNCTION public.f() RETURNS boolean RETURN ({query});
        CREATE VIEW public.v AS {query};
        CREATE POLICY p ON word USING (({query}))""")
    assert "OPERATOR" not in one(session, "SELECT pg_get_viewdef('v')")
    session.execute("SET search_path = ''")
    definitions = "SELECT pg_get_functiondef('public.f'::regproc), pg_get_viewdef('public.v'), qual FROM pg_policies"
    function, view, policy = session.execute(definitions).fetchone()
    assert all(shown in text for text in (function, view, policy))
    session.execute(f"{function}; CREATE OR REPLACE VIEW public.v AS {view} ALTER POLICY p ON public.word USING ({policy})")
    assert session.execute("SELECT public.f(), found FROM public.v").fetchall() == [(expected, expected)]
    assert one(session, "SELECT pg_get_viewdef('public.v')") == view


def test_the_operator_of_an_extension_follows_its_schema(session):
    """The text kept the old name of the schema."""
    session.execute(f"""{SCHEMA}
        CREATE FUNCTION public.f() RETURNS boolean RETURN 'a'::text OPERATOR(TOOLS.%) 'a';
        ALTER SCHEMA tools RENAME TO kit""")
    assert "OPERATOR(kit.%)" in one(session, "SELECT pg_get_functiondef('public.f'::regproc)")


def test_a_key_without_overlaps_is_a_replica_identity(session):
    session.execute("""
        CREATE TABLE stay (room int4range NOT NULL, nights daterange NOT NULL, CONSTRAINT once UNIQUE (room, nights WITHOUT OVERLAPS));
        ALTER TABLE stay REPLICA IDENTITY USING INDEX once""")
    assert one(session, "SELECT pg_get_replica_identity_index('stay')::text") == "once"
