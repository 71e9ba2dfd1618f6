"""A COMMIT is not dated back below a position or a snapshot that a client has got before it."""

import psycopg
import pytest


@pytest.fixture
def sessions(database):
    """The first session's read has changed after its last statement. Its commit is either dated back or replayed."""
    with psycopg.connect(database, autocommit=True) as writer, psycopg.connect(database, autocommit=True) as other:
        other.execute("CREATE TABLE price (n int); INSERT INTO price VALUES (1); CREATE TABLE sale (n int PRIMARY KEY)")
        # The first slot of a database would wait for the writer.
        other.execute("SELECT pg_create_logical_replication_slot('first_' || pg_backend_pid(), 'test_decoding', true)")
        writer.execute("BEGIN; INSERT INTO sale SELECT n FROM price")
        other.execute("UPDATE price SET n = 2")
        yield writer, other


def test_a_new_slot_has_the_commit(sessions):
    writer, other = sessions
    other.execute("SELECT pg_create_logical_replication_slot('dated', 'test_decoding', true)")
    writer.execute("COMMIT")
    changes = other.execute("SELECT data FROM pg_logical_slot_get_changes('dated', NULL, NULL) WHERE data ~ 'sale'")
    assert changes.fetchall() == [("table public.sale: INSERT: n[integer]:2",)]


def test_a_changefeed_from_a_shown_timestamp_has_the_commit(sessions):
    writer, other = sessions
    [(start,)] = other.execute("SELECT cluster_logical_timestamp()")
    writer.execute("COMMIT")
    [(end,)] = other.execute("SELECT cluster_logical_timestamp()")
    feed = other.execute(f"EXPERIMENTAL CHANGEFEED FOR sale WITH cursor = '{start}', end_time = '{end}'")
    assert [key for _, key, _ in feed] == [b"[2]"]


def test_an_exported_snapshot_lacks_the_commit(sessions):
    writer, other = sessions
    other.execute("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT pg_export_snapshot()")
    writer.execute("COMMIT")
    assert other.execute("SELECT n FROM sale").fetchall() == []
