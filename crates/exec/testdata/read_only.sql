-- A transaction that is read-only stays so once it has run a query or set a savepoint.
CREATE TABLE kept (id int PRIMARY KEY);
CREATE SEQUENCE counter;
BEGIN READ ONLY;
SAVEPOINT a;
SET TRANSACTION READ WRITE;
ROLLBACK TO a;
SET transaction_read_only = off;
ROLLBACK TO a;
INSERT INTO kept VALUES (1);
ROLLBACK;
BEGIN READ ONLY;
SELECT set_config('transaction_read_only', 'off', false);
ROLLBACK;
BEGIN READ ONLY;
SELECT 1;
SET LOCAL transaction_read_only = off;
ROLLBACK;
BEGIN READ ONLY;
SET TRANSACTION READ WRITE;
INSERT INTO kept VALUES (1);
COMMIT;
-- The mode that is set within a savepoint ends with it.
BEGIN;
SAVEPOINT a;
SET TRANSACTION READ ONLY;
SHOW transaction_read_only;
ROLLBACK TO a;
SHOW transaction_read_only;
SET TRANSACTION READ ONLY;
RELEASE a;
INSERT INTO kept VALUES (2);
SELECT set_config('transaction_read_only', 'on', true);
INSERT INTO kept VALUES (3);
ROLLBACK;
-- No statement writes by a detour.
CREATE FUNCTION sneak() RETURNS void LANGUAGE plpgsql AS $$ BEGIN SET transaction_read_only = off; INSERT INTO kept VALUES (4); END $$;
CREATE FUNCTION write() RETURNS void LANGUAGE sql AS 'INSERT INTO kept VALUES (5)';
CREATE TEMP TABLE scratch (id serial PRIMARY KEY, note text);
SET default_transaction_read_only = on;
SELECT sneak();
SELECT write();
DO $$ BEGIN DELETE FROM kept; END $$;
EXPLAIN ANALYZE INSERT INTO kept VALUES (6);
SELECT nextval('counter');
SELECT setval('counter', 9);
SELECT * FROM kept FOR UPDATE;
TRUNCATE kept;
-- Temporary tables may be written, but not made.
INSERT INTO scratch (note) VALUES ('a'), ('b');
UPDATE scratch SET note = 'c' WHERE id = 1;
DELETE FROM scratch WHERE id = 2;
COPY scratch FROM STDIN;
7	d
\.
SELECT * FROM scratch ORDER BY id FOR UPDATE;
CREATE TEMP TABLE more (id int);
SET default_transaction_read_only = off;
SELECT * FROM kept;
-- DEFERRABLE is shown, and a chain keeps it.
BEGIN READ ONLY, DEFERRABLE;
COMMIT AND CHAIN;
SHOW transaction_deferrable;
COMMIT;
SHOW transaction_deferrable;
-- COPY of a query is no detour either.
BEGIN READ ONLY;
COPY (INSERT INTO kept VALUES (7) RETURNING id) TO STDOUT;
