"""cube and earthdistance give the answers of PostgreSQL 18 on generated input, with and without an index.

PostgreSQL gets no GiST index, so its answers are those of the operators alone.
"""

import pytest

from features.generated import compared, seeded

SETUP = "CREATE EXTENSION earthdistance CASCADE"
ODD = ["NaN", "inf", "-Infinity", "-0", "1e308", "-1e308", "5e-324", "1e-30", "1e60"]


def number(random, odd=0.1):
    if random.random() < odd:
        return random.choice(ODD)
    return str(random.choice([random.randint(-3, 3), round(random.uniform(-9, 9), 2), random.uniform(-1e6, 1e6)]))


def cube(random, dimensions=None, odd=0.1):
    count = random.randint(0, 4) if dimensions is None else dimensions
    return ",".join("(" + ", ".join(number(random, odd) for _ in range(count)) + ")" for _ in range(random.randint(1, 2)))


@pytest.mark.long
def test_text_and_binary_formats(database):
    random = seeded()
    pieces = [*"(((())))[],,,,. -+eE", "1", "2.5", ".5", "7.", "1e3", "1e999", "nan", "inf", "Infinity", "\n", "x"]
    with compared(database, SETUP) as both:
        valid = 0
        for _ in range(1500):
            text = list(random.choice([cube(random), f"[{cube(random)}]", cube(random).strip("()")]))
            for _ in range(random.randint(0, 2)):
                at = random.randint(0, len(text))
                text[at:at + random.randint(0, 1)] = random.choices(pieces, k=random.randint(0, 1))
            valid += isinstance(both.same("SELECT c, cube_send(c), ARRAY[c] FROM CAST(%s::text AS cube) c", ["".join(text)]), list)
        assert 300 < valid < 1200


@pytest.mark.long
def test_functions_of_cube(database):
    random = seeded()
    calls = """
        a @> b; a <@ b; a && b; a <-> b; a <#> b; a <=> b; cube_union(a, b); cube_inter(a, b); cube_size(a); cube_dim(a);
        cube_is_point(a); cube_ll_coord(a, n); cube_ur_coord(a, n); a -> n; a ~> n; cube_enlarge(a, x, n); cube(x); cube(x, y);
        cube(a, x); cube(a, x, y); cube(ARRAY[x, y]); cube(ARRAY[x, 1], ARRAY[y, n]); cube_subset(a, ARRAY[n, 1]); a::earth"""
    with compared(database, SETUP) as both:
        for _ in range(150):
            values = [cube(random), cube(random), number(random), number(random), random.randint(-3, 8)]
            for call in calls.split(";"):
                both.same(f"SELECT {call} FROM (SELECT %s::cube, %s::cube, %s::float8, %s::float8, %s::int) v(a, b, x, y, n)", values)


@pytest.mark.long
def test_the_order_of_cubes_with_equal_dimensions_and_of_points(database):
    random = seeded()

    def corner(count):
        return "(" + ",".join(str(random.randint(-1, 1)) for _ in range(count)) + ")"

    with compared(database, SETUP + "; CREATE TABLE t (id serial PRIMARY KEY, c cube)") as both:
        for make in (lambda: f"{corner(3)},{corner(3)}", lambda: corner(random.randint(1, 4))):
            both.run("TRUNCATE t")
            both.run("INSERT INTO t (c) SELECT unnest(%s::text[])::cube", [[make() for _ in range(150)]])
            for index in ("SELECT", "CREATE INDEX sorted ON t (c)"):
                both.run(index)
                both.same("SELECT c FROM t ORDER BY c, id")
                both.same("SELECT min(id), count(*) FROM t GROUP BY c ORDER BY 1")
                both.same("SELECT cube_cmp(a.c, b.c), a.c = b.c, a.c <= b.c FROM t a, t b WHERE a.id %% 7 = %s ORDER BY a.id, b.id", [0])
                for _ in range(20):
                    both.same("SELECT c FROM t WHERE c >= %s::cube ORDER BY c, id LIMIT 5", [make()])
            both.run("DROP INDEX sorted")


@pytest.mark.long
def test_functions_of_earthdistance(database):
    random = seeded()
    calls = """
        ll_to_earth(a, b); latitude(ll_to_earth(a, b)); longitude(ll_to_earth(a, b)); sec_to_gc(r); gc_to_sec(r);
        earth_distance(ll_to_earth(a, b), ll_to_earth(c, d)); earth_box(ll_to_earth(a, b), r); point(a, b) <@> point(c, d)"""

    def degrees():
        return random.choice([random.uniform(-90, 90)] * 5 + [random.uniform(-720, 720), random.choice([0, 90, -90, 180, "NaN", "inf"])])

    with compared(database, SETUP) as both:
        for _ in range(300):
            radius = random.choice([10 ** random.uniform(-2, 8)] * 5 + [random.choice([-1, 0, "NaN", "inf"])])
            values = [str(value) for value in (degrees(), degrees(), degrees(), degrees(), radius)]
            for call in calls.split(";"):
                both.same(f"SELECT {call} FROM (SELECT {', '.join(['%s::float8'] * 5)}) v(a, b, c, d, r)", values)


@pytest.mark.parametrize("dimensions", [[1], [2], [3], [5], [0, 1, 2, 3, 4]], ids=str)
@pytest.mark.long
def test_searches_for_cubes(database, dimensions):
    random = seeded()
    scale = 2.0 ** random.randint(-70, 70)
    centres = [[random.choice([0, scale, -scale, random.uniform(-9, 9) * scale]) for _ in range(5)] for _ in range(4)]

    def near():
        """Cubes of all sizes that lie close to each other, to the origin, and to powers of two."""
        count = random.choice(dimensions)
        if random.random() < 0.03:
            return cube(random, count, odd=0.5)
        spread = scale * 2.0 ** random.choice([-30, -12, -4, 0, 3])
        first = [x + spread * random.choice([random.uniform(-1, 1), random.randint(-2, 2)]) for x in random.choice(centres)[:count]]
        size = random.choice([0, spread * 2.0 ** random.randint(-8, 1)])
        second = [x + size * random.uniform(-1, 1) for x in first]
        return ",".join("(" + ",".join(map(repr, corner)) + ")" for corner in (first, second))

    stored = [near() for _ in range(3000)]
    with compared(database, SETUP + "; CREATE TABLE t (id serial PRIMARY KEY, c cube)") as both:
        both.run("INSERT INTO t (c) SELECT unnest(%s::text[])::cube", [stored + [None] * 5])
        both.run("ANALYZE t")
        for rounds in (10, 80):
            for _ in range(rounds):
                operand = random.choice([near(), near(), random.choice(stored)])
                for operator in ("@>", "<@", "&&"):
                    both.same(f"SELECT id FROM t WHERE c {operator} %s::cube ORDER BY id", [operand])
                    both.same(f"SELECT id FROM t WHERE '{operand}' {operator} c ORDER BY id")
                where = random.choice(["true", "true", "mod(id, 7) = 0", "id > 2995"])
                distance = random.choice(["<->", "<#>", "<=>"])
                both.same(f"SELECT id FROM t WHERE {where} ORDER BY c {distance} %s::cube, id LIMIT %s", [operand, random.randint(0, 9)])
                both.same(f"SELECT id, '{operand}' {distance} c FROM t WHERE {where} ORDER BY 2, 1 DESC LIMIT 3 OFFSET 2")
            both.holdfast.execute("CREATE INDEX IF NOT EXISTS cells ON t USING gist (c)")
        for query in ("WHERE c && '(1)'", "ORDER BY c <-> '(1)' LIMIT 3"):
            assert "cells" in str(both.holdfast.execute(f"EXPLAIN SELECT id FROM t {query}").fetchall())


@pytest.mark.long
def test_searches_for_places(database):
    random = seeded()
    towns = [(90, 0), (0, 0), (0, 180), (51.5, 0), (41.1, 8), *((random.uniform(-90, 90), random.uniform(-180, 180)) for _ in range(5))]

    def place():
        spread = random.choice([0, 0.001, 0.1, 3, 60])
        return [x + random.gauss(0, spread) for x in random.choice(towns)]

    def insert(count):
        both.run("INSERT INTO p (lat, lon) SELECT * FROM unnest(%s::float8[], %s::float8[])", [list(x) for x in zip(*(place() for _ in range(count)), strict=True)])

    own = "ll_to_earth(p.lat, p.lon)"
    with compared(database, SETUP + "; CREATE TABLE p (id serial PRIMARY KEY, lat float8, lon float8)") as both:
        insert(3000)
        both.run("ANALYZE p")
        for rounds in (3, 30):
            for _ in range(rounds):
                radius, row = 10 ** random.uniform(0, 7), random.randint(1, 3000)
                # A search sees the changes of its own transaction.
                both.run("BEGIN")
                insert(5)
                both.run("UPDATE p SET lat = %s, lon = %s WHERE id = %s", [*place(), row])
                both.same(f"SELECT id FROM p WHERE earth_box(ll_to_earth(%s, %s), %s) @> {own} ORDER BY id", [*place(), radius])
                both.same(f"SELECT id FROM p ORDER BY {own} <-> ll_to_earth(%s, %s), id LIMIT 7", place())
                both.same(f"SELECT id FROM p ORDER BY earth_distance(ll_to_earth(%s, %s), {own}), id DESC LIMIT 2", place())
                both.same(f"SELECT id FROM p ORDER BY {own} <-> (SELECT {own} FROM p WHERE id = %s), id LIMIT 4", [row])
                both.same(f"SELECT p.id FROM p q JOIN p ON {own} <@ earth_box(ll_to_earth(q.lat, q.lon), %s) WHERE q.id = %s ORDER BY 1", [radius, row])
                both.same(f"""SELECT q.id, n.id FROM p q, LATERAL (SELECT id FROM p WHERE id <> q.id ORDER BY {own} <-> ll_to_earth(q.lat, q.lon), id LIMIT 2) n
                              WHERE q.id IN (%s, 7) ORDER BY 1, 2""", [row])
                both.run(random.choice(["COMMIT", "ROLLBACK"]))
            both.holdfast.execute("CREATE INDEX IF NOT EXISTS cells ON p USING gist (ll_to_earth(lat, lon))")
