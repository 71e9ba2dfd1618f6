-- recorded-by-hand: equal keys are merged only with the switch, and then as in PostgreSQL 18.
CREATE TABLE apart (id int PRIMARY KEY UNIQUE);
ALTER TABLE apart DROP CONSTRAINT apart_id_key;
DROP TABLE apart;
SET compatibility = 'postgresql-18';
-- Equal keys of one definition become one key.
CREATE TABLE a (id int UNIQUE PRIMARY KEY, x int UNIQUE UNIQUE, UNIQUE (id), UNIQUE (x));
CREATE TABLE b (x int, y int, CONSTRAINT first UNIQUE (x, y), UNIQUE (x, y), UNIQUE (y, x));
ALTER TABLE b ADD id int PRIMARY KEY UNIQUE;
-- These differ, or are in definitions of their own.
CREATE TABLE c (id int PRIMARY KEY, x int, UNIQUE (id) DEFERRABLE, UNIQUE (id) INCLUDE (x), UNIQUE (x), UNIQUE NULLS NOT DISTINCT (x));
CREATE TABLE d (id int PRIMARY KEY);
ALTER TABLE d ADD UNIQUE (id);
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace AND contype IN ('p', 'u') ORDER BY 1;
-- So nothing is left of a key that a migration has replaced.
ALTER TABLE a DROP CONSTRAINT a_pkey;
ALTER TABLE a ADD PRIMARY KEY (id, x);
INSERT INTO a VALUES (1, 1), (1, 2);
-- The key that stays takes the first name.
CREATE TABLE e (id int CONSTRAINT e_names_the_key UNIQUE, PRIMARY KEY (id), x int UNIQUE, CONSTRAINT e_first UNIQUE (x), CONSTRAINT e_second UNIQUE (x));
SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'e'::regclass AND contype IN ('p', 'u') ORDER BY 1;
