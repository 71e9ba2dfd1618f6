-- Definitions of tables, sequences and schemas, in the forms that generators and migration tools write.
-- A primary key makes a column NOT NULL, whatever else it says.
CREATE TABLE first (id int NULL PRIMARY KEY);
CREATE TABLE second (id int PRIMARY KEY NULL);
INSERT INTO second VALUES (NULL);
-- NO INHERIT of a column's check.
CREATE TABLE animal (legs int CHECK (legs = 4) NO INHERIT);
CREATE TABLE bird () INHERITS (animal);
INSERT INTO bird VALUES (2);
INSERT INTO animal VALUES (2);
-- An empty comment removes the comment.
COMMENT ON TABLE animal IS 'has legs';
COMMENT ON TABLE animal IS '';
SELECT obj_description('animal'::regclass) IS NULL;
-- An identity is an integer.
CREATE TABLE ticket (id int GENERATED ALWAYS AS IDENTITY);
ALTER TABLE ticket ALTER id TYPE numeric;
ALTER TABLE ticket ALTER id TYPE bigint;
-- A user's column called rowid, in tables without a primary key.
CREATE TABLE copied (rowid int CHECK (rowid > 0), name text, twice int GENERATED ALWAYS AS (rowid * 2) STORED);
CREATE INDEX ON copied ((rowid + 1)) WHERE rowid < 100;
INSERT INTO copied VALUES (5, 'five'), (6, 'six') RETURNING rowid;
UPDATE copied SET rowid = rowid + 10 WHERE copied.rowid = 6 RETURNING *;
CREATE TABLE plain (n int);
INSERT INTO plain VALUES (5);
SELECT rowid FROM copied, plain ORDER BY rowid;
SELECT name FROM copied WHERE EXISTS (SELECT FROM plain WHERE n = rowid);
ALTER TABLE plain ADD COLUMN rowid int DEFAULT 5 CHECK (rowid = 5);
SELECT * FROM copied JOIN plain USING (rowid);
ALTER TABLE plain ALTER rowid TYPE bigint USING rowid + 0;
ALTER TABLE plain DROP COLUMN rowid;
ALTER TABLE plain RENAME n TO rowid;
ALTER TABLE plain ADD PRIMARY KEY (rowid);
SELECT * FROM plain;
-- New bounds of a sequence must include its value.
CREATE SEQUENCE counter;
SELECT nextval('counter'), nextval('counter'), nextval('counter');
ALTER SEQUENCE counter MAXVALUE 2;
ALTER SEQUENCE counter MINVALUE 7 START 7;
ALTER SEQUENCE counter MAXVALUE 4;
SELECT nextval('counter');
CREATE SEQUENCE small AS smallint MINVALUE -32768;
ALTER SEQUENCE small AS int;
SELECT min_value, max_value FROM pg_sequences WHERE sequencename = 'small';
-- A schema with its objects. They may come in any order, and belong to its owner.
CREATE ROLE definitions_owner;
CREATE SCHEMA shop AUTHORIZATION definitions_owner
    CREATE VIEW cheap AS SELECT id FROM item WHERE price < 10
    CREATE INDEX by_price ON item (price)
    GRANT SELECT ON item TO PUBLIC
    CREATE TABLE shop.item (id int DEFAULT nextval('numbers'), price int)
    CREATE SEQUENCE numbers START 40;
INSERT INTO shop.item (price) VALUES (3), (30);
SELECT * FROM shop.cheap;
SELECT relname, relowner::regrole FROM pg_class WHERE relnamespace = 'shop'::regnamespace ORDER BY 1;
SHOW search_path;
CREATE SCHEMA other CREATE TABLE public.item (id int);
CREATE SCHEMA other CREATE TEMP TABLE item (id int);
SELECT count(*) FROM pg_namespace WHERE nspname = 'other';
DROP VIEW shop.cheap;
DROP TABLE shop.item;
DROP SEQUENCE shop.numbers;
DROP SCHEMA shop;
DROP ROLE definitions_owner;
