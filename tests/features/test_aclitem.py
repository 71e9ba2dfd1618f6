"""Access control lists are `text[]` before cluster version 9. crates/exec/testdata/aclitem.sql tests the type itself."""

from collections.abc import Callable

import psycopg
import pytest

from harness import Node, eventually

OLDER = """
    CREATE TABLE ledger (); GRANT SELECT ON ledger TO PUBLIC;
    CREATE VIEW readers AS SELECT relacl, item FROM pg_class, unnest(relacl) item WHERE relname = 'ledger' AND item LIKE '=r%';
    CREATE VIEW grants AS SELECT privilege_type FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)) || '{}'::text[])
        WHERE relname = 'ledger' AND grantee = 0;
    CREATE FUNCTION ledgers() RETURNS SETOF pg_class BEGIN ATOMIC SELECT * FROM pg_class WHERE relname = 'ledger'; END;
    CREATE FUNCTION ledgers_row() RETURNS pg_class LANGUAGE sql AS 'SELECT * FROM ledgers()';
    CREATE FUNCTION returned() RETURNS SETOF pg_class LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN
        RETURN QUERY SELECT * FROM pg_class WHERE relname = 'ledger';
        FOR r IN SELECT * FROM pg_class WHERE relname = 'ledger' LOOP RETURN NEXT r; END LOOP; END $$;
    CREATE FUNCTION last_item(c pg_class) RETURNS text LANGUAGE sql AS 'SELECT c.relacl[2]::text';
    CREATE VIEW passed AS SELECT last_item(c) FROM pg_class c WHERE relname = 'ledger';
    CREATE TABLE saved AS SELECT relacl FROM pg_class WHERE relname = 'ledger';
    CREATE TABLE similar_rows (LIKE pg_namespace, CHECK (nspacl[1] LIKE '%=%'));
    CREATE TABLE whole_rows (n pg_namespace);
    CREATE TABLE owned (owner_id oid, acl text[] DEFAULT acldefault('r', 10));
    CREATE POLICY has_items ON owned USING (acldefault('r', owner_id) <> '{}');
    CREATE VIEW listed AS SELECT (aclexplode(relacl)).grantee FROM saved
"""
ROW_TYPES = "SELECT relacl[2]::text FROM returned() UNION ALL TABLE passed"
TYPES = """SELECT DISTINCT atttypid::regtype::text FROM pg_attribute
    WHERE attrelid IN ('readers'::regclass, 'saved'::regclass, 'similar_rows'::regclass) AND attname LIKE '%acl'"""


@pytest.mark.long
def test_older_definitions_keep_their_texts(start: Callable[..., Node]) -> None:
    node = start(flags=["--hold-version", "8"])
    node.sql(OLDER)
    assert node.sql(ROW_TYPES) == [("=r/root",)] * 3
    assert node.sql("TABLE grants") == [("SELECT",)]
    assert node.sql("TABLE listed EXCEPT SELECT oid FROM pg_roles") == [(0,)]
    for statement in "CREATE TABLE t (acl aclitem[])", "CREATE VIEW v AS SELECT makeaclitem(0, 10, 'SELECT', false)::text", \
            "CREATE TABLE t AS SELECT relacl FROM ledgers()", "CREATE INDEX ON whole_rows (((n).nspacl))", \
            "ALTER TABLE whole_rows ADD CHECK ((n).nspacl <> '{}')", "CREATE POLICY p ON whole_rows USING ((n).nspacl <> '{}')", \
            "CREATE DOMAIN d AS pg_namespace CHECK ((VALUE).nspacl <> '{}')", \
            "CREATE TABLE t (b boolean DEFAULT ((ledgers_row()).relacl <> '{}'))", \
            "CREATE FUNCTION f(b boolean DEFAULT (ledgers_row()).relacl <> '{}') RETURNS boolean RETURN b", \
            """CREATE TRIGGER t BEFORE UPDATE ON whole_rows FOR EACH ROW WHEN ((new.n).nspacl <> '{}')
                EXECUTE FUNCTION suppress_redundant_updates_trigger()""":
        with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="needs cluster version 9"):
            node.sql(statement)
    node.stop()
    node.flags = []
    node.start()
    eventually(lambda: node.sql("SELECT pg_typeof(relacl)::text FROM pg_class LIMIT 1") == [("aclitem[]",)])
    assert node.sql("SELECT item FROM readers") == [("=r/root",)]
    assert node.sql(ROW_TYPES) == [("=r/root",)] * 3
    assert node.sql("TABLE grants") == [("SELECT",)]
    assert node.sql("TABLE listed EXCEPT SELECT oid FROM pg_roles") == [(0,)]
    assert node.sql("SELECT relacl[2]::text FROM ledgers()") == [("=r/root",)]
    assert node.sql("SELECT pg_input_is_valid('nobody=r/root', 'aclitem')") == [(False,)]
    assert node.sql(TYPES) == [("text[]",)]
    assert node.sql("INSERT INTO owned DEFAULT VALUES RETURNING cardinality(acl)") == [(1,)]
    node.sql("INSERT INTO saved SELECT relacl FROM pg_class WHERE relname = 'ledger'; CREATE TABLE t (acl aclitem[])")
