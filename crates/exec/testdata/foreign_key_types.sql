-- Foreign keys whose two sides have different types. The type of the referenced key decides which values equal it.
-- Several numerics round to one float.
CREATE TABLE weight (grams real PRIMARY KEY);
CREATE TABLE parcel (id int PRIMARY KEY, grams numeric REFERENCES weight ON DELETE CASCADE ON UPDATE SET NULL);
CREATE INDEX ON parcel (grams);
INSERT INTO weight VALUES (0.3), (1.2345678), (7);
INSERT INTO parcel VALUES (1, 0.3), (2, 0.300000005), (3, 1.2345678), (4, 7), (5, 7.00000001);
DELETE FROM weight WHERE grams < 2;
UPDATE weight SET grams = 8;
SELECT * FROM parcel ORDER BY id;
CREATE TABLE ratio (r double precision PRIMARY KEY);
CREATE TABLE share (r numeric REFERENCES ratio);
CREATE INDEX ON share USING hash (r);
INSERT INTO ratio VALUES (1 / 3::float8), (0.5);
INSERT INTO share VALUES (0.33333333333333333333);
DELETE FROM ratio;
DELETE FROM ratio WHERE r = 0.5;
-- So do large integers.
CREATE TABLE coarse (n real PRIMARY KEY);
CREATE TABLE exact (n int PRIMARY KEY REFERENCES coarse ON DELETE CASCADE);
INSERT INTO coarse VALUES (5), (6), (16777216), (2147483647);
INSERT INTO exact VALUES (5), (6), (16777216), (16777217), (2147483647);
DELETE FROM coarse WHERE n <> 6;
SELECT * FROM exact;
CREATE TABLE wide (n double precision PRIMARY KEY);
CREATE TABLE big (n bigint REFERENCES wide ON DELETE RESTRICT);
INSERT INTO wide VALUES (9007199254740992);
INSERT INTO big VALUES (9007199254740993);
DELETE FROM wide;
-- Only one of two columns differs.
CREATE TABLE price (shop int, amount real, PRIMARY KEY (shop, amount));
CREATE TABLE tag (shop bigint, amount numeric, FOREIGN KEY (shop, amount) REFERENCES price ON DELETE CASCADE);
CREATE INDEX ON tag (shop, amount);
INSERT INTO price VALUES (1, 9.9), (2, 9.9);
INSERT INTO tag VALUES (1, 9.9), (1, 9.9000000001), (2, 9.9000000001);
DELETE FROM price WHERE shop = 1;
SELECT * FROM tag;
-- A local time that the clocks have skipped is the same instant as the one an hour later.
SET timezone = 'Europe/Berlin';
CREATE TABLE slot (at timestamptz PRIMARY KEY);
CREATE TABLE booking (at timestamp REFERENCES slot ON DELETE CASCADE);
INSERT INTO slot VALUES ('2024-03-31 03:30'), ('2024-03-31 04:30');
INSERT INTO booking VALUES ('2024-03-31 02:30'), ('2024-03-31 03:30'), ('2024-03-31 04:30');
DELETE FROM slot WHERE at = '2024-03-31 03:30';
SELECT * FROM booking;
RESET timezone;
-- A text tells apart what a citext does not.
CREATE EXTENSION citext;
CREATE TABLE word (w text PRIMARY KEY);
CREATE TABLE mention (w citext REFERENCES word ON DELETE CASCADE);
CREATE INDEX ON mention (w);
INSERT INTO word VALUES ('may'), ('May');
INSERT INTO mention VALUES ('may'), ('May');
DELETE FROM word WHERE w = 'may';
SELECT * FROM mention;
