"""Long scans, which leaseholders run in batches with typed columns, give what the gateway computes row by row."""

import psycopg
import pytest

TABLE = """
CREATE TABLE t (id bigint PRIMARY KEY, n int, price numeric(12, 2), rate numeric, f float8, code char(4),
                name varchar(40), day date, doc jsonb);
INSERT INTO t
SELECT i, nullif(i % 7, 6), i * 1.25, CASE i WHEN 900 THEN 'NaN' WHEN 1500 THEN 1e30 ELSE round(i % 11 / 10.0, i % 3) END,
       i % 13 / 4.0, chr(97 + i % 3), CASE WHEN i % 9 > 0 THEN 'item ' || i % 40 || repeat('é', i % 15) END,
       date '2020-01-01' + i % 800, jsonb_build_object('k', i % 4)
FROM generate_series(1, 2000) i;
ALTER TABLE t ADD added int DEFAULT 5;
UPDATE t SET added = n WHERE id % 10 = 0;
"""
QUERIES = [
    "SELECT sum(price * rate), count(*) FROM {t} WHERE day < date '2020-03-01' + interval '1 year' AND rate BETWEEN 0.2 AND 0.7",
    "SELECT code, n, sum(price * (1 - rate)), avg(added), max(name), sum(f) FROM {t} GROUP BY 1, 2 ORDER BY 1, 2",
    "SELECT extract(year FROM day), sum(CASE WHEN name LIKE 'item 1%' THEN price ELSE 0 END) FROM {t} GROUP BY 1 ORDER BY 1",
    "SELECT count(*) FILTER (WHERE code = 'a '), count(name) FROM {t} WHERE n <> 0 AND 12 / n > 3",
    "SELECT id, name FROM {t} WHERE code IN ('a', 'c') AND doc->>'k' = '1' AND name NOT LIKE '%2%éé' ORDER BY id",
    "SELECT id FROM {t} WHERE n NOT IN (1, 2) OR added IS NULL ORDER BY id DESC LIMIT 500",
]


@pytest.mark.long
def test_long_scans_give_the_results_of_rows(database):
    with psycopg.connect(database, autocommit=True) as c:
        c.execute(TABLE)
        for query in QUERIES:
            pushed, by_rows = (
                c.execute(query.format(t=t)).fetchall()
                for t in ("t", "(SELECT * FROM t OFFSET 0) t")
            )
            # The text of a decimal shows its scale.
            assert pushed and repr(pushed) == repr(by_rows), query
        # The limit comes before the division by zero, in the same batch.
        limited = c.execute(
            "SELECT id FROM t WHERE price > 700 AND 1 / (id - 570) < 1 ORDER BY id LIMIT 5"
        )
        assert limited.fetchall() == [(key,) for key in range(561, 566)]
        with pytest.raises(psycopg.errors.DivisionByZero):
            c.execute("SELECT count(*) FROM t WHERE 1 / (id - 570) < 1")
        with pytest.raises(psycopg.errors.NumericValueOutOfRange):
            c.execute("SELECT sum(n * 1000000 * id::int) FROM t")
