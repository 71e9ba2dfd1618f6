-- Objects whose meaning differs below cluster version 6. Written with --hold-version 5.
CREATE FUNCTION half(n int) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT (nullif(n, 0.0) / 2)::text';
CREATE TABLE halves (n int, h text GENERATED ALWAYS AS (half(n)) STORED);
CREATE INDEX by_half ON halves (half(n));

-- These collations are accepted, and not stored.
CREATE TABLE parted (a text COLLATE "en_US") PARTITION BY RANGE (a);
CREATE TABLE parent (a text COLLATE "en_US");
CREATE TABLE words (w text COLLATE "en_US" CHECK (w COLLATE "en_US" < 'a' OR w > 'a'));
CREATE INDEX ON words (w COLLATE "und-x-icu");
CREATE INDEX ON words (w COLLATE nowhere);
INSERT INTO words VALUES ('Zebra'), ('öl'), ('apa'), ('Ost');
CREATE DATABASE english LOCALE 'en_US.UTF-8';

CREATE TABLE pair (a text, b text);
INSERT INTO pair VALUES ('B', 'a');
CREATE VIEW explicit AS WITH w AS (SELECT a COLLATE "C" < b COLLATE "POSIX" AS less FROM pair) TABLE w;
CREATE VIEW two AS SELECT a COLLATE "C" AS x, b COLLATE "en_US" AS y FROM pair;
CREATE VIEW implicit AS SELECT x < y AS less FROM two;

-- So are these options.
CREATE TABLE expiring (expires timestamptz) WITH (ttl_expiration_expression = 'expires', ttl_job_cron = '@hourly', ttl_unknown = 1);
