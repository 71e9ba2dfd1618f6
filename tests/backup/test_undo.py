"""Undoing a mistake in one table: the history finds the moment, and RESTORE TABLE says what it breaks."""

import pytest

from backup.client import one, refused, run

URL = "'nodelocal://1/b'"


def restore(node, what="t", options=""):
    """Returns the warnings."""
    notices = []
    run(node, f"RESTORE TABLE {what} FROM LATEST IN {URL} {options}", notices=notices)
    return notices


def function(signature, body, options=""):
    return f"CREATE OR REPLACE FUNCTION {signature} RETURNS int LANGUAGE plpgsql IMMUTABLE {options} AS 'BEGIN RETURN {body}; END';"


@pytest.mark.parametrize("options", ["WITH revision_history", pytest.param("", marks=pytest.mark.long)])
def test_the_history_follows_partitions_and_renames(single, options):
    node = single()
    run(node, """CREATE SCHEMA s; CREATE TABLE s.t (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE other (id int);
        CREATE TABLE middle PARTITION OF s.t DEFAULT PARTITION BY RANGE (id); CREATE TABLE leaf PARTITION OF middle DEFAULT;
        INSERT INTO s.t SELECT generate_series(1, 100)""")
    run(node, f"BACKUP INTO {URL} {options}")
    for change in ["DELETE FROM s.t WHERE id <= 10; INSERT INTO other VALUES (1)",
                   "ALTER TABLE s.t RENAME TO u; ALTER TABLE leaf RENAME TO twig; ALTER SCHEMA s RENAME TO r",
                   "DELETE FROM r.u WHERE id <= 30", "ALTER TABLE middle DETACH PARTITION twig", "DELETE FROM twig", "DROP TABLE r.u"]:
        run(node, change)
        run(node, f"BACKUP INTO LATEST IN {URL} {options}")

    def deletions(table):
        events = run(node, f"SHOW BACKUP HISTORY FOR TABLE {table} IN {URL}")
        return [(event.object.rpartition(".")[2], event.rows_deleted) for event in events if event.event == "transaction"]

    assert deletions("s.t") == deletions("r.u") == deletions("u") == [("leaf", 10), ("twig", 20)]
    assert deletions("leaf") == deletions("twig") == [("leaf", 10), ("twig", 20), ("twig", 70)]
    assert deletions("nothing") == []


def test_the_history_reads_many_backups_in_the_folder_of_another_node(three):
    """The reads of later manifests kept all turns at that node, and the read of the first descriptors waited for one."""
    near, far, _ = three()
    url = f"'nodelocal://{near.id}/b'"
    run(near, "CREATE TABLE t (id int PRIMARY KEY)")
    run(near, f"BACKUP INTO {url}")
    for n in range(10):
        run(near, f"INSERT INTO t VALUES ({n})")
        run(near, f"BACKUP INTO LATEST IN {url}")
    assert [event.rows_written for event in run(far, f"SHOW BACKUP HISTORY FOR TABLE t IN {url}")] == [1] * 10


def test_the_notes_for_a_slot_do_not_count_as_deleted_rows(single):
    node = single()
    run(node, "CREATE TABLE t (id int PRIMARY KEY, n int)")
    run(node, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    run(node, f"BACKUP INTO {URL}")
    run(node, "INSERT INTO t SELECT i, 0 FROM generate_series(1, 20) i; UPDATE t SET n = 1")
    assert one(node, f"BACKUP INTO LATEST IN {URL}").rows == 20
    event = one(node, f"SHOW BACKUP HISTORY FOR TABLE t IN {URL}")
    assert (event.rows_written, event.rows_deleted) == (20, 0)


def test_a_restore_names_the_streams_that_it_breaks(single):
    node = single()
    run(node, """CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY);
        CREATE PUBLICATION everything FOR ALL TABLES; CREATE PUBLICATION listed FOR TABLE t; CREATE PUBLICATION unrelated FOR TABLE u""")
    run(node, f"CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port={node.port}' PUBLICATION p WITH (connect = false)")
    run(node, f"BACKUP INTO {URL}")
    unsent = 'publication "everything" does not send the restored rows to its subscribers'
    assert restore(node, "t AS copy") == [unsent]
    run(node, "ALTER TABLE t RENAME TO broken")
    assert set(restore(node)) >= {
        unsent, 'publication "listed" does not include the restored tables', 'subscription "s" applies no changes to the restored tables',
        "the original of table holdfast.public.t is now table holdfast.public.broken"}
    run(node, "DROP TABLE t")
    run(node, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
    warnings = " ".join(restore(node))
    assert "replication slots" in warnings and "unrelated" not in warnings


@pytest.mark.long
@pytest.mark.parametrize("definition", [
    "CREATE TABLE t (a int); CREATE INDEX ON t (top(a))",
    "CREATE TABLE t (a int); CREATE INDEX ON t (a) WHERE top(a) > 0",
    "CREATE TABLE t (a int, b int GENERATED ALWAYS AS (top(a)) STORED)",
    "CREATE DOMAIN d AS int CHECK (top(VALUE) > 0); CREATE TABLE t (a d)",
], ids=["key", "predicate", "generated", "domain"])
def test_each_function_behind_the_rows_must_be_as_in_the_backup(single, definition):
    node, bottom = single(), function("util.bottom(a bigint, b int DEFAULT 1)", "a + b")
    run(node, f"""CREATE SCHEMA util; {bottom} {function("middle(a int)", "bottom(a)", "SET search_path = util")}
        {function("top(a int)", "public.middle(a)")} {definition}; INSERT INTO t VALUES (1)""")
    run(node, f"BACKUP INTO {URL}")
    run(node, "DROP TABLE t")
    for change, undo in [(bottom.replace("a + b", "a - b"), bottom), (bottom.replace("DEFAULT 1", "DEFAULT 2"), bottom),
                         (function("util.bottom(a int)", "0"), "DROP FUNCTION util.bottom(int)")]:
        run(node, change)
        refused(node, "42804", "bottom", f"RESTORE TABLE t FROM LATEST IN {URL}")
        run(node, undo)
    assert restore(node) == [] and one(node, "SELECT a FROM t WHERE top(a) = 2").a == 1


@pytest.mark.long
def test_an_index_that_reads_another_table_gets_a_warning(single):
    node = single()
    run(node, f"""CREATE TABLE rates (rate int); {function("price(a int)", "a * (SELECT max(rate) FROM public.rates)")}
        CREATE TABLE t (a int); CREATE INDEX ON t (price(a))""")
    run(node, f"BACKUP INTO {URL}")
    assert restore(node, "t AS copy") == ["indexes or constraints of table holdfast.public.copy may rely on objects that are not restored"]


@pytest.mark.long
def test_an_operator_in_the_function_of_an_index_must_be_as_in_the_backup(single):
    """The index came back with the entries of the old operator, and queries missed rows."""
    node, plus = single(), function("plus(a int, b int)", "a + b")
    operator = "DROP OPERATOR IF EXISTS ### (int, int); CREATE OPERATOR ### (LEFTARG = int, RIGHTARG = int, FUNCTION = plus);"
    run(node, f"""{plus} {function("minus(a int, b int)", "a - b")} {operator} {function("top(a int)", "a ### 1")}
        CREATE TABLE t (a int); CREATE INDEX ON t (top(a)); INSERT INTO t VALUES (1)""")
    run(node, f"BACKUP INTO {URL}")
    run(node, "DROP TABLE t")
    for name, change, undo in [("plus", plus.replace("a + b", "a - b"), plus), ("###", operator.replace("plus", "minus"), operator)]:
        run(node, change)
        refused(node, "42804", name, f"RESTORE TABLE t FROM LATEST IN {URL}")
        run(node, undo)
    assert restore(node) == [] and one(node, "SELECT a FROM t WHERE top(a) = 2").a == 1
    run(node, "CREATE DATABASE other")
    assert restore(node, options="WITH into_db = 'other'") == []


@pytest.mark.long
def test_an_index_that_may_use_a_cast_gets_a_warning(single):
    node = single()
    run(node, f"""CREATE TYPE mood AS ENUM ('calm'); {function("score(m mood)", "1")} CREATE CAST (mood AS int) WITH FUNCTION score(mood);
        {function("top(m mood)", "m::int")} CREATE TABLE t (m mood); CREATE INDEX ON t (top(m))""")
    run(node, f"BACKUP INTO {URL}")
    run(node, "DROP TABLE t; DROP CAST (mood AS int)")
    assert restore(node) == ["indexes or constraints of table holdfast.public.t may rely on objects that are not restored"]
