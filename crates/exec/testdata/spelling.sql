-- Rare spellings, and where an error points.
SELECT '1'::unknown + 1 AS two, NULL::unknown AS nothing;
SELECT U&'ab\00';
SELECT U&'ab\d800c';
CREATE TABLE t (code varchar(2) NOT EMPTY);
CREATE TABLE t (code varchar(2));
INSERT INTO t VALUES ('abc');
CREATE VIEW v AS SELECT 1 AS n WHERE NOT EXISTS (SELECT 1 FROM t);
SELECT pg_get_viewdef('v', true);
-- A star in a row constructor stands for the fields.
SELECT ROW(a.*) = ROW(a.*) AS fields, a = a AS whole, ROW(a.*, 3) < ROW('1', 2, 4) AS less FROM (VALUES (1, 2), (1, NULL)) a;
DO $$ DECLARE r t := ROW(NULL); BEGIN RAISE NOTICE '%', ROW(r.*) = ROW(r.*); END $$;
-- Literals and domains in stored expressions.
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE FUNCTION half(positive) RETURNS int IMMUTABLE RETURN $1 / 2;
CREATE TABLE g (n int, a int GENERATED ALWAYS AS (NULL) STORED, b date GENERATED ALWAYS AS ('2020-01-02') STORED, c int GENERATED ALWAYS AS (n::positive + 1) STORED);
INSERT INTO g VALUES (4);
INSERT INTO g VALUES (0);
CREATE INDEX ON g (half(n));
ALTER DOMAIN positive RENAME TO counted;
UPDATE g SET n = 6;
DELETE FROM g WHERE half(n) = 3 RETURNING *;
