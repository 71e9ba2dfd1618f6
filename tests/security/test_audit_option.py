"""The option `audit_log` of tables and views: only a superuser sets it, in whichever statement."""

import uuid

import psycopg
import pytest

STATEMENTS = [
    "CREATE TABLE t (a int) WITH (audit_log = 'read')",
    "CREATE TABLE t WITH (audit_log = 'read') AS SELECT 1 AS a",
    "CREATE VIEW t WITH (audit_log = 'read') AS SELECT 1 AS a",
    "CREATE VIEW t AS SELECT 1 AS a; CREATE OR REPLACE VIEW t WITH (audit_log = 'read') AS SELECT 1 AS a",
    "CREATE MATERIALIZED VIEW t WITH (audit_log = 'read') AS SELECT 1 AS a",
]


@pytest.mark.parametrize("statement", STATEMENTS)
def test_only_a_superuser_creates_an_audited_relation(database, statement):
    role = f"owner_{uuid.uuid4().hex[:8]}"
    with psycopg.connect(database) as session:
        session.execute(f"SET enforce_privileges = on; CREATE ROLE {role}; GRANT CREATE ON SCHEMA public TO {role}")
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="audit_log"), session.transaction():
            session.execute(f"SET ROLE {role}; {statement}")
        session.execute(statement)
        assert session.execute("SELECT reloptions FROM pg_class WHERE oid = 't'::regclass").fetchone() == (["audit_log=read"],)
        session.rollback()
