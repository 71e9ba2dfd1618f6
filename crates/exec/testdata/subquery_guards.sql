-- A condition with an uncorrelated subquery guards one that can fail.
CREATE TABLE t (id int PRIMARY KEY, z int, kind text, value text);
INSERT INTO t VALUES (1, 0, 'word', 'x'), (2, 2, 'number', '7'), (3, 5, 'number', '3'), (4, -1, 'word', 'y'), (5, NULL, NULL, NULL);
CREATE TABLE options (zero int, two int, word text, number text, is_on bool);
INSERT INTO options VALUES (0, 2, 'word', 'number', false);
CREATE TABLE u (id int PRIMARY KEY, t_id int);
INSERT INTO u VALUES (1, 1), (2, 2), (3, 3);
-- Comparisons, in both orders
SELECT id FROM t WHERE z <> (SELECT 0) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE 100 / z > 30 AND z <> (SELECT 0) ORDER BY 1;
SELECT id FROM t WHERE z = (SELECT 2) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE z <> (SELECT zero FROM options) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE z = (SELECT two FROM options) AND 100 % z = 0 ORDER BY 1;
SELECT id FROM t WHERE z = (SELECT max(two) FROM options) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE z > (SELECT zero FROM options) AND ln(z) > 1 ORDER BY 1;
SELECT id FROM t WHERE z <> (SELECT max(two) - 2 FROM options) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE z IS DISTINCT FROM (SELECT zero FROM options) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE z NOT IN ((SELECT 0), (SELECT -1)) AND 100 / z + 1 > 30 ORDER BY 1;
SELECT id FROM t WHERE z <> (SELECT 0) AND z <> (SELECT -1) AND 100 / z + 100 / (z + 1) > 40 ORDER BY 1;
SELECT id FROM t WHERE z <> (SELECT 1) - (SELECT 1) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE z <> (SELECT 0) AND (SELECT 100) / z > 30 ORDER BY 1;
-- Another column is the guard.
SELECT id FROM t WHERE kind = (SELECT number FROM options) AND value::int > 5 ORDER BY 1;
SELECT id FROM t WHERE kind <> (SELECT word FROM options) AND value::int > 5 ORDER BY 1;
-- NOT IN
SELECT id FROM t WHERE z NOT IN (SELECT zero FROM options) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM t WHERE 100 / z > 30 AND z NOT IN (SELECT 0 UNION ALL SELECT 5) ORDER BY 1;
-- The guard reads no row.
SELECT id FROM t WHERE (SELECT is_on FROM options) AND 100 / z > 30;
SELECT id FROM t WHERE (SELECT count(*) FROM options) > 1 AND 100 / z > 30;
SELECT id FROM t WHERE EXISTS (SELECT FROM options WHERE is_on) AND 100 / z > 30;
SELECT id FROM t WHERE NOT EXISTS (SELECT FROM options) AND value::int > 5;
SELECT id FROM t WHERE 1 IN (SELECT zero FROM options) AND 100 / z > 30;
SELECT id FROM t WHERE EXISTS (SELECT FROM options) AND z <> 0 AND 100 / z > 30;
-- Joins, derived tables, aggregates and writes
SELECT t.id FROM t JOIN u ON u.t_id = t.id WHERE z <> (SELECT 0) AND 100 / z > 30 ORDER BY 1;
SELECT t.id FROM t, u WHERE u.t_id = t.id AND z = (SELECT two FROM options) AND 100 / z > 30 ORDER BY 1;
SELECT u.id, t.id FROM u LEFT JOIN t ON u.t_id = t.id AND z <> (SELECT 0) AND 100 / z > 30 ORDER BY 1;
SELECT id FROM (SELECT id, z, 100 / z AS share FROM t) s WHERE z <> (SELECT 0) AND share > 30 ORDER BY 1;
SELECT count(*), sum(100 / z) FROM t WHERE z <> (SELECT 0) AND 100 / z > 10;
SELECT kind FROM t GROUP BY kind HAVING max(z) <> (SELECT 0) AND 100 / max(z) > 10 ORDER BY 1;
SELECT id FROM t WHERE z <> (SELECT 0) AND 100 / z > 30 FOR UPDATE;
UPDATE t SET value = '8' WHERE z <> (SELECT zero FROM options) AND 100 / z > 30 RETURNING id;
DELETE FROM t WHERE z = (SELECT -1) AND 100 / z < 0 RETURNING id;
-- A guard that lets the value pass does not hide the error.
SELECT id FROM t WHERE z <> (SELECT 1) AND 100 / z > 30;
-- A subquery that fails by itself runs only if a row needs it.
SELECT id FROM t WHERE id > 100 AND z <> (SELECT 1 / zero FROM options) AND 100 / z > 30;
