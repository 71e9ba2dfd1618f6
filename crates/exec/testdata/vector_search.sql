-- Searches through a vector index. recorded-by-hand: PostgreSQL has other plans, and returns fewer rows.
CREATE EXTENSION vector;
CREATE TABLE notes (id int PRIMARY KEY, author int, embedding vector(3));
CREATE INDEX nearest ON notes USING hnsw (embedding vector_l2_ops);
INSERT INTO notes VALUES (1, 1, '[0,3,4]'), (2, 2, '[9,0,0]'), (3, 1, '[0,3,0]'), (4, 2, NULL), (5, 2, '[0,3,8]');
SET enable_seqscan = off;
EXPLAIN (COSTS OFF) SELECT id FROM notes ORDER BY embedding <-> '[0,3,3]' LIMIT 2;
SELECT id, embedding <-> '[0,3,3]' AS distance FROM notes ORDER BY distance LIMIT 2;
-- A filter, and a bound on the distance
EXPLAIN (COSTS OFF) SELECT id FROM notes WHERE author = 1 AND embedding <-> '[0,3,3]' < 2 ORDER BY embedding <-> '[0,3,3]' LIMIT 2;
SELECT id FROM notes WHERE author = 1 AND embedding <-> '[0,3,3]' < 2 ORDER BY embedding <-> '[0,3,3]' LIMIT 2;
-- NULL comes last, and is not left out.
SELECT id FROM notes WHERE author = 2 ORDER BY embedding <-> '[0,3,3]' LIMIT 5;
-- A bound on the distance from another vector is a filter like any other.
SELECT id FROM notes WHERE embedding <-> '[9,0,1]' < 2 ORDER BY embedding <-> '[0,3,3]' LIMIT 1;
-- The vector of a subquery or of an outer row; a rank
SELECT id FROM notes WHERE id <> 3 ORDER BY embedding <-> (SELECT embedding FROM notes WHERE id = 3) LIMIT 2;
SELECT a.id, b.id AS neighbour FROM notes a, LATERAL (SELECT id FROM notes WHERE id <> a.id ORDER BY embedding <-> a.embedding, id LIMIT 1) b ORDER BY a.id;
SELECT id, rank() OVER (ORDER BY embedding <-> '[0,3,2]') FROM notes ORDER BY 2, 1 LIMIT 3;
-- A statement that writes does not see its own rows.
INSERT INTO notes SELECT id + 10, author, embedding FROM notes ORDER BY embedding <-> '[0,3,3]' LIMIT 2 RETURNING id;
DELETE FROM notes WHERE id IN (SELECT id FROM notes ORDER BY embedding <-> '[0,3,3]' LIMIT 2);
SELECT id FROM notes ORDER BY embedding <-> '[0,3,3]', id LIMIT 3;
SELECT id FROM notes ORDER BY embedding <-> '[0,3]' LIMIT 1;
