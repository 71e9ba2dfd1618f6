CREATE TABLE route (id int PRIMARY KEY, line text, stops int[]);
INSERT INTO route VALUES (1, 'a', '{1,2}'), (2, 'a', '{3,4,5}'), (3, 'b', '{6}');
-- Set-returning functions run after DISTINCT ON only if there is an ORDER BY.
SELECT DISTINCT ON (line) line, unnest(stops) FROM route ORDER BY line, id DESC;
SELECT DISTINCT ON (line) line, unnest(stops) FROM route WHERE id > 1;
-- In the only row of INSERT, they give several rows.
CREATE TABLE stop (id serial, route int, name varchar(3));
INSERT INTO stop VALUES (DEFAULT, generate_series(1, (SELECT max(id) FROM route)), unnest('{x,y}'::text[])) RETURNING *;
INSERT INTO route VALUES (generate_series(8, 7));
INSERT INTO stop (route) VALUES (generate_series(1, 2)), (3);
-- A WITH query can read the columns of outer queries.
SELECT id, s.* FROM route r, LATERAL (WITH own AS (SELECT r.id * 10 AS n) SELECT n FROM own) s ORDER BY 1;
SELECT id, s.* FROM route r LEFT JOIN LATERAL (WITH RECURSIVE down (n) AS (SELECT r.id UNION ALL SELECT n - 1 FROM down WHERE n > 1) SELECT count(*) FROM down a JOIN down b ON a.n < b.n) s ON true ORDER BY 1;
SELECT id, s.* FROM route r, LATERAL (WITH a AS (SELECT r.line), b AS (SELECT upper(line) FROM a) SELECT * FROM b UNION ALL SELECT * FROM a) s WHERE id = 3;
WITH every AS (SELECT n FROM route r, LATERAL (WITH own AS (SELECT r.id AS n) SELECT n FROM own) s) SELECT count(*) FROM every a, every b;
SELECT line, (WITH own AS (SELECT line) SELECT upper(line) FROM own) FROM route GROUP BY ROLLUP (line) ORDER BY 1;
SELECT (WITH own AS (SELECT id) SELECT * FROM own) FROM route GROUP BY line;
SELECT r.id, s.n FROM route r, LATERAL (WITH own AS (SELECT id AS n FROM stop WHERE route = r.id) SELECT n FROM own) s ORDER BY 1 FOR UPDATE;
WITH pair AS (SELECT ROW(1, 'x'::text) AS p) SELECT (p).f2 FROM pair;
-- Rows in VALUES, and whole rows with aliases.
SELECT v.* FROM route r, LATERAL (VALUES (0, r.*)) v WHERE r.id = 3;
VALUES ((SELECT 1) IN (SELECT id FROM route)), (false);
SELECT row_to_json(r), (r.*)::text FROM route r (a, b) WHERE a = 3;
-- Infinite offsets reach every value but NaN. An offset may exceed the type of the key, and may be an outer column.
CREATE TABLE reading (f float4, n numeric);
INSERT INTO reading VALUES ('-inf', '-inf'), (1, 1), (2, 2), ('inf', 'inf'), ('nan', 'nan'), (NULL, NULL);
SELECT f, count(*) OVER (ORDER BY f RANGE BETWEEN 'inf' PRECEDING AND 'inf' FOLLOWING), count(*) OVER (ORDER BY f DESC RANGE BETWEEN 'inf' PRECEDING AND 'inf' PRECEDING), count(*) OVER (ORDER BY n RANGE BETWEEN 'inf' FOLLOWING AND 'inf' FOLLOWING) FROM reading ORDER BY 1;
SELECT count(*) OVER (ORDER BY id::int2 RANGE 100000 PRECEDING) FROM route;
SELECT id, ARRAY(SELECT sum(n) OVER (ORDER BY n ROWS r.id PRECEDING) FROM generate_series(1, 4) n) FROM route r ORDER BY 1;
-- NULLIF has the type in which it compares. A cast without a modifier drops that of its column.
SELECT pg_typeof(nullif(name, 'x')), 1 / nullif(route + 1, 0.0), pg_typeof(nullif(route + (random() * 0)::int, 0.5)) FROM stop WHERE id = 1;
CREATE TABLE plain AS SELECT name, name::varchar AS wide FROM stop;
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'plain'::regclass AND attname IN ('name', 'wide') ORDER BY attnum;
-- DISTINCT of a user's aggregate can be ordered by any of its arguments.
CREATE FUNCTION add_pair(text, int, text) RETURNS text LANGUAGE sql AS $$ SELECT $1 || $2 || $3 $$;
CREATE AGGREGATE pairs(int, text) (SFUNC = add_pair(text, int, text), STYPE = text, INITCOND = '');
SELECT pairs(DISTINCT id % 2, line ORDER BY line DESC, id % 2) FROM route, generate_series(1, 2);
-- A subquery runs only where CASE or COALESCE reaches it. One in a window function runs for all rows.
SELECT id, CASE WHEN id > 1 THEN 2 IN (SELECT 2 / (r.id - 1)) END, coalesce(nullif(id, 3), (SELECT id FROM route WHERE line = r.line)) FROM route r ORDER BY 1;
SELECT id, CASE WHEN id = 3 THEN sum((SELECT r.id)) OVER () END, coalesce(lag(id) OVER (ORDER BY id), max((SELECT r.id)) OVER ()) FROM route r ORDER BY 1;
SELECT line, coalesce(nullif(count(*), 1), (SELECT -id FROM route WHERE line = r.line)), CASE WHEN count(*) > 1 THEN max(id) < ALL (SELECT 3) END FROM route r GROUP BY line ORDER BY 1;
-- Clauses after parentheses belong to the query inside.
(SELECT id FROM route LIMIT 1) ORDER BY line DESC;
(SELECT id FROM route ORDER BY id) LIMIT 1 FOR UPDATE;
-- A function of a row can be written like a column.
CREATE FUNCTION stop_count(route) RETURNS int LANGUAGE sql AS $$ SELECT cardinality($1.stops) $$;
SELECT r.stop_count, (r).stop_count, (r.*).stop_count FROM route r ORDER BY id;
SELECT s.stop_count FROM stop s;
-- Rows that are compared by their representation need no equality for their fields.
CREATE TABLE doc (n numeric, body json);
INSERT INTO doc VALUES (1.0, '{}'), (1.00, '{}'), (1.0, '{ }'), (1.0, NULL);
SELECT count(*) FILTER (WHERE a *= b), count(*) FILTER (WHERE a *<> b), count(*) FILTER (WHERE a *< b), count(*) FILTER (WHERE a *>= b) FROM doc a, doc b;
SET search_path = pg_catalog;
SELECT current_schema;
