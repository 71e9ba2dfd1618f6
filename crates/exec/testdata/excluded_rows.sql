-- A subquery does not fail for a row that the query excludes. Shop 50 has the bad values.
CREATE TABLE shop (id int PRIMARY KEY, staff int);
CREATE TABLE sale (id int PRIMARY KEY, shop int, item text, cents int, sizes int[]);
INSERT INTO shop SELECT g, CASE WHEN g = 50 THEN 0 ELSE 2 END FROM generate_series(1, 120) g;
INSERT INTO sale SELECT g, 1 + g % 100, 'i' || g, g, ARRAY[g] FROM generate_series(1, 400) g;
INSERT INTO sale VALUES (0, 50, NULL, 2000000000, '{1,2}');
ANALYZE shop, sale;
CREATE VIEW totals AS SELECT id, staff,
    (SELECT sum(cents * 2) FROM sale WHERE shop = s.id) doubled,
    (SELECT max(cents::smallint) FROM sale WHERE shop = s.id) small,
    (SELECT count(*) FROM sale WHERE shop = s.id AND cents + cents > 100) large,
    (SELECT jsonb_object_agg(item, cents) FROM sale WHERE shop = s.id) items,
    (SELECT array_agg(sizes) FROM sale WHERE shop = s.id) sizes,
    (SELECT rank(150) WITHIN GROUP (ORDER BY cents) FROM sale WHERE shop = s.id) place
FROM shop s;
SELECT sum(doubled), sum(small), sum(large), count(large), count(items), count(sizes), sum(place) FROM totals WHERE staff > 0;
SELECT sum(doubled) FROM totals;
SELECT count(CASE WHEN staff > 0 THEN (SELECT jsonb_object_agg(item, cents) FROM sale WHERE shop = s.id) END) FROM shop s;
SELECT count(*) FROM shop s WHERE staff = 0 OR (SELECT sum(cents * 2) FROM sale WHERE shop = s.id) > 1500;
SELECT count(*) FROM shop s WHERE staff = 0 OR (SELECT count(*) / 2 + 1 FROM sale WHERE shop = s.id) > 1;
CREATE INDEX ON sale (shop);
SELECT sum(doubled), sum(small), sum(large), count(large), count(items), count(sizes), sum(place) FROM totals WHERE staff > 0;
-- Branches
SELECT count(*) FROM shop WHERE staff = 0 OR (SELECT 10 / staff) > 1;
SELECT count(*) FROM shop WHERE NOT (staff > 0 AND 10 / staff IN (SELECT id FROM sale));
SELECT count(staff > 0 AND (SELECT 10 / staff) BETWEEN 1 AND 9) FROM shop;
SELECT count(*) FROM shop s WHERE id <= 100 OR (SELECT cents FROM sale WHERE shop = s.id) IS NULL;
SELECT count(*) FROM shop WHERE staff >= 0 OR staff = (SELECT cents FROM sale);
SELECT sum((SELECT 10 / staff)) FILTER (WHERE staff > 0) FROM shop;
SELECT (SELECT 10 / staff) FROM shop GROUP BY staff HAVING EXISTS (SELECT FROM sale WHERE cents = staff);
WITH w AS MATERIALIZED (SELECT 10 / staff x FROM shop) SELECT max(coalesce(id, (SELECT max(x) FROM w))) FROM shop;
SELECT count(x), max(r) FROM (SELECT staff = 0 OR (SELECT 10 / staff) > 1 x, rank() OVER (ORDER BY (SELECT id)) r FROM shop) s;
MERGE INTO shop USING (VALUES (49), (50)) v (x) ON id = x WHEN MATCHED AND (staff = 0 OR (SELECT 10 / staff) > 1) THEN DO NOTHING;
-- Joins and limits
SELECT count(staff) FROM sale LEFT JOIN shop s ON s.id = shop AND (staff = 0 OR (SELECT 10 / staff) > 1);
SELECT count(cents) FROM shop s LEFT JOIN sale ON s.id = shop AND staff > 0 AND (SELECT 10 / staff) > 1;
SELECT sum(x) FROM (SELECT id, (SELECT 10 / staff) x FROM shop) s WHERE id IN (SELECT shop FROM sale WHERE cents < 40);
SELECT sum(x) FROM (SELECT id, (SELECT 10 / staff) x FROM shop) s JOIN sale ON sale.shop = s.id WHERE cents < 40;
SELECT (SELECT 10 / staff) FROM shop LIMIT 2;
SELECT x FROM shop, LATERAL (SELECT 10 / staff x OFFSET 0) s LIMIT 2;
SELECT 10 / (3 - g) FROM generate_series(1, 5) g LIMIT 2;
SELECT g FROM generate_series(1, 5) g WHERE 10 / (3 - g) > 0 LIMIT 2;
SELECT sum(x) FROM (SELECT (SELECT 10 / staff) x FROM shop LIMIT 50) s;
-- Two local times are one instant where the clocks go forward. They made two groups, and so repeated the outer row.
SET timezone = 'America/New_York';
CREATE TABLE alarm AS SELECT timestamp '2023-03-12 01:00' + g * interval '1 hour' AS local FROM generate_series(0, 3) g;
CREATE TABLE hour AS SELECT timestamptz '2023-03-12 06:00Z' + g * interval '1 hour' AS at FROM generate_series(0, 3) g;
SELECT at, (SELECT count(*) FROM alarm WHERE at = local) FROM hour ORDER BY at;
