-- jsonpath and the functions that apply it.
CREATE TABLE orders (id int PRIMARY KEY, body jsonb, path jsonpath);
INSERT INTO orders VALUES (1, '{"items": [{"name": "pen", "price": 2.5, "n": 4}, {"name": "Ink", "price": 30}], "at": "2021-03-04 05:06:07+02"}', '$.items[*] ? (@.price > 10 || !exists(@.n)).name'), (2, '{"items": [], "note": null}', 'strict $.**{1 to last}'), (3, '[1, [2, "x"]]', 'lax -$[0, 0 to last - 1] .abs()');
SELECT path, jsonb_path_query_array(body, path), body @? path FROM orders ORDER BY id;
SELECT id FROM orders WHERE body @@ '$.items.price > 10' OR body @? '$.note ? (@ == null)' ORDER BY id;
SELECT p::jsonpath FROM unnest(ARRAY['1 + 2 * -$.a', '($.a + 1).type()', '$."a b".\u0041 ? ((@ > 1) is unknown && @ starts with $x)', '$ ? (@ like_regex "^a" flag "qi") /* c */', '1.e2 % .5', '$.datetime("HH24").size']) p;
SELECT p, jsonb_path_query_array(body, p::jsonpath, '{"min": 3}') FROM orders, unnest(ARRAY['$.items.size()', '$.items[last].*', '$.items[0].price * $.items[0].n', '$.items ? (@.price >= $min).name', '$.items.name ? (@ like_regex "^i" flag "i")', '$.items.price.floor()', '$.items[0].keyvalue().key', '$.**.n', '$.at.datetime()', '$.at.datetime().type()', '$.missing[3]', '$.at == 1', '"1e2".double()']) p WHERE id = 1;
SELECT jsonb_path_query('[1, {"a": 2}]', 'strict $[*].a');
SELECT jsonb_path_query('[{"a": 2}, 1]', 'strict $[*].a', silent => true);
SELECT jsonb_path_exists('[1]', 'strict $[1]', silent => true), jsonb_path_match('1', '$ > $x', vars => '{"x": 0}'), jsonb_path_query_first('[]', '$[*]');
SELECT jsonb_path_query('1', '$x');
SELECT jsonb_path_query('1', '$ / 0');
SELECT jsonb_path_match('1', '$');
SELECT jsonb_path_query('"04.03.2021"', '$.datetime("dd.mm.yyyy") < "2021-03-04T01:00:00+00".datetime()');
SELECT jsonb_path_query_tz('"04.03.2021"', '$.datetime("dd.mm.yyyy") < "2021-03-04T01:00:00+00".datetime()');
SELECT jsonb_path_query('["10:11:12.5+3:30", "2021-03-04T10:11:12.25-01"]', '$.datetime()');
SELECT '@.a'::jsonpath;
SELECT '$.a +'::jsonpath;
SELECT '1a'::jsonpath;
