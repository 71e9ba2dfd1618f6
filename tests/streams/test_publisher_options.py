"""What consumers that were written for PostgreSQL 16 to 18 ask of a publisher."""

import contextlib

import psycopg
import pytest

from streams.database import await_equal
from streams.plugin_output import Source
from streams.test_plugins import EVERYTHING, changes, holdfast, record  # noqa: F401

# ruff: noqa: F811


@pytest.mark.long
def test_the_changes_of_a_subscription_have_an_origin(one_node, postgres):
    schema = f"CREATE TABLE t (k int PRIMARY KEY); {EVERYTHING}"
    postgres.run(f"{schema}; INSERT INTO t VALUES (1)")
    with contextlib.closing(Source(one_node.url)) as source:
        record(source, schema, f"CREATE SUBSCRIPTION s CONNECTION '{postgres.url}' PUBLICATION everything")
        await_equal(postgres, one_node, "t")
        postgres.run("INSERT INTO t VALUES (2)")
        await_equal(postgres, one_node, "t")
        source.run("INSERT INTO t VALUES (3)")
        origin = one_node.value("SELECT oid FROM pg_subscription")
        mark, rows = ("origin", 0, f"pg_{origin}"), [("insert", "t", ("N", key)) for key in "123"]
        assert changes(source.messages("everything", origin="any")) == [mark, rows[0], mark, *rows[1:]]
        assert changes(source.messages("everything", origin="none", proto_version=4, streaming="parallel")) == rows[2:]
        assert len(source.lines("test_decoding", {"only-local": "on"})) == 3
        assert len(source.lines("wal2json", {"filter-origins": origin})) == 1
        with pytest.raises(psycopg.errors.InvalidParameterValue, match='unrecognized origin value: "some"'):
            source.messages("everything", origin="some")


def test_each_slot_is_one_for_failover(holdfast):
    slot = holdfast.slot("lasting")
    holdfast.run(f"SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput', failover => true)")
    with psycopg.connect(holdfast.url, replication="database", autocommit=True) as connection:
        assert connection.execute(f"ALTER_REPLICATION_SLOT {slot} (FAILOVER false)").statusmessage == "ALTER_REPLICATION_SLOT"
        connection.execute(f"DROP_REPLICATION_SLOT {slot}")
        with pytest.raises(psycopg.errors.UndefinedObject):
            connection.execute(f"ALTER_REPLICATION_SLOT {slot} (FAILOVER)")


def test_generated_columns_are_published_on_request(holdfast):
    record(holdfast, f"""
        CREATE TABLE t (k int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * k) STORED)
        {EVERYTHING} WITH (publish_generated_columns = stored)""", """
        INSERT INTO t VALUES (1)
        ALTER PUBLICATION everything SET (publish_generated_columns = none)
        INSERT INTO t VALUES (2)""", ["pgoutput"])
    assert changes(holdfast.messages("everything")) == [("insert", "t", ("N", "1", "2")), ("insert", "t", ("N", "2"))]
