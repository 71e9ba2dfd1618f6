"""A row that is too wide for the path of single rows gets the same values as a narrow one."""


def test_a_wide_insert_takes_one_value_of_its_sequence(cluster):
    [node] = cluster(1)
    with node.connect() as session:
        session.execute("CREATE TABLE t (id serial PRIMARY KEY, body text)")
        insert = "INSERT INTO t (body) VALUES (%s) RETURNING id"
        assert [session.execute(insert, ["x" * width]).fetchone()[0] for width in (1, 2 << 20, 1)] == [1, 2, 3]
