-- Queries sort and compare hstore, tsvector, tsquery and rows with character(n) in an order that no index has.
CREATE EXTENSION hstore;
CREATE TABLE tags (id serial, h hstore UNIQUE);
INSERT INTO tags (h) VALUES ('b=>1'), ('aa=>1'), ('a=>2'), ('a=>NULL'), ('a=>1,b=>2'), (''), ('a=>""'), ('a=>10'), (NULL), ('a=>1b2'), ('a1=>b2'), ('a=>1'), ('a=>"",b=>NULL'), ('a=>NULL,b=>""');
SELECT h FROM tags ORDER BY ARRAY[h];
SELECT array_agg(id ORDER BY h), array_agg(id ORDER BY ARRAY[h] DESC), array_agg(id ORDER BY ROW(1, h)) FROM tags;
CREATE TABLE doc (id serial, v tsvector);
CREATE INDEX ON doc (v);
INSERT INTO doc (v) VALUES ('abcdefg'), ('b'), ('ab'), ('a b'), ('a:1'), ('a:2'), ('a:1A'), ('a:1,2'), (''), ('a:1 b'), ('a b:1'), ('a bc'), ('ab c'), ('ab:1'), ('b'), ('abc:3'), ('abcdef');
SELECT v FROM doc ORDER BY v;
SELECT DISTINCT ON (v) id, rank() OVER (ORDER BY v) FROM doc ORDER BY v, id DESC LIMIT 5;
SELECT array_agg(id ORDER BY id) FROM doc WHERE v > 'a:1';
SELECT array_agg(id ORDER BY id) FROM doc WHERE v BETWEEN 'b' AND 'a:2';
SELECT array_agg(id ORDER BY id) FROM doc WHERE (v, id) <= ('b', 2);
SELECT array_agg(DISTINCT v ORDER BY v DESC) FROM doc WHERE id < 6;
SELECT q FROM unnest(ARRAY['a', 'b', 'c', 'ab', 'zz', 'fat', 'cat', 'rät', 'a&b', 'b&a', 'a|b', '!a', '!!a', 'a<->b', 'a<2>b', 'c<->a', 'a&b&c', 'a&(b|c)']::tsquery[]) q ORDER BY q;
SELECT 'c'::tsquery < 'b', 'a|b'::tsquery >= 'a&b', NULL::tsquery < 'a';
SELECT greatest(v, NULL, 'a:1'), least(v, 'a:1'), v < ANY ('{a:1,NULL}'), v >= ALL (ARRAY['b', 'a:1']::tsvector[]) FROM doc WHERE id < 8 ORDER BY id;
SELECT greatest(NULL::tsquery, NULL) IS NULL, greatest('c'::tsquery, 'b');
-- A control character sorts before a blank, but after the end of a value.
CREATE TYPE place AS (code char(3), n int);
CREATE TABLE visit (id serial, p place);
INSERT INTO visit (p) VALUES (ROW(E'a\n', 1)), (ROW('a', 2)), (ROW('a', 1)), (ROW('a b', 0)), (NULL), (ROW(NULL, 1));
SELECT array_agg(id ORDER BY p) FROM visit;
SELECT id FROM visit WHERE p > ROW('a', 1)::place ORDER BY p;
