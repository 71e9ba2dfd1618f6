-- Objects that are valid only because of a key depend on it.
CREATE TABLE shop (id int PRIMARY KEY, code text CONSTRAINT one_code UNIQUE, town text);
CREATE TABLE visit (town text);
CREATE VIEW towns AS SELECT town FROM shop GROUP BY id;
CREATE VIEW ids AS SELECT id FROM shop GROUP BY id;
CREATE FUNCTION first_town() RETURNS text RETURN (SELECT town FROM shop GROUP BY id LIMIT 1);
CREATE PROCEDURE open_shop() BEGIN ATOMIC INSERT INTO shop VALUES (1, 'a') ON CONFLICT ON CONSTRAINT one_code DO NOTHING; END;
CREATE POLICY known ON visit USING (town IN (SELECT s.town FROM shop s GROUP BY s.id));
SELECT conname, classid::regclass::text FROM pg_constraint c JOIN pg_depend ON refobjid = c.oid AND refclassid = 'pg_constraint'::regclass WHERE deptype = 'n' ORDER BY 1, 2;
SELECT count(*) FROM pg_depend WHERE deptype = 'n' AND refobjid = (SELECT oid FROM pg_constraint WHERE conname = 'shop_pkey');
SELECT refobjid::regclass::text, refobjsubid, deptype FROM pg_depend WHERE classid = 'pg_policy'::regclass AND refclassid = 'pg_class'::regclass ORDER BY 1, 2;
ALTER TABLE shop DROP CONSTRAINT one_code;
ALTER TABLE shop DROP CONSTRAINT shop_pkey;
ALTER TABLE shop DROP CONSTRAINT shop_pkey CASCADE;
SELECT to_regclass('towns'), to_regclass('ids'), to_regproc('first_town'), to_regproc('open_shop'), (SELECT count(*) FROM pg_policy);
-- A dump also needs the relation in a literal.
CREATE VIEW a_name AS SELECT 'visit'::regclass::text AS name;
SELECT count(*) FROM pg_depend WHERE classid = 'pg_rewrite'::regclass AND refobjid = 'visit'::regclass;
CREATE SEQUENCE ticket;
CREATE VIEW drawn AS SELECT nextval('ticket') AS n;
SET search_path = '';
SELECT pg_get_viewdef('public.drawn'), pg_get_viewdef('public.a_name') LIKE '%''public.visit''::regclass%';
