"""Stored expressions keep the meaning of version 0.2.0 until their objects are rebuilt."""

import re
from collections.abc import Callable

import pytest

from harness import Node, eventually, holdfast, psql

LISTED = [
    "column rest of table public.person",
    "column title of table public.badge",
    "constraint digits of domain public.code",
    "constraint short_title of table public.person",
    "index public.by_function",
    "index public.by_order",
    "index public.by_title",
    "index public.with_digit",
    "partition key of table public.letter",
]


def run(node, sql):
    """The rows or the error, on one line."""
    return " ".join(psql(node.url(), "-c", "SET client_min_messages = error", "-c", sql, check=False).splitlines())


def legacy_objects(node):
    """What `debug check` lists, with the statements that rebuild it. All indexes must be consistent."""
    status, output = holdfast("debug", "check", "--only", "indexes", "--rpc-addr", node.rpc_addr)
    assert status == 0, output
    return dict(re.findall(r"^(.*) in database holdfast keeps the meaning .*\n  (.*)", output, re.MULTILINE))


def assert_old_meaning(node, name="name"):
    # Writes follow the old meaning, so they find the old entries.
    assert run(node, "INSERT INTO person VALUES (4, 'Mrs Dale ٤', '٤') RETURNING rest") == "s Dale ٤"
    assert run(node, f"UPDATE person SET {name} = {name} || '.' WHERE id > 1") == ""
    upsert = f"INSERT INTO person VALUES (4, 'Mrs Dale') ON CONFLICT (substring({name} FROM 'Mr|Mrs'), id) DO NOTHING"
    assert run(node, upsert) == ""
    assert '"capital"' in run(node, "INSERT INTO person VALUES (5, 'mr Mr')")
    assert run(node, f"INSERT INTO letter VALUES ('Mrs Dale') RETURNING {name}") == "Mrs Dale"
    assert run(node, "SELECT count(*) FROM letter_other") == "0"
    assert run(node, "UPDATE badge SET name = 'Mrs Dale' WHERE id = 1 RETURNING title") == "Mr"
    # Queries have the new meaning, and must not trust those entries.
    for condition, ids in [
        (f"substring({name} FROM 'Mr|Mrs') = 'Mrs'", "2 3 4"),
        (f"title_length({name}) = 3", "2 3 4"),
        (f"{name} ~ '\\d'", ""),
    ]:
        assert run(node, f"SELECT id FROM person WHERE {condition} ORDER BY id") == ids
    assert run(node, f"SELECT count(*) FROM letter WHERE substring({name} FROM 'Mr|Mrs') = 'Mr'") == "0"
    for key, index in [(f"regexp_replace({name}, '[^a-z]+', '', 'g')", "by_letters"), (f"shout({name})", "by_shout")]:
        assert index in run(node, f"EXPLAIN SELECT id FROM person WHERE {key} = 'x'")
    assert list(legacy_objects(node)) == LISTED
    assert run(node, "DELETE FROM person WHERE id = 4") == ""


@pytest.mark.long
def test_objects_keep_their_meaning_until_they_are_rebuilt(recorded):
    node = recorded("legacy_expressions/30750f7")
    assert_old_meaning(node)
    assert run(node, "ALTER TABLE person RENAME name TO label; ALTER TABLE letter RENAME name TO label") == ""
    assert_old_meaning(node, "label")

    rebuild = legacy_objects(node)
    for index in [name for name in LISTED if name.startswith("index")]:
        assert run(node, rebuild[index]) == ""
    assert run(node, rebuild["column rest of table public.person"]) == ""
    assert run(node, rebuild["column title of table public.badge"]) == ""
    # Rows that only the old meaning allows stop the rebuild, and the constraint stays.
    assert "violate" in run(node, rebuild["constraint short_title of table public.person"])
    assert "violate" in run(node, rebuild["constraint digits of domain public.code"])
    assert run(node, "UPDATE person SET code = '2' WHERE id = 2") == ""
    assert run(node, rebuild["constraint digits of domain public.code"]) == ""
    assert run(node, "ALTER TABLE person RENAME label TO name") == ""

    assert list(legacy_objects(node)) == [LISTED[3], LISTED[-1]]
    for query, index in [("substring(name FROM 'Mr|Mrs') = 'Mrs'", "by_title"), ("title_length(name) = 3", "by_function")]:
        assert index in run(node, f"EXPLAIN SELECT id FROM person WHERE {query}")
        assert run(node, f"SELECT id FROM person WHERE {query} ORDER BY id") == "2 3"
    assert run(node, "SELECT left(rest, 6) FROM person WHERE id = 2") == " Birch"
    assert run(node, "UPDATE badge SET name = 'Mrs Elm' WHERE id = 1 RETURNING title") == "Mrs"
    assert "/*" not in run(node, "SELECT indexprs, indpred, pg_get_indexdef(indexrelid) FROM pg_index")


@pytest.mark.long
def test_nullif_keeps_its_type_in_a_function_that_stored_data_depend_on(recorded):
    node = recorded("held_at_5/693366a")
    assert run(node, "INSERT INTO halves VALUES (3) RETURNING h") == "1"
    assert run(node, "SELECT n FROM halves WHERE half(n) = '1.5000000000000000'") == "3"
    assert "index public.by_half" in legacy_objects(node)


@pytest.mark.long
def test_children_get_the_collation_of_an_old_parent(recorded):
    node = recorded("held_at_5/693366a")
    column = '(a text COLLATE "en_US")'
    for name in ["part", "adopted"]:
        filled = f"CREATE TABLE {name} {column}; CREATE INDEX ON {name} (a); INSERT INTO {name} VALUES ('a'), ('B')"
        assert run(node, filled) == ""
    assert run(node, "ALTER TABLE parted ATTACH PARTITION part FOR VALUES FROM ('A') TO ('z')") == ""
    assert run(node, "ALTER TABLE adopted INHERIT parent") == ""
    assert run(node, f"CREATE TABLE child {column} INHERITS (parent); INSERT INTO child VALUES ('a'), ('B')") == ""
    for name in ["parted", "part", "adopted", "child"]:
        assert run(node, f"SELECT a FROM {name} WHERE a > 'A' ORDER BY a") == "B a", name


@pytest.mark.long
def test_old_columns_and_databases_keep_the_order_of_the_bytes(recorded):
    node = recorded("held_at_5/693366a")
    assert run(node, "SELECT w FROM words WHERE w > 'A' ORDER BY w") == "Ost Zebra apa öl"
    assert run(node, "SELECT datcollate FROM pg_database WHERE datname = 'english'") == "C"
    assert run(node, 'SELECT min(w COLLATE "en_US") FROM words') == "apa"


@pytest.mark.long
def test_old_views_with_conflicting_collations_still_answer(recorded):
    node = recorded("held_at_5/693366a")
    assert run(node, "SELECT * FROM explicit, implicit") == "t|t"
    assert run(node, "SELECT y < 'B' FROM two") == "t"


@pytest.mark.long
def test_corrections_of_0_6_wait_for_cluster_version_9(start: Callable[..., Node]) -> None:
    """Nodes of 0.5.0 write the same tables until then."""
    node = start(flags=["--hold-version", "8"])
    node.sql("CREATE TABLE t (x real, name text, old text GENERATED ALWAYS AS (x::text) STORED)")
    node.sql("CREATE INDEX by_text ON t ((x::text)); CREATE INDEX by_title ON t (substring(name FROM 'Mr|Mrs'))")
    node.sql("INSERT INTO t VALUES (1.00390625, 'Mrs Dale')")
    node.sql("ALTER TABLE t ADD added text GENERATED ALWAYS AS (x::text) STORED")
    node.sql("REINDEX INDEX by_text")
    assert node.sql("SELECT x::text, old, added FROM t") == [("1.0039062", "1.0039063", "1.0039063")]
    columns = {"column added of table public.t", "column old of table public.t"}
    assert set(legacy_objects(node)) == columns | {"index public.by_text"}
    node.stop()
    node.flags = []
    node.start()
    eventually(lambda: node.sql("SELECT pg_typeof(relacl)::text FROM pg_class LIMIT 1") == [("aclitem[]",)])
    node.sql("REINDEX INDEX by_text")
    node.sql("ALTER TABLE t ADD newer text GENERATED ALWAYS AS (x::text) STORED")
    assert node.sql("SELECT old, newer FROM t") == [("1.0039063", "1.0039062")]
    assert set(legacy_objects(node)) == columns
