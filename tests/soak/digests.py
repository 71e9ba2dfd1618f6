"""Compares large tables of two servers without fetching their rows."""

from collections.abc import Mapping
from decimal import Decimal
from typing import Any

import psycopg

from streams.database import Database

COLUMNS = """
    SELECT table_schema || '.' || table_name, string_agg(quote_ident(column_name), ', ' ORDER BY ordinal_position)
    FROM information_schema.columns WHERE table_schema IN ('public', 'tpcc') GROUP BY 1"""
DIGEST = "SELECT count(*), sum(('x' || left(md5(ROW({columns})::text), 12))::bit(48)::bigint) FROM {table}"


def snapshot(database: Database, moment: Decimal | None = None) -> psycopg.Connection[Any]:
    """A session in a transaction that reads the present, or this moment."""
    session = database.connect()
    session.execute(f"BEGIN AS OF SYSTEM TIME {moment}" if moment else "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY")
    return session


def digests(database: Database, moment: Decimal | None = None, columns: Mapping[str, str] | None = None) -> dict[str, object]:
    """The number of rows and a sum of their hashes, for all tables or for those of `columns`."""
    with snapshot(database, moment) as session:
        columns = columns or dict(session.execute(COLUMNS).fetchall())
        return {table: session.execute(DIGEST.format(table=table, columns=names)).fetchone() for table, names in columns.items()}


def assert_equal(source: Mapping[str, object], copy: Mapping[str, object]) -> None:
    assert source, "the source has no tables"
    wrong = {table: (source.get(table), copy.get(table)) for table in sorted({*source, *copy}) if source.get(table) != copy.get(table)}
    assert not wrong, f"tables differ (rows and hash in the source, in the copy): {wrong}"
