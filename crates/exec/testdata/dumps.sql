-- What pg_dump reads: system columns, default privileges, dependencies, comments, and definitions with all schemas.
SELECT kind, acldefault(kind::"char", oid) FROM pg_roles, unnest('{c,r,s,d,f,l,L,n,p,t,F,S,T}'::text[]) kind WHERE rolname = 'postgres';
SELECT acldefault('x', 10);
SELECT nspname, pg_get_userbyid(nspowner), nspacl, obj_description(oid, 'pg_namespace') FROM pg_namespace WHERE nspname = 'public';
SELECT typname[0], typname[3], typname[40] = '' FROM pg_type WHERE typname IN ('text', '_text') ORDER BY 1;
-- tableoid
CREATE SCHEMA shop;
CREATE TYPE mood AS ENUM ('sad', 'ok');
CREATE TABLE shop.orders (id serial PRIMARY KEY, gone int, net numeric(10,2) CHECK (net >= 0), tax numeric DEFAULT 0.19, gross numeric GENERATED ALWAYS AS (net + tax) STORED, mood mood DEFAULT 'ok' CONSTRAINT never_sad CHECK (mood <> 'sad'));
CREATE TABLE items (id int PRIMARY KEY, first int REFERENCES shop.orders, what text UNIQUE);
CREATE VIEW shop.dear AS SELECT * FROM shop.orders WHERE net > 100;
INSERT INTO shop.orders (net) VALUES (5);
SELECT tableoid::regclass, id FROM shop.orders;
SELECT tableoid::regclass FROM pg_class LIMIT 1;
SELECT o.tableoid::regclass, i.tableoid::regclass FROM shop.orders o LEFT JOIN items i ON i.first = o.id;
UPDATE shop.orders SET tax = 1 WHERE tableoid = 'shop.orders'::regclass RETURNING tableoid::regclass;
SELECT tableoid FROM shop.orders, items;
SELECT tableoid FROM shop.dear;
SELECT tableoid FROM (SELECT 1) s;
SELECT * FROM shop.orders;
-- The numbers of dropped columns are still listed.
DROP VIEW shop.dear;
ALTER TABLE shop.orders DROP gone;
SELECT attnum, attname, attisdropped, atttypid FROM pg_attribute WHERE attrelid = 'shop.orders'::regclass AND attnum BETWEEN 1 AND 3 ORDER BY 1;
-- Definitions
SET search_path = shop, public;
CREATE SEQUENCE counter;
CREATE TABLE lines (n int DEFAULT nextval('counter') * 2, note text DEFAULT E'a\\b');
CREATE VIEW lately AS SELECT o.id, n, sum(tax) AS taxes FROM orders o JOIN lines ON n = o.id WHERE net > 10 AND mood = 'ok' AND note LIKE 'x%' GROUP BY o.id, n;
CREATE VIEW public.more AS SELECT * FROM lately WHERE taxes > 1 LIMIT 5;
CREATE TABLE words (w varchar(5));
CREATE VIEW shapes AS SELECT id, CASE WHEN tax > 1 THEN 'big' ELSE w END AS size, 'x' AS mark FROM orders, words WHERE w = 'a' ORDER BY id;
CREATE VIEW numbers AS (SELECT id FROM orders UNION SELECT n FROM lines) UNION ALL SELECT 1;
SET search_path = '';
SELECT pg_get_viewdef('shop.shapes'::regclass);
SELECT pg_get_viewdef('shop.numbers'::regclass);
SELECT pg_get_viewdef('shop.lately'::regclass);
SELECT pg_get_viewdef('public.more'::regclass);
SELECT adrelid::regclass, pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid >= 16384 ORDER BY adrelid::regclass::text, adnum;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'shop.orders'::regclass ORDER BY conname;
SET search_path = shop, public;
SELECT pg_get_viewdef('lately'::regclass);
RESET search_path;
-- Comments on an index and on its constraint
COMMENT ON INDEX shop.orders_pkey IS 'index';
COMMENT ON CONSTRAINT orders_pkey ON shop.orders IS 'constraint';
COMMENT ON CONSTRAINT never_sad ON shop.orders IS 'check';
COMMENT ON TYPE mood IS 'type';
SELECT classoid::regclass, pg_describe_object(classoid, objoid, objsubid), description FROM pg_description WHERE objoid >= 16384 ORDER BY 1, 2;
SELECT obj_description('shop.orders_pkey'::regclass, 'pg_class'), obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'orders_pkey';
-- Dependencies (tables have no row types here)
SELECT * FROM (SELECT pg_describe_object(classid, objid, objsubid) AS object, deptype, pg_describe_object(refclassid, refobjid, refobjsubid) AS needs FROM pg_depend WHERE objid >= 16384 AND classid::regclass::text IN ('pg_class', 'pg_constraint', 'pg_attrdef', 'pg_rewrite')) d WHERE object !~ 'toast' ORDER BY 1, 3, 2;
DROP SEQUENCE shop.counter;
CREATE TABLE wrong (n int DEFAULT nextval('nowhere'));
ALTER SEQUENCE shop.counter RENAME TO counted;
INSERT INTO shop.lines DEFAULT VALUES RETURNING *;
-- Reading takes locks too.
BEGIN READ ONLY;
LOCK TABLE shop.orders, items IN ACCESS SHARE MODE;
COMMIT;
-- "char" keeps its quotes: there is no setweight for character.
CREATE TABLE weighted (words tsvector CHECK (setweight(words, 'A') = words));
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'weighted'::regclass;
-- The column of an index has the name of its function.
CREATE FUNCTION initial(t text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT left(t, 1)';
CREATE INDEX weighted_initial ON weighted (initial(words::text));
SELECT attname FROM pg_attribute WHERE attrelid = 'weighted_initial'::regclass;
