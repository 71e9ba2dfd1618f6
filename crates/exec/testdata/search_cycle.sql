-- SEARCH and CYCLE in recursive queries.
CREATE TABLE staff (id int PRIMARY KEY, boss int, name text);
INSERT INTO staff VALUES (1, NULL, 'Ann'), (2, 1, 'Cleo'), (3, 1, 'Bob'), (4, 2, 'Dan'), (5, 3, NULL);
WITH RECURSIVE team AS (SELECT * FROM staff WHERE boss IS NULL UNION ALL SELECT s.* FROM staff s JOIN team t ON s.boss = t.id) SEARCH DEPTH FIRST BY name SET place SELECT * FROM team ORDER BY place;
WITH RECURSIVE team (n, who) AS (SELECT id, name FROM staff WHERE boss IS NULL UNION (SELECT id, name FROM staff, team WHERE boss = n)) SEARCH BREADTH FIRST BY who, n SET place SELECT * FROM team ORDER BY place;
UPDATE staff SET boss = 4 WHERE id = 1;
WITH RECURSIVE up AS (SELECT id, boss FROM staff WHERE id = 5 UNION ALL SELECT s.id, s.boss FROM staff s JOIN up ON s.id = up.boss) CYCLE id SET looped USING visited SELECT * FROM up ORDER BY visited;
WITH RECURSIVE same (n) AS (VALUES (NULL::int) UNION ALL SELECT * FROM same) SEARCH BREADTH FIRST BY n SET place CYCLE n SET looped TO 'yes' DEFAULT 'no' USING visited SELECT * FROM same ORDER BY place;
CREATE VIEW loops AS WITH RECURSIVE up AS (SELECT id, boss FROM staff UNION ALL SELECT s.id, s.boss FROM staff s JOIN up ON s.id = up.boss) CYCLE id SET looped TO 1 DEFAULT 0 USING visited SELECT DISTINCT id FROM up WHERE looped = 1;
ALTER TABLE staff RENAME TO people;
SELECT * FROM loops ORDER BY id;
WITH one AS (SELECT 1 AS n) CYCLE n SET looped USING visited SELECT * FROM one;
WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n FROM r) SEARCH DEPTH FIRST BY m SET place SELECT * FROM r;
WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n FROM r) CYCLE n, n SET looped USING visited SELECT * FROM r;
WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT 2 FROM r) CYCLE n SET n USING visited SELECT * FROM r;
WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n FROM r) CYCLE n SET x USING x SELECT * FROM r;
WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n FROM (SELECT n FROM r) s) CYCLE n SET looped USING visited SELECT * FROM r;
