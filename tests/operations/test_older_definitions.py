"""Views, policies and standard bodies from before cluster version 8 are safe at once, and then get their choices."""

import tarfile

import pytest

from harness import ROOT, eventually, psql

RELEASED = ROOT / "crates/holdfast/testdata/released/stored_definitions"
HELD = ["--hold-version", "7"]
TAKEOVERS = """SET ROLE intruder;
    CREATE FUNCTION lower(varchar) RETURNS text RETURN 'intruder';
    CREATE FUNCTION concat(int, int) RETURNS text RETURN 'intruder';
    CREATE FUNCTION grade(int) RETURNS text RETURN 'intruder';
    CREATE FUNCTION steps(int) RETURNS TABLE (step text, n int) LANGUAGE sql AS $$ SELECT 'intruder', 1 $$;
    CREATE FUNCTION close_to(int, int) RETURNS text RETURN 'intruder';
    CREATE OPERATOR <~> (leftarg = int, rightarg = int, function = close_to);
    CREATE DOMAIN grade AS int;
    CREATE SEQUENCE parcel;
    CREATE TABLE public.pg_am (amname name);
    SET ROLE app;
    CREATE FUNCTION mood_text(mood) RETURNS text RETURN 'later';
    CREATE CAST (mood AS text) WITH FUNCTION mood_text(mood)"""
TO_REVIEW = [
    "public.dates|literals",
    "public.frozen|overloads",
    "public.moving|clock",
    "public.next_parcel()|literals",
    "public.report|overloads",
    "public.shout(character varying)|overloads",
    "shop.next_ticket()|literals",
]


@pytest.fixture
def held(start, tmp_path):
    """A node at cluster version 7 with the directory that version 0.4.0 has written for schema.sql."""
    node = start(flags=[*HELD, "--external-io-dir", str(tmp_path / "backups")], start=False)
    with tarfile.open(RELEASED / "2a391d3.tar.gz") as archive:
        archive.extractall(node.directory)
    node.start()
    return node


def run(url, *statements):
    return psql(url, *(part for statement in statements for part in ("-c", statement))).splitlines()


def to_review(url, stored):
    rows = f"SELECT name, reason FROM holdfast_definitions_to_review WHERE choices_stored = {stored} ORDER BY 1, 2"
    return run(url, rows)


def await_choices(url):
    eventually(lambda: to_review(url, stored=False) == [])


def finish_upgrade(node):
    assert node.stop() == 0
    node.flags = [flag for flag in node.flags if flag not in HELD]
    node.start()
    await_choices(node.url())


def assert_meaning(url, day="2031-02-01"):
    reader = "SET timezone = 'America/Lima'; SET datestyle = 'ISO, YMD'"
    assert run(url, reader, "TABLE dates") == [f"1|{day}|2031-12-25"]
    assert run(url, "TABLE report", "SELECT shout('x')") == ["BEN", "X"]
    assert run(url, "REFRESH MATERIALIZED VIEW frozen", "TABLE frozen") == ["BEN"]
    assert run(url, "TABLE of_app") == ["app|app|app|calm"]
    assert run(url, "SELECT lower FROM plain ORDER BY id") == ["intruder", "ben"]
    assert run(url, "SET ROLE intruder", "SELECT id FROM note") == ["10"]
    assert run(url, "SELECT shop.next_ticket() >= 100", "TABLE methods") == ["t", "btree"]
    assert run(url, "SET search_path = depot, public", "SELECT next_parcel() >= 500") == ["t"]
    assert run(url, "SELECT moment = now() FROM moving") == ["t"]


def test_older_definitions_are_safe_before_and_after_their_choices_are_stored(held):
    assert to_review(held.url(), stored=False) == TO_REVIEW
    run(held.url(), TAKEOVERS)
    assert_meaning(held.url())
    contested = to_review(held.url(), stored=False)
    assert sorted(set(contested) - set(TO_REVIEW)) == [
        "own on public.note|overloads",
        "public.of_app|overloads",
        "public.plain|overloads",
    ]
    finish_upgrade(held)
    assert to_review(held.url(), stored=True) == contested
    # Now neither a superuser's function nor the owner's settings change them.
    run(held.url(), "ALTER FUNCTION upper(varchar) OWNER TO root", "ALTER FUNCTION grade(int) OWNER TO root")
    run(held.url(), "ALTER ROLE root SET timezone = 'UTC'", "ALTER DATABASE holdfast RESET datestyle")
    assert_meaning(held.url())
    run(held.url(), "CREATE OR REPLACE VIEW report AS SELECT upper(login::text) FROM member WHERE id = 2")
    assert to_review(held.url(), stored=True) == [row for row in contested if row != "public.report|overloads"]


def test_a_definition_of_the_mixed_cluster_has_no_new_format_and_keeps_its_meaning(held):
    view = "CREATE VIEW newer AS SELECT upper(login), date '01/02/2031' AS day FROM member WHERE id = 2"
    run(held.url(), "SET datestyle = 'ISO, MDY'", view)
    assert run(held.url(), "TABLE newer") == ["intruder|2031-01-02"]
    assert to_review(held.url(), stored=False) == TO_REVIEW
    refused = psql(held.url(), "-c", "CREATE VIEW v AS TABLE holdfast_definitions_to_review", check=False)
    assert "cluster version 8" in refused
    finish_upgrade(held)
    assert run(held.url(), "TABLE newer") == ["intruder|2031-01-02"]


def test_a_restored_backup_and_a_copy_get_their_choices(held):
    run(held.url(), "BACKUP DATABASE holdfast INTO 'nodelocal://1/b'")
    finish_upgrade(held)
    run(held.url(), "RESTORE DATABASE holdfast FROM LATEST IN 'nodelocal://1/b' WITH new_db_name = 'restored'")
    await_choices(held.url("restored"))
    eventually(lambda: run(held.url(), "CREATE DATABASE copied TEMPLATE restored") == [])
    for database in ["restored", "copied"]:
        assert to_review(held.url(database), stored=True) == TO_REVIEW
        run(held.url(database), TAKEOVERS.replace("SET ROLE intruder;", ""))
        assert_meaning(held.url(database))


def test_other_roles_cannot_steer_the_choices_of_an_older_definition(start):
    node = start(flags=HELD)
    url = node.url()
    run(
        url,
        """CREATE ROLE app; CREATE ROLE intruder; GRANT CREATE ON SCHEMA public TO app, intruder;
        SET ROLE intruder; CREATE FUNCTION junk() RETURNS int RETURN 0;
        SET ROLE app; CREATE FUNCTION exact(int) RETURNS text RETURN 'app';
        CREATE FUNCTION wide(bigint) RETURNS text RETURN 'app';
        RESET ROLE; CREATE VIEW v AS SELECT exact(1); CREATE FUNCTION body() RETURNS text RETURN wide(1)""",
    )
    run(
        url,
        """CREATE FUNCTION wide(int) RETURNS text RETURN 'root';
        SET ROLE intruder; ALTER FUNCTION junk RENAME TO exact; CREATE FUNCTION exact(bigint) RETURNS text RETURN 'intruder'""",
    )
    assert run(url, "SELECT *, body() FROM v") == ["app|app"]
    finish_upgrade(node)
    assert run(node.url(), "SELECT *, body() FROM v") == ["app|app"]


@pytest.mark.long
def test_a_definition_from_before_version_9_keeps_its_overloads(start):
    """Its calls got the domain of an array's elements, and so another function."""
    node = start(flags=["--hold-version", "8"])
    query = "SELECT kind(one), kind(each), each = one AS same, one = one FROM contact, unnest(several) each"
    node.sql(f"""CREATE DOMAIN email AS text;
        CREATE FUNCTION kind(text) RETURNS text RETURN 'text';
        CREATE FUNCTION kind(email) RETURNS text RETURN 'email';
        CREATE FUNCTION never(email, email) RETURNS bool RETURN false;
        CREATE OPERATOR = (leftarg = email, rightarg = email, function = never);
        CREATE TABLE contact (one email, several email[]);
        INSERT INTO contact VALUES ('a', '{{a}}');
        CREATE VIEW older (a, b, c, d) AS {query}""")
    assert run(node.url(), "TABLE older") == ["email|text|t|f"]
    assert node.stop() == 0
    node.flags = []
    node.start()
    newer = f"CREATE OR REPLACE VIEW newer (a, b, c, d) AS {query}"
    eventually(lambda: run(node.url(), newer, "TABLE newer")[-1] == "email|email|f|f")
    assert run(node.url(), "TABLE older") == ["email|text|t|f"]
