"""intarray against PostgreSQL 18, with generated arrays and queries. crates/exec/testdata/intarray.sql has the fixed cases."""

import psycopg
import pytest

from features.generated import compared, seeded

INDEXES = [None, "gin (a)", "gin (a gin__int_ops)", "gist (a)", "gist (a gist__intbig_ops (siglen = 8))"]
EXPRESSIONS = [
    "a @> b", "a <@ b", "a && b", "a + b", "a - b", "a | b", "a & b", "_int_same(a, b)", "_int_different(a, b)",
    "a + n", "a - n", "a | n", "a # n", "# a", "icount(a)", "idx(a, n)", "intset(n)", "uniq(a)", "sort(a)", "sort(a, 'DESC')",
    "sort(a, 'up')", "sort_asc(a)", "sort_desc(a)", "subarray(a, n)", "subarray(a, n, m)", "a @@ q", "q ~~ a", "q",
]


def numbers(rng, most, largest=9):
    return [str(rng.randint(-2, largest)) for _ in range(rng.randint(0, most))]


def braced(items):
    return "{" + ",".join(items) + "}"


def any_array(rng):
    """Some have a NULL, another lower bound, or two dimensions."""
    items = numbers(rng, 6)
    match rng.randrange(12) if items else None:
        case 0:
            return braced([*items, "NULL"])
        case 1:
            return f"[-1:{len(items) - 2}]={braced(items)}"
        case 2:
            return braced([braced(items), braced(items[::-1])])
    return braced(items)


def query(rng, depth=3, largest=9):
    match rng.randrange(6) if depth else None:
        case 0:
            return "!" + query(rng, depth - 1, largest)
        case 1:
            return f"({query(rng, depth - 1, largest)})"
        case 2 | 3 | 4:
            return query(rng, depth - 1, largest) + rng.choice(["&", "|", " & ", " |"]) + query(rng, depth - 1, largest)
    return str(rng.randint(-2, largest))


def test_functions_and_operators(database):
    rng = seeded()
    with compared(database, "CREATE EXTENSION intarray") as both:
        for _ in range(30):
            values = [any_array(rng), any_array(rng), str(rng.randint(-7, 7)), str(rng.randint(-7, 7)), query(rng)]
            for expression in EXPRESSIONS:
                both.same(f"SELECT {expression} FROM (SELECT %s::int[], %s::int[], %s::int, %s::int, %s::query_int) v (a, b, n, m, q)", values)
        for _ in range(300):
            both.same("SELECT %s::query_int", ["".join(rng.choices("0189-!&|() ", k=rng.randint(0, 6)))])


@pytest.mark.long
def test_searches_with_and_without_an_index(database):
    rng = seeded()
    with compared(database, "CREATE EXTENSION intarray; CREATE TABLE sets (id int PRIMARY KEY, a int[])") as both:

        def write(count):
            for _ in range(count):
                value = None if rng.random() < 0.05 else braced(numbers(rng, 5, 20))
                both.run("INSERT INTO sets VALUES (%s, %s) ON CONFLICT (id) DO UPDATE SET a = excluded.a", [rng.randrange(200), value])

        write(200)
        both.holdfast.execute("SET enable_seqscan = off")
        for index in INDEXES:
            if index:
                both.run(f"CREATE INDEX by_elements ON sets USING {index}")
                for condition in ["a @> '{1}'", "a <@ '{1}'", "a && '{1}'", "a = '{1}'", "a @@ '1&!2'", "'1|2'::query_int ~~ a"]:
                    assert "by_elements" in str(both.holdfast.execute(f"EXPLAIN SELECT * FROM sets WHERE {condition}").fetchall()), condition
            write(30)
            for _ in range(20):
                for condition in ["a @> %s", "a <@ %s", "a && %s", "a = %s", "%s @> a", "%s <@ a"]:
                    both.same(f"SELECT * FROM sets WHERE {condition} ORDER BY id", [braced(numbers(rng, 3, 20))])
                for condition in ["a @@ %s::query_int", "%s::query_int ~~ a"]:
                    both.same(f"SELECT * FROM sets WHERE {condition} ORDER BY id", [query(rng, 4, 20)])
            both.same("SELECT s.id, t.id FROM sets s JOIN sets t ON t.a @> s.a WHERE s.id < 10 ORDER BY 1, 2")
            both.run("DROP INDEX IF EXISTS by_elements")


def test_large_queries_need_no_stack(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("""CREATE EXTENSION intarray; CREATE TABLE sets AS SELECT '{1,2}'::int[] AS a;
                           CREATE INDEX ON sets USING gist (a); SET enable_seqscan = off""")
        for text in ["!(" * 20_000 + "1" + ")" * 20_000, "1&(3|(" * 10_000 + "2" + "))" * 10_000, "|".join(map(str, range(2, 3000)))]:
            assert session.execute("SELECT count(*) FROM sets WHERE a @@ %s::query_int::text::query_int", [text]).fetchone() == (1,)
        with pytest.raises(psycopg.errors.StatementTooComplex):
            session.execute("SELECT %s::query_int", ["!" * 300_000 + "1"])
