CREATE TABLE tuned (a int) WITH (fillfactor = 70, toast.autovacuum_enabled = false, oids = false)
SELECT reloptions FROM pg_class WHERE relname = 'tuned'
ALTER TABLE tuned SET (autovacuum_enabled = false, parallel_workers = 2), RESET (fillfactor)
CREATE TABLE tuned_copy WITH (fillfactor = 50) AS TABLE tuned
CREATE MATERIALIZED VIEW tuned_view WITH (fillfactor = 60) AS TABLE tuned
ALTER MATERIALIZED VIEW tuned_view SET (autovacuum_enabled = off)
REFRESH MATERIALIZED VIEW tuned_view
SELECT relname, reloptions FROM pg_class WHERE relname ~ '^tuned' ORDER BY 1
CREATE TABLE wide (a int, b int, c text, PRIMARY KEY (a) INCLUDE (c, b))
CREATE TABLE wide_late (a int, b int)
INSERT INTO wide_late VALUES (1, 2)
ALTER TABLE wide_late ADD PRIMARY KEY (a) INCLUDE (b)
CREATE TABLE wide_deferred (a int, b int, PRIMARY KEY (a) INCLUDE (b) DEFERRABLE)
CREATE TABLE wide_parent (a int, b int, PRIMARY KEY (a) INCLUDE (b)) PARTITION BY RANGE (a)
CREATE TABLE wide_part PARTITION OF wide_parent DEFAULT
CREATE TABLE wide_like (LIKE wide INCLUDING INDEXES)
SELECT conname, pg_get_constraintdef(oid), conkey FROM pg_constraint WHERE contype = 'p' AND conname ~ '^wide' ORDER BY 1
SELECT indnatts, indnkeyatts, indkey::text FROM pg_index WHERE indrelid = 'wide'::regclass
INSERT INTO wide VALUES (1, NULL, 'x') ON CONFLICT (a) DO NOTHING
INSERT INTO wide VALUES (1, 2, 'y')
UPDATE wide SET b = 3 RETURNING *
INSERT INTO wide_deferred VALUES (1, 1), (2, 2)
UPDATE wide_deferred SET a = 3 - a, b = b * 10
SELECT * FROM wide_deferred WHERE a = 1
ALTER TABLE wide_late DROP b
INSERT INTO wide_late VALUES (1)
SELECT count(*) FROM wide_late
CREATE TABLE noted (a int PRIMARY KEY, b int CONSTRAINT positive CHECK (b > 0), c text)
CREATE INDEX ON noted (lower(c)); CREATE INDEX ON noted (b); CREATE INDEX ON noted (b DESC)
COMMENT ON CONSTRAINT positive ON noted IS 'a check'; COMMENT ON INDEX noted_pkey IS 'a key'
COMMENT ON INDEX noted_lower_idx IS 'an expression'; COMMENT ON INDEX noted_b_idx1 IS 'downwards'
CREATE TABLE noted_all (first int, LIKE noted INCLUDING ALL)
CREATE TABLE noted_bare (LIKE noted INCLUDING ALL EXCLUDING COMMENTS)
SELECT relname, obj_description(oid, 'pg_class') FROM pg_class WHERE relkind = 'i' AND relname ~ '^noted_(all|bare)' ORDER BY 1
SELECT conrelid::regclass::text, obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'positive' ORDER BY 1
CREATE TABLE required (a int CONSTRAINT needed NOT NULL); COMMENT ON CONSTRAINT needed ON required IS 'a rule'
CREATE TABLE required_all (first int, LIKE required INCLUDING COMMENTS); CREATE TABLE required_bare (LIKE required)
SELECT conrelid::regclass::text, obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'needed' ORDER BY 1
SELECT a > 'a', b > 'a' FROM json_to_record('{"a": "B", "b": "B"}') AS t (a text COLLATE "und-x-icu", b text)
SELECT a FROM json_to_recordset('[{"a": "B"}, {"a": "a"}]') AS t (a text COLLATE "und-x-icu") ORDER BY a
CREATE FUNCTION letters() RETURNS SETOF record LANGUAGE sql AS $$ VALUES (1, 'B'), (2, 'a') $$
SELECT c FROM ROWS FROM (generate_series(1, 2), letters() AS (n int, c text COLLATE "und-x-icu")) ORDER BY c
SELECT c FROM letters() AS (n int, c text COLLATE "und-x-icu") ORDER BY c
SELECT r::text FROM (VALUES (ROW(1)), (ROW(2))) v (r) ORDER BY v.r USING *>
CREATE FUNCTION doubled(int, int) RETURNS int RETURN $1 * 2
CREATE AGGREGATE twice (int) (sfunc = int4pl, stype = int, finalfunc = doubled, finalfunc_extra = on)
SELECT twice(4)
SET TIME ZONE INTERVAL '05:30' HOUR
SELECT extract(timezone FROM now())::int
SET TIME ZONE INTERVAL '05:30' HOUR TO MINUTE
SELECT extract(timezone FROM now())::int
