-- recorded-by-hand: dependencies for which the answer differs from PostgreSQL's.
-- CASCADE drops the default of the domain. PostgreSQL drops the domain.
CREATE SEQUENCE counter;
CREATE DOMAIN ticket AS int DEFAULT nextval('counter');
CREATE TABLE tickets (a ticket);
DROP SEQUENCE counter;
DROP SEQUENCE counter CASCADE;
INSERT INTO tickets DEFAULT VALUES RETURNING a IS NULL AS is_null;
-- Partition keys that need the definition of a user's type.
CREATE TYPE colour AS ENUM ('red');
CREATE TYPE pair AS (a int, b int);
CREATE TABLE p (k colour[]) PARTITION BY LIST (k);
CREATE TABLE p (k pair) PARTITION BY LIST (k);
CREATE TABLE p (k pair) PARTITION BY LIST (((k).a));
CREATE TABLE p (k colour) PARTITION BY LIST ((k = 'red'));
-- A permanent table outlives a temporary function.
CREATE FUNCTION pg_temp.skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER t BEFORE INSERT ON tickets FOR EACH ROW EXECUTE FUNCTION pg_temp.skip();
-- The operator of an exclusion constraint must exist for a new type.
CREATE TABLE slot (n int, r int4range, EXCLUDE USING gist (r WITH &&));
ALTER TABLE slot ALTER r TYPE text;
ALTER TABLE slot ALTER n TYPE bigint;
-- A stored query has a row with all columns of a table. PostgreSQL omits the field.
CREATE TABLE source (a int, b int);
CREATE FUNCTION source_row() RETURNS text RETURN ROW(1, 2)::source::text;
ALTER TABLE source DROP a;
-- PostgreSQL reports a duplicate key for this exchange.
CREATE TABLE swapped (id int PRIMARY KEY);
CREATE TABLE follower (id int REFERENCES swapped ON UPDATE CASCADE);
INSERT INTO swapped VALUES (1), (2);
UPDATE swapped SET id = 3 - id;
-- The new key is rounded to the old one. PostgreSQL leaves a row without a target.
CREATE TABLE price (amount numeric PRIMARY KEY);
CREATE TABLE coin (amount int REFERENCES price ON UPDATE CASCADE);
INSERT INTO price VALUES (2);
INSERT INTO coin VALUES (2);
UPDATE price SET amount = 2.2;
-- Changes that would give a stored query another meaning, or break a constraint, are refused.
CREATE TABLE near (a int, b int);
CREATE TABLE far (a int);
CREATE VIEW by_name AS SELECT b FROM near NATURAL JOIN far;
ALTER TABLE far ADD b int;
CREATE FUNCTION near_with(c int) RETURNS bigint RETURN (SELECT count(*) FROM near WHERE a = c);
ALTER TABLE near ADD c int;
SELECT pg_get_function_sqlbody('near_with'::regproc);
CREATE POLICY by_name ON near USING (EXISTS (SELECT far FROM near NATURAL JOIN far));
ALTER TABLE far ADD c int;
CREATE TABLE crossed (a int, b int, twice int GENERATED ALWAYS AS (a * 2) STORED CHECK (twice < 10));
INSERT INTO crossed VALUES (1, 2);
ALTER TABLE crossed ALTER a TYPE bigint USING b, ALTER b TYPE bigint USING a;
ALTER TABLE crossed ALTER a TYPE bigint USING a * 100;
ALTER TABLE crossed ALTER a TYPE bigint USING a * 3;
SELECT * FROM crossed;
CREATE TYPE padded AS RANGE (subtype = char(3));
CREATE TYPE lasting AS RANGE (subtype = int, multirange_type_name = pg_temp.brief);
