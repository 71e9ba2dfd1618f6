-- recorded-by-hand: the operators of ltree use B-trees and GiST indexes. In PostgreSQL a B-tree serves only comparisons.
CREATE EXTENSION ltree;
CREATE TABLE sorted (id int PRIMARY KEY, path ltree, note text);
CREATE INDEX ON sorted (path);
CREATE TABLE searched (id int PRIMARY KEY, path ltree, links ltree[]);
CREATE INDEX ON searched USING gist (path);
CREATE INDEX ON searched USING gist (links);
-- Descendants are one span, ancestors are single keys, and an lquery has the span of its fixed prefix.
EXPLAIN (COSTS OFF) SELECT * FROM sorted WHERE path <@ 'a.b' ORDER BY path;
EXPLAIN (COSTS OFF) SELECT * FROM sorted WHERE path @> 'a.b';
EXPLAIN (COSTS OFF) SELECT * FROM sorted WHERE path ~ 'a.b*.*.c';
-- The same with parameters, and with the columns of an outer row.
EXPLAIN (COSTS OFF, GENERIC_PLAN) UPDATE sorted SET path = $1 || subpath(path, nlevel($2)) WHERE path <@ $2;
EXPLAIN (COSTS OFF) SELECT c.note FROM sorted p JOIN sorted c ON c.path <@ p.path WHERE p.id = 1;
EXPLAIN (COSTS OFF) SELECT p.note FROM sorted p JOIN sorted c ON c.path <@ p.path WHERE c.id = 1;
-- A GiST index also finds labels, and the elements of arrays.
EXPLAIN (COSTS OFF) SELECT * FROM searched WHERE path @> 'a.b';
EXPLAIN (COSTS OFF) SELECT * FROM searched WHERE path ~ '*.b.*';
EXPLAIN (COSTS OFF) SELECT * FROM searched WHERE path @ 'a & !b';
EXPLAIN (COSTS OFF) SELECT * FROM searched WHERE links <@ 'a.b'::ltree;
EXPLAIN (COSTS OFF, GENERIC_PLAN) UPDATE searched SET path = $1 || subpath(path, nlevel($2)) WHERE path <@ $2;
EXPLAIN (COSTS OFF) SELECT c.links FROM searched p JOIN searched c ON c.path <@ p.path WHERE p.id = 1;
-- These use no index.
EXPLAIN (COSTS OFF) SELECT * FROM sorted WHERE path ~ '*.b';
EXPLAIN (COSTS OFF) SELECT * FROM searched WHERE path ^<@ 'a.b';
