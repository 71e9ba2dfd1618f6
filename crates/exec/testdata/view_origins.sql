-- Tools read from pg_rewrite which column of which relation a column of a view shows.
CREATE TABLE author (gone int, id int PRIMARY KEY, name text);
ALTER TABLE author DROP gone;
CREATE TABLE book (id int PRIMARY KEY, author int REFERENCES author, title text);
CREATE VIEW joined AS SELECT b.id AS v_book, a.id AS v_author, upper(title) AS v_title FROM book b LEFT JOIN author a ON a.id = b.author;
CREATE VIEW nested AS WITH w AS (SELECT * FROM (SELECT author FROM book) s) SELECT author AS v_author FROM w;
CREATE VIEW stacked AS SELECT v_author FROM joined;
CREATE VIEW united AS SELECT 1 AS v_one, id AS v_id FROM (SELECT id FROM book UNION SELECT id FROM author) u;
CREATE MATERIALIZED VIEW counted AS SELECT author AS v_author, count(*) AS v_books FROM book GROUP BY 1;
SELECT ev_class::regclass::text, m[1], m[2], m[3]::oid::regclass, m[4] FROM pg_rewrite, regexp_matches(ev_action::text, ':resno (\d+) :resname (v_\w+) :ressortgroupref \d+ :resorigtbl (\d+) :resorigcol (\d+)', 'g') m WHERE ev_class > 16383 ORDER BY 1, 2;
