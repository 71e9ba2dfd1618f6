-- recorded-by-hand: PostgreSQL computes the cast before the join of the view, and its error shows a hidden value.
CREATE TABLE secret (id int PRIMARY KEY, val text);
INSERT INTO secret VALUES (1, 'hidden'), (2, '2'), (3, '3');
CREATE TABLE allowed (id int PRIMARY KEY);
INSERT INTO allowed VALUES (2), (3);
CREATE VIEW joined WITH (security_barrier) AS SELECT id, val::int AS n FROM secret JOIN allowed USING (id);
CREATE VIEW searched WITH (security_barrier) AS SELECT val::int AS n FROM secret WHERE id IN (SELECT id FROM allowed);
CREATE VIEW grouped WITH (security_barrier) AS SELECT val::int AS n FROM secret GROUP BY val HAVING min(id) > 1;
SELECT n FROM joined WHERE n = 2;
SELECT n FROM joined JOIN allowed a ON n = a.id WHERE a.id = 2;
SELECT n FROM searched WHERE n > 2;
SELECT n FROM grouped WHERE n > 2;
