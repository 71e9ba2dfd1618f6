-- A child keeps a column that ONLY has taken from one parent, also when the other parent loses it.
CREATE TABLE named (name text);
CREATE TABLE labelled (name text);
CREATE TABLE product (price int) INHERITS (named, labelled);
INSERT INTO product VALUES ('lamp', 20);
ALTER TABLE ONLY named DROP COLUMN name;
ALTER TABLE labelled DROP COLUMN name;
SELECT * FROM product;
-- CHECK constraints are tested in the order of their names.
CREATE TABLE score (n int, CONSTRAINT positive CHECK (n > 0), CONSTRAINT even CHECK (n % 2 = 0)) PARTITION BY RANGE (n);
CREATE TABLE score_all PARTITION OF score DEFAULT;
DO $$ BEGIN INSERT INTO score VALUES (-1); EXCEPTION WHEN check_violation THEN RAISE NOTICE '%', SQLERRM; END $$;
DO $$ BEGIN INSERT INTO score_all VALUES (-1); EXCEPTION WHEN check_violation THEN RAISE NOTICE '%', SQLERRM; END $$;
-- Each row takes one number.
CREATE TABLE ticket (id int GENERATED ALWAYS AS IDENTITY, seat text);
INSERT INTO ticket OVERRIDING USER VALUE VALUES (DEFAULT, 'a'), (70, 'b'), (DEFAULT, 'c') RETURNING *;
