-- A row takes the key that another one gives up. Each referencing row follows its own target.
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (name text, parent int REFERENCES parent ON UPDATE CASCADE);
INSERT INTO parent VALUES (3), (2), (1);
INSERT INTO child VALUES ('a', 1), ('b', 2), ('c', 3);
UPDATE parent SET id = id + 1;
SELECT * FROM child ORDER BY name;
MERGE INTO parent USING (SELECT 1 AS step) AS s ON true WHEN MATCHED THEN UPDATE SET id = id + step;
SELECT * FROM child ORDER BY name;
CREATE TABLE split (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE split_low PARTITION OF split FOR VALUES FROM (0) TO (9);
CREATE TABLE of_split (name text, id int REFERENCES split ON UPDATE CASCADE);
INSERT INTO split VALUES (2), (1);
INSERT INTO of_split VALUES ('a', 1), ('b', 2);
UPDATE split SET id = id + 1;
SELECT * FROM of_split ORDER BY name;
-- Keys of different types match only if they are equal.
CREATE TABLE price (amount numeric PRIMARY KEY);
CREATE TABLE coin (amount int REFERENCES price ON DELETE CASCADE ON UPDATE CASCADE);
INSERT INTO price VALUES (1.5), (2), (1e20), ('NaN');
INSERT INTO coin VALUES (2);
DELETE FROM price WHERE amount <> 2;
SELECT * FROM coin;
CREATE TABLE wide (parent bigint REFERENCES parent);
INSERT INTO wide VALUES (10000000000);
-- A new key must fit the referencing column.
CREATE TABLE word (text varchar(9) PRIMARY KEY);
CREATE TABLE short (text varchar(3) REFERENCES word ON UPDATE CASCADE);
INSERT INTO word VALUES ('a');
INSERT INTO short VALUES ('a');
DO $$ BEGIN UPDATE word SET text = 'long' WHERE text = 'a'; EXCEPTION WHEN string_data_right_truncation THEN RAISE NOTICE 'refused'; END $$;
-- An equal key that is written differently is passed on.
CREATE EXTENSION citext;
CREATE TABLE login (name citext PRIMARY KEY);
CREATE TABLE post (author citext REFERENCES login ON UPDATE CASCADE);
CREATE TABLE vote (author citext REFERENCES login);
INSERT INTO login VALUES ('ann');
INSERT INTO post VALUES ('ann');
INSERT INTO vote VALUES ('ann');
UPDATE login SET name = 'Ann';
SELECT * FROM post, vote;
-- Another part of the statement, or a trigger of a partition, writes the target after the row that refers to it.
WITH added AS (INSERT INTO child VALUES ('d', 9) RETURNING parent) INSERT INTO parent TABLE added;
WITH added AS (INSERT INTO child VALUES ('e', 10) RETURNING parent) INSERT INTO parent SELECT parent + 1 FROM added;
CREATE FUNCTION adopt() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO parent VALUES (NEW.parent); RETURN NULL; END $$;
CREATE TABLE orphan (parent int REFERENCES parent) PARTITION BY LIST (parent);
CREATE TABLE orphan_rest PARTITION OF orphan DEFAULT;
CREATE TRIGGER "Adopt" AFTER INSERT OR UPDATE ON orphan FOR EACH ROW EXECUTE FUNCTION adopt();
INSERT INTO orphan VALUES (20);
UPDATE orphan SET parent = 21;
-- A row gets its new key on two paths. The checks wait for both.
CREATE TABLE d_top (id int PRIMARY KEY);
CREATE TABLE d_side (id int PRIMARY KEY REFERENCES d_top ON UPDATE CASCADE);
CREATE TABLE d_both (x int REFERENCES d_top ON UPDATE CASCADE, y int REFERENCES d_side ON UPDATE CASCADE, PRIMARY KEY (x, y));
CREATE TABLE d_bottom (x int, y int, FOREIGN KEY (x, y) REFERENCES d_both ON UPDATE CASCADE);
INSERT INTO d_top VALUES (1);
INSERT INTO d_side VALUES (1);
INSERT INTO d_both VALUES (1, 1);
INSERT INTO d_bottom VALUES (1, 1);
UPDATE d_top SET id = 2;
SELECT * FROM d_bottom;
-- A function moves a row whose check is waiting.
CREATE TABLE d_moved (id int PRIMARY KEY, top int REFERENCES d_top ON DELETE SET NULL);
CREATE FUNCTION d_move(int) RETURNS int LANGUAGE sql AS 'UPDATE d_moved SET id = id + 1 RETURNING id';
DO $$ BEGIN WITH a AS (INSERT INTO d_moved VALUES (1, 99) RETURNING id) INSERT INTO d_top SELECT 10 + d_move(id) FROM a; EXCEPTION WHEN foreign_key_violation THEN RAISE NOTICE 'refused'; END $$;
SELECT * FROM d_moved;
-- A trigger keeps the key that an action removes.
CREATE FUNCTION d_keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.top = OLD.top; RETURN NEW; END';
CREATE TRIGGER keep BEFORE UPDATE ON d_moved FOR EACH ROW EXECUTE FUNCTION d_keep();
DO $$ BEGIN INSERT INTO d_top VALUES (5); INSERT INTO d_moved VALUES (1, 5); DELETE FROM d_top WHERE id = 5; EXCEPTION WHEN foreign_key_violation THEN RAISE NOTICE 'refused'; END $$;
SELECT * FROM d_moved;
