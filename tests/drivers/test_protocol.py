"""What drivers read besides rows: when answers arrive, the fields of errors, and the descriptions of columns."""

import select

import psycopg
import pytest
from psycopg import pq

from harness import eventually

SCHEMA = """
    CREATE DOMAIN code AS varchar(5);
    CREATE TABLE part (id int PRIMARY KEY, name varchar(7), price numeric(6, 2), code code, tags varchar(4)[]);
    CREATE FUNCTION parts() RETURNS SETOF part LANGUAGE sql AS 'TABLE part';
"""


def test_results_wait_for_flush_or_sync(database):
    with psycopg.connect(database, autocommit=True) as c, psycopg.connect(database, autocommit=True) as other:
        wire = c.pgconn
        wire.enter_pipeline_mode()
        wire.send_query_params(b"SELECT 1", None)
        wire.send_query_params(b"SELECT pg_advisory_lock(81)", None)
        wire.flush()
        eventually(lambda: other.execute("SELECT pg_try_advisory_xact_lock(81)").fetchone() == (False,))
        assert select.select([wire.socket], [], [], 0.2)[0] == []
        wire.send_flush_request()
        wire.flush()
        assert wire.get_result().get_value(0, 0) == b"1"
        c.close()


def test_an_error_does_not_wait(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.pgconn.enter_pipeline_mode()
        c.pgconn.send_query_params(b"SELECT 1 / 0", None)
        c.pgconn.flush()
        assert c.pgconn.get_result().error_field(pq.DiagnosticField.SQLSTATE) == b"22012"
        c.close()


def test_errors_name_their_routine(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute(SCHEMA + "INSERT INTO part VALUES (1)")
        for statement, routine in [
            ("INSERT INTO part VALUES (1)", "_bt_check_unique"),
            ("INSERT INTO part VALUES (now())", "transformAssignedExpr"),
            ("EXECUTE absent", "FetchPreparedStatement"),
            ("DO $$ BEGIN RAISE unique_violation; END $$", "exec_stmt_raise"),
        ]:
            with pytest.raises(psycopg.Error) as raised:
                c.execute(statement)
            assert raised.value.diag.source_function == routine


def test_columns_have_their_modifiers_and_tables(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute(SCHEMA)
        for query, expected in [
            ("SELECT NULL::varchar(3)", ("character varying(3)", "-", 0)),
            ("SELECT NULL::time(2) UNION SELECT NULL::time(2)", ("time(2) without time zone", "-", 0)),
            ("SELECT code FROM part", ("character varying(5)", "part", 4)),
            ("SELECT price::numeric FROM part", ("numeric", "-", 0)),
            ("SELECT nullif(price, 0) FROM part", ("numeric(6,2)", "-", 0)),
            ("SELECT ARRAY[name, name] FROM part", ("character varying(7)[]", "-", 0)),
            ("SELECT ARRAY[name, 'x'] FROM part", ("character varying[]", "-", 0)),
            ("SELECT name FROM part a FULL JOIN part b USING (name)", ("character varying(7)", "-", 0)),
            ("WITH w AS (TABLE part) SELECT tags FROM w", ("character varying(4)[]", "part", 5)),
            ("SELECT price FROM parts()", ("numeric(6,2)", "-", 0)),
            ("SELECT * FROM json_to_record('{}') AS r (n numeric(4, 1))", ("numeric(4,1)", "-", 0)),
        ]:
            result = c.execute(query).pgresult
            names = "SELECT format_type(%s::oid, %s::int), %s::oid::regclass::text"
            shown = c.execute(names, [result.ftype(0), result.fmod(0), result.ftable(0)]).fetchone()
            assert (*shown, result.ftablecol(0)) == expected, query


def test_statements_of_the_protocol_are_listed(database):
    with psycopg.connect(database, autocommit=True, prepare_threshold=None) as c:
        c.pgconn.prepare(b"twice", b"SELECT $1::int8 * 2")
        listed = "SELECT name, statement, parameter_types::text, from_sql FROM pg_prepared_statements"
        assert c.execute(listed).fetchall() == [("twice", "SELECT $1::int8 * 2", "{bigint}", False)]
        c.execute("DEALLOCATE twice")
        assert c.execute(listed).fetchall() == []


def test_listen_takes_effect_at_the_commit(database):
    with psycopg.connect(database, autocommit=True) as c:
        got = []
        c.add_notify_handler(lambda notification: got.append(notification.channel))
        c.execute("BEGIN; LISTEN undone; ROLLBACK")
        c.execute("LISTEN own; NOTIFY own; NOTIFY undone")
        c.execute("BEGIN; UNLISTEN own; ROLLBACK; NOTIFY own")
        c.execute("NOTIFY own; UNLISTEN own")
        assert got == ["own", "own"]


def test_functions_that_return_void_do_not_return_null(database):
    with psycopg.connect(database, autocommit=True) as c:
        calls = "pg_notify('c', 'x'), setseed(0), pg_sleep(0), pg_advisory_unlock_all(), pg_stat_clear_snapshot()"
        assert c.execute(f"SELECT {calls}").fetchone() == ("",) * 5
