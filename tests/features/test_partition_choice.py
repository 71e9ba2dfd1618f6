"""A statement plans and locks only the partitions that its constants and parameters leave."""

import psycopg
import pytest

SCHEMA = """
    CREATE TABLE event (day int, id int, body text, PRIMARY KEY (day, id)) PARTITION BY RANGE (day);
    CREATE TABLE other (id int);
""" + "".join(f"CREATE TABLE event{n} PARTITION OF event FOR VALUES FROM ({n}) TO ({n + 1});" for n in range(40))
LOCKED = """SELECT array_agg(DISTINCT relname::text) FROM pg_locks JOIN pg_class c ON c.oid = relation
            WHERE pid = pg_backend_pid() AND relname LIKE 'event%' AND relkind IN ('r', 'p')"""
STATEMENTS = [
    "SELECT body FROM event WHERE day = {} AND id = 1",
    "SELECT body FROM event WHERE day = {} FOR UPDATE",
    "INSERT INTO event VALUES ({}, 1, 'new')",
    "UPDATE event SET body = 'changed' WHERE day = {}",
    "DELETE FROM event WHERE day = {}",
    """MERGE INTO event e USING (VALUES ({}, 1)) s (day, id) ON e.day = s.day AND e.id = s.id
       WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.day, s.id, 'new')""",
    "UPDATE event e SET body = s.body FROM (VALUES ({}, 'changed')) s (day, body) WHERE e.day = s.day AND s.body <> ''",
]


@pytest.fixture
def node(cluster):
    [node] = cluster()
    node.sql(SCHEMA)
    return node


def test_only_the_chosen_partition_is_locked(node):
    with psycopg.connect(node.url(), autocommit=True) as session:
        for statement in STATEMENTS:
            for day in (3, 17, 3, 39):
                for text, values in [(statement.format(day), None), (statement.format("%s::int"), [day])]:
                    with session.transaction(force_rollback=True):
                        session.execute(text, values, prepare=bool(values))
                        assert session.execute(LOCKED).fetchone() == (["event", f"event{day}"],), text


def test_the_plan_of_a_partition_outlives_other_ddl_but_not_its_own(node):
    query = "SELECT body FROM event WHERE day = %s::int AND id = 1"
    with psycopg.connect(node.url(), autocommit=True) as session:
        def plans_and_rows():
            before = node.metrics()["holdfast_sql_plans_total"]
            rows = [row for day in range(40) for row in session.execute(query, [day], prepare=True)]
            return node.metrics()["holdfast_sql_plans_total"] - before, rows

        node.sql("INSERT INTO event VALUES (7, 1, 'old')")
        assert plans_and_rows()[0] >= 40
        node.sql("ALTER TABLE other ADD note text")
        assert plans_and_rows() == (0, [("old",)])
        node.sql("TRUNCATE event7")
        node.sql("INSERT INTO event VALUES (7, 1, 'new')")
        assert plans_and_rows()[1] == [("new",)]
        node.sql("ALTER TABLE event DETACH PARTITION event7")
        assert plans_and_rows()[1] == []


def test_a_joined_row_prunes_only_what_must_match_it(node):
    doubled = "SELECT id AS a FROM other"
    for _ in range(40):
        doubled = f"SELECT a + a AS a FROM ({doubled}) s"
    with psycopg.connect(node.url(), autocommit=True) as session:
        session.execute("INSERT INTO event VALUES (3, 1), (5, 1); CREATE SEQUENCE days START 5; INSERT INTO other VALUES (0)")
        for source, days in [
            ("event JOIN (VALUES (3)) s (day) USING (day)", [3]),
            ("event LEFT JOIN (VALUES (3)) s (day) USING (day)", [3, 5]),
            ("(VALUES (3)) s (day) RIGHT JOIN event USING (day)", [3, 5]),
            ("event JOIN (VALUES (nextval('days'))) s (day) USING (day)", [5]),
            (f"event JOIN ({doubled}) s ON day = a + 3", [3]),
        ]:
            assert session.execute(f"SELECT array_agg(event.day ORDER BY event.day) FROM {source}").fetchone() == (days,), source
        session.execute("MERGE INTO event e USING (VALUES (3)) s (day) ON e.day = s.day WHEN NOT MATCHED BY SOURCE THEN DELETE")
        assert session.execute("SELECT day FROM event").fetchall() == [(3,)]
