-- The extension intarray. tests/features/test_intarray.py compares generated input with PostgreSQL 18.
CREATE TABLE early (a int[] CHECK (a @> '{1}'));
CREATE VIEW early_view AS SELECT a && '{1}' AS has FROM early;
SELECT sort('{2,1}'::int[]);
CREATE EXTENSION intarray;
SELECT name, default_version, installed_version, comment FROM pg_available_extensions WHERE name = 'intarray';
-- Definitions from before the extension keep the operators of all arrays, which accept NULL.
INSERT INTO early VALUES ('{1,NULL}');
TABLE early_view;
SELECT a @> '{1}' FROM early;
SELECT a OPERATOR(pg_catalog.@>) '{1}' FROM early;
-- Functions and operators.
SELECT icount('{1,NULL}'), # '{{1,2},{3,4}}'::int[], idx('{5,7,7}', 7), '{5,7}'::int[] # 9, intset(3);
SELECT sort('{3,1,2}'), sort('{3,1,2}', 'DeSc'), sort_asc('{{4,3},{2,1}}'), sort_desc('[5:7]={1,3,2}'), sort('{1}', 'any');
SELECT sort('{2,1}', 'any');
SELECT uniq('{1,1,2,1}'), uniq('[5:7]={1,1,2}'), uniq('{{3,3},{1,3}}'), uniq('{}');
SELECT uniq('{{1,2},{3,4}}'), '[0:1][2:3]={{1,2},{3,4}}'::int[] - 5, '{{1,2},{3,4}}'::int[] - 2;
SELECT s, subarray('{1,2,3,4}', s), subarray('{1,2,3,4}', s, 2), subarray('{1,2,3,4}', s, -1) FROM unnest('{-5,-2,0,1,4,5}'::int[]) s;
SELECT a + 2, a + b, a - 2, a - b, a | 0, a | b, a & b FROM (VALUES ('{3,2,1,2}'::int[], '{4,2}'::int[]), ('{}', '{}'), ('[0:1]={2,2}', '{{1},{2}}')) v (a, b);
SELECT a @> b, a <@ b, a && b, _int_same(a, b), _int_different(a, b) FROM (VALUES ('{1,2,2}'::int[], '{2,1}'::int[]), ('{1,2}', '{2,1}'), ('{}', '{}'), ('{1}', '{}'), (NULL, '{NULL}')) v (a, b);
SELECT '{NULL}'::int[] + 1;
SELECT '{1}'::int8[] && '{1,NULL}'::int8[];
-- query_int.
CREATE FUNCTION shown(written text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN written::query_int; EXCEPTION WHEN syntax_error THEN RETURN SQLERRM; END $$;
SELECT w, shown(w) FROM unnest(ARRAY['', ' 1 ', '1|2|3', '1&(2&3)', '(1|2)&3', '1|!2&3|4', '!!1', '!(1&2)', '-1', '- 1', '-', '+1', '1 2', '1&', '(1', '1)', '()', '010', '019', '2147483648', '-2147483648', '0000000000000001', 'é']) w;
SELECT q, '{3,1}'::int[] @@ q, q ~~ '{}'::int[] FROM unnest('{1&3,1&2,2|3,!2,!(1|2)}'::query_int[]) q;
SELECT querytree('1'::query_int);
-- Indexes.
CREATE TABLE sets (id int PRIMARY KEY, a int[], wanted query_int DEFAULT '1|2');
INSERT INTO sets (id, a) VALUES (1, '{1,2}'), (2, '{2,3}'), (3, '{}'), (4, NULL);
CREATE INDEX by_gin ON sets USING gin (a gin__int_ops);
CREATE INDEX by_gist ON sets USING gist (a);
CREATE INDEX by_ranges ON sets USING gist (a gist__int_ops (numranges = 50));
CREATE INDEX by_signature ON sets USING gist (a gist__intbig_ops (siglen = 32));
CREATE INDEX by_count ON sets (icount(a));
CREATE INDEX by_prefix ON sets ((# a)) WHERE a && '{2}';
SELECT indexdef FROM pg_indexes WHERE tablename = 'sets' ORDER BY indexname;
CREATE INDEX ON sets USING gist (a gist__int_ops (numranges = 253));
CREATE INDEX ON sets USING gin (id gin__int_ops);
INSERT INTO sets VALUES (5, '{NULL}');
SET enable_seqscan = off;
SELECT id FROM sets WHERE a @@ '2&!1' ORDER BY id;
SELECT id FROM sets WHERE a @@ '!1' ORDER BY id;
SELECT id FROM sets WHERE a <@ '{1,2}' ORDER BY id;
SELECT id FROM sets WHERE a @> '{}' ORDER BY id;
SELECT s.id, t.id FROM sets s JOIN sets t ON t.a @@ s.wanted WHERE s.id = 1 ORDER BY 2;
RESET enable_seqscan;
CREATE TABLE teams (members int[], EXCLUDE USING gist (members WITH &&));
INSERT INTO teams VALUES ('{1,2}'), ('{3}');
INSERT INTO teams VALUES ('{4,2}');
-- Outside of the search path, the operators of all arrays apply.
CREATE SCHEMA tools;
ALTER EXTENSION intarray SET SCHEMA tools;
CREATE TABLE late (a int[] CHECK (a @> '{1}'));
INSERT INTO late VALUES ('{1,NULL}');
SELECT a @> '{1}', tools.icount(a), '{2,1}'::int[] OPERATOR(tools.-) 1 FROM late;
SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'teams'::regclass;
SELECT pg_get_indexdef('by_gin'::regclass), pg_get_indexdef('by_count'::regclass);
SET client_min_messages = warning;
DROP EXTENSION intarray CASCADE;
SELECT indexname FROM pg_indexes WHERE tablename IN ('sets', 'teams');
SELECT * FROM sets WHERE a && '{1}';
