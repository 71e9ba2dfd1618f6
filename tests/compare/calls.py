"""Random queries that call a function with an effect, each followed by a query that counts the calls.

The queries have only forms in which the calls do not depend on PostgreSQL's choice of a plan. Each returns one integer
column `x`, in a defined order.
"""

import os
import random

from .pieces import Part, Piece, fill, sql

# `tick(place, x)` returns x, and notes the call until the transaction ends. `place` tells the calls of a query apart.
TICK = """CREATE FUNCTION tick(place int, x int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
    PERFORM set_config('compare.calls', concat(current_setting('compare.calls', true), ' ', place, ':', x), true);
    RETURN x;
END $$"""
# The queries rely on the order of this table's rows. Without a primary key it stays out of shards.
KEY = "" if "test.forced_shard_count" in os.environ.get("HOLDFAST_TEST_THRESHOLDS", "") else " PRIMARY KEY"
SET_UP = [TICK, f"CREATE TABLE steps (id int{KEY})", "INSERT INTO steps SELECT generate_series(1, 5)"]
COUNT = """SELECT made, count(*) FROM unnest(string_to_array(current_setting('compare.calls', true), ' ')) made
WHERE made <> '' GROUP BY made"""

# For each kind of piece: the forms that end the nesting, and the others.
FORMS = {
    "rows": (["SELECT x FROM generate_series(1, 5) x", "SELECT id AS x FROM steps", "SELECT tick($place, 2) AS x"], [
        "SELECT $value AS x FROM $source",
        "SELECT id AS x FROM steps WHERE tick($place, id) > $n",
        "SELECT x FROM $source WHERE $test",
        "SELECT $value AS x FROM $source WHERE $test LIMIT $n",
        "SELECT x FROM $source LIMIT $n OFFSET $n",
        "SELECT x FROM (SELECT x, tick($place, x) FROM $source) unread",
        "SELECT tick($place, x) AS x FROM $source ORDER BY s.x DESC LIMIT $n",
        "SELECT sum($value) FILTER (WHERE $test)::int AS x FROM $source",
        "SELECT generate_series(1, $value) AS x FROM $source",
        "SELECT y AS x FROM $source, LATERAL generate_series(1, tick($place, x)) y",
        "($rows) UNION ALL ($rows)",
        "WITH w AS MATERIALIZED ($rows) (SELECT x FROM w LIMIT $n) UNION ALL (SELECT x FROM w WHERE $test LIMIT $n)",
        "WITH RECURSIVE r AS (($rows) UNION ALL SELECT tick($place, x + 1) FROM r WHERE x < 9) TABLE r LIMIT $n + 3",
    ]),
    "value": (["x", "tick($place, x)"], [
        "tick($place, $value)",
        "($value + $value) % 5",
        "(SELECT tick($place, $value))",
        "(x + (SELECT x FROM $source LIMIT 1))",
        "CASE WHEN $test THEN $value ELSE $value END",
        "CASE $value WHEN $n THEN $value END",
        "coalesce(nullif(tick($place, $value), $n), $value)",
    ]),
    "test": (["x > $n", "tick($place, x) > $n"], [
        "$value > $n",
        "($test OR $test)",
        # The parts of a plain AND in WHERE are sorted by their cost.
        "($test AND $test) IS TRUE",
        "(x = $n OR EXISTS (SELECT FROM $source))",
        # PostgreSQL hashes the rows of IN only if it expects few.
        "(x = $n OR tick($place, x) IN (SELECT x FROM $source LIMIT 99))",
    ]),
}


class Calls:
    """Makes one transaction."""

    def __init__(self, chance: random.Random) -> None:
        self.chance = chance
        self.places = 0

    def transaction(self) -> list[Piece]:
        return [sql("statement", "$rows", rows=self.piece("rows", 4)), Piece("statement", [COUNT])]

    def piece(self, kind: str, depth: int) -> Part:
        if kind == "n":
            return self.chance.randrange(4)
        if kind == "place":
            self.places += 1
            return self.places
        if kind == "source":
            # No condition moves below OFFSET.
            return sql("source", "(SELECT x FROM ($rows) s OFFSET 0) s", rows=self.piece("rows", depth))
        plain, nested = FORMS[kind]
        form = self.chance.choice(nested if self.chance.randrange(4) < depth else plain)
        return fill(kind, form, lambda slot: self.piece(slot, depth - 1))
