"""What the new cluster version stores or sends in a new way, unasked. Until then none of it is used, and old nodes give the same results."""

import random
from collections.abc import Callable

from streams.database import Database

from .member import Member, wait

READINGS = 10_000
SCHEMA = f"""
    CREATE EXTENSION vector;
    CREATE TABLE page (id int PRIMARY KEY, hits int NOT NULL, body text NOT NULL, embedding vector(2) NOT NULL);
    CREATE INDEX nearest ON page USING hnsw (embedding vector_l2_ops);
    CREATE TABLE reading (id int PRIMARY KEY, at timestamptz NOT NULL, n int NOT NULL);
    INSERT INTO reading SELECT i, timestamptz '2024-03-01 03:00Z' + i % 2 * interval '6 hours', 0 FROM generate_series(1, {READINGS}) i"""
SEARCH = "SELECT id FROM page ORDER BY embedding <-> '[1000,0]' LIMIT 1"
# In New York, half of the readings are of the day before.
REPORT = "SELECT date_trunc('day', at)::date::text, count(*), sum(n) FROM reading GROUP BY date_trunc('day', at) ORDER BY 1"
# A follower gets a lease after 32 reads.
READS = 100


def counts(metric: str) -> Callable[[Member], bool]:
    return lambda member: member.node.metrics()[metric] > 0


def searches_index(member: Member) -> bool:
    return "Vector Search" in str(member.node.sql(f"EXPLAIN {SEARCH}", dbname="formats", options="-c enable_seqscan=off"))


# Whether a node of the new binary has used it.
MECHANISMS = {
    "large values": counts("holdfast_txn_large_values_read_total"),
    "replica leases": counts('holdfast_range_leased_reads_total{result="served"}'),
    "reports at followers": counts('holdfast_range_marked_reads_total{result="served"}'),
    "sweeps": counts("holdfast_sweep_moved_entries_total"),
    "the vector index": searches_index,
}


class Formats:
    """Each restarted node writes, rebuilds the index and copies the database. All nodes read the result."""

    def __init__(self, database: Database, members: list[Member], new: str) -> None:
        self.members, self.new = members, new
        self.bodies: list[str] = []
        database.run("CREATE DATABASE formats")
        Database(database.servers, "formats").run(SCHEMA)

    def check(self, restarted: Member) -> None:
        self._write(restarted)
        restarted.query("CREATE DATABASE copied TEMPLATE formats")
        for member in self.members:
            self._read(member, "formats")
            self._read(member, "copied")
        restarted.query("DROP DATABASE copied WITH (FORCE)")
        if not restarted.has_new_version():
            assert not (used := self._used()), f"{used} before the new cluster version"

    def finish(self) -> None:
        # With a session in the template, a job makes the copy.
        with self.members[1].connect("formats"):
            self.check(self.members[0])

        def uses_all() -> bool:
            self.members[0].node.sql("VACUUM reading", dbname="formats")
            for member in self.members:
                self._read(member, "formats")
            return self._used() == MECHANISMS.keys()

        try:
            wait("the new mechanisms", uses_all)
        except AssertionError as error:
            raise AssertionError(f"{error}; in use are {self._used()}") from error

    def _write(self, member: Member) -> None:
        with member.connect("formats") as session:
            self.bodies.append(random.randbytes(10_000).hex())
            number = len(self.bodies)
            session.execute("INSERT INTO page VALUES (%s, %s, %s, %s::vector)", [number, number - 1, self.bodies[-1], f"[{number},0]"])
            for statement in ("UPDATE page SET hits = hits + 1", "UPDATE reading SET n = n + 1", "VACUUM reading", "REINDEX INDEX nearest"):
                session.execute(statement)

    def _read(self, member: Member, database: str) -> None:
        writes, where = len(self.bodies), f"in {database} at node {member.node.number}"
        half = READINGS // 2
        with member.connect(database) as session:
            session.execute("SET timezone = 'America/New_York'; SET enable_seqscan = off")
            assert session.execute("SELECT hits, body FROM page ORDER BY id").fetchall() == [(writes, body) for body in self.bodies], f"the pages {where}"
            assert session.execute(SEARCH).fetchall() == [(writes,)], f"the search {where}"
            assert session.execute(REPORT).fetchall() == [(day, half, half * writes) for day in ("2024-02-29", "2024-03-01")], f"the report {where}"
            for _ in range(READS):
                assert session.execute("SELECT hits FROM page WHERE id = 1").fetchall() == [(writes,)], f"a read by key {where}"

    def _used(self) -> set[str]:
        return {name for name, is_used in MECHANISMS.items() for member in self.members if member.node.binary == self.new and is_used(member)}
