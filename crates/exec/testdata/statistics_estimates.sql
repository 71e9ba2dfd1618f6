-- recorded-by-hand: estimates with and without statistics objects, beside the real number of rows.
CREATE FUNCTION estimate(query text) RETURNS int LANGUAGE plpgsql AS $$ DECLARE line text; BEGIN EXECUTE 'EXPLAIN ' || query INTO line; RETURN substring(line FROM 'rows=(\d+)'); END $$;
CREATE FUNCTION counted(query text) RETURNS int LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN EXECUTE 'SELECT count(*) FROM (' || query || ') q' INTO n; RETURN n; END $$;
-- Each of 50 postcodes lies in one of 10 cities.
CREATE TABLE homes (id int PRIMARY KEY, zip int, city int);
INSERT INTO homes SELECT i, i % 50, i % 50 / 5 FROM generate_series(1, 1000) i;
CREATE TABLE queries (id int PRIMARY KEY, query text);
INSERT INTO queries VALUES
    (1, 'SELECT * FROM homes WHERE zip = 7 AND city = 1'),
    (2, 'SELECT * FROM homes WHERE zip = 7 AND city = 2'),
    (3, 'SELECT * FROM homes WHERE zip IN (5, 6) AND city = 1'),
    (4, 'SELECT * FROM homes WHERE zip < 10 AND city > 0'),
    (5, 'SELECT * FROM homes WHERE zip = 7 OR city = 1'),
    (6, 'SELECT zip, city, count(*) FROM homes GROUP BY zip, city'),
    (7, 'SELECT DISTINCT city, zip FROM homes'),
    (8, 'SELECT * FROM homes WHERE id % 4 = 0'),
    (9, 'SELECT id % 4, count(*) FROM homes GROUP BY 1');
ANALYZE homes;
SELECT query, estimate(query), counted(query) FROM queries ORDER BY id;
-- An object has no effect before ANALYZE. A dependency assumes that the values fit each other.
CREATE STATISTICS depending (dependencies) ON zip, city FROM homes;
SELECT query, estimate(query), counted(query) FROM queries WHERE id = 1;
ANALYZE homes;
SELECT query, estimate(query), counted(query) FROM queries WHERE id <= 6 ORDER BY id;
-- A list of common values knows which do, and serves other conditions too.
CREATE STATISTICS listed (mcv) ON zip, city FROM homes;
CREATE STATISTICS grouped (ndistinct) ON zip, city FROM homes;
CREATE STATISTICS computed ON (id % 4) FROM homes;
ANALYZE homes;
SELECT query, estimate(query), counted(query) FROM queries ORDER BY id;
-- Two scans of one table stay independent.
SELECT estimate('SELECT * FROM homes a, homes b WHERE a.zip = 7 AND b.city = 2');
-- The effect ends with the object, and with the type of a column.
DROP STATISTICS listed, computed;
SELECT query, estimate(query), counted(query) FROM queries WHERE id IN (2, 8) ORDER BY id;
BEGIN;
ALTER TABLE homes ALTER city TYPE bigint;
SELECT query, estimate(query), counted(query) FROM queries WHERE id = 6;
ROLLBACK;
ALTER STATISTICS depending SET STATISTICS 0;
ANALYZE homes;
SELECT query, estimate(query), counted(query) FROM queries WHERE id IN (1, 6) ORDER BY id;
-- The object of a partitioned table describes the rows of all partitions.
CREATE TABLE parted (LIKE homes) PARTITION BY RANGE (id);
CREATE TABLE parted_low PARTITION OF parted FOR VALUES FROM (0) TO (501);
CREATE TABLE parted_high PARTITION OF parted DEFAULT;
INSERT INTO parted TABLE homes;
ANALYZE parted;
SELECT estimate('SELECT zip, city, count(*) FROM parted GROUP BY zip, city');
CREATE STATISTICS ON zip, city FROM parted;
ANALYZE parted;
SELECT estimate('SELECT zip, city, count(*) FROM parted GROUP BY zip, city');
-- An expression that fails costs only its own object.
CREATE STATISTICS failing ON (1 / zip) FROM homes;
ANALYZE homes;
SELECT statistics_name FROM pg_stats_ext WHERE tablename = 'homes';
-- A dump can be restored if only a column is left of an expression.
CREATE TABLE retyped (a int);
CREATE STATISTICS of_cast ON (a::text) FROM retyped;
ALTER TABLE retyped ALTER a TYPE text;
SELECT pg_get_statisticsobjdef(oid) AS definition FROM pg_statistic_ext WHERE stxname = 'of_cast';
CREATE STATISTICS restored ON (retyped.a) FROM retyped;
-- What PostgreSQL accepts, and Holdfast does not.
CREATE STATISTICS ON zip, (estimate(city::text)) FROM homes;
CREATE STATISTICS pg_temp.passing ON zip, city FROM homes;
CREATE TABLE named (name text, id oid, class regclass);
CREATE STATISTICS ON (to_regclass(name)) FROM named;
CREATE STATISTICS ON (pg_get_userbyid(id)) FROM named;
CREATE STATISTICS ON (name::regclass) FROM named;
CREATE STATISTICS ON (class::text) FROM named;
CREATE STATISTICS ON (concat(class)) FROM named;
CREATE STATISTICS ON (class = 'named'::regclass) FROM named;
CREATE STATISTICS ON (current_setting(name)) FROM named;
-- These need no name.
CREATE STATISTICS ON (class::oid = id), (length(to_tsvector('english', name))) FROM named;
INSERT INTO named VALUES ('tea', 1259, 1259);
ANALYZE named;
