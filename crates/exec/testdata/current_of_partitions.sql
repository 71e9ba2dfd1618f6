-- WHERE CURRENT OF, through a table with partitions or children.
CREATE TABLE job (id int, queue int, tries int DEFAULT 0, PRIMARY KEY (queue, id)) PARTITION BY LIST (queue);
CREATE TABLE job_1 PARTITION OF job FOR VALUES IN (1);
CREATE TABLE job_2 (tries int DEFAULT 0, queue int NOT NULL, id int NOT NULL);
ALTER TABLE job ATTACH PARTITION job_2 FOR VALUES IN (2);
INSERT INTO job SELECT id, queue FROM generate_series(1, 2) queue, generate_series(1, 2) id;
BEGIN;
DECLARE c CURSOR FOR SELECT queue, id FROM job ORDER BY queue, id FOR UPDATE;
FETCH c;
UPDATE job SET tries = tries + 1 WHERE CURRENT OF c RETURNING *;
UPDATE job SET tries = tries + 1 WHERE CURRENT OF c RETURNING *;
FETCH 2 FROM c;
DELETE FROM job WHERE CURRENT OF c RETURNING *;
DELETE FROM job WHERE CURRENT OF c;
-- The cursor follows a new key.
FETCH c;
UPDATE job SET id = 7 WHERE queue = 2;
UPDATE job SET tries = 5 WHERE CURRENT OF c RETURNING *;
COMMIT;
SELECT * FROM job ORDER BY queue, id;
DELETE FROM job WHERE CURRENT OF c;
-- A parent and a child have the same key, and another child has none.
CREATE TABLE part (id int PRIMARY KEY, price int);
CREATE TABLE bolt (PRIMARY KEY (id)) INHERITS (part);
CREATE TABLE nut () INHERITS (part);
INSERT INTO part VALUES (1, 10);
INSERT INTO bolt VALUES (1, 20);
INSERT INTO nut VALUES (1, 30), (1, 40);
DO $$ DECLARE c CURSOR FOR SELECT price FROM part FOR UPDATE; BEGIN FOR r IN c LOOP UPDATE part SET price = r.price + 1 WHERE CURRENT OF c; END LOOP; END $$;
SELECT tableoid::regclass, * FROM part ORDER BY price;
