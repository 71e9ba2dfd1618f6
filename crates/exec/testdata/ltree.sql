-- The extension ltree: its types, operators and functions. `ltree_plans.sql` shows the use of indexes.
SELECT 'a.b'::ltree;
CREATE EXTENSION ltree;
SELECT name, default_version, installed_version, comment FROM pg_available_extensions WHERE name = 'ltree';
-- Text formats.
CREATE FUNCTION shown(written text, ty text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE result text; detail text; BEGIN EXECUTE format('SELECT $1::%s::text', ty) INTO result USING written; RETURN left(result, 60); EXCEPTION WHEN OTHERS THEN GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL; RETURN concat_ws(' / ', SQLSTATE, SQLERRM, nullif(detail, '')); END $$;
SELECT w, shown(w, 'ltree') FROM unnest(ARRAY['', 'a', 'Top.a-b_c.007', 'é.ü.日本.٣', 'a.', '.a', 'a..b', 'a b', ' a', 'é$', 'a.€', '½', 'a*']) w;
SELECT w, shown(w, 'lquery') FROM unnest(ARRAY['', 'a.', '.a', 'a..b', '!', '!.a', '!!a', '!*', 'a|', 'a|.b', 'a|!b', '!a|b', '*', '**', '*a', '*{01}', '*{,}', '*{0,}', '*{1,}', '*{0,2}', '*{,0}', '*{2,3}', '*{2,1}', '*{}', '*{1', '*{1,', '*{1,a}', '*{1}{2}', '*{65535}', '*{65536}', '*{1,65536}', 'a{1,1}', 'a{0,}', 'a{2,}', 'a{,3}', 'a{1}b', 'a*@%', 'a**', 'a*b', 'Top.a@|b%{2,3}.*', 'a b', '@']) w;
SELECT w, shown(w, 'ltxtquery') FROM unnest(ARRAY['', ' ', ' a ', 'a b', 'a&b|c', 'a|b&c', 'a|b|c', 'a&(b&c)', 'a|(b|c)', '!!a', '!(a&b)', '!(a|b)', '(a|b)&c', '! a&!b', '!(a)&b', '((a))', 'a|!b&c|d', 'a*@%', 'a*b', 'a&', '&a', '(a', 'a)', '()', 'a.b', 'a!b', 'a-b']) w;
-- Limits.
SELECT shown(repeat('é', 1000), 'ltree'), shown('a.' || repeat('x', 1001) || '.b', 'ltree'), shown(repeat('x.', 65535) || 'b', 'ltree');
SELECT shown('a.' || repeat('x', 1001) || '@', 'lquery'), shown(repeat('x.', 65535) || 'b', 'lquery'), shown(repeat('x|', 4093) || 'b', 'lquery'), shown(repeat('x|', 4094) || 'b', 'lquery');
SELECT shown(repeat('x', 255), 'ltxtquery'), shown(repeat('x', 256), 'ltxtquery'), shown(repeat('xxxxxxxxx&', 7000) || 'a', 'ltxtquery'), shown(repeat('(', 500) || 'a' || repeat(')', 500), 'ltxtquery');
SELECT nlevel((repeat('x.', 65534) || 'b')::ltree);
SELECT (repeat('x.', 65534) || 'b')::ltree || 'c'::ltree;
-- Binary formats, casts and hashes.
SELECT ltree_send('a.b'), ltree_send(''), lquery_send('a.*{1,1}'), ltxtq_send('a&b'), ltree_out(ltree_in('a.b'));
SELECT 'a.b'::varchar::ltree::text, ltree2text('a.b'), text2ltree('a.b'), ltree('a'::text), to_json('a.b'::ltree), ARRAY['a.*', 'b']::lquery[], '{a.b,"",NULL}'::ltree[];
SELECT hash_ltree('a.b'), hash_ltree(''), hash_ltree_extended('a.b', 7), hash_ltree_extended('', 7);
SELECT 'a'::ltree = 'a'::text;
SELECT 'a'::ltree COLLATE "C";
-- A path sorts before its descendants, and they before its next sibling.
SELECT p FROM unnest('{b,a-,a.b,a,"",a0,a.b.c,A,a_,a.B,é,a.b-}'::ltree[]) p ORDER BY p;
SELECT ltree_cmp('a', 'c'), ltree_cmp('a.b', 'a'), ltree_cmp('a.b', 'a.bcd'), ltree_cmp('a', 'a'), 'a.b'::ltree < 'a-', 'a'::ltree <> 'A', greatest('a.b'::ltree, 'a');
SELECT p, count(*) FROM unnest('{a,b,a,a.b}'::ltree[]) p GROUP BY p ORDER BY p;
-- Ancestors and descendants.
SELECT a, b, a @> b, a <@ b, a ^@> b, a ^<@ b, a || b, lca(a, b), lca(a, b) IS NULL FROM unnest('{"",a,a.b}'::ltree[]) a, unnest('{"",a,ab,a.b.c}'::ltree[]) b ORDER BY a, b;
SELECT 'a'::ltree || 'b', 'b' || 'a'::ltree, 'a'::ltree || 'b.c'::text, ''::text || 'a'::ltree, 'a' || 'b', pg_typeof('a'::varchar || 'b');
SELECT 'a'::ltree || 'b c'::text;
-- Functions.
SELECT s, e, subltree('a.b.c', s, e) FROM (VALUES (0, 0), (0, 2), (1, 9), (2, 3)) v (s, e);
SELECT o, l, subpath('a.b.c', o, l), subpath('a.b.c', o) FROM (VALUES (0, 0), (0, -1), (1, 1), (1, 9), (-1, 1), (-2, -1), (-4, 1), (0, 2147483647)) v (o, l);
SELECT subltree('a.b.c', 3, 4);
SELECT subltree('a.b.c', 2, 1);
SELECT subpath('', 0);
SELECT subpath('a.b.c', -7);
SELECT subpath('a.b.c', 1, 2147483647);
SELECT nlevel(''), nlevel('a.b'), index('a.ab.b.c', 'b.c'), index('a.b', 'c'), index('a.b', ''), index('a.b.a', 'a', 1), index('a.b.a', 'a', -1), index('a.b.a', 'a', -9), index('a.b.a', 'a', 9);
SELECT index('a.b.a', 'a', -2147483648), index('a.b.a', 'a', -2147483647);
SELECT lca('a.b.c', 'a.b.d', 'a.b.e.f'), lca('a.b.c', 'a.b.c'), lca('{a.b.c,a.bb.c}'), lca('{a.b}'), lca('{}') IS NULL, lca('a.b', 'a.b', 'a.b', 'a.b', 'a.b', 'a.b', 'a.b', 'a.c');
-- Patterns.
CREATE TABLE shelves (id int PRIMARY KEY, path ltree NOT NULL UNIQUE);
INSERT INTO shelves SELECT n, p FROM unnest('{"",Shop,Shop.Tea,Shop.Tea.Green,Shop.Tea.Green.Sencha,Shop.Tea.Black_Assam,Shop.Teapots,Shop.Teapots.Été,Shop.Coffee.Green,Store.Tea.Tea.Tea}'::ltree[]) WITH ORDINALITY u (p, n);
CREATE INDEX shelves_tree ON shelves USING gist (path gist_ltree_ops (siglen = 100));
SELECT q, ARRAY(SELECT id FROM shelves WHERE path ~ q ORDER BY id) FROM unnest('{*,Shop,Shop.*,*.Green,*.Green.*,"Shop.*{1}","*{,1}","*{3,}",Shop.Tea*,Shop.Tea*.*,shop@.tea@.*,*.été@,*.Assam%,*.assam_bl%*@,Shop.!Tea.*,*.!Tea|Green,"!Shop{,}","Store.Tea{2,}","Store.Tea{,2}","*.Tea{0}.Green","Shop|Store.*{1,2}.Green|Tea"}'::lquery[]) q;
SELECT q, ARRAY(SELECT id FROM shelves WHERE path @ q ORDER BY id) FROM unnest('{Tea,Tea*,green@,!Tea,Tea & Green,Tea & !Green,Coffee | Store,Assam%,Assam,!(Shop | Store),(Tea | Coffee) & Green}'::ltxtquery[]) q;
SELECT id FROM shelves WHERE path ? '{Store.*,*.Green}' AND '{*.Tea.*}' ? path AND '*.Tea.*' ~ path AND 'Tea' @ path ORDER BY id;
SELECT id FROM shelves WHERE path ^? '{Store.*,*.Green}' AND path ^~ '*.Tea.*' AND path ^@ 'Tea' ORDER BY id;
-- Arrays.
CREATE TABLE goods (id int PRIMARY KEY, paths ltree[]);
CREATE INDEX goods_tree ON goods USING gist (paths);
INSERT INTO goods VALUES (1, '{Shop.Tea.Green,Store}'), (2, '{Shop.Coffee,Shop}'), (3, '{}'), (4, NULL);
SELECT id, paths @> 'Shop.Tea'::ltree, paths <@ 'Shop.Tea'::ltree, 'Shop.Tea'::ltree @> paths, 'Shop.Tea'::ltree <@ paths, paths ~ '*.Coffee', paths ? '{Store,x}', paths @ 'Tea & !Store', paths ^@> 'Store.x', '*.Coffee' ^~ paths FROM goods ORDER BY id;
SELECT id, paths ?@> 'Shop.Coffee.x', paths ?<@ 'Shop', paths ?~ '*{1}', paths ?@ 'Tea' FROM goods ORDER BY id;
SELECT ARRAY(SELECT id FROM goods WHERE paths <@ 'Shop.Tea'::ltree), ARRAY(SELECT id FROM goods WHERE paths @> 'Shop.Tea'::ltree), ARRAY(SELECT id FROM goods WHERE paths ~ '*.Coffee'), ARRAY(SELECT id FROM goods WHERE paths @> '{Store}'::ltree[]);
SELECT '{a,NULL}'::ltree[] @> 'a'::ltree;
SELECT 'a'::ltree ? '{{a}}';
INSERT INTO goods VALUES (5, '{a,NULL}');
-- Parameters get their types from the operators.
PREPARE below AS SELECT id FROM shelves WHERE path <@ $1 AND path ~ $2 AND path ? $3 AND path @ $4 AND path || $5 <> $6 ORDER BY id;
SELECT parameter_types FROM pg_prepared_statements WHERE name = 'below';
EXECUTE below('Shop.Tea', '*{3,}', '{*}', 'Green', 'x', 'y');
-- Keys.
INSERT INTO shelves VALUES (11, 'Shop.Tea');
CREATE TABLE labels (path ltree PRIMARY KEY REFERENCES shelves (path) ON UPDATE CASCADE, note text);
CREATE INDEX labels_hash ON labels USING hash (path hash_ltree_ops);
COPY labels FROM STDIN;
Shop.Tea.Green	fresh
	all
\.
INSERT INTO labels VALUES ('Shop.Milk');
UPDATE shelves SET path = 'Shop.Drinks' || subpath(path, 1) WHERE path <@ 'Shop.Tea';
COPY (SELECT * FROM labels ORDER BY path) TO STDOUT;
SELECT p.path, count(*) FROM shelves p JOIN shelves c ON c.path <@ p.path GROUP BY p.path ORDER BY p.path;
CREATE TABLE spread (path ltree) PARTITION BY HASH (path);
CREATE TABLE spread_0 PARTITION OF spread FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE spread_1 PARTITION OF spread FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO spread SELECT path FROM shelves;
SELECT path FROM spread_0 ORDER BY path;
CREATE INDEX ON shelves USING gin (path);
CREATE INDEX ON shelves USING gist (path gist_ltree_ops (siglen = 5));
CREATE INDEX ON goods USING gist (paths gist__ltree_ops (siglen = 2025));
-- Triggers keep the paths of a tree whose rows name their parents.
CREATE TABLE places (id int PRIMARY KEY, parent int REFERENCES places, path ltree NOT NULL DEFAULT '');
CREATE INDEX ON places USING gist (path);
CREATE FUNCTION place() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE above ltree; BEGIN SELECT path INTO above FROM places WHERE id = NEW.parent; IF above ~ ('*.' || lpad(NEW.id::text, 3, '0') || '.*')::lquery THEN RETURN NULL; END IF; NEW.path := coalesce(above, '') || lpad(NEW.id::text, 3, '0')::ltree; RETURN NEW; END $$;
CREATE FUNCTION follow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'UPDATE places SET path = $1 || subpath(path, nlevel($2)) WHERE path <@ $2 AND id <> $3' USING NEW.path, OLD.path, NEW.id; RETURN NULL; END $$;
CREATE TRIGGER place BEFORE INSERT OR UPDATE OF parent ON places FOR EACH ROW EXECUTE FUNCTION place();
CREATE TRIGGER follow AFTER UPDATE OF parent ON places FOR EACH ROW WHEN (OLD.path IS DISTINCT FROM NEW.path) EXECUTE FUNCTION follow();
INSERT INTO places VALUES (1, NULL), (2, 1), (3, 2), (4, 3), (5, NULL);
UPDATE places SET parent = 5 WHERE id = 2;
UPDATE places SET parent = 4 WHERE id = 5;
SELECT * FROM places WHERE path <@ '005' ORDER BY path;
-- Catalogs.
SELECT typname, typlen, typcategory, typinput, typreceive, typarray::regtype FROM pg_type WHERE typname IN ('ltree', 'lquery', 'ltxtquery', '_ltree') ORDER BY typname;
SELECT oprname, count(*) FROM pg_operator WHERE 'ltree'::regtype IN (oprleft, oprright) OR 'ltree[]'::regtype IN (oprleft, oprright) GROUP BY oprname ORDER BY oprname;
SELECT oid::regprocedure::text, prorettype::regtype, provolatile FROM pg_proc WHERE proname IN ('subpath', 'nlevel', 'ltq_regex') ORDER BY 1;
SELECT opcname, amname, opcintype::regtype, opcdefault FROM pg_opclass JOIN pg_am a ON a.oid = opcmethod WHERE opcname LIKE '%ltree%' ORDER BY opcname;
SELECT indexdef FROM pg_indexes WHERE indexname IN ('goods_tree', 'labels_hash', 'shelves_tree') ORDER BY indexname;
-- The extension can move, and takes its columns along when it is dropped.
CREATE SCHEMA trees;
ALTER EXTENSION ltree SET SCHEMA trees;
SELECT id, trees.nlevel(path) FROM places WHERE path OPERATOR(trees.@>) '005.002'::trees.ltree ORDER BY id;
DROP TABLE spread, labels;
SET client_min_messages = warning;
DROP EXTENSION ltree CASCADE;
SELECT * FROM goods ORDER BY id;
SELECT indexname FROM pg_indexes WHERE tablename IN ('goods', 'shelves', 'places') ORDER BY indexname;
