-- An aggregate with DISTINCT gets its values in the order of ORDER BY.
CREATE TABLE doc (id serial, v tsvector);
INSERT INTO doc (v) VALUES ('abcdefg'), ('b'), ('ab'), ('a b'), ('a:1'), ('a:2'), (NULL), ('b'), ('abcdefg');
SELECT array_agg(DISTINCT v), count(DISTINCT v) FROM doc;
SELECT array_agg(DISTINCT v ORDER BY v) FROM doc;
