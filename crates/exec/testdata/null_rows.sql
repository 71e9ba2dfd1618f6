-- A row whose fields are all NULL passes IS NULL, but it is a value.
CREATE TYPE pair AS (a int, b int);
CREATE TABLE t (id int PRIMARY KEY, p pair);
CREATE INDEX ON t (p);
INSERT INTO t VALUES (1, NULL), (2, (NULL, NULL)), (3, (1, NULL)), (4, (1, 2));
SELECT id FROM t WHERE p IS NULL ORDER BY id;
SELECT id FROM t WHERE p IS NOT NULL ORDER BY id;
SELECT id, ROW(p, NULL) IS NULL, ROW(p, 1) IS NOT NULL FROM t ORDER BY id;
CREATE TABLE keyed (p pair PRIMARY KEY, n int, q pair NOT NULL DEFAULT (1, 1));
INSERT INTO keyed VALUES ((NULL, NULL), 1);
MERGE INTO keyed USING (SELECT (NULL, NULL)::pair AS p) s ON keyed.n = 1 WHEN MATCHED THEN UPDATE SET n = 2 WHEN NOT MATCHED THEN INSERT VALUES ((5, 5), 5);
INSERT INTO keyed VALUES ((NULL, NULL), 3) ON CONFLICT (p) DO UPDATE SET n = keyed.n + 1 RETURNING n, xmax = 0;
UPDATE keyed SET q = (NULL, NULL) WHERE p = (NULL, NULL)::pair;
SELECT * FROM keyed;
