"""ON CONFLICT DO UPDATE neither reads nor changes a row that a view or a policy hides."""

import psycopg
import pytest

TABLE = """CREATE TABLE pay (id int PRIMARY KEY, amount int, is_open bool);
    INSERT INTO pay VALUES (1, 700, false), (2, 50, true), (3, 900, NULL)"""
UPSERT = "INSERT INTO {} AS p VALUES ({}, 0, true) ON CONFLICT (id) DO UPDATE SET amount = p.amount + 1 {}"


@pytest.mark.parametrize("options", ["", "WITH (security_barrier)"])
def test_a_view_hides_the_conflicting_row(database, options):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute(f"""{TABLE}; CREATE VIEW open {options} AS SELECT * FROM pay WHERE is_open;
            CREATE FUNCTION tell(int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE 'saw %', $1; END $$;
            CREATE VIEW curious AS SELECT * FROM open WHERE (SELECT tell(amount));
            CREATE VIEW listed AS SELECT * FROM pay WHERE id IN (SELECT id FROM open)""")
        for view, hider in [("open", "open"), ("curious", "open"), ("listed", "listed")]:
            for key, rest in [(1, "RETURNING *"), (1, "WHERE p.amount < 0"), (3, "WHERE tell(p.amount)")]:
                with pytest.raises(psycopg.errors.InsufficientPrivilege, match=f'through view "{hider}"'):
                    c.execute(UPSERT.format(view, key, rest))
        with pytest.raises(psycopg.errors.RaiseException, match="saw 50"):
            c.execute(UPSERT.format("curious", 2, ""))
        for view, key in [("open", 2), ("listed", 2), ("open", 4)]:
            assert c.execute(UPSERT.format(view, key, "")).rowcount == 1
        assert c.execute("INSERT INTO open VALUES (1, 0, true) ON CONFLICT DO NOTHING").rowcount == 0
        assert c.execute("SELECT amount FROM pay ORDER BY id").fetchall() == [(700,), (52,), (900,), (0,)]


def test_the_where_tells_nothing_about_a_row_that_a_policy_hides(start):
    node = start(secure=True)
    node.sql(f"""{TABLE}; CREATE ROLE clerk; ALTER TABLE pay ENABLE ROW LEVEL SECURITY;
        CREATE POLICY reads ON pay FOR SELECT USING (is_open); CREATE POLICY adds ON pay FOR INSERT WITH CHECK (true);
        CREATE VIEW every WITH (security_invoker) AS SELECT * FROM pay WHERE id > 0;
        GRANT ALL ON pay, every TO clerk""")
    # A statement on the view runs row by row.
    for target in ("pay", "every"):
        for key, where in [(1, "p.amount > 600"), (1, "p.amount > 800"), (2, "p.amount = 50")]:
            with pytest.raises(psycopg.errors.InsufficientPrivilege, match="USING expression"):
                node.sql("SET ROLE clerk; " + UPSERT.format(target, key, f"WHERE {where}"))
        # The role can read this row, and does not update it.
        node.sql("SET ROLE clerk; " + UPSERT.format(target, 2, "WHERE p.amount = 51"))
    assert node.sql("SELECT amount FROM pay ORDER BY id") == [(700,), (50,), (900,)]
