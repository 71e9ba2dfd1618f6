-- A sequence is dropped with its column, so its users count as users of the column.
CREATE TABLE t (id serial, other int);
CREATE TABLE u (id int DEFAULT nextval('t_id_seq'));
CREATE VIEW drawn AS SELECT nextval('t_id_seq');
CREATE VIEW state AS SELECT last_value FROM t_id_seq;
DROP TABLE t;
ALTER TABLE t DROP COLUMN id;
DROP SEQUENCE t_id_seq;
ALTER SEQUENCE t_id_seq RENAME TO numbers;
TABLE drawn;
TABLE state;
BEGIN;
ALTER TABLE t DROP COLUMN id CASCADE;
INSERT INTO u DEFAULT VALUES RETURNING id;
ROLLBACK;
DROP TABLE t CASCADE;
INSERT INTO u DEFAULT VALUES RETURNING id;
DROP TABLE u;
-- Users that are dropped too do not count.
CREATE TABLE t (id serial, copy int);
ALTER TABLE t ALTER copy SET DEFAULT nextval('t_id_seq');
CREATE TABLE child () INHERITS (t);
CREATE TABLE u (id int DEFAULT nextval('t_id_seq'));
DROP TABLE t, child, u;
CREATE TABLE t (id serial, copy int);
ALTER TABLE t ALTER copy SET DEFAULT nextval('t_id_seq');
ALTER TABLE t DROP COLUMN id;
ALTER TABLE t ALTER copy DROP DEFAULT;
CREATE TABLE child () INHERITS (t);
ALTER TABLE t DROP COLUMN id;
DROP TABLE t, child;
-- OWNED BY decides.
CREATE TABLE t (id serial, n int);
CREATE SEQUENCE s OWNED BY t.n;
ALTER SEQUENCE t_id_seq OWNED BY NONE;
SELECT pg_get_serial_sequence('t', 'id'), pg_get_serial_sequence('t', 'n');
SELECT setval('s', 50), setval('t_id_seq', 70);
TRUNCATE t RESTART IDENTITY;
SELECT nextval('s'), nextval('t_id_seq');
-- A serial column can get another default.
ALTER TABLE t ALTER id SET DEFAULT nextval('s');
INSERT INTO t DEFAULT VALUES RETURNING id;
ALTER TABLE t ALTER id DROP DEFAULT;
ALTER TABLE t DROP COLUMN n;
SELECT to_regclass('s');
DROP TABLE t;
SELECT nextval('t_id_seq');
-- Identity columns.
CREATE TABLE i (id int GENERATED ALWAYS AS IDENTITY);
CREATE TABLE u (id int DEFAULT nextval('i_id_seq'));
DROP SEQUENCE i_id_seq CASCADE;
ALTER TABLE i ALTER id DROP IDENTITY;
DROP TABLE i;
-- Users in another schema.
CREATE SCHEMA app;
CREATE TABLE app.t (id serial);
ALTER TABLE u ALTER id SET DEFAULT nextval('app.t_id_seq');
DROP SCHEMA app CASCADE;
INSERT INTO u DEFAULT VALUES RETURNING id;
-- A rollback undoes a restart.
CREATE TABLE restarted (id serial PRIMARY KEY);
INSERT INTO restarted VALUES (DEFAULT), (DEFAULT);
BEGIN;
TRUNCATE restarted RESTART IDENTITY;
INSERT INTO restarted DEFAULT VALUES RETURNING id;
ROLLBACK;
INSERT INTO restarted DEFAULT VALUES RETURNING id;
BEGIN;
SAVEPOINT before;
ALTER SEQUENCE restarted_id_seq RESTART WITH 2;
SELECT nextval('restarted_id_seq');
ROLLBACK TO before;
INSERT INTO restarted DEFAULT VALUES RETURNING id;
TRUNCATE restarted RESTART IDENTITY;
COMMIT;
ALTER SEQUENCE restarted_id_seq START 9;
INSERT INTO restarted DEFAULT VALUES RETURNING id;
SELECT setval('restarted_id_seq', 50), nextval('restarted_id_seq');
SELECT last_value FROM restarted_id_seq;
