-- A volatile operand of CASE or NULLIF is evaluated once.
CREATE SEQUENCE s;
SELECT CASE nextval('s') % 3 WHEN 0 THEN 'a' WHEN 2 THEN 'c' WHEN 1.0 THEN 'b' END FROM generate_series(1, 3);
SELECT nullif(nextval('s'), 5) FROM generate_series(1, 3);
SELECT CASE nextval('s') WHEN NULL THEN 0 WHEN CASE nextval('s') WHEN 0 THEN 0 WHEN 8 THEN 7 END THEN nullif(nextval('s'), 0) ELSE 1 / (random() * 0)::int END;
SELECT count(*) FROM generate_series(1, 100) WHERE CASE floor(random() * 2) WHEN 0 THEN false WHEN 1 THEN false ELSE true END;
CREATE TABLE calls (n int);
CREATE FUNCTION called() RETURNS int LANGUAGE sql AS 'INSERT INTO calls SELECT count(*) + 1 FROM calls RETURNING n';
SELECT CASE called() WHEN 5 THEN 0 WHEN (SELECT 1) THEN nullif(called(), 0) END;
-- Also in a stored expression.
CREATE TABLE t (a text DEFAULT CASE called() WHEN 0 THEN 'x' WHEN 3 THEN 'y' ELSE 'z' END, b int DEFAULT nullif(called(), 6));
INSERT INTO t VALUES (DEFAULT, DEFAULT) RETURNING *;
INSERT INTO t VALUES (DEFAULT, DEFAULT) RETURNING *;
SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = 't'::regclass AND adnum = 2;
-- The check of a domain runs once for an INSERT of one row.
CREATE DOMAIN counted AS int CHECK (called() > 0);
CREATE TABLE one (id serial PRIMARY KEY, v counted);
INSERT INTO one (v) VALUES (1) RETURNING id;
SELECT count(*) FROM calls;
