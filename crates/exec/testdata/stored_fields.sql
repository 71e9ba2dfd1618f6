-- Stored queries depend on the fields that they name, wherever the row comes from.
CREATE TABLE tariff (code int PRIMARY KEY, low int, high int, note text);
INSERT INTO tariff VALUES (1, 10, 20, 'day');
CREATE FUNCTION tariffs() RETURNS SETOF tariff STABLE LANGUAGE sql AS 'SELECT * FROM tariff';
CREATE FUNCTION lowest() RETURNS int RETURN (SELECT min(low) FROM tariffs());
CREATE FUNCTION spread(t tariff) RETURNS int RETURN t.high - t.low;
CREATE VIEW from_result AS SELECT t.low, spread(t) FROM tariffs() t;
CREATE VIEW from_array AS SELECT u.low FROM unnest(ARRAY(SELECT t FROM tariff t)) u;
CREATE VIEW from_json AS SELECT low FROM jsonb_populate_record(NULL::tariff, (SELECT to_jsonb(t) FROM tariff t));
CREATE VIEW from_cast AS SELECT s.low FROM (SELECT CAST((low) AS text) FROM tariff) s;
CREATE VIEW from_join AS SELECT low FROM tariffs() t JOIN (SELECT 10 AS low) ten USING (low);
-- Two columns exchange their names.
ALTER TABLE tariff RENAME low TO lower_end;
ALTER TABLE tariff RENAME high TO low;
SELECT lowest(), * FROM from_result, from_array, from_json, from_cast, from_join;
DROP VIEW from_array, from_json, from_cast, from_join;
DROP VIEW from_result;
DROP FUNCTION spread;
ALTER TABLE tariff DROP lower_end;
ALTER TABLE tariff ALTER lower_end TYPE bigint;
ALTER TABLE tariff DROP note;
-- A new column does not take over a name.
CREATE FUNCTION above(least_code int) RETURNS bigint RETURN (SELECT count(*) FROM tariffs() WHERE code >= least_code);
ALTER TABLE tariff ADD least_code int DEFAULT 99;
SELECT above(1);
ALTER TABLE tariff DROP lower_end CASCADE;
-- The row type of a table in a column of another one.
CREATE TABLE archive (old tariff);
INSERT INTO archive SELECT t FROM tariff t;
CREATE VIEW archived AS SELECT s.low FROM (SELECT (old).* FROM archive) s;
ALTER TABLE tariff RENAME low TO top;
SELECT * FROM archived;
-- A whole row needs none of its columns.
CREATE TABLE member (id int PRIMARY KEY, spare int, score int, nick text);
INSERT INTO member VALUES (1, 0, 7, 'kim'), (2, 0, 8, 'lou');
CREATE VIEW documents AS SELECT to_jsonb(m) AS document FROM member m WHERE id = 1;
CREATE FUNCTION first_member() RETURNS text RETURN (SELECT member::text FROM member WHERE id = 1);
CREATE FUNCTION is_first(member) RETURNS boolean LANGUAGE sql AS 'SELECT $1.id = 1';
CREATE POLICY only_first ON member USING (is_first(member));
ALTER TABLE member ENABLE ROW LEVEL SECURITY;
-- A list of aliases loses the name of a dropped column.
CREATE VIEW by_position AS SELECT m.c FROM member m (a, b, c) WHERE a = 1;
ALTER TABLE member DROP spare;
ALTER TABLE member ALTER nick TYPE varchar(9);
ALTER TABLE member ADD active boolean DEFAULT true;
ALTER TABLE member RENAME score TO points;
ALTER TABLE member RENAME TO player;
SELECT first_member(), * FROM documents, by_position;
CREATE ROLE stored_fields_reader;
GRANT SELECT ON player TO stored_fields_reader;
SET ROLE stored_fields_reader;
SELECT * FROM player;
RESET ROLE;
REVOKE SELECT ON player FROM stored_fields_reader;
DROP ROLE stored_fields_reader;
ALTER TABLE player DROP points;
-- ROW(t.*) lists the columns that the table has now.
CREATE TABLE point2 (x int, y int);
INSERT INTO point2 VALUES (1, 2);
CREATE VIEW listed AS SELECT ROW(p.*)::text AS point FROM point2 p;
ALTER TABLE point2 ADD z int;
SELECT * FROM listed;
ALTER TABLE point2 DROP y;
-- A policy that joins by name.
CREATE TABLE allowed (x int);
CREATE POLICY joined ON allowed USING (EXISTS (SELECT FROM point2 JOIN (SELECT 1 AS x) one USING (x)));
ALTER TABLE point2 RENAME x TO abscissa;
-- The attributes of a type.
CREATE TYPE span AS (first int, unused int, last int);
CREATE FUNCTION whole_span() RETURNS span LANGUAGE sql AS $$ SELECT jsonb_populate_record(NULL::span, '{"start": 3}') $$;
CREATE FUNCTION start_of() RETURNS int RETURN (SELECT s.first FROM whole_span() s);
ALTER TYPE span RENAME ATTRIBUTE first TO start;
ALTER TYPE span RENAME ATTRIBUTE last TO first;
ALTER TYPE span DROP ATTRIBUTE unused;
SELECT start_of();
ALTER TYPE span DROP ATTRIBUTE start;
ALTER TYPE span DROP ATTRIBUTE start CASCADE;
-- Labels inside of arrays and rows.
CREATE TYPE mood AS ENUM ('calm', 'wild');
CREATE TYPE entry AS (day int, mood mood);
CREATE FUNCTION how_many(mood[]) RETURNS text LANGUAGE sql AS 'SELECT $1::text';
CREATE VIEW moods AS SELECT how_many('{calm, wild}'), '(1,calm)'::entry::text AS entry, $$calm$$::mood::text AS one, 'calm' AS word;
CREATE FUNCTION is_calm(m mood) RETURNS boolean RETURN m = ANY ('{calm}');
ALTER TYPE mood RENAME VALUE 'calm' TO 'at ease';
ALTER TYPE mood RENAME VALUE 'wild' TO 'calm';
SELECT *, is_calm('at ease') FROM moods;
-- A function that is called as a field, outside of the schema public.
CREATE SCHEMA geometry;
CREATE FUNCTION geometry.doubled(point2) RETURNS int LANGUAGE sql AS 'SELECT $1.y * 2';
SET search_path = geometry, public;
CREATE FUNCTION public.widest() RETURNS int RETURN (SELECT max(p.doubled) FROM point2 p);
CREATE VIEW public.doubles AS SELECT s.doubled FROM (SELECT (p).doubled FROM point2 p) s;
RESET search_path;
ALTER FUNCTION geometry.doubled RENAME TO twice;
ALTER TABLE point2 ADD twice int;
SELECT widest(), * FROM doubles;
-- Views in parentheses, and with a locking clause.
CREATE TABLE chore (id int PRIMARY KEY, done boolean DEFAULT false);
CREATE VIEW undone AS ((SELECT id, done FROM chore WHERE NOT done) ORDER BY id) WITH CHECK OPTION;
INSERT INTO undone VALUES (1), (2);
UPDATE undone SET done = true WHERE id = 1;
CREATE VIEW one_chore AS (SELECT id FROM chore) LIMIT 1;
DELETE FROM one_chore;
CREATE VIEW claimed AS SELECT id FROM chore ORDER BY id DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED;
DELETE FROM undone WHERE id IN (TABLE claimed) RETURNING id;
BEGIN READ ONLY;
TABLE claimed;
ROLLBACK;
-- Checks, triggers and domains follow the relations in their literals.
CREATE TABLE banned (id int PRIMARY KEY);
CREATE DOMAIN other_table AS oid CHECK (VALUE <> 'banned'::regclass);
CREATE TABLE pointer (target other_table, CONSTRAINT no_key CHECK (target <> 'banned_pkey'::regclass));
CREATE FUNCTION ignore_row() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER ignored BEFORE INSERT ON pointer FOR EACH ROW WHEN (NEW.target = 'chore'::regclass) EXECUTE FUNCTION ignore_row();
ALTER TABLE banned SET SCHEMA geometry;
ALTER SCHEMA geometry RENAME TO shapes;
ALTER INDEX shapes.banned_pkey RENAME TO banned_key;
ALTER TABLE chore RENAME TO duty;
INSERT INTO pointer VALUES ('duty'::regclass), (1) RETURNING target;
INSERT INTO pointer VALUES ('shapes.banned'::regclass);
SELECT pg_get_constraintdef(oid) LIKE '%shapes.banned_key%' AS is_renamed FROM pg_constraint WHERE conname = 'no_key';
-- A new table names itself and its sequence. A child has another tableoid.
CREATE TABLE shapes.shape (
    id int GENERATED ALWAYS AS IDENTITY, tag text DEFAULT 's' || currval('shapes.shape_id_seq'),
    CONSTRAINT abstract CHECK (tableoid <> 'shapes.shape'::regclass OR tag <> 'never')
);
CREATE TABLE mirror (origin regclass DEFAULT 'mirror');
ALTER TABLE mirror RENAME TO glass;
INSERT INTO glass DEFAULT VALUES RETURNING origin;
CREATE TABLE circle () INHERITS (shapes.shape);
ALTER SEQUENCE shapes.shape_id_seq RENAME TO counter;
ALTER TABLE shapes.shape RENAME TO figure;
ALTER TABLE shapes.figure RENAME tag TO label;
INSERT INTO shapes.figure DEFAULT VALUES RETURNING *;
INSERT INTO shapes.figure (label) VALUES ('never');
INSERT INTO circle VALUES (5, 'never');
-- A body assigns to a field, names a constraint, and calls a function of its parameter as a field.
CREATE TYPE extent AS (wide int, tall int);
CREATE TABLE frame (id int PRIMARY KEY, size extent);
CREATE FUNCTION surface(extent) RETURNS int RETURN $1.wide * $1.tall;
CREATE FUNCTION twice_surface(e extent) RETURNS int RETURN 2 * e.surface;
CREATE PROCEDURE widen() BEGIN ATOMIC INSERT INTO frame VALUES (1, NULL) ON CONFLICT ON CONSTRAINT frame_pkey DO UPDATE SET size.wide = 9; END;
CREATE VIEW frame_key AS SELECT 'frame_pkey'::regclass::text AS name;
INSERT INTO frame VALUES (1, '(1,2)');
ALTER TYPE extent RENAME ATTRIBUTE wide TO across;
ALTER TYPE extent RENAME ATTRIBUTE tall TO wide;
ALTER TABLE frame RENAME CONSTRAINT frame_pkey TO frame_id;
ALTER INDEX frame_id RENAME TO frame_number;
CALL widen();
SELECT size, twice_surface(size), name FROM frame, frame_key;
-- The whole row of a function has the names of its type, although a dump gives its columns aliases.
CREATE VIEW extents AS SELECT to_jsonb(e) FROM unnest(ARRAY(SELECT size FROM frame)) e (a, b);
ALTER TYPE extent RENAME ATTRIBUTE across TO breadth;
SELECT * FROM extents;
