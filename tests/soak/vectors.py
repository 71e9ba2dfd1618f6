"""A vector index whose rows change. Its searches are compared with exact ones in the same snapshot."""

import itertools
import random
import re
from typing import Any

import psycopg

from streams.database import Database

from .journal import Journal

ROWS, DIMENSIONS, TOPICS = 6000, 32, 40
LIVE_BYTES = ROWS * DIMENSIONS * 4
CHANGED_ROWS, SEARCHES, NEIGHBOURS = 10, 5, 10
# A node rebuilds an index below this recall. It is judged after so many searches.
RECALL_MIN, SEARCHES_JUDGED = 0.92, 100
TABLE = f"CREATE EXTENSION vector; CREATE TABLE points (id int PRIMARY KEY, embedding vector({DIMENSIONS}) NOT NULL)"
INDEX = "CREATE INDEX nearest ON points USING hnsw (embedding vector_l2_ops)"
WRITE = "UPDATE points SET embedding = fresh::vector FROM unnest(%s::int[], %s::text[]) AS changed (id, fresh) WHERE points.id = changed.id"
SEARCH = f"SELECT id, embedding <-> %(target)s::vector FROM points ORDER BY embedding <-> %(target)s::vector LIMIT {NEIGHBOURS}"

# The id and the distance of each row.
Answer = list[tuple[int, float]]


class Vectors:
    def __init__(self, database: Database, journal: Journal) -> None:
        self.database, self.journal, self.turns = database, journal, itertools.count()
        self.topics = [[random.gauss() for _ in range(DIMENSIONS)] for _ in range(TOPICS)]
        self.recalls: list[float] = []
        database.run(TABLE)
        with database.connect() as session, session.cursor().copy("COPY points FROM STDIN") as copy:
            for id in range(ROWS):
                copy.write_row((id, self._draw()))
        database.run(INDEX)

    def step(self) -> None:
        turn = next(self.turns)
        written = [self._draw() for _ in range(CHANGED_ROWS)]
        with self.database.connect(turn) as session:
            session.execute(WRITE, [random.sample(range(ROWS), CHANGED_ROWS), written])
        with self.database.connect(turn + 1) as session:
            session.execute("BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY; SET enable_seqscan = off")
            plan = "\n".join(line for (line,) in session.execute(f"EXPLAIN ANALYZE {SEARCH}", {"target": written[0]}))
            candidates = re.search(r"Candidates: (\d+)", plan)
            assert candidates and int(candidates[1]) < ROWS / 2 and "Otherwise" not in plan, f"the search is not approximate: {plan}"
            answers = [search(session, written[:SEARCHES], way) for way in ("approximate", "exact")]
        self.recalls += [recall(found, exact) for found, exact in zip(*answers)]
        if len(self.recalls) >= SEARCHES_JUDGED:
            mean, self.recalls = sum(self.recalls) / len(self.recalls), []
            assert mean >= RECALL_MIN, f"the recall of {SEARCHES_JUDGED} searches is {mean:.3f}"
            self.journal.seen("vector search", f"a recall of {mean:.3f} in {SEARCHES_JUDGED} searches, with {candidates[1]} candidates of {ROWS:,} rows")

    def _draw(self) -> str:
        return str([round(random.gauss(mean, 0.7), 4) for mean in random.choice(self.topics)])


def search(session: psycopg.Connection[Any], targets: list[str], way: str) -> list[Answer]:
    session.execute(f"SET vector_search = {way}")
    return [session.execute(SEARCH, {"target": target}).fetchall() for target in targets]


def recall(found: Answer, exact: Answer) -> float:
    """The target is a row that was just written. Only the choice of the other rows is approximate."""
    assert len(dict(found)) == len(exact) and found[0] == exact[0], f"the index gives {found} for {exact}"
    assert found == sorted(found, key=lambda row: row[1]), f"the rows are out of order: {found}"
    assert all(row in exact for row in found if row[1] < exact[-1][1]), f"the index has rows that the table lacks: {found} for {exact}"
    return sum(distance <= exact[-1][1] for _, distance in found) / len(exact)
