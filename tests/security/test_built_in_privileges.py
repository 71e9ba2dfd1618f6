"""Each database has its own privileges on built-in functions, system tables and system schemas."""

import psycopg
import pytest

from harness import eventually, psql

STORE = "'nodelocal://1/backups'"
CHANGES = """
    GRANT SELECT ON pg_largeobject TO clerk; GRANT SELECT (rolname) ON pg_authid TO clerk;
    REVOKE SELECT ON pg_description FROM PUBLIC; REVOKE EXECUTE ON FUNCTION md5(text) FROM PUBLIC;
    REVOKE USAGE ON SCHEMA information_schema FROM PUBLIC"""
OPENED = ["SELECT data FROM pg_largeobject", "SELECT rolname FROM pg_authid"]
CLOSED = ["SELECT count(*) FROM pg_description", "SELECT md5('x')", "TABLE information_schema.schemata"]


def run(node, database, statement):
    with psycopg.connect(node.url(database), autocommit=True) as session:
        done = session.execute(statement)
        return done.fetchall() if done.description else None


def allowed(node, database):
    """The statements that the clerk may run."""
    found = []
    with psycopg.connect(node.url(database), autocommit=True) as session:
        session.execute("SET SESSION AUTHORIZATION clerk")
        for statement in OPENED + CLOSED:
            try:
                session.execute(statement)
                found.append(statement)
            except psycopg.errors.InsufficientPrivilege:
                pass
    return found


def test_a_change_holds_in_its_database_and_in_copies_of_it(secure_node):
    node = secure_node
    for statement in "CREATE ROLE clerk", "CREATE DATABASE changed", "CREATE DATABASE plain":
        node.sql(statement)
    run(node, "changed", CHANGES)
    node.sql("CREATE DATABASE copied TEMPLATE changed")
    assert [allowed(node, database) for database in ("changed", "copied", "plain")] == [OPENED, OPENED, CLOSED]

    shown = "SELECT relacl::text LIKE '%clerk%' IS TRUE, has_table_privilege('clerk', oid, 'SELECT') FROM pg_class WHERE relname = 'pg_largeobject'"
    assert (run(node, "changed", shown), run(node, "plain", shown)) == ([(True, True)], [(False, False)])

    with pytest.raises(psycopg.errors.DependentObjectsStillExist) as refusal:
        run(node, "changed", "DROP ROLE clerk")
    assert refusal.value.diag.message_detail.splitlines() == [
        "privileges for column rolname of table pg_authid", "privileges for table pg_largeobject", "2 objects in database copied"]
    run(node, "changed", "DROP OWNED BY clerk")
    assert (allowed(node, "changed"), allowed(node, "copied")) == ([], OPENED)
    for statement in "DROP DATABASE copied", "DROP ROLE clerk", "DROP DATABASE changed", "DROP DATABASE plain":
        node.sql(statement)


def test_a_revoke_reaches_a_prepared_statement(secure_node):
    secure_node.sql("CREATE DATABASE prepared")
    with psycopg.connect(secure_node.url("prepared", "ann", password="pencil"), autocommit=True) as ann:
        ann.execute("SELECT md5(current_user)", prepare=True)
        run(secure_node, "prepared", "REVOKE EXECUTE ON FUNCTION md5(text) FROM PUBLIC")
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            ann.execute("SELECT md5(current_user)", prepare=True)
    secure_node.sql("DROP DATABASE prepared WITH (FORCE)")


def test_what_an_older_cluster_has_stored_stays_and_is_restored(start, tmp_path):
    flags = ["--external-io-dir", str(tmp_path / "external")]
    old = start(secure=True, flags=[*flags, "--hold-version", "8"], folder=tmp_path / "old")
    for statement in "CREATE ROLE clerk", "CREATE DATABASE shop", CHANGES, f"BACKUP DATABASE shop INTO {STORE}",\
            f"RESTORE DATABASE shop FROM LATEST IN {STORE} WITH new_db_name = 'again'":
        old.sql(statement)
    assert allowed(old, "shop") == allowed(old, "again") == OPENED

    new = start(secure=True, flags=flags, folder=tmp_path / "new")
    new.sql("CREATE ROLE clerk; CREATE TABLE own ()")
    new.sql(f"RESTORE DATABASE shop FROM LATEST IN {STORE}")
    assert (allowed(new, "shop"), allowed(new, "holdfast")) == (OPENED, CLOSED)
    new.sql("BACKUP DATABASE shop INTO 'nodelocal://1/new'")
    new.sql("RESTORE DATABASE shop FROM LATEST IN 'nodelocal://1/new' WITH new_db_name = 'again'")
    new.stop()
    new.start()
    assert allowed(new, "again") == OPENED

    old.sql("REVOKE SELECT ON pg_largeobject FROM clerk")
    restore = f"RESTORE DATABASE shop FROM LATEST IN {STORE} WITH new_db_name = 'newer'"
    with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="needs cluster version 9"):
        old.sql(restore)
    old.stop()
    old.flags = flags
    old.start()
    eventually(lambda: "ERROR" not in psql(old.url(), "-c", restore, check=False))
    run(old, "shop", "GRANT EXECUTE ON FUNCTION md5(text) TO clerk")
    assert [allowed(old, database) for database in ("newer", "shop", "holdfast")] == [OPENED, [OPENED[1], "SELECT md5('x')"], [OPENED[1]]]
