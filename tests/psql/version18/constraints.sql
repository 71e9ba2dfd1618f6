CREATE EXTENSION btree_gist;
CREATE VIEW listed AS SELECT conrelid::regclass::text AS rel, conname, contype, conenforced, convalidated, conislocal, coninhcount, conperiod, pg_get_constraintdef(oid) AS def FROM pg_constraint WHERE connamespace = 'public'::regnamespace ORDER BY 1, 2;
-- NOT NULL has a name, which outlasts those of its table and column.
CREATE TABLE guest (id int PRIMARY KEY, name text CONSTRAINT named NOT NULL, mail text, "Phone No" text, born date, NOT NULL born);
ALTER TABLE guest RENAME born TO birthday;
ALTER TABLE guest RENAME CONSTRAINT named TO has_name;
COMMENT ON CONSTRAINT has_name ON guest IS 'for the bill';
SELECT obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'has_name';
INSERT INTO guest VALUES (1, 'ann', NULL, NULL, '2000-01-01');
ALTER TABLE guest ADD CONSTRAINT has_mail NOT NULL mail;
ALTER TABLE guest ADD CONSTRAINT has_mail NOT NULL mail NOT VALID, ADD NOT NULL "Phone No" NOT VALID;
TABLE listed;
SELECT attname, attnotnull, attstattarget FROM pg_attribute WHERE attrelid = 'guest'::regclass AND attnum > 0 ORDER BY attnum;
INSERT INTO guest VALUES (2, 'bob', NULL, '1', '2000-01-01');
SELECT count(*) FROM guest WHERE mail IS NULL;
ALTER TABLE guest VALIDATE CONSTRAINT has_mail;
UPDATE guest SET mail = 'a', "Phone No" = '1';
ALTER TABLE guest VALIDATE CONSTRAINT has_mail;
ALTER TABLE guest VALIDATE CONSTRAINT has_mail;
ALTER TABLE guest ALTER "Phone No" DROP NOT NULL, DROP CONSTRAINT guest_born_not_null;
ALTER TABLE guest DROP CONSTRAINT guest_id_not_null;
TABLE listed;
SELECT constraint_name, check_clause FROM information_schema.check_constraints WHERE constraint_schema = 'public' ORDER BY 1;
DROP TABLE guest;
-- Inheritance.
CREATE TABLE parent (a int NOT NULL, b int NOT NULL NO INHERIT, c int, d int NOT NULL);
CREATE TABLE child (d int NOT NULL) INHERITS (parent);
INSERT INTO child VALUES (1, NULL, 1, 1);
SELECT count(*) FROM parent WHERE b IS NULL;
ALTER TABLE parent ADD CONSTRAINT has_c NOT NULL c;
ALTER TABLE parent ALTER CONSTRAINT parent_b_not_null INHERIT;
TABLE listed;
DROP TABLE parent, child;
-- NOT ENFORCED.
CREATE TABLE hotel (id int UNIQUE);
CREATE TABLE room (hotel int REFERENCES hotel (id) ON DELETE CASCADE DEFERRABLE NOT ENFORCED, beds int CHECK (beds > 0) NOT ENFORCED, CHECK (beds < 9) ENFORCED);
INSERT INTO hotel VALUES (1);
INSERT INTO room VALUES (1, 0), (2, 1);
INSERT INTO room VALUES (1, 9);
DELETE FROM hotel;
SELECT count(*) FROM room;
TABLE listed;
ALTER TABLE room VALIDATE CONSTRAINT room_hotel_fkey;
ALTER TABLE room ALTER CONSTRAINT room_hotel_fkey ENFORCED;
INSERT INTO hotel VALUES (1), (2);
ALTER TABLE room ALTER CONSTRAINT room_hotel_fkey ENFORCED;
DELETE FROM hotel WHERE id = 1;
TABLE room;
SELECT def FROM listed WHERE contype = 'f';
ALTER TABLE room ADD UNIQUE (beds) NOT ENFORCED;
DROP TABLE room, hotel;
-- Periods.
CREATE TABLE price (room int, period int4range, PRIMARY KEY (room, period WITHOUT OVERLAPS));
CREATE TABLE night (room int, period int4range, CONSTRAINT priced FOREIGN KEY (room, PERIOD period) REFERENCES price DEFERRABLE);
INSERT INTO price VALUES (1, '[1,5)'), (1, '[5,9)'), (1, '[12,20)'), (2, '[1,5)');
INSERT INTO price VALUES (1, '[8,10)');
INSERT INTO price VALUES (1, '[8,10)') ON CONFLICT DO NOTHING;
INSERT INTO price VALUES (1, 'empty');
INSERT INTO price VALUES (1, NULL);
INSERT INTO night VALUES (1, '[2,8)'), (2, '[1,5)'), (NULL, '[1,99)'), (1, NULL);
INSERT INTO night VALUES (1, '[8,13)');
INSERT INTO night VALUES (1, 'empty');
UPDATE night SET period = '[1,6)' WHERE room = 2;
DELETE FROM price WHERE period = '[5,9)';
UPDATE price SET period = '[5,7)' WHERE period = '[5,9)';
UPDATE price SET period = '[5,8)' WHERE period = '[5,9)';
DELETE FROM price WHERE period = '[12,20)';
BEGIN;
SET CONSTRAINTS priced DEFERRED;
DELETE FROM price WHERE room = 2;
INSERT INTO price VALUES (2, '[0,3)'), (2, '[3,6)');
COMMIT;
ALTER TABLE price DROP CONSTRAINT price_pkey;
ALTER TABLE night ADD FOREIGN KEY (room, period) REFERENCES price;
ALTER TABLE night ADD FOREIGN KEY (room, PERIOD period) REFERENCES price ON DELETE CASCADE;
ALTER TABLE night ADD PRIMARY KEY (room, period WITHOUT OVERLAPS);
ALTER TABLE night ADD UNIQUE (period, room WITHOUT OVERLAPS);
ALTER TABLE night ADD UNIQUE (room, period WITHOUT OVERLAPS);
ALTER TABLE price ADD FOREIGN KEY (room, PERIOD period) REFERENCES night (room, PERIOD period);
TABLE listed;
SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1;
-- Partitions.
CREATE TABLE booking (room int, period int4range, EXCLUDE USING gist (room WITH =, period WITH &&)) PARTITION BY LIST (room);
CREATE TABLE booking_1 PARTITION OF booking FOR VALUES IN (1);
INSERT INTO booking VALUES (1, '[1,99)');
INSERT INTO booking VALUES (1, '[2,3)');
INSERT INTO booking VALUES (1, '[2,3)') ON CONFLICT DO NOTHING;
ALTER TABLE booking ADD EXCLUDE USING gist (period WITH &&);
ALTER TABLE booking ADD CONSTRAINT late FOREIGN KEY (room, PERIOD period) REFERENCES price NOT VALID;
SELECT rel, conname, def FROM listed WHERE rel LIKE 'booking%';
-- Columns.
CREATE TABLE bill (net int STORAGE DEFAULT, gross int GENERATED ALWAYS AS (net * 2) STORED UNIQUE CHECK (gross < 100));
INSERT INTO bill VALUES (10), (20);
ALTER TABLE bill ALTER gross SET EXPRESSION AS (net * 3);
ALTER TABLE bill ALTER gross SET EXPRESSION AS (net * 9);
ALTER TABLE bill ALTER gross SET EXPRESSION AS (1);
ALTER TABLE bill ALTER net SET EXPRESSION AS (1);
SELECT net FROM bill WHERE gross = 60;
ALTER TABLE bill ALTER net SET STATISTICS DEFAULT, SET ACCESS METHOD DEFAULT;
VACUUM (BUFFER_USAGE_LIMIT '256kB', SKIP_DATABASE_STATS, PROCESS_MAIN false) ONLY bill;
CREATE DOMAIN amount AS int;
ALTER DOMAIN amount ADD CONSTRAINT given NOT NULL;
SELECT NULL::amount;
CREATE COLLATION plain (provider = builtin, locale = 'C');
CREATE COLLATION wrong (provider = builtin, locale = 'de');
SELECT upper('äß' COLLATE plain), upper('äß' COLLATE pg_c_utf8), upper('äß' COLLATE pg_unicode_fast), 'B' < 'a' COLLATE pg_c_utf8;
-- Rows of system tables as values.
DO $$ DECLARE r pg_attribute%ROWTYPE; s pg_class; BEGIN SELECT * INTO r FROM pg_attribute WHERE attname = 'net'; SELECT * INTO s FROM pg_class WHERE oid = r.attrelid; ASSERT r.attnum = 1 AND s.relkind = 'r'; END $$;
SELECT host(client_addr) = host(inet_client_addr()) FROM pg_stat_activity WHERE pid = pg_backend_pid();
CREATE TABLE rate (room int4range, days daterange, cents int, PRIMARY KEY (room, days WITHOUT OVERLAPS))
SELECT cents FROM rate GROUP BY room, days
SELECT cents FROM rate GROUP BY room
CREATE VIEW rates AS SELECT cents FROM rate GROUP BY days, room
ALTER TABLE rate DROP CONSTRAINT rate_pkey
CREATE TABLE late_key (id int PRIMARY KEY DEFERRABLE, n int)
SELECT n FROM late_key GROUP BY id
CREATE TABLE held (id int PRIMARY KEY); INSERT INTO held VALUES (1), (2)
CREATE TABLE holder (strict int REFERENCES held ON DELETE RESTRICT ON UPDATE RESTRICT, plain int REFERENCES held); INSERT INTO holder VALUES (1, 2)
DELETE FROM held WHERE id = 1
UPDATE held SET id = 3 WHERE id = 1
DELETE FROM held WHERE id = 2
CREATE TABLE numbered (id int GENERATED ALWAYS AS IDENTITY (START 7)) PARTITION BY RANGE (id); CREATE TABLE numbered_rest PARTITION OF numbered DEFAULT
CREATE TABLE like_partition (LIKE numbered_rest INCLUDING IDENTITY)
INSERT INTO like_partition DEFAULT VALUES RETURNING id
