-- Written with --hold-version 6.
-- Routines with the names of functions that came with cluster version 7.
CREATE FUNCTION uuidv7() RETURNS text RETURN 'own';
CREATE FUNCTION json_value(doc jsonb, path text) RETURNS text IMMUTABLE RETURN 'own';
CREATE FUNCTION json_table(a text, b text) RETURNS TABLE (c text) LANGUAGE sql AS $$ SELECT 'own' $$;
CREATE FUNCTION random(a numeric, b numeric) RETURNS text RETURN 'own';
CREATE FUNCTION merge_action() RETURNS text RETURN 'own';
CREATE AGGREGATE any_value(text) (sfunc = textcat, stype = text, initcond = 'ow');
CREATE TABLE json_array (system_user text DEFAULT uuidv7(), format text, old text DEFAULT json_value('1', '$'));
CREATE VIEW own AS SELECT uuidv7(), json_value('1', '$'), c, random(1, 2), merge_action(), system_user,
    (SELECT any_value('n'::text)) FROM json_table('1', '$'), json_array;

-- A slot whose transactions have only their net changes. The comment keeps what its consumer has got.
CREATE DATABASE streamed;
\connect streamed
CREATE TABLE t (k int PRIMARY KEY, u int UNIQUE);
INSERT INTO t VALUES (8, 1), (9, 2);
SELECT pg_create_logical_replication_slot('test_decoding_streamed', 'test_decoding');
UPDATE t SET u = -u \; UPDATE t SET u = 3 + u \; INSERT INTO t VALUES (1) \; DELETE FROM t WHERE k = 1;
ALTER TABLE t DROP u, ALTER k TYPE bigint \; DELETE FROM t WHERE k = 8;
DO $$ BEGIN FOR i IN 10..49 LOOP
    INSERT INTO t VALUES (i), (-i); INSERT INTO t VALUES (1); DELETE FROM t WHERE k = 1; COMMIT;
END LOOP; END $$;
SELECT json_agg(json_build_array(lsn - '0/0', xid::text::bigint, data) ORDER BY n) AS got
    FROM pg_logical_slot_peek_changes('test_decoding_streamed', NULL, NULL) WITH ORDINALITY AS c (lsn, xid, data, n) \gset
COMMENT ON TABLE t IS :'got';
