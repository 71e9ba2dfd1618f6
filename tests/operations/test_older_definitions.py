"""Views, policies and standard bodies from before cluster version 8 get their choices, and no other role can steer them."""


import pytest

from harness import ROOT, eventually, psql

TAKEOVERS = (ROOT / "crates/holdfast/testdata/released/held_at_7/takeovers.sql").read_text()
TO_REVIEW = [
    "public.dates|literals",
    "public.frozen|overloads",
    "public.moving|clock",
    "public.next_parcel()|literals",
    "public.report|overloads",
    "public.shout(character varying)|overloads",
    "shop.next_ticket()|literals",
]


def run(url, *statements):
    return psql(url, *(part for statement in statements for part in ("-c", statement))).splitlines()


def to_review(url, stored):
    rows = f"SELECT name, reason FROM holdfast_definitions_to_review WHERE choices_stored = {stored} ORDER BY 1, 2"
    return run(url, rows)


def await_choices(url):
    eventually(lambda: to_review(url, stored=False) == [])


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


def test_later_objects_do_not_take_over_the_definitions_of_0_4_0(recorded):
    url = recorded("stored_definitions/2a391d3").url()
    await_choices(url)
    run(url, TAKEOVERS)
    assert to_review(url, stored=True) == TO_REVIEW
    assert_meaning(url)


def test_objects_from_before_the_upgrade_do_not_take_over_either(recorded):
    node = recorded("held_at_7/693366a")
    assert_meaning(node.url())
    await_choices(node.url())
    contested = to_review(node.url(), stored=True)
    assert sorted(set(contested) - set(TO_REVIEW)) == [
        "own on public.note|overloads",
        "public.of_app|overloads",
        "public.plain|overloads",
    ]
    assert set(TO_REVIEW) <= set(contested)
    # Now neither a superuser's function nor the owner's settings change them.
    run(node.url(), "ALTER FUNCTION upper(varchar) OWNER TO root", "ALTER FUNCTION grade(int) OWNER TO root")
    run(node.url(), "ALTER ROLE root SET timezone = 'UTC'", "ALTER DATABASE holdfast RESET datestyle")
    assert_meaning(node.url())
    run(node.url(), "CREATE OR REPLACE VIEW report AS SELECT upper(login::text) FROM member WHERE id = 2")
    assert to_review(node.url(), stored=True) == [row for row in contested if row != "public.report|overloads"]


def test_a_restored_backup_and_a_copy_get_their_choices(recorded):
    node = recorded("held_at_7/693366a")
    run(node.url(), "RESTORE DATABASE holdfast FROM LATEST IN 'nodelocal://1/b' WITH new_db_name = 'restored'")
    await_choices(node.url("restored"))
    eventually(lambda: run(node.url(), "CREATE DATABASE copied TEMPLATE restored") == [])
    for database in ["restored", "copied"]:
        assert to_review(node.url(database), stored=True) == TO_REVIEW
        run(node.url(database), TAKEOVERS.replace("SET ROLE intruder;", ""))
        assert_meaning(node.url(database))


def test_other_roles_cannot_steer_the_choices_of_an_older_definition(recorded):
    url = recorded("held_at_7/693366a").url("steered")
    await_choices(url)
    assert run(url, "SELECT *, body() FROM v") == ["app|app"]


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
