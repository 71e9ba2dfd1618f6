-- An upsert may change the key, but not of a row that it has made or changed.
CREATE TABLE tag (id int PRIMARY KEY, uses int);
INSERT INTO tag VALUES (1, 0), (2, 0);
INSERT INTO tag VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET id = 10 RETURNING *;
INSERT INTO tag VALUES (10, 0), (11, 0) ON CONFLICT (id) DO UPDATE SET id = tag.id + 1;
INSERT INTO tag VALUES (2, 5) ON CONFLICT (id) DO UPDATE SET (id, uses) = ROW(excluded.*) RETURNING *;
-- Nor may two upserts of one statement meet in a row.
WITH first AS (INSERT INTO tag VALUES (2, 1) ON CONFLICT (id) DO UPDATE SET uses = 6 RETURNING id)
INSERT INTO tag SELECT id, 1 FROM first ON CONFLICT (id) DO UPDATE SET uses = 7;
WITH first AS (INSERT INTO tag VALUES (3, 1) RETURNING id)
INSERT INTO tag SELECT id, 1 FROM first ON CONFLICT (id) DO UPDATE SET uses = 7;
WITH first AS (INSERT INTO tag VALUES (4, 1) RETURNING id)
INSERT INTO tag SELECT id, 2 FROM first ON CONFLICT DO NOTHING;
SELECT * FROM tag ORDER BY id;
-- A partial index is the arbiter if the condition implies its own.
CREATE TABLE slot (id int, size int);
CREATE UNIQUE INDEX ON slot (id) WHERE size > 0;
INSERT INTO slot VALUES (1, 9), (1, 9) ON CONFLICT (id) WHERE size > 5 DO NOTHING;
INSERT INTO slot VALUES (1, 9) ON CONFLICT (id) WHERE size > -5 DO NOTHING;
SELECT * FROM slot;
