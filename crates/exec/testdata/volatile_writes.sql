-- A volatile function sees what the statement that calls it has written so far.
CREATE TABLE seat (id int PRIMARY KEY, number int);
CREATE FUNCTION next_number() RETURNS int LANGUAGE sql VOLATILE AS 'SELECT coalesce(max(number), 0) + 1 FROM seat';
CREATE FUNCTION first_number() RETURNS int LANGUAGE sql STABLE AS 'SELECT coalesce(max(number), 0) + 1 FROM seat';
CREATE FUNCTION seats() RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT count(*) FROM seat); END $$;
INSERT INTO seat VALUES (1, next_number()), (2, next_number()), (3, next_number());
INSERT INTO seat SELECT g, next_number() FROM generate_series(4, 5) AS g;
SELECT * FROM seat ORDER BY id;
UPDATE seat SET number = next_number();
SELECT * FROM seat ORDER BY id;
-- A stable one does not.
UPDATE seat SET number = first_number();
SELECT * FROM seat ORDER BY id;
UPDATE seat SET number = (SELECT next_number() WHERE id > 0);
SELECT * FROM seat ORDER BY id;
MERGE INTO seat USING generate_series(4, 7) AS g ON id = g WHEN MATCHED THEN UPDATE SET number = next_number() WHEN NOT MATCHED THEN INSERT VALUES (g, next_number());
SELECT * FROM seat ORDER BY id;
INSERT INTO seat VALUES (1, 0), (2, 0) ON CONFLICT (id) DO UPDATE SET number = next_number() RETURNING *;
-- In a condition.
DELETE FROM seat WHERE seats() > 4;
SELECT count(*) FROM seat;
INSERT INTO seat SELECT g FROM generate_series(10, 20) AS g WHERE seats() < 6 RETURNING id;
TRUNCATE seat;
-- In a default and in RETURNING.
ALTER TABLE seat ALTER number SET DEFAULT next_number();
INSERT INTO seat (id) VALUES (1), (2), (3) RETURNING number, seats();
COPY seat (id) FROM STDIN;
4
5
\.
SELECT * FROM seat ORDER BY id;
DELETE FROM seat RETURNING seats();
-- In a trigger.
CREATE TABLE line (id int PRIMARY KEY, position bigint);
CREATE FUNCTION place() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.position := (SELECT count(*) FROM line); RETURN NEW; END $$;
CREATE TRIGGER place BEFORE INSERT ON line FOR EACH ROW EXECUTE FUNCTION place();
INSERT INTO line SELECT generate_series(1, 3) RETURNING *;
-- The statement itself does not see its rows, and its foreign keys are checked when it ends.
INSERT INTO seat VALUES (1), (2);
INSERT INTO seat SELECT id + 2, next_number() FROM seat RETURNING *;
CREATE TABLE chain (id int PRIMARY KEY, successor int REFERENCES chain, seats bigint);
INSERT INTO chain VALUES (1, 2, seats()), (2, NULL, seats());
INSERT INTO chain VALUES (3, 5, seats()), (4, NULL, seats());
SELECT * FROM chain ORDER BY id;
