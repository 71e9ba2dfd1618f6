-- A row that is NULL differs from a row whose fields are NULL.
CREATE TYPE pair AS (x int, y int);
CREATE TABLE shape (id int PRIMARY KEY, corner pair, has_corner bool GENERATED ALWAYS AS (corner IS DISTINCT FROM NULL) STORED);
INSERT INTO shape VALUES (1, NULL), (2, (NULL, NULL)), (3, (1, NULL)), (4, (1, 2));
SELECT id, has_corner, corner IS DISTINCT FROM NULL, NULL IS NOT DISTINCT FROM corner, corner IS NULL, corner IS NOT NULL FROM shape ORDER BY id;
SELECT id FROM shape WHERE (id, corner) IS NOT DISTINCT FROM (id, NULL);
SELECT ROW(NULL::int) IS DISTINCT FROM NULL, ROW(1, NULL) IS DISTINCT FROM NULL;
CREATE INDEX ON shape (id) WHERE corner IS DISTINCT FROM NULL;
SELECT id FROM shape WHERE corner IS DISTINCT FROM NULL AND id > 0 ORDER BY id;
-- Whole rows of outer joins.
CREATE TABLE loose (n int, note text);
INSERT INTO loose VALUES (NULL, NULL);
SELECT g, s IS DISTINCT FROM NULL FROM (VALUES (1), (9)) v (g) LEFT JOIN shape s ON s.id = g ORDER BY g;
SELECT g, l IS DISTINCT FROM NULL FROM (VALUES (1), (9)) v (g) LEFT JOIN loose l ON g = 1 ORDER BY g;
-- Rows without a named type.
SELECT r IS NULL, r IS NOT NULL, r IS DISTINCT FROM NULL FROM (SELECT ROW(id, (corner).y) AS r FROM shape ORDER BY id) s;
SELECT a = b, a IS DISTINCT FROM b FROM loose a, loose b;
SELECT a = b, a < b, a IN (b) FROM (SELECT * FROM loose) a, (SELECT * FROM loose) b;
SELECT count(corner), count(coalesce(corner, (0, 0)::pair)), sum(num_nulls(corner)) FROM shape;
DO $$ DECLARE r record; s shape; BEGIN RAISE NOTICE '% %', r IS DISTINCT FROM NULL, s IS DISTINCT FROM NULL; SELECT 1 AS a, NULL::int AS b INTO r; SELECT * INTO s FROM shape WHERE id = 1; RAISE NOTICE '% % % %', r IS DISTINCT FROM NULL, s IS DISTINCT FROM NULL, r IS NOT NULL, s IS NOT NULL; END $$;
CREATE FUNCTION report() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE '%: old %, new %', tg_op, old IS DISTINCT FROM NULL, new IS DISTINCT FROM NULL; RETURN NULL; END $$;
CREATE TRIGGER added AFTER INSERT ON loose FOR EACH ROW WHEN (new IS DISTINCT FROM NULL) EXECUTE FUNCTION report();
CREATE TRIGGER removed AFTER DELETE ON loose FOR EACH ROW EXECUTE FUNCTION report();
DELETE FROM loose;
INSERT INTO loose VALUES (1, NULL);
ALTER TABLE loose ADD CHECK (ROW(n, note) IS DISTINCT FROM NULL);
INSERT INTO loose VALUES (NULL, NULL);
-- The result of a function that returns void is not NULL, and its text is empty.
SELECT pg_sleep(0) IS NULL, length(pg_sleep(0)::text), pg_sleep(0)::varchar(3) = '', 'a' || pg_sleep(0);
SELECT pg_sleep(0)::int;
