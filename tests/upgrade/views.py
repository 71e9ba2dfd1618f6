"""Views that the old binary has stored. They give the same rows at each node, and keep their meaning from cluster version 8 on."""

from streams.database import Database

from .member import Member, wait

CHOICES_FROM = 8
SCHEMA = """
    CREATE TABLE part (id int PRIMARY KEY, kind text NOT NULL, price int NOT NULL, added timestamptz NOT NULL);
    INSERT INTO part VALUES (1, 'bolt', 10, '2024-03-01 06:00Z'), (2, 'bolt', 30, '2024-03-01 15:00Z'), (3, 'nut', 5, '2024-03-02 00:00Z');
    CREATE FUNCTION taxed(price numeric) RETURNS int IMMUTABLE RETURN price * 2;
    CREATE VIEW priced AS SELECT id, kind, taxed(price) AS gross FROM part;
    CREATE VIEW kinds AS SELECT kind, sum(gross)::int AS total, rank() OVER (ORDER BY sum(gross) DESC)::int FROM priced GROUP BY kind;
    CREATE VIEW recent AS SELECT id FROM part WHERE added > '2024-03-01 12:00';
    CREATE VIEW cheap AS SELECT * FROM part WHERE price < 20 WITH CHECK OPTION;
    CREATE MATERIALIZED VIEW kept AS TABLE kinds"""
KINDS = [("bolt", 80, 1), ("nut", 10, 2)]
ROWS = {"priced": [(1, "bolt", 20), (2, "bolt", 60), (3, "nut", 10)], "kinds": KINDS, "kept": KINDS, "recent": [(2,), (3,)]}
BETTER_FIT = "CREATE FUNCTION taxed(price int) RETURNS int IMMUTABLE RETURN 0"


class Views:
    """Each restarted node adds one, so the old binary also reads those of the new one."""

    def __init__(self, database: Database, members: list[Member], old_version: int) -> None:
        self.database, self.members, self.old_version = database, members, old_version
        self.rows = dict(ROWS)
        database.run(f"SET timezone = 'UTC'; {SCHEMA}")

    def check(self, restarted: Member) -> None:
        name = f"later{len(self.rows)}"
        restarted.query(f"CREATE VIEW {name} AS SELECT id, taxed(price) FROM cheap JOIN recent USING (id)")
        self.rows[name] = [(3, 10)]
        assert restarted.node.sql("UPDATE cheap SET price = price RETURNING price") in ([(10,), (5,)], [(5,), (10,)])
        restarted.query("REFRESH MATERIALIZED VIEW kept")
        self._read_all("UTC")

    def finish(self) -> None:
        if self.old_version < CHOICES_FROM:
            review = "SELECT bool_and(choices_stored) FROM holdfast_definitions_to_review WHERE name = 'public.recent' AND reason = 'literals'"
            wait("the stored choices of the old views", lambda: self.database.value(review))
        self.database.run(BETTER_FIT)
        self.database.run("REFRESH MATERIALIZED VIEW kept")
        # There, noon is after the second part was added.
        self._read_all("America/New_York")

    def _read_all(self, timezone: str) -> None:
        for member in self.members:
            with member.connect() as session:
                session.execute(f"SET timezone = '{timezone}'".encode())
                found = {name: sorted(session.execute(f"TABLE {name}".encode()).fetchall()) for name in self.rows}
            assert found == self.rows, f"the views at node {member.node.number} have {found}"
