-- What DROP, RENAME and ALTER do to the objects that depend on their target.
-- A function in the constraint of a domain.
CREATE FUNCTION small(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT $1 < 10';
CREATE DOMAIN digit AS int CHECK (small(VALUE));
CREATE TABLE digits (a digit);
DROP FUNCTION small;
DROP FUNCTION small CASCADE;
INSERT INTO digits VALUES (11);
-- A policy that calls a function does not block the renames of other objects.
CREATE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1';
CREATE TABLE guarded (a int);
CREATE POLICY positive ON guarded USING (same(a) > 0);
CREATE TABLE other (a int);
ALTER TABLE other RENAME a TO b;
ALTER TABLE other RENAME TO another;
ALTER DOMAIN digit RENAME TO figure;
ALTER TABLE guarded RENAME a TO c;
ALTER TABLE guarded DROP c;
DROP FUNCTION same;
-- The function of a trigger, and a function and a domain in WHEN.
CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE FUNCTION odd(int) RETURNS bool LANGUAGE sql AS 'SELECT $1 % 2 = 1';
CREATE DOMAIN amount AS int CHECK (VALUE > 0);
CREATE TRIGGER by_function BEFORE INSERT ON another FOR EACH ROW WHEN (odd(new.b)) EXECUTE FUNCTION skip();
CREATE TRIGGER by_domain BEFORE INSERT ON another FOR EACH ROW WHEN (new.b::amount > 0) EXECUTE FUNCTION skip();
CREATE TRIGGER always BEFORE INSERT ON another FOR EACH ROW EXECUTE FUNCTION skip();
DROP FUNCTION odd;
DROP DOMAIN amount;
DROP FUNCTION odd CASCADE;
DROP DOMAIN amount CASCADE;
DROP FUNCTION skip;
DROP FUNCTION skip CASCADE;
INSERT INTO another VALUES (1);
-- Columns that a standard body reads or writes.
CREATE TABLE item (a int, b int, c int, d int, e int);
CREATE FUNCTION first_b(n int) RETURNS int BEGIN ATOMIC SELECT b FROM item WHERE a = n; END;
CREATE PROCEDURE add_c() BEGIN ATOMIC INSERT INTO item (c) VALUES (1); END;
CREATE PROCEDURE set_d() BEGIN ATOMIC UPDATE item SET d = 1; END;
ALTER TABLE item DROP b;
ALTER TABLE item DROP c;
ALTER TABLE item DROP d;
ALTER TABLE item ALTER b TYPE text;
ALTER TABLE item DROP e;
ALTER TABLE item DROP b CASCADE;
SELECT count(*) FROM pg_proc WHERE proname = 'first_b';
CALL add_c();
SELECT * FROM item;
-- A whole row has only the visible columns.
CREATE TABLE whole (a int, b text);
ALTER TABLE whole ADD CONSTRAINT filled CHECK (whole IS NOT NULL);
SELECT pg_get_constraintdef(oid) LIKE '%rowid%' AS has_row_id FROM pg_constraint WHERE conname = 'filled';
INSERT INTO whole VALUES (1, 'x');
-- The bounds of an enum key follow a renamed value.
CREATE TYPE colour AS ENUM ('red', 'blue');
CREATE TABLE paint (k colour) PARTITION BY LIST (k);
CREATE TABLE paint_red PARTITION OF paint FOR VALUES IN ('red');
ALTER TYPE colour RENAME VALUE 'red' TO 'rose';
SELECT pg_get_expr(relpartbound, oid) FROM pg_class WHERE relname = 'paint_red';
INSERT INTO paint VALUES ('rose') RETURNING tableoid::regclass;
-- The rows of a table without columns are empty lines.
CREATE TABLE bare ();
COPY bare FROM STDIN;


\.
SELECT count(*) FROM bare;
