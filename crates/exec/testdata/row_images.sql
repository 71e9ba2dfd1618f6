-- USING *< and *> sort rows by the bytes of their fields.
CREATE TYPE reading AS (level float8, site text);
CREATE TABLE gauge (id int PRIMARY KEY, r reading);
INSERT INTO gauge VALUES (1, ('-0', 'b')), (2, (0, 'b')), (3, (0, 'aa')), (4, (-2, 'a')), (5, (NULL, 'a')), (6, NULL), (7, (0, NULL)), (8, (0, 'a'));
SELECT id FROM gauge ORDER BY r USING *<;
SELECT id FROM gauge ORDER BY r USING *> LIMIT 3;
SELECT array_agg(id ORDER BY r USING <, r USING *<) FROM gauge;
SELECT id, rank() OVER (ORDER BY r USING *<) FROM gauge ORDER BY id;
SELECT rank((0, 'c')::reading) WITHIN GROUP (ORDER BY r USING *<) FROM gauge;
SELECT n FROM generate_series(-2, 2) n ORDER BY ROW(n) USING *<;
CREATE VIEW by_bytes AS SELECT id FROM gauge ORDER BY r USING *< LIMIT 4;
TABLE by_bytes;
