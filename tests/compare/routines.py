"""Random loops, functions and triggers that read and change rows by key, each followed by queries of all rows.

Through a far node their keys are guessed, and are read and locked ahead (docs/internals/round-trips.md).
"""

import random

from .pieces import Part, Piece, fill, sql

SET_UP = [
    "CREATE TABLE tally (id int PRIMARY KEY, n int CHECK (n < 5000))",
    "CREATE TABLE tally_names (id serial PRIMARY KEY, name text UNIQUE, n int)",
    "CREATE TABLE tally_events (id int PRIMARY KEY, a int, b int)",
    "INSERT INTO tally SELECT g, g FROM generate_series(1, 20, 2) g",
    "INSERT INTO tally_names (name, n) SELECT g, g FROM generate_series(1, 20, 3) g",
    "CREATE FUNCTION tally_event() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM tally_act(NEW.a, NEW.b); RETURN NEW; END'",
    "CREATE TRIGGER tally_event AFTER INSERT ON tally_events FOR EACH ROW EXECUTE FUNCTION tally_event()",
]
CONTENTS = ["SELECT id, n FROM tally", "SELECT name, n FROM tally_names"]

# Each body has the variables a and b, and s for what it has seen.
BLOCK = "DO $quote DECLARE a int; b int; s int := 0; BEGIN LOOPS; INSERT INTO tally VALUES (-1, s % 1000); END $quote"
FUNCTION = "CREATE FUNCTION tally_act(a int, b int) RETURNS int LANGUAGE plpgsql AS $quote DECLARE s int := 0; BEGIN $body RETURN s; END $quote"
LOOPS = [
    "FOR a, b IN SELECT x, y FROM $rows LOOP $body $leave END LOOP",
    "b := $n; FOR a IN 1..$count LOOP $body $leave END LOOP",
    "b := $n; FOREACH a IN ARRAY ARRAY(SELECT x FROM $rows) LOOP $body $leave END LOOP",
    "FOR b IN REVERSE 3..1 LOOP FOR a IN 1..12 LOOP $body $leave END LOOP; $body END LOOP",
]
CALLERS = [
    "SELECT g, tally_act(x, y) FROM $rows",
    "SELECT g, tally_act(x + 1, y) FROM $rows LIMIT $count",
    "SELECT g FROM $rows WHERE tally_act(y, x) > 3",
    "INSERT INTO tally_events SELECT g, x, y FROM $rows",
]
FORMS = {
    "rows": ["(SELECT g, g * $n % $count AS x, g % $n AS y FROM generate_series(1, $count) g OFFSET 0) r"],
    "leave": ["", "", "EXIT WHEN a = 7 + $n;"],
    "key": ["a", "a", "a", "b", "a + b", "$n", "s % 20", "nullif(a, 19)"],
    "body": ["$action", "$action $action", "$action $action $action"],
    "action": [
        "INSERT INTO tally VALUES ($key, b) ON CONFLICT (id) DO UPDATE SET n = tally.n + excluded.n + 1;",
        "INSERT INTO tally VALUES ($key, b) ON CONFLICT (id) DO UPDATE SET n = a WHERE tally.n > $n RETURNING n INTO s; s := coalesce(s, 0);",
        "INSERT INTO tally VALUES ($key, b), ($key, a) ON CONFLICT DO NOTHING; s := s + FOUND::int;",
        "INSERT INTO tally_names (name, n) VALUES ($key, b) ON CONFLICT (name) DO UPDATE SET n = tally_names.n + 1;",
        "INSERT INTO tally_names (name, n) SELECT $key, a ON CONFLICT (name) DO NOTHING;",
        "UPDATE tally SET n = n + b WHERE id = $key; s := s + FOUND::int;",
        "IF NOT EXISTS (SELECT FROM tally WHERE id = a) THEN INSERT INTO tally VALUES (a, b); END IF;",
        "DELETE FROM tally WHERE id = $key;",
        "DELETE FROM tally_names WHERE name = ($key)::text;",
        "PERFORM FROM tally WHERE id = $key FOR UPDATE;",
        "s := s + coalesce((SELECT n FROM tally WHERE id = $key), 1) % 9;",
        "IF a % 4 < $n THEN $action END IF;",
        "BEGIN $action PERFORM 1 / (a % 5); EXCEPTION WHEN division_by_zero THEN s := s + 1; END;",
    ],
}


class Routines:
    """Makes one transaction."""

    def __init__(self, chance: random.Random) -> None:
        self.chance = chance

    def transaction(self) -> list[Piece]:
        if self.chance.randrange(2):
            templates = [BLOCK.replace("LOOPS", self.chance.choice(LOOPS))]
        else:
            templates = [FUNCTION, self.chance.choice(CALLERS)]
        return [fill("statement", it, self.piece) for it in templates] + [sql("statement", it) for it in CONTENTS]

    def piece(self, kind: str) -> Part:
        if kind == "quote":
            return "$$"
        if kind == "n":
            return self.chance.randrange(1, 6)
        if kind == "count":
            return self.chance.randrange(2, 25)
        return fill(kind, self.chance.choice(FORMS[kind]), self.piece)
