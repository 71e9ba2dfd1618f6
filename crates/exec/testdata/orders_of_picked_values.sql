-- Aggregates and array_sort follow the order of ORDER BY. recorded-by-hand: as record.sh does, with PostgreSQL 18.
CREATE TABLE doc (id serial, v tsvector);
INSERT INTO doc (v) VALUES ('abcdefg'), ('b'), ('ab'), ('a b'), ('a:1'), ('a:2'), (NULL), ('b'), ('abcdefg');
SELECT mode() WITHIN GROUP (ORDER BY v), percentile_disc(0.3) WITHIN GROUP (ORDER BY v) FROM doc;
SELECT percentile_disc(ARRAY[0, 0.5, NULL]) WITHIN GROUP (ORDER BY v DESC) FROM doc;
SELECT min(ARRAY[v]), max(ARRAY[v]) FROM doc WHERE id < 7;
SELECT min(ARRAY[v]) IS NULL AS no_min, mode() WITHIN GROUP (ORDER BY v) IS NULL AS no_mode FROM doc WHERE id < 0;
SELECT id, min(ARRAY[v]) OVER (ORDER BY id) FROM doc WHERE id < 4 ORDER BY id;
SELECT array_sort(array_agg(v)), array_sort(array_agg(v), true) FROM doc;
