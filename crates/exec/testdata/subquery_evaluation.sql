-- A plan does not change how often, or for which rows, an expression is evaluated.
CREATE SEQUENCE s;
WITH c AS NOT MATERIALIZED (SELECT nextval('s') AS n) SELECT a.n = b.n FROM c a, c b;
CREATE TABLE o (id int, k int);
CREATE TABLE i (k int, v text);
INSERT INTO o VALUES (1, 1), (2, 1), (3, 2), (4, 2);
INSERT INTO i VALUES (1, '1'), (2, '2'), (9, 'not a number');
SELECT count(DISTINCT n) FROM (SELECT (SELECT max(nextval('s')) FROM i WHERE i.k = o.k) AS n FROM o) x;
SELECT id, (SELECT sum(v::int) FROM i WHERE i.k = o.k) FROM o ORDER BY id;
SELECT id, (SELECT sum(10 / (9 - i.k)) FROM i WHERE i.k = o.k) FROM o ORDER BY id;
SELECT id FROM o WHERE 1 IN (SELECT v::int FROM i WHERE i.k = o.k) ORDER BY id;
-- A constant is a grouping key like any other.
SELECT 'x' AS c, count(*) FROM o GROUP BY ROLLUP (1) ORDER BY 1;
SELECT 7 AS c, k, count(*) FROM o GROUP BY GROUPING SETS ((c), (k)) ORDER BY 2;
SELECT 'x' AS a, 'x' AS b, count(*) FROM o GROUP BY ROLLUP (1) ORDER BY 1;
SELECT 7 AS a, 7 AS b, count(*) FROM o GROUP BY ROLLUP (b) ORDER BY 2;
SELECT 7 AS a, 7 AS b, count(*) FROM o GROUP BY ROLLUP (a, b) ORDER BY 1, 2;
-- A subquery in a derived table runs only where the outer query reads its result.
SELECT id, CASE WHEN k > 1 THEN b END FROM (SELECT id, k, (SELECT 6 / (k - 1)) AS b FROM o) s ORDER BY id;
SELECT sum(b) FILTER (WHERE k > 1) FROM (SELECT id, k, (SELECT 6 / (k - 1)) AS b FROM o) s WHERE id < 4;
SELECT id FROM (SELECT id, k, (SELECT 6 / (k - 1)) AS b FROM o) s WHERE k = 1 OR b > 6 ORDER BY id;
SELECT id, CASE WHEN id > 1 THEN b END FROM (SELECT id, (SELECT 6 / (k - 1)) AS b FROM o) s;
SELECT id, CASE WHEN k > 1 THEN b END FROM (SELECT id, k, 6 / (k - 1) AS b FROM o WHERE id > 1) s ORDER BY id;
SELECT sum(n) FILTER (WHERE k < 9) FROM (SELECT k, v::int AS n FROM i) s;
-- A comparison with an uncorrelated subquery guards a condition that can fail.
CREATE TABLE e (z int);
INSERT INTO e VALUES (0), (2), (5);
SELECT q FROM (SELECT 100 / z AS q FROM e WHERE z > (SELECT min(id) FROM o)) x WHERE q > 30;
SELECT q FROM (SELECT z, 100 / z AS q FROM e) x WHERE z > (SELECT min(id) FROM o) AND q > 30;
SELECT z FROM e WHERE z > (SELECT min(id) FROM o) AND z < (SELECT max(id) FROM o) AND 100 / z > 30;
SELECT z FROM e WHERE 100 / z > (SELECT max(id) * 10 FROM o) AND z <> 0;
SELECT q FROM (SELECT z, 100 / z AS q FROM e) x WHERE q > (SELECT max(id) * 10 FROM o) AND z <> 0;
