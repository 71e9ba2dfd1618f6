"""Indexes whose entries a compiler could change. The old binary defines them, and both binaries write and read them."""

import psycopg

from streams.database import Database

from .member import Member

# Unicode 18 gives `ɷ` the capital U+A7DD, and makes U+3D000 a letter. Indexes keep Unicode 17.
SPELLINGS = ["ɷ", "\ua7dd", "x\U0003d000y"]
# Rust 1.95 could lose the domain of a value in an optimised build, and then chose the built-in `=` and `||`.
SCHEMA = """
    CREATE EXTENSION citext;
    CREATE EXTENSION pg_trgm;
    CREATE DOMAIN label AS text;
    CREATE FUNCTION same(label, label) RETURNS bool IMMUTABLE RETURN lower($1) = lower($2);
    CREATE OPERATOR = (FUNCTION = same, LEFTARG = label, RIGHTARG = label);
    CREATE FUNCTION below(label, label) RETURNS text IMMUTABLE RETURN $1::text || '/' || $2::text;
    CREATE OPERATOR || (FUNCTION = below, LEFTARG = label, RIGHTARG = label);
    CREATE TABLE word (
        id int PRIMARY KEY, name text, folded citext CONSTRAINT word_folded UNIQUE, body text,
        tag label, twice text GENERATED ALWAYS AS (tag || tag) STORED);
    CREATE UNIQUE INDEX word_name ON word (upper(name));
    CREATE INDEX word_lexemes ON word USING gin (to_tsvector('simple', body));
    CREATE INDEX word_trigrams ON word USING gin (body gin_trgm_ops);
    CREATE INDEX word_tag ON word ((tag || tag));
    CREATE INDEX word_chosen ON word (id) WHERE tag = 'A';
    CREATE VIEW tagged AS SELECT twice, tag || tag AS joined, tag = 'A' AS is_chosen FROM word"""
SEARCHES = {
    "word_name": "upper(name) = upper(%s)",
    "word_folded": "folded = %s::citext",
    "word_lexemes": "to_tsvector('simple', body) @@ phraseto_tsquery('simple', %s)",
    "word_trigrams": "body LIKE '%%' || %s",
}


class Indexes:
    """Each restarted node adds rows. The run's last `debug check` compares all entries with them."""

    def __init__(self, database: Database, members: list[Member]) -> None:
        self.members = members
        self.names: list[str] = []
        database.run(SCHEMA)
        self._add_rows(members[0])
        self.meanings = self._meanings(members[0])

    def check(self, restarted: Member) -> None:
        self._add_rows(restarted)
        self.finish()

    def finish(self) -> None:
        for member in self.members:
            with member.connect() as session:
                session.execute("SET enable_seqscan = off")
                cursor = psycopg.ClientCursor(session)
                # The first rows are the old binary's, and the last those of the restarted node.
                for name in self.names[: len(SPELLINGS)] + self.names[-len(SPELLINGS) :]:
                    self._find(cursor, name)
                    self._refuse_duplicates(cursor, name)
            assert self._meanings(member) == self.meanings, f"node {member.node.number} has changed the meaning of a definition"

    def _add_rows(self, member: Member) -> None:
        batch = len(self.names) // len(SPELLINGS)
        with member.connect() as session:
            for name in (f"{spelling}n{batch}z" for spelling in SPELLINGS):
                session.execute("INSERT INTO word VALUES (%s, %s, %s, %s, 'a')", [len(self.names), name, name, name])
                self.names.append(name)

    def _find(self, cursor: psycopg.ClientCursor[tuple[object, ...]], name: str) -> None:
        for index, condition in SEARCHES.items():
            query = f"SELECT id FROM word WHERE {condition}".encode()
            assert index in str(cursor.execute(b"EXPLAIN " + query, [name]).fetchall()), f"the search does not use {index}"
            assert (self.names.index(name),) in cursor.execute(query, [name]).fetchall(), f"{index} misses {name!a}"

    def _refuse_duplicates(self, cursor: psycopg.ClientCursor[tuple[object, ...]], name: str) -> None:
        for column in ("name", "folded"):
            try:
                cursor.execute(f"INSERT INTO word (id, {column}) VALUES (-1, %s)".encode(), [name.replace("n", "N")])
            except psycopg.errors.UniqueViolation:
                continue
            raise AssertionError(f"the column {column} accepts {name!a} twice")

    def _meanings(self, member: Member) -> list[object]:
        """All rows have the same tag, so each definition must give one value, whichever binary has written or reads it."""
        return member.query("SELECT DISTINCT * FROM tagged")
