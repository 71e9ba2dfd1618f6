-- The default of a view counts as a written value, which some columns refuse.
CREATE TABLE item (id int GENERATED ALWAYS AS IDENTITY, n int, twice int GENERATED ALWAYS AS (n * 2) STORED);
CREATE VIEW shown AS SELECT id, n, twice, n + 1 AS next FROM item;
ALTER VIEW shown ALTER next SET DEFAULT 1;
INSERT INTO shown (n) VALUES (1);
ALTER VIEW shown ALTER next DROP DEFAULT;
ALTER VIEW shown ALTER twice SET DEFAULT 1;
INSERT INTO shown (n) VALUES (1);
UPDATE shown SET twice = DEFAULT;
ALTER VIEW shown ALTER twice DROP DEFAULT;
ALTER VIEW shown ALTER id SET DEFAULT 70;
INSERT INTO shown (n) VALUES (1);
INSERT INTO shown VALUES (DEFAULT, 1);
UPDATE shown SET id = DEFAULT;
INSERT INTO shown (n) OVERRIDING SYSTEM VALUE VALUES (2);
TABLE shown;
