-- AS OF SYSTEM TIME, which PostgreSQL does not have: the words and rules are CockroachDB's. (recorded-by-hand)
CREATE TABLE fruit (id int PRIMARY KEY, name text, price int);
CREATE TABLE sales (id int PRIMARY KEY, fruit int REFERENCES fruit, n int);
CREATE INDEX ON fruit (name);
CREATE SEQUENCE numbers;
CREATE VIEW cheap AS SELECT name FROM fruit WHERE price < 10;
INSERT INTO fruit VALUES (1, 'apple', 5), (2, 'pear', 7), (3, 'plum', 20);
INSERT INTO sales VALUES (1, 1, 10), (2, 2, 20);
-- time passes: 100 s
UPDATE fruit SET price = price * 10;
DELETE FROM sales WHERE id = 2;
-- time passes: 100 s
ALTER TABLE fruit DROP COLUMN price CASCADE;
ALTER TABLE fruit ADD COLUMN colour text DEFAULT 'green';
ALTER TABLE fruit RENAME COLUMN name TO title;
DROP TABLE sales;
CREATE TABLE late (id int);
-- time passes: 100 s

-- Rows, columns and tables of an earlier time.
SELECT * FROM fruit AS OF SYSTEM TIME '-50s' ORDER BY id;
SELECT * FROM fruit AS OF SYSTEM TIME '-150s' ORDER BY id;
SELECT * FROM fruit AS OF SYSTEM TIME '-250s' WHERE price > 5 ORDER BY id;
SELECT f.name, s.n FROM fruit f JOIN sales s ON s.fruit = f.id AS OF SYSTEM TIME interval '-150 s' ORDER BY 1;
SELECT f.name, s.n FROM fruit f JOIN sales s ON s.fruit = f.id AS OF SYSTEM TIME interval '-250 s' ORDER BY 1;
SELECT * FROM fruit f LEFT JOIN sales s USING (id) AS OF SYSTEM TIME '-2.5 min' WHERE f.name = 'pear';
SELECT * FROM cheap AS OF SYSTEM TIME '-250s' ORDER BY name;
SELECT name FROM fruit AS OF SYSTEM TIME '-250s' WHERE name LIKE 'p%' GROUP BY name HAVING count(*) = 1 ORDER BY name LIMIT 1;
WITH pears AS (SELECT id FROM fruit WHERE name = 'pear') SELECT n FROM sales JOIN pears ON fruit = pears.id AS OF SYSTEM TIME '-250s';
SELECT id FROM sales AS OF SYSTEM TIME '-250s' UNION ALL SELECT price FROM fruit AS OF SYSTEM TIME '-250s' ORDER BY 1;
SELECT (SELECT sum(n) FROM sales), (SELECT count(*) FROM fruit) FROM fruit AS OF SYSTEM TIME '-250s' WHERE id = 1;
SELECT now() < '2023-11-14 22:15+00' FROM fruit AS OF SYSTEM TIME '-250s' WHERE id = 1;
SELECT count(*) FROM pg_class AS OF SYSTEM TIME '-250s' WHERE relname IN ('sales', 'late');
SELECT * FROM cheap;
SELECT * FROM sales;

-- Other formats of the time.
SET TIME ZONE 'UTC';
SELECT price FROM fruit AS OF SYSTEM TIME '2023-11-14 22:16:00' WHERE id = 1;
SELECT price FROM fruit AS OF SYSTEM TIME '2023-11-14 23:14:00+01' WHERE id = 1;
SELECT price FROM fruit AS OF SYSTEM TIME timestamp '2023-11-14 22:16:00' WHERE id = 1;
SELECT price FROM fruit AS OF SYSTEM TIME now() - interval '250 s' WHERE id = 1;
SELECT price FROM fruit AS OF SYSTEM TIME 1700000150000000000 WHERE id = 1;
SELECT price FROM fruit AS OF SYSTEM TIME 1700000050000000000.0000000000 WHERE id = 1;
SELECT price FROM fruit AS OF SYSTEM TIME '1700000050000000000' WHERE id = 1;
SELECT now() - follower_read_timestamp() < '1 minute', follower_read_timestamp() < now();
UPDATE fruit SET title = 'cherry' WHERE id = 1;
-- time passes: 1 s
SELECT title FROM fruit AS OF SYSTEM TIME follower_read_timestamp() WHERE id = 1;
SELECT title FROM fruit AS OF SYSTEM TIME with_max_staleness('1m') WHERE id = 1;
SELECT title FROM fruit AS OF SYSTEM TIME with_max_staleness('1us') WHERE id = 1;
SELECT title FROM fruit AS OF SYSTEM TIME with_min_timestamp(now() - interval '1 h') WHERE id = 1;
SELECT title FROM fruit AS OF SYSTEM TIME with_min_timestamp(now()) WHERE id = 1;

-- An alias may still be called "of".
SELECT of.id FROM fruit AS of WHERE of.id = 1;

-- Other statements.
EXPLAIN SELECT n FROM sales AS OF SYSTEM TIME '-250s' WHERE id = 1;
EXPLAIN SELECT n FROM sales WHERE id = 1;
COPY (SELECT id, price FROM fruit AS OF SYSTEM TIME '-250s' ORDER BY id) TO STDOUT;
PREPARE prices AS SELECT price FROM fruit AS OF SYSTEM TIME '-250s' WHERE id = $1;
EXECUTE prices(2);
PREPARE at AS SELECT * FROM fruit AS OF SYSTEM TIME $1 WHERE id = 2;
EXECUTE at('-250s');
EXECUTE at(now()::text);
DEALLOCATE ALL;

-- Transactions AS OF SYSTEM TIME.
BEGIN AS OF SYSTEM TIME '2023-11-14 22:15:50';
SHOW transaction_read_only;
SELECT price FROM fruit WHERE id = 2;
SAVEPOINT s;
SELECT id FROM late;
ROLLBACK TO s;
DECLARE c CURSOR FOR SELECT id, n FROM sales ORDER BY id;
FETCH 5 FROM c;
SELECT nextval('numbers');
ROLLBACK TO s;
INSERT INTO fruit VALUES (9);
ROLLBACK TO s;
SELECT * FROM fruit FOR UPDATE;
ROLLBACK TO s;
CREATE TABLE no (id int);
ROLLBACK TO s;
LOCK TABLE fruit IN EXCLUSIVE MODE;
ROLLBACK TO s;
SELECT price FROM fruit AS OF SYSTEM TIME '-1s';
ROLLBACK TO s;
SELECT price FROM fruit AS OF SYSTEM TIME '2023-11-14 22:15:50' WHERE id = 1;
SET TRANSACTION READ WRITE;
COMMIT;
START TRANSACTION READ ONLY, AS OF SYSTEM TIME '-250s';
SELECT price FROM fruit WHERE id = 2;
COMMIT AND CHAIN;
SELECT price FROM fruit WHERE id = 2;
COMMIT;
BEGIN;
SET TRANSACTION AS OF SYSTEM TIME '-250s';
SELECT price FROM fruit WHERE id = 2;
ROLLBACK;
BEGIN;
SELECT count(*) FROM fruit;
SET TRANSACTION AS OF SYSTEM TIME '-250s';
ROLLBACK;
SELECT title FROM fruit WHERE id = 2;

-- default_transaction_use_follower_reads.
SET default_transaction_use_follower_reads = on;
SELECT title FROM fruit WHERE id = 1;
SELECT price FROM fruit AS OF SYSTEM TIME '-250s' WHERE id = 1;
DELETE FROM fruit;
BEGIN;
SELECT title FROM fruit WHERE id = 1;
COMMIT;
BEGIN READ WRITE;
SELECT title FROM fruit WHERE id = 1;
DELETE FROM fruit WHERE id = 1;
ROLLBACK;
SET default_transaction_use_follower_reads = off;
SELECT title FROM fruit WHERE id = 1;

-- Errors.
SELECT * FROM late AS OF SYSTEM TIME '-250s';
SELECT colour FROM fruit AS OF SYSTEM TIME '-250s';
SELECT * FROM fruit AS OF SYSTEM TIME '2050-01-01';
SELECT * FROM fruit AS OF SYSTEM TIME '10s';
SELECT * FROM fruit AS OF SYSTEM TIME '0s';
SELECT * FROM fruit AS OF SYSTEM TIME 'yesterday morning';
SELECT * FROM fruit AS OF SYSTEM TIME 17;
SELECT * FROM fruit AS OF SYSTEM TIME true;
SELECT * FROM fruit AS OF SYSTEM TIME null;
SELECT * FROM fruit AS OF SYSTEM TIME id;
SELECT * FROM fruit AS OF SYSTEM TIME (SELECT now());
SELECT * FROM fruit AS OF SYSTEM TIME with_max_staleness('-1s');
SELECT * FROM fruit AS OF SYSTEM TIME with_min_timestamp('2050-01-01');
SELECT with_max_staleness('1s');
SELECT * FROM fruit AS OF SYSTEM TIME;
SELECT * FROM (SELECT * FROM fruit AS OF SYSTEM TIME '-1s') f;
SELECT * FROM (SELECT * FROM fruit AS OF SYSTEM TIME '-1s') f AS OF SYSTEM TIME '-2s';
SELECT * FROM fruit AS OF SYSTEM TIME '-1s' FOR UPDATE;
CREATE VIEW no AS SELECT id FROM fruit AS OF SYSTEM TIME '-1s';
BEGIN AS OF SYSTEM TIME '-1s', READ WRITE;
BEGIN AS OF SYSTEM TIME with_max_staleness('1s');
SET SESSION CHARACTERISTICS AS TRANSACTION AS OF SYSTEM TIME '-1s';
BEGIN;
SELECT count(*) FROM fruit AS OF SYSTEM TIME '-1s';
ROLLBACK;
SELECT count(*) FROM fruit;
