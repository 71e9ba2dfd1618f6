-- tableoid and ctid together identify a row of a table with partitions or children.
CREATE TABLE log (id int, day int, note text, PRIMARY KEY (day, id)) PARTITION BY RANGE (day);
CREATE TABLE log_old PARTITION OF log FOR VALUES FROM (0) TO (3) PARTITION BY LIST (id);
CREATE TABLE log_old_few PARTITION OF log_old FOR VALUES IN (1, 2, 6);
CREATE TABLE log_old_rest PARTITION OF log_old DEFAULT;
CREATE TABLE log_new (note text, day int NOT NULL, id int NOT NULL);
ALTER TABLE log ATTACH PARTITION log_new FOR VALUES FROM (3) TO (9);
INSERT INTO log SELECT n, n % 6, 'n' || n FROM generate_series(1, 24) n;
SELECT count(DISTINCT (tableoid, ctid)), pg_typeof(min(ctid)) FROM log;
-- Each level shows the same ctid.
SELECT count(*) FROM log JOIN log_new part ON (log.tableoid, log.ctid, log.id) = (part.tableoid, part.ctid, part.id);
SELECT count(*) FROM log JOIN log_old part ON log.tableoid = part.tableoid AND log.ctid = part.ctid;
SELECT count(ctid) FROM ONLY log;
SELECT n, log.ctid IS NULL, log.tableoid::regclass FROM generate_series(24, 25) n LEFT JOIN log ON id = n ORDER BY n;
-- Purges in batches.
DELETE FROM log WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM log ORDER BY id LIMIT 4);
DELETE FROM log USING (SELECT tableoid, ctid FROM log ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED) batch WHERE log.tableoid = batch.tableoid AND log.ctid = batch.ctid;
WITH batch AS (SELECT tableoid AS part, ctid AS place FROM log ORDER BY id LIMIT 2 FOR UPDATE), gone AS (DELETE FROM log WHERE EXISTS (SELECT FROM batch WHERE part = log.tableoid AND place = log.ctid) RETURNING id, tableoid::regclass) SELECT * FROM gone ORDER BY id;
DELETE FROM log WHERE day > 2 AND ctid = ANY (ARRAY(SELECT ctid FROM log WHERE day > 2 ORDER BY id LIMIT 2));
DELETE FROM log WHERE tableoid = 'log_old_rest'::regclass AND ctid IN (SELECT ctid FROM log_old_rest ORDER BY id LIMIT 2);
UPDATE log SET note = 'seen' WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM log ORDER BY id LIMIT 2);
MERGE INTO log USING (SELECT tableoid AS part, ctid AS place FROM log ORDER BY id DESC LIMIT 3) batch ON log.tableoid = part AND log.ctid = place WHEN MATCHED AND id = 24 THEN DELETE WHEN MATCHED THEN UPDATE SET note = 'merged';
SELECT tableoid::regclass, * FROM log ORDER BY id;
-- RETURNING shows where the row is now.
CREATE TABLE written (part oid, place tid);
WITH added AS (INSERT INTO log VALUES (30, 1, 'added'), (31, 8, 'added') RETURNING tableoid, ctid) INSERT INTO written SELECT * FROM added;
WITH moved AS (UPDATE log SET day = 7 WHERE id = 14 RETURNING tableoid, ctid) INSERT INTO written SELECT * FROM moved;
WITH again AS (INSERT INTO log VALUES (15, 3, 'again') ON CONFLICT (day, id) DO UPDATE SET note = excluded.note WHERE log.ctid IS NOT NULL RETURNING tableoid, ctid) INSERT INTO written SELECT tableoid, ctid FROM again;
SELECT log.* FROM log JOIN written ON log.tableoid = part AND log.ctid = place ORDER BY id;
DELETE FROM log USING written WHERE log.tableoid = part AND log.ctid = place RETURNING log.ctid = place;
-- Children with different keys, and without one.
CREATE TABLE animal (name text, legs int);
CREATE TABLE bird (ring int PRIMARY KEY) INHERITS (animal);
CREATE TABLE fish (PRIMARY KEY (name, legs)) INHERITS (animal);
INSERT INTO animal VALUES ('cat', 4), ('cat', 4), ('cat', 4);
INSERT INTO bird VALUES ('owl', 2, 1), ('owl', 2, 2);
INSERT INTO fish VALUES ('cod', 0), ('eel', 0);
DELETE FROM animal a USING animal b WHERE a.tableoid = b.tableoid AND a.ctid > b.ctid AND a.name = b.name;
UPDATE animal SET legs = legs + 10 WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM animal WHERE name <> 'eel' LIMIT 5);
SELECT tableoid::regclass, * FROM animal ORDER BY name;
DELETE FROM ONLY animal WHERE ctid IN (SELECT ctid FROM ONLY animal LIMIT 5) RETURNING name;
CREATE VIEW animal_places AS SELECT tableoid AS part, ctid AS place FROM animal;
SELECT ring FROM bird JOIN animal_places ON bird.tableoid = part AND bird.ctid = place;
-- The columns that only a child has cannot be read through its parent.
SELECT "?row?" FROM animal;
-- A write through a view sees the same tableoid and ctid as a query.
CREATE TABLE kin (id int PRIMARY KEY);
CREATE TABLE kin_child (code int PRIMARY KEY) INHERITS (kin);
INSERT INTO kin_child VALUES (1, 2), (2, 1), (3, 4), (4, 3);
CREATE VIEW kin_rows AS SELECT tableoid AS part, ctid AS place, id FROM kin;
DELETE FROM kin_rows WHERE place IN (SELECT place FROM kin_rows WHERE id = 1) RETURNING id;
DELETE FROM kin_rows WHERE (part, place) IN (SELECT part, place FROM kin_rows WHERE id = 3) RETURNING id;
CREATE TABLE keyless (id int);
INSERT INTO keyless VALUES (1), (2);
CREATE VIEW keyless_rows AS SELECT ctid AS place, id FROM keyless;
DELETE FROM keyless_rows WHERE place IN (SELECT place FROM keyless_rows WHERE id = 2) RETURNING id;
-- A batch can be kept in a table.
WITH batch AS (SELECT tableoid AS part, ctid AS place FROM kin LIMIT 1) SELECT * INTO kin_batch FROM batch;
-- The error names ctid, and not what it is made from.
SELECT ctid FROM log GROUP BY id;
