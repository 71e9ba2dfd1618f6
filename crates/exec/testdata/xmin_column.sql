-- recorded-by-hand: PostgreSQL has no ordinary columns with this name.
CREATE TABLE area (id int PRIMARY KEY, low int);
ALTER TABLE area RENAME low TO xmin;
CREATE TABLE shape (id int PRIMARY KEY);
INSERT INTO area VALUES (1, 7) RETURNING xmin;
INSERT INTO shape VALUES (1);
UPDATE area SET xmin = xmin + 1 WHERE xmin = 7 RETURNING *;
SELECT xmin, pg_typeof(shape.xmin) FROM area, shape;
