-- ctid identifies a row. Its text differs from PostgreSQL's, so no statement here shows it.
CREATE TABLE visits (page text, n int);
INSERT INTO visits VALUES ('a', 1), ('a', 1), ('a', 1), ('b', 2), ('b', 2), (NULL, NULL), (NULL, NULL), ('c', 3);
SELECT count(DISTINCT ctid), pg_typeof(min(ctid)) FROM visits;
BEGIN;
DELETE FROM visits WHERE ctid IN (SELECT ctid FROM (SELECT ctid, row_number() OVER (PARTITION BY page ORDER BY n) AS place FROM visits) numbered WHERE place > 1);
SELECT * FROM visits ORDER BY page;
ROLLBACK;
BEGIN;
DELETE FROM visits a USING visits b WHERE a.ctid < b.ctid AND a.page = b.page;
SELECT * FROM visits ORDER BY page;
ROLLBACK;
DELETE FROM visits WHERE ctid NOT IN (SELECT max(ctid) FROM visits GROUP BY page);
UPDATE visits SET n = n + 10 WHERE ctid = ANY (ARRAY(SELECT ctid FROM visits ORDER BY page LIMIT 2 FOR UPDATE));
SELECT * FROM visits ORDER BY page;
-- A key of several columns, an outer join, and the text of a value.
CREATE TABLE pairs (a text, b text, n int, PRIMARY KEY (b, a));
INSERT INTO pairs VALUES ('x', 'yz', 1), ('zx', 'y', 2), ('', 'yzx', 3);
SELECT count(DISTINCT ctid), bool_and(ctid::text::tid = ctid) FROM pairs;
SELECT v.page, p.ctid IS NULL FROM visits v LEFT JOIN pairs p ON p.n = v.n ORDER BY 1;
SELECT count(*) FROM (SELECT ctid FROM pairs GROUP BY ctid) grouped;
CREATE TABLE chosen AS SELECT ctid AS place FROM pairs WHERE n > 1;
DELETE FROM pairs USING chosen WHERE pairs.ctid = place RETURNING pairs.ctid = place;
SELECT * FROM pairs;
CREATE VIEW places AS SELECT ctid AS place, page FROM visits;
SELECT count(*) FROM places JOIN visits ON visits.ctid = place;
SELECT ctid FROM visits, pairs;
SELECT 'x'::tid;
