"""DuckDB's PostgreSQL scanner: creates tables, reads them in parallel ranges of ctid, and changes rows by ctid."""

import os
import pathlib
import sys

import duckdb

ROWS = 3000
[extension] = pathlib.Path(sys.prefix, "lib").rglob("postgres_scanner.duckdb_extension")
duck = duckdb.connect(config={"threads": 4, "autoinstall_known_extensions": False})
duck.load_extension(str(extension))
duck.execute(f"ATTACH '{os.environ['DATABASE_URL']}' AS pg (TYPE postgres)")
duck.execute("SET pg_pages_per_task = 2")

for table, key in [("numbered", "id int PRIMARY KEY"), ("named", "id text PRIMARY KEY"), ("keyless", "id int")]:
    duck.execute(f"CREATE TABLE pg.{table} ({key}, n int, price decimal(8, 2), day date, tags text[])")
    duck.execute(f"INSERT INTO pg.{table} SELECT i - 5, 1, i / 4, DATE '2024-01-01' + i::int, ['a', md5(i::text)] FROM range({ROWS}) r (i)")
    duck.execute(f"CALL postgres_execute('pg', 'ANALYZE {table}'); CALL pg_clear_cache()")
    [(pages,)] = duck.sql(f"FROM postgres_query('pg', 'SELECT relpages FROM pg_class WHERE relname = $${table}$$')").fetchall()
    assert pages >= 4, "one worker would read the whole table"
    totals = f"SELECT count(*), count(DISTINCT id), sum(n), max(len(tags)) FROM pg.{table}"
    assert duck.sql(totals).fetchall() == [(ROWS, ROWS, ROWS, 2)]
    # This transaction exports its snapshot, and writes afterwards.
    duck.execute("BEGIN")
    assert duck.sql(totals).fetchall() == [(ROWS, ROWS, ROWS, 2)]
    assert duck.execute(f"UPDATE pg.{table} SET n = n + 1 WHERE price < 25").fetchall() == [(100,)]
    assert duck.execute(f"DELETE FROM pg.{table} WHERE day < DATE '2024-01-11'").fetchall() == [(10,)]
    duck.execute("COMMIT")
    assert duck.sql(totals).fetchall() == [(ROWS - 10, ROWS - 10, ROWS + 80, 2)]

for _ in range(2):
    duck.execute("CREATE OR REPLACE TABLE pg.report AS SELECT a.n, count(*) AS total FROM pg.numbered a JOIN pg.keyless USING (id) GROUP BY 1")
assert duck.sql("FROM pg.report ORDER BY n").fetchall() == [(1, ROWS - 100), (2, 90)]
print("checked")
