-- A name that is a keyword keeps its quotes wherever it becomes text, and arrays of reg* types have names too.
CREATE SCHEMA "group";
CREATE TABLE "user" (id serial, "end" int CHECK ("end" > 0), note text);
CREATE TABLE "group"."table" (id serial);
CREATE TABLE price$ ();
CREATE TYPE "window" AS (a int);
CREATE TYPE triple AS (a int, b int, c int);
CREATE FUNCTION "select"("window") RETURNS int LANGUAGE sql RETURN 1;
INSERT INTO "user" ("end") VALUES (1), (2);
SELECT t, t::text, format('%s', t), t || '', to_json(t), ARRAY[t], ROW(t) FROM unnest('{user,group.table,price$,window}'::regclass[]) t;
SELECT '"group"'::regnamespace::text, '"window"'::regtype::text, '"select"'::regproc::text, '"select"("window")'::regprocedure::text;
SELECT pg_get_serial_sequence('"group"."table"', 'id');
CREATE FUNCTION size_of(t regclass) RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE n bigint; BEGIN EXECUTE 'SELECT count(*) FROM ' || t INTO n; RETURN n; END $$;
SELECT size_of('"user"'), size_of('"group"."table"');
ALTER TABLE "user" RENAME note TO "from";
ALTER TABLE "user" RENAME "end" TO "to";
INSERT INTO "user" ("to") VALUES (3) RETURNING id;
CREATE VIEW counted AS SELECT count(*) FROM "group"."table";
ALTER SCHEMA "group" RENAME TO "order";
ALTER TABLE "order"."table" RENAME TO "limit";
TABLE counted;
SET search_path = "order", public;
SHOW search_path;
RESET search_path;
-- Casts between arrays look each name up.
SELECT ARRAY['"user"', NULL, 'pg_class']::text[]::regclass[]::varchar[], '{{public},{order}}'::name[]::regnamespace[]::text[];
SELECT '[0:1]={int4,triple}'::text[]::regtype[]::text[], '{pg_monitor}'::text[]::regrole[]::name[], '{english}'::text[]::regconfig[]::text[];
SELECT '{pg_class}'::regclass[]::varchar(4)[], ARRAY(SELECT ROW('"user"'::regclass))::text[], '{}'::text[]::regproc[];
PREPARE within(text[]) AS SELECT relname FROM pg_class WHERE relnamespace = ANY ($1::regnamespace[]) AND relkind = 'r';
EXECUTE within('{order}');
SELECT '{absent}'::text[]::regclass[];
-- Records show names at any depth. An overloaded function or operator has its schema.
SELECT ARRAY[ROW(t, 1)], ROW(ROW(t)), ROW(ARRAY[ROW(t)])::text FROM (SELECT 'pg_class'::regclass) s (t);
COPY (SELECT ROW('pg_class'::regclass)) TO STDOUT;
SELECT 1317::regproc, 177::regproc, 551::regoper, '||/'::regoper;
