-- After ALTER COLUMN … TYPE an index has a definition that CREATE INDEX accepts, or the change is refused.
CREATE TABLE doc (id int PRIMARY KEY, body jsonb, plain jsonb, address inet, n int, span int4range);
INSERT INTO doc VALUES (1, '[1]', '[2]', '10.0.0.1', 3, '[1,2)');
CREATE INDEX by_path ON doc USING gin (body jsonb_path_ops);
CREATE INDEX by_key ON doc USING gin (plain);
CREATE INDEX by_address ON doc USING gist (address inet_ops);
CREATE INDEX by_number ON doc USING brin (n int4_minmax_multi_ops);
CREATE INDEX by_span ON doc USING gist (span);
ALTER TABLE doc ALTER body TYPE text;
ALTER TABLE doc ALTER plain TYPE text;
ALTER TABLE doc ALTER address TYPE text;
ALTER TABLE doc ALTER n TYPE bigint;
ALTER TABLE doc ALTER span TYPE text;
ALTER TABLE doc ALTER plain TYPE text[] USING ARRAY[plain ->> 0], ALTER address TYPE cidr, ALTER span TYPE int8range USING int8range(lower(span), upper(span));
SELECT indexdef FROM pg_indexes WHERE tablename = 'doc' ORDER BY indexname;
SET enable_seqscan = off;
SELECT id FROM doc WHERE plain @> '{2}';
SELECT id FROM doc WHERE span @> 1::bigint;
