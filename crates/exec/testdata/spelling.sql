-- Rare spellings, and where an error points.
SELECT '1'::unknown + 1 AS two, NULL::unknown AS nothing;
SELECT U&'ab\00';
SELECT U&'ab\d800c';
CREATE TABLE t (code varchar(2) NOT EMPTY);
CREATE TABLE t (code varchar(2));
INSERT INTO t VALUES ('abc');
CREATE VIEW v AS SELECT 1 AS n WHERE NOT EXISTS (SELECT 1 FROM t);
SELECT pg_get_viewdef('v', true);
