-- A function can have the name of a reserved word that gives a value.
CREATE FUNCTION "user"() RETURNS int[] LANGUAGE sql AS 'SELECT ARRAY[1, 2]';
CREATE FUNCTION "current_date"() RETURNS text LANGUAGE sql AS $$SELECT 'never'$$;
CREATE FUNCTION "localtimestamp"() RETURNS SETOF int LANGUAGE sql AS 'VALUES (3), (4)';
SELECT unnest("user"()), "current_date"(), user = current_user AS same, pg_typeof(current_date);
SELECT * FROM "localtimestamp"();
CREATE VIEW own AS SELECT "user"() AS numbers;
SELECT * FROM own;
-- A copy of an index is named after the function in its key.
CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 2 * n';
CREATE TABLE whole (n int) PARTITION BY RANGE (n);
CREATE INDEX ON whole (twice(n));
CREATE TABLE part PARTITION OF whole DEFAULT;
CREATE TABLE twin (LIKE part INCLUDING INDEXES);
SELECT indexname FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1;
