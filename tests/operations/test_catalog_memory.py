"""What has left the catalog leaves the memory of a node."""

import os
import time

import pytest

from harness import eventually

MIB = 1 << 20
HEAP = "holdfast_memory_heap_bytes"
# Small caches are full early.
FLAGS = ["--process-bytes", str(512 * MIB), "--cache-bytes", str(8 * MIB)]
COLUMNS = ", ".join(f"c{n} int" for n in range(300))
SECONDS = float(os.environ.get("HOLDFAST_CHURN_SECONDS", "30"))


def lowest_heap(node, work, seconds):
    """Repeats the work. Buffers fill and empty meanwhile, so the lowest reading tells what stays."""
    readings, end = [], time.monotonic() + seconds
    while time.monotonic() < end:
        work()
        readings.append(node.metrics()[HEAP])
    return min(readings)


@pytest.mark.long
@pytest.mark.timeout(SECONDS + 600)
def test_migrations_and_temporary_tables_leave_the_heap_flat(start):
    """The cache of layouts kept each dropped table and each old version, and the row types had copies of all columns."""
    node = start(flags=FLAGS)
    rounds = 0
    with node.connect() as session:

        def work():
            nonlocal rounds
            rounds += 1
            for _ in range(4):
                session.execute(f"CREATE TEMP TABLE scratch ({COLUMNS}) ON COMMIT DROP; INSERT INTO scratch VALUES (1)")
            session.execute(f"CREATE TEMP TABLE scratch ({COLUMNS}) ON COMMIT DROP; SELECT to_json(scratch) FROM scratch")
            session.execute("CREATE TYPE state AS ENUM ('new', 'paid')")
            session.execute(f"CREATE TABLE orders (id serial PRIMARY KEY, state state, {COLUMNS})")
            for change in ("ALTER TABLE orders ADD note text", "ALTER TYPE state ADD VALUE 'sent'", "CREATE INDEX ON orders (note)",
                           "ALTER TABLE orders DROP c7"):
                session.execute(change)
                session.execute("INSERT INTO orders (state) VALUES ('new')")
            session.execute("DROP TABLE orders; DROP TYPE state")

        _, middle, last = (lowest_heap(node, work, SECONDS / 3) for _ in range(3))
    print(f"{rounds} rounds; the heap went from {middle / MIB:.1f} to {last / MIB:.1f} MiB")
    # Each round defines some types, which the process keeps.
    assert last - middle < 3 * MIB + rounds / 3 * 8192


def settled_heap(node):
    """The lowest of several values of the gauge, which follows once a second."""
    readings = [node.metrics()[HEAP]]

    def has_changed_enough():
        if (reading := node.metrics()[HEAP]) != readings[-1]:
            readings.append(reading)
        return len(readings) > 3

    eventually(has_changed_enough)
    return min(readings[1:])


@pytest.mark.long
def test_migrations_of_wide_tables_with_columns_of_all_kinds_of_types_keep_no_row_types(start):
    """The check of a table with a domain or a composite type kept the row type of each of its versions."""
    node = start(flags=FLAGS)
    columns = ", ".join(f"c{n} int" for n in range(1000))
    with node.connect() as session:

        def heap_after(rounds):
            for _ in range(rounds):
                session.execute("""CREATE TYPE state AS ENUM ('new'); CREATE DOMAIN amount AS int CHECK (VALUE > 0);
                                   CREATE TYPE price AS (net amount); CREATE TYPE span AS RANGE (subtype = float8)""")
                session.execute(f"CREATE TABLE orders (state state, amount amount, price price, span span, {columns})")
                for change in ("ALTER TYPE state ADD VALUE 'paid'", "ALTER TYPE price ADD ATTRIBUTE tax amount",
                               "ALTER TABLE orders ADD note text", "ALTER TABLE orders DROP c7"):
                    session.execute(change)
                session.execute("INSERT INTO orders VALUES ('paid', 1, (2, 3), '[4,5]')")
                session.execute("DROP TABLE orders; DROP TYPE state, price, span; DROP DOMAIN amount")
            return settled_heap(node)

        before, after = heap_after(20), heap_after(40)
    print(f"the heap went from {before / MIB:.1f} to {after / MIB:.1f} MiB")
    assert after - before < 5 * MIB


@pytest.mark.long
def test_the_versions_of_an_enum_share_their_values(start):
    node = start(flags=FLAGS)
    labels = ", ".join(f"'value {n}'" for n in range(3000))
    with node.connect() as session:
        session.execute(f"CREATE TYPE code AS ENUM ({labels}); CREATE TABLE t (code code)")
        before = node.metrics()[HEAP]
        for n in range(200):
            session.execute(f"ALTER TYPE code ADD VALUE 'new {n}' BEFORE 'value {15 * n}'")
        names = session.execute("SELECT enum_range(NULL::code)::text[]").fetchone()[0]
    assert names == [name for n in range(3000) for name in [f"new {n // 15}"] * (n % 15 == 0) + [f"value {n}"]]
    # The gauge follows once a second, so first it must show memory that was taken after all that.
    with node.connect() as session:
        session.execute("SELECT length(set_config('my.value', repeat('x', 3 << 20), false))")
        stale = node.metrics()[HEAP]
        eventually(lambda: node.metrics()[HEAP] != stale)
    assert node.metrics()[HEAP] - before < 25 * MIB
