"""The database in which PostgreSQL answers."""

import contextlib
from collections.abc import Iterator

import psycopg


@contextlib.contextmanager
def new_database(url: str, name: str) -> Iterator[str]:
    """An empty database of the PostgreSQL server, with the only encoding and collation that Holdfast has; its URL."""
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name} TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C.UTF-8'")
        try:
            yield psycopg.conninfo.make_conninfo(url, dbname=name)
        finally:
            connection.execute(f"DROP DATABASE {name} WITH (FORCE)")
