-- ORDER BY takes an hstore, and hypothetical rows are ranked in the order of ORDER BY.
CREATE EXTENSION hstore;
CREATE TABLE tags (id serial, h hstore);
INSERT INTO tags (h) VALUES ('b=>1'), ('aa=>1'), ('a=>2'), ('a=>NULL'), ('a=>1,b=>2'), (NULL), ('a=>10');
SELECT id, h FROM tags ORDER BY h;
SELECT id FROM tags ORDER BY h DESC LIMIT 3;
CREATE TABLE doc (id serial, v tsvector);
INSERT INTO doc (v) VALUES ('abcdefg'), ('b'), ('ab'), ('a b'), ('a:1'), ('a:2'), (NULL), ('b'), ('abcdefg');
SELECT rank('ab'::tsvector) WITHIN GROUP (ORDER BY v), dense_rank('a:1'::tsvector) WITHIN GROUP (ORDER BY v DESC) FROM doc;
