-- recorded-by-hand: as PostgreSQL, except for the positions of errors.
CREATE TABLE bad (a int, b int GENERATED ALWAYS AS (a) STORED, c int GENERATED ALWAYS AS (b) STORED);
WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n FROM t WHERE n IN (SELECT n FROM t)) SELECT * FROM t;
WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT 2 FROM t a, t b) SELECT * FROM t;
WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL (SELECT 2 EXCEPT SELECT n FROM t)) SELECT * FROM t;
SELECT CASE WHEN true THEN generate_series(1, 3) END;
CREATE EXTENSION IF NOT EXISTS plpgsql;
-- PostgreSQL refuses an order that does not fit the DISTINCT ON inside of the parentheses. Here it sorts the result.
(SELECT DISTINCT ON (a) a, b FROM (VALUES (1, 20), (2, 10)) AS v (a, b)) ORDER BY b;
-- The end of this frame overflows with the zone. PostgreSQL 15 then finds no rows.
SELECT t, count(*) OVER (ORDER BY t RANGE BETWEEN CURRENT ROW AND interval '2562047776 hours' FOLLOWING) FROM (VALUES (timetz '11:00-15'), ('11:30-15')) v (t);
