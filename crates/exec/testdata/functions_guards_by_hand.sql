-- recorded-by-hand: DDL from a function on a table that the statement writes. PostgreSQL allows some of it.
CREATE TABLE p (k int PRIMARY KEY, v int) PARTITION BY LIST (k);
CREATE TABLE p1 PARTITION OF p DEFAULT;
CREATE TABLE pa (k int PRIMARY KEY);
CREATE TABLE ch (k int REFERENCES pa ON UPDATE CASCADE);
INSERT INTO pa VALUES (1);
INSERT INTO ch VALUES (1);
CREATE FUNCTION run(ddl text) RETURNS int LANGUAGE plpgsql AS $$BEGIN EXECUTE ddl; RETURN -1; END$$;
CREATE FUNCTION try(dml text, ddl text) RETURNS text LANGUAGE plpgsql AS $$BEGIN EXECUTE dml USING ddl; RETURN 'done'; EXCEPTION WHEN OTHERS THEN RETURN SQLSTATE; END$$;
SELECT try('INSERT INTO p VALUES (5, run($1))', 'CREATE INDEX ON p1 (v)');
SELECT try('INSERT INTO p VALUES (5, run($1))', 'TRUNCATE p1');
SELECT try('INSERT INTO p VALUES (5, run($1))', 'ALTER TABLE p1 ADD CHECK (v > 0)');
SELECT try('INSERT INTO p VALUES (5, run($1))', 'CREATE TABLE p5 PARTITION OF p FOR VALUES IN (5)');
SELECT try('INSERT INTO p VALUES (5, run($1))', 'ALTER TABLE p DETACH PARTITION p1');
SELECT try('UPDATE pa SET k = run($1)', 'CREATE INDEX ON ch (k)');
SELECT try('UPDATE pa SET k = run($1)', 'TRUNCATE ch');
SELECT try('INSERT INTO p VALUES (5, run($1))', 'CREATE TABLE other (a int)');
SELECT try('UPDATE pa SET k = run($1)', 'CREATE INDEX ON other (a)');
SELECT * FROM p, ch;
