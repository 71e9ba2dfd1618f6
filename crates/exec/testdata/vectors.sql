-- The types of pgvector. recorded-by-hand: with the commands of record.sh, from PostgreSQL 18 with pgvector 0.8.1.
SELECT '[1]'::vector;
CREATE FUNCTION hamming_distance(int, int) RETURNS int LANGUAGE sql RETURN $1 # $2;
CREATE TABLE halfvec (n int);
CREATE INDEX ON halfvec USING hnsw (n);
DROP TABLE halfvec;
CREATE EXTENSION vector;
SELECT hamming_distance(5, 6), hamming_distance(B'101', B'110');
CREATE TYPE sparsevec AS (n int);
-- Input and output
CREATE FUNCTION attempt(expression text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE answer text; BEGIN EXECUTE 'SELECT (' || expression || ')::text' INTO answer; RETURN answer; EXCEPTION WHEN others THEN RETURN SQLSTATE || ' ' || SQLERRM; END $$;
SELECT t, attempt(format('%L::vector', t)), attempt(format('%L::halfvec', t)) FROM unnest(ARRAY[' [ 4, -2.5 ,+.1 ] ', '[-0,0,1e-50]', '[6e-8,2049,2051,65519]', '[70000]', '[1e39]', '[nan]', '[-inf]', '[]', '[4,]', '[4', '4]', '[4]x', '[4 5]']) t;
SELECT t, attempt(format('%L::sparsevec', t)) FROM unnest(ARRAY[' { 7:2.5 , 2 : -1, 3:0 } / 9 ', '{}/1000000000', '{}/1000000001', '{}/0', '{0:1}/4', '{5:1}/4', '{2:1,2:3}/4', '{2:nan}/4', '{2:1e-50}/4', '{2}/4', '{2:1}', '[1]']) t;
-- Casts and dimensions
SELECT e, attempt(e) FROM unnest(ARRAY['ARRAY[4,5]::vector(2)', 'ARRAY[4,5]::vector(3)', 'ARRAY[0.1,0]::halfvec::vector', 'ARRAY[0,2.5]::float8[]::sparsevec::halfvec::real[]', 'ARRAY[4]::sparsevec(2)', 'ARRAY[1e5]::vector::halfvec', 'ARRAY[1e300::float8]::vector', 'ARRAY[4,NULL]::vector', 'ARRAY[[4]]::vector', 'ARRAY[]::int[]::vector', 'array_fill(1, ARRAY[16001])::vector', 'NULL::vector(0)', 'NULL::halfvec(16001)', 'NULL::vector(1,2)', '''{}/20000''::sparsevec::vector']) e;
-- Distances
CREATE TABLE pairs (id int PRIMARY KEY, a vector, b vector);
INSERT INTO pairs VALUES (1, '[3,0,-4]', '[0,12,5]'), (2, '[0,0]', '[1,2]'), (3, '[2]', NULL), (4, ARRAY(SELECT n % 7 - 3 FROM generate_series(1, 53) n), ARRAY(SELECT n % 5 - 1 FROM generate_series(1, 53) n));
SELECT a <-> b, a <#> b, a <=> b, a <+> b, inner_product(a, b), vector_norm(a), vector_dims(a) FROM pairs ORDER BY id;
SELECT a <-> b, a <#> b, a <=> b, a <+> b, l2_norm(a) FROM (SELECT id, a::halfvec, b::halfvec FROM pairs) h ORDER BY id;
SELECT a <-> b, a <#> b, a <=> b, a <+> b, l2_norm(a) FROM (SELECT id, a::sparsevec, b::sparsevec FROM pairs) s ORDER BY id;
SELECT a <~> b, a <%> b FROM (SELECT id, binary_quantize(a) a, binary_quantize(b) b FROM pairs) q ORDER BY id;
SELECT a <-> '[1]' FROM pairs WHERE id = 1;
SELECT B'1010101' <~> B'10101010';
-- Arithmetic and aggregates
SELECT a + b, a - b, a * b, a || b, l2_normalize(a), l2_normalize(a::halfvec), l2_normalize(a::sparsevec), subvector(a, 0, 2), a <-> b::halfvec FROM pairs WHERE id < 4 ORDER BY id;
SELECT '[60000]'::halfvec + '[60000]';
SELECT '[1e-30]'::vector * '[1e-30]';
SELECT subvector('[1,2]'::vector, 3, 2147483647);
SELECT avg(a) FROM pairs;
CREATE TABLE items (id int PRIMARY KEY, v vector(2), h halfvec(2) GENERATED ALWAYS AS (v::halfvec(2)) STORED, many vector(2)[]);
INSERT INTO items (id, v) SELECT n, ARRAY[n % 5, -n] FROM generate_series(1, 20) n;
INSERT INTO items (id, many) VALUES (21, '{"[1,2]",NULL}');
INSERT INTO items (id, v) VALUES (22, '[1,2,3]'::text::vector);
SELECT id / 7, avg(v), sum(v), public.avg(h), sum(h) FROM items GROUP BY 1 ORDER BY 1;
SELECT id, to_json(v) FROM items ORDER BY v <-> '[2,-9]', id LIMIT 3;
SELECT id FROM items ORDER BY v <-> (SELECT v FROM items WHERE id = 8), id LIMIT 3 OFFSET 1;
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'items'::regclass AND attnum > 1 ORDER BY attnum;
SELECT data_type, udt_name, character_maximum_length FROM information_schema.columns WHERE table_name = 'items' ORDER BY ordinal_position;
SELECT 'vector(2)'::regtype, to_regtype('public.halfvec[]');
-- Order and keys
CREATE TABLE sorted (v vector PRIMARY KEY);
INSERT INTO sorted VALUES ('[1]'), ('[1,0]'), ('[1,-1]'), ('[-0,2]'), ('[0,-2]'), ('[0]'), ('[-1,5]'), ('[-2]'), ('[0,0,1]');
INSERT INTO sorted VALUES ('[0,2]');
SELECT v, rank() OVER (ORDER BY v::halfvec), rank() OVER (ORDER BY v::sparsevec) FROM sorted ORDER BY v;
SELECT v FROM sorted WHERE v >= '[0,2]' ORDER BY v DESC;
-- Indexes
SET client_min_messages = warning;
CREATE INDEX by_cosine ON items USING hnsw (v vector_cosine_ops) WITH (m = 8, ef_construction = '32') WHERE id > 2;
CREATE INDEX by_list ON items USING ivfflat (v) WITH (lists = 2);
CREATE INDEX by_half ON items USING hnsw ((v::halfvec(2)) halfvec_l2_ops);
CREATE INDEX by_bits ON items USING hnsw ((binary_quantize(v)::bit(2)) bit_hamming_ops);
SELECT pg_get_indexdef(c.oid), amname, reloptions FROM pg_class c JOIN pg_am a ON a.oid = relam WHERE relname LIKE 'by\_%' ORDER BY relname;
CREATE INDEX ON items USING hnsw (v);
CREATE INDEX ON items USING hnsw (h vector_l2_ops);
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 1);
CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (lists = 5);
CREATE UNIQUE INDEX ON items USING ivfflat (v);
UPDATE items SET v = v + '[1,1]' WHERE id = 3 RETURNING v, h;
SET hnsw.ef_search = 100;
SHOW hnsw.ef_search;
DROP TABLE sorted;
DROP EXTENSION vector CASCADE;
SELECT * FROM items WHERE id = 1;
