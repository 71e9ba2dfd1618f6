-- Temporary tables, views and sequences.
CREATE TABLE t (id int PRIMARY KEY, what text);
INSERT INTO t VALUES (1, 'permanent');
CREATE TEMP TABLE t (id serial PRIMARY KEY, what text UNIQUE CHECK (what <> ''), at int DEFAULT 7);
INSERT INTO t (what) VALUES ('temporary'), ('other') RETURNING *;
-- A temporary table hides a permanent one, which can still be used with its schema.
SELECT * FROM t ORDER BY id;
SELECT * FROM public.t;
SELECT * FROM pg_temp.t WHERE what = 'other';
INSERT INTO t (what) VALUES ('other') ON CONFLICT (what) DO UPDATE SET at = t.at + 1 RETURNING what, at;
UPDATE t SET at = 1 WHERE id = 1;
CREATE INDEX t_by_at ON t (at);
SELECT what FROM t WHERE at = 1;
SELECT relname, relkind, relpersistence FROM pg_class WHERE relnamespace = pg_my_temp_schema() ORDER BY 1;
SELECT relnamespace::regnamespace::text LIKE 'pg_temp_%', pg_table_is_visible(oid), pg_is_other_temp_schema(relnamespace) FROM pg_class WHERE relname = 't' AND relpersistence = 't';
SELECT table_type, table_schema LIKE 'pg_temp_%' FROM information_schema.tables WHERE table_name = 't' ORDER BY 1;
SELECT current_schema, current_schemas(false), array_length(current_schemas(true), 1);
SELECT pg_get_serial_sequence('pg_temp.t', 'id') LIKE 'pg\_temp%.t_id_seq', nextval('t_id_seq');
ALTER TABLE t ADD COLUMN more numeric DEFAULT 1.5;
ALTER TABLE t RENAME COLUMN more TO less;
SELECT * FROM t ORDER BY id;
TRUNCATE t;
SELECT count(*) FROM t;
DROP TABLE t;
SELECT * FROM t;
-- Created from a query, in three forms.
CREATE TEMPORARY TABLE a AS SELECT g AS n, g * g AS square FROM generate_series(1, 3) g;
CREATE TABLE pg_temp.b (n int);
SELECT n, n + 1 AS next INTO TEMP c FROM a;
SELECT a.square, c.next FROM a JOIN c USING (n) ORDER BY 1;
CREATE TEMP TABLE IF NOT EXISTS a (x int);
CREATE TEMP TABLE a (x int);
-- Sequences and views.
CREATE TEMP SEQUENCE s START 5;
SELECT nextval('s'), nextval('pg_temp.s');
CREATE TEMP VIEW v AS SELECT n FROM a WHERE n > 1;
CREATE VIEW w AS SELECT count(*) FROM v;
SELECT * FROM v ORDER BY n;
SELECT * FROM w;
SELECT relname, relpersistence, relnamespace = pg_my_temp_schema() FROM pg_class WHERE relname IN ('v', 'w', 's') ORDER BY 1;
-- References between temporary and permanent objects.
CREATE TEMP TABLE d (id int PRIMARY KEY, up int REFERENCES d);
INSERT INTO d VALUES (1, NULL), (2, 1);
CREATE TABLE e (id int REFERENCES d);
CREATE TEMP TABLE e (id int REFERENCES public.t);
CREATE TEMP TABLE public.e (id int);
CREATE TABLE e (id int) ON COMMIT DROP;
ALTER TABLE d SET SCHEMA public;
DROP TABLE a;
DROP TABLE a CASCADE;
-- ON COMMIT.
CREATE TEMP TABLE kept (n int) ON COMMIT PRESERVE ROWS;
CREATE TEMP TABLE emptied (n int PRIMARY KEY, m int) ON COMMIT DELETE ROWS;
CREATE INDEX ON emptied (m);
INSERT INTO kept VALUES (1);
INSERT INTO emptied VALUES (1, 1);
SELECT (SELECT count(*) FROM kept), (SELECT count(*) FROM emptied);
BEGIN;
INSERT INTO emptied SELECT g, -g FROM generate_series(1, 5000) g;
DELETE FROM emptied WHERE n > 4990;
SELECT count(*) FROM emptied WHERE m < 0;
CREATE TEMP TABLE gone (n int) ON COMMIT DROP;
INSERT INTO gone VALUES (1);
CREATE TEMP VIEW over_gone AS SELECT * FROM gone;
SELECT * FROM over_gone;
COMMIT;
SELECT count(*) FROM emptied;
SELECT count(*) FROM emptied WHERE m < 0;
SELECT * FROM gone;
SELECT * FROM over_gone;
INSERT INTO emptied VALUES (1, 1) ON CONFLICT (n) DO UPDATE SET m = 5 RETURNING m;
-- A rollback removes new temporary tables.
BEGIN;
CREATE TEMP TABLE tried (n int);
SAVEPOINT one;
CREATE TEMP TABLE tried_more (n int);
ROLLBACK TO one;
SELECT count(*) FROM pg_class WHERE relname LIKE 'tried%';
ROLLBACK;
SELECT count(*) FROM pg_class WHERE relname LIKE 'tried%';
-- pg_temp in the search path: new objects go there when it is the first.
SET search_path = pg_temp, public;
CREATE TABLE here (n int);
SELECT relpersistence FROM pg_class WHERE relname = 'here';
SET search_path = public, pg_temp;
CREATE TABLE t2 (n int);
CREATE TEMP TABLE t2 (m int);
SELECT * FROM t2;
RESET search_path;
SELECT * FROM t2;
COPY t2 FROM stdin;
5
\.
SELECT * FROM t2;
DISCARD TEMP;
SELECT * FROM t2;
SELECT count(*) FROM pg_class WHERE relpersistence = 't';
-- A view that reads a temporary sequence is temporary.
CREATE TEMP SEQUENCE ticket START 40;
CREATE SEQUENCE invoice START 70;
CREATE VIEW last_ticket AS SELECT last_value FROM ticket;
CREATE VIEW last_of_both AS SELECT last_value, (SELECT last_value FROM ticket) AS ticket FROM invoice;
CREATE VIEW last_invoice AS SELECT last_value FROM invoice;
SELECT * FROM last_of_both;
SELECT relname, relpersistence FROM pg_class WHERE relname LIKE 'last\_%' ORDER BY 1;
DISCARD TEMP;
SELECT relname FROM pg_class WHERE relname LIKE 'last\_%';
