-- xmin is the version of a row. The tests keep its values in a table, because they differ from run to run.
CREATE TABLE doc (id int PRIMARY KEY, body text);
CREATE TABLE seen (id int, version xid);
WITH made AS (INSERT INTO doc VALUES (1, 'a'), (2, 'b') RETURNING id, xmin) INSERT INTO seen SELECT * FROM made;
SELECT id, pg_typeof(doc.xmin), doc.xmin = version AS same FROM doc JOIN seen USING (id) ORDER BY id;
UPDATE doc SET body = body WHERE id = 1;
SELECT id, doc.xmin = version AS same FROM doc JOIN seen USING (id) ORDER BY id;
-- Only a writer that knows the version succeeds.
UPDATE doc SET body = 'c' FROM seen WHERE seen.id = doc.id AND doc.xmin = version RETURNING doc.id, doc.xmin = version AS same;
DELETE FROM doc USING seen WHERE seen.id = doc.id AND doc.xmin = version RETURNING doc.id;
MERGE INTO doc USING seen ON seen.id = doc.id AND doc.xmin <> version WHEN MATCHED THEN UPDATE SET body = 'd';
SELECT * FROM doc ORDER BY id;
-- A statement that changes one row gives it a new version too.
INSERT INTO doc VALUES (3, 'e');
INSERT INTO doc VALUES (4, 'f');
INSERT INTO doc VALUES (2, 'g') ON CONFLICT (id) DO UPDATE SET body = doc.body || excluded.body WHERE excluded.id = 2;
SELECT count(DISTINCT xmin::text), string_agg(body, ',' ORDER BY id) FROM doc;
-- It is the id of the transaction, or of its savepoint.
BEGIN;
SELECT txid_current_if_assigned(), pg_current_xact_id_if_assigned();
DELETE FROM doc WHERE id = 4 RETURNING xmin = pg_current_xact_id()::xid AS own;
UPDATE doc SET body = 'h' WHERE id = 1 RETURNING xmin = pg_current_xact_id()::xid AS own;
SAVEPOINT a;
UPDATE doc SET body = 'i' WHERE id = 2 RETURNING xmin = pg_current_xact_id()::xid AS own;
ROLLBACK TO a;
RELEASE a;
SELECT id FROM doc WHERE xmin::text::bigint = txid_current() % 4294967296;
SELECT txid_current_if_assigned() = txid_current(), pg_current_xact_id()::text = txid_current()::text;
COMMIT;
CREATE TABLE earlier AS SELECT pg_current_xact_id() AS id;
SELECT id < pg_current_xact_id() FROM earlier;
-- Indexes, outer joins, groups, locks and views.
CREATE INDEX ON doc (body);
CREATE INDEX ON doc (upper(body));
SELECT xmin = (SELECT xmin FROM doc WHERE upper(body) = 'H') AS same FROM doc WHERE body = 'h' FOR UPDATE;
SELECT n, doc.xmin IS NULL FROM generate_series(3, 4) AS n LEFT JOIN doc ON id = n ORDER BY n;
SELECT id, xmin <> 0 FROM doc GROUP BY id ORDER BY id;
CREATE VIEW versioned AS SELECT id, body, xmin AS version FROM doc;
INSERT INTO versioned (id) VALUES (5) RETURNING version = pg_current_xact_id()::xid AS own;
UPDATE versioned SET body = 'j' WHERE version = (SELECT version FROM versioned WHERE id = 5) RETURNING id;
SELECT xmin FROM versioned;
SELECT xmin FROM doc, seen;
-- Partitions.
CREATE TABLE part (id int, note text) PARTITION BY RANGE (id);
CREATE TABLE part_low PARTITION OF part FOR VALUES FROM (0) TO (10);
CREATE TABLE part_high PARTITION OF part FOR VALUES FROM (10) TO (20);
INSERT INTO part VALUES (1, 'a');
INSERT INTO part VALUES (2, 'b');
UPDATE part SET id = 11 WHERE xmin = (SELECT xmin FROM part_low WHERE id = 1) RETURNING *, xmin = pg_current_xact_id()::xid AS own;
SELECT count(DISTINCT xmin::text) FROM part;
-- A row of the catalog changes its version with its values.
CREATE TABLE before AS SELECT oid AS id, xmin AS version FROM pg_class WHERE relname IN ('earlier', 'part_low');
ALTER TABLE earlier ADD note text;
SELECT relname, pg_class.xmin = version AS same FROM pg_class JOIN before ON oid = id ORDER BY relname;
-- xid8
SELECT max(id), min(id), max(id)::xid FROM (VALUES ('4294967301'::xid8), ('9'), ('18446744073709551615')) AS ids (id) WHERE id <> '18446744073709551615';
