-- An aggregate belongs to the innermost query whose columns it reads, also through a subquery.
CREATE TABLE team (id int PRIMARY KEY, city text);
CREATE TABLE player (id int PRIMARY KEY, team int, goals int);
INSERT INTO team VALUES (1, 'Bern'), (2, 'Bern'), (3, 'Graz');
INSERT INTO player VALUES (1, 1, 4), (2, 1, 6), (3, 2, 1), (4, 3, 9), (5, 3, 2);
SELECT (SELECT max((SELECT count(*) FROM player WHERE team = t.id))) FROM team t;
SELECT city, (SELECT count(*) FILTER (WHERE EXISTS (SELECT FROM player WHERE team = t.id AND goals > 5))) FROM team t GROUP BY city ORDER BY 1;
SELECT (SELECT (SELECT sum(t.id + (SELECT 10)))) FROM team t;
SELECT (SELECT string_agg('x', '' ORDER BY (SELECT t.id))) FROM team t;
SELECT (SELECT count(*) FILTER (WHERE t.id IN (SELECT team FROM player WHERE goals > 5))) FROM team t;
SELECT (SELECT sum((SELECT t.id + p.goals)) FROM player p) FROM team t ORDER BY id;
SELECT (SELECT max(p.goals + sum(t.id)) FROM player p) FROM team t;
SELECT city, (SELECT GROUPING(city)) FROM team GROUP BY ROLLUP (city) ORDER BY 1;
SELECT (SELECT max(sum(t.id))) FROM team t;
SELECT max((SELECT sum(t.id))) FROM team t;
SELECT id FROM team t WHERE (SELECT max((SELECT t.id))) > 1;
SELECT * FROM team t, LATERAL (SELECT max(t.id) FROM player) s;
-- A subquery that is written twice is the same expression.
SELECT (SELECT count(*) FROM player WHERE team = t.id) AS size, count(*) FROM team t GROUP BY (SELECT count(*) FROM player WHERE player.team = t.id) ORDER BY (SELECT count(*) FROM player WHERE team = t.id);
SELECT 1 + (SELECT min(goals) FROM player WHERE team = t.id) FROM team t GROUP BY 1 HAVING 1 + (SELECT min(goals) FROM player WHERE team = t.id) > 2 ORDER BY 1;
SELECT EXISTS (SELECT FROM player WHERE team = t.id AND goals > 5) AS strong, GROUPING(EXISTS (SELECT FROM player WHERE team = t.id AND goals > 5)), count(*) FROM team t GROUP BY ROLLUP (EXISTS (SELECT FROM player WHERE team = t.id AND goals > 5)) ORDER BY 1;
SELECT CASE WHEN id > 1 THEN (SELECT goals FROM player WHERE id = t.id) END FROM team t GROUP BY CASE WHEN id > 1 THEN (SELECT goals FROM player WHERE id = t.id) END ORDER BY 1;
SELECT (SELECT t.id) IN (SELECT team FROM player WHERE goals > 5), count(*) FROM team t GROUP BY 1 ORDER BY 1;
SELECT (SELECT max(goals) FROM player WHERE team = t.id) FROM team t GROUP BY (SELECT min(goals) FROM player WHERE team = t.id);
SELECT DISTINCT (SELECT city FROM team WHERE id = p.team) FROM player p ORDER BY (SELECT city FROM team WHERE id = p.team) DESC;
SELECT DISTINCT ON ((SELECT city FROM team WHERE id = p.team)) id FROM player p ORDER BY (SELECT city FROM team WHERE id = p.team), goals DESC;
SELECT string_agg(DISTINCT (SELECT city FROM team WHERE id = p.team), ',' ORDER BY (SELECT city FROM team WHERE id = p.team) DESC) FROM player p;
SELECT DISTINCT sum((SELECT p.goals)) FROM player p GROUP BY team ORDER BY sum((SELECT p.goals));
SELECT DISTINCT rank() OVER (ORDER BY team) FROM player ORDER BY rank() OVER (ORDER BY team) DESC;
-- Each output column that GROUP BY names is a key of its own.
SELECT concat(a, '/', b), n FROM (SELECT city AS a, city AS b, count(*) AS n FROM team GROUP BY CUBE (a, b) OFFSET 0) s ORDER BY 1;
SELECT id % 2, id % 2, count(*) FROM team GROUP BY GROUPING SETS ((1), (2)) ORDER BY 1, 2;
SELECT city AS a, city AS b, count(*) FROM team GROUP BY b, a ORDER BY 1;
SELECT city, count(*) FROM team GROUP BY 1, ROLLUP (city) ORDER BY 1;
SELECT id, city, count(*) FROM team GROUP BY id, ROLLUP (id % 2) ORDER BY 1;
SELECT 'one' FROM team WHERE 1 / (id - 1) = 0 HAVING true;
-- The rank that a further row would have.
SELECT rank(6) WITHIN GROUP (ORDER BY goals), dense_rank(3) WITHIN GROUP (ORDER BY team), percent_rank(6) WITHIN GROUP (ORDER BY goals DESC), cume_dist(6) WITHIN GROUP (ORDER BY goals) FROM player;
SELECT rank(3, 5.5) WITHIN GROUP (ORDER BY team, goals DESC) FILTER (WHERE id > 1), dense_rank(NULL) WITHIN GROUP (ORDER BY nullif(team, 1) NULLS FIRST), cume_dist('2') WITHIN GROUP (ORDER BY nullif(team, 1)) FROM player;
SELECT rank(1) WITHIN GROUP (ORDER BY goals), dense_rank(1) WITHIN GROUP (ORDER BY goals), percent_rank(1) WITHIN GROUP (ORDER BY goals), cume_dist(1) WITHIN GROUP (ORDER BY goals) FROM player WHERE id < 0;
SELECT team, rank(team * 2) WITHIN GROUP (ORDER BY goals), percentile_disc(team / 3.0) WITHIN GROUP (ORDER BY goals) FROM player GROUP BY ROLLUP (team) ORDER BY 1;
SET work_mem = '64kB';
SELECT rank(4000) WITHIN GROUP (ORDER BY n / 2), dense_rank(4000) WITHIN GROUP (ORDER BY n / 2) FROM generate_series(1, 10000) n;
RESET work_mem;
SELECT percentile_disc(ARRAY[[0, 0.5], [1, NULL]]) WITHIN GROUP (ORDER BY goals) FROM player;
SELECT rank(goals) WITHIN GROUP (ORDER BY goals) FROM player;
SELECT rank(1, 2) WITHIN GROUP (ORDER BY goals) FROM player;
SELECT rank(1) WITHIN GROUP (ORDER BY city) FROM team;
SELECT rank(1) FROM team;
