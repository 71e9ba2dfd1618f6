-- PL/pgSQL: RAISE, ASSERT, handlers and their subtransactions.
CREATE TABLE account (id int PRIMARY KEY, name text UNIQUE, balance int NOT NULL CHECK (balance >= 0));
CREATE TABLE entry (account int REFERENCES account);
INSERT INTO account VALUES (1, 'ann', 10);
DO $$ BEGIN RAISE DEBUG 'hidden'; RAISE LOG 'hidden'; RAISE INFO '100%% of %', NULL::int; RAISE WARNING '%,%', ARRAY[1], true USING HINT = 'a hint'; RAISE NOTICE division_by_zero; END $$;
SET client_min_messages = log;
DO $$ BEGIN RAISE DEBUG 'hidden'; RAISE LOG 'shown'; END $$;
RESET client_min_messages;
DO $$ BEGIN RAISE 'no %', 'way'; END $$;
DO $$ BEGIN RAISE SQLSTATE 'AB123'; END $$;
DO $$ BEGIN RAISE USING ERRCODE = 'check_violation', MESSAGE = 'm', DETAIL = 1, SCHEMA = 's', TABLE = 't', COLUMN = 'c', DATATYPE = 'd', CONSTRAINT = 'k'; END $$;
DO $$ BEGIN RAISE 'a' USING MESSAGE = 'b'; END $$;
DO $$ BEGIN RAISE 'a' USING HINT = NULL; END $$;
DO $$ BEGIN RAISE nonsense; END $$;
DO $$ BEGIN RAISE; END $$;
DO $$ BEGIN ASSERT true; ASSERT NULL, 'with ' || 'text'; EXCEPTION WHEN OTHERS THEN RAISE NOTICE 'not caught'; END $$;
DO $$ BEGIN ASSERT false; EXCEPTION WHEN assert_failure THEN RAISE NOTICE '%', sqlerrm; END $$;
SET plpgsql.check_asserts = off;
DO $$ BEGIN ASSERT false; END $$;
SET plpgsql.check_asserts = on;
-- A code that a routine chooses says nothing about the transaction or the session.
DO $$ BEGIN RAISE serialization_failure; EXCEPTION WHEN OTHERS THEN RAISE NOTICE '%', sqlstate; END $$;
DO $$ BEGIN RAISE serialization_failure; END $$;
DO $$ BEGIN RAISE admin_shutdown; END $$;
-- A handler discards the writes of its block. Variables keep their values.
CREATE FUNCTION try(q text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE step int := 0; k text; t text; BEGIN UPDATE account SET balance = balance + 1 WHERE id = 1; step := 1; EXECUTE q; RETURN 'ok'; EXCEPTION WHEN unique_violation OR SQLSTATE '23503' THEN GET STACKED DIAGNOSTICS k = CONSTRAINT_NAME, t = TABLE_NAME; RETURN concat_ws(' ', step, sqlstate, k, t); WHEN integrity_constraint_violation THEN RETURN 'class ' || sqlstate; WHEN OTHERS THEN RETURN sqlerrm; END $$;
SELECT try('INSERT INTO account VALUES (1, ''bob'', 0)'), try('INSERT INTO account VALUES (2, ''ann'', 0)'), try('INSERT INTO entry VALUES (9)');
SELECT try('UPDATE account SET balance = -1'), try('CREATE TABLE gone (a int); SELECT 1 / 0'), try('SELECT * FROM gone'), try('INSERT INTO entry VALUES (1)');
SELECT * FROM account, entry;
DO $$ BEGIN FOR i IN 1..6 LOOP BEGIN INSERT INTO account VALUES (i / 2 + 1, 'n' || i, i); EXCEPTION WHEN unique_violation THEN CONTINUE; END; RAISE NOTICE 'inserted %', i; END LOOP; END $$;
SELECT * FROM account ORDER BY id;
DO $$ BEGIN BEGIN SET LOCAL application_name = 'inner'; RAISE 'undo'; EXCEPTION WHEN raise_exception THEN END; RAISE NOTICE '%', current_setting('application_name') = 'inner'; END $$;
DO $$ BEGIN BEGIN RAISE 'first'; EXCEPTION WHEN OTHERS THEN BEGIN RAISE 'second'; EXCEPTION WHEN OTHERS THEN RAISE NOTICE '%', sqlerrm; END; RAISE NOTICE '%', sqlerrm; RAISE; END; EXCEPTION WHEN division_by_zero THEN END $$;
DO $$ DECLARE zero int := 0; i int := 1 / zero; BEGIN EXCEPTION WHEN OTHERS THEN END $$;
DO $$ DECLARE t text; BEGIN GET STACKED DIAGNOSTICS t = MESSAGE_TEXT; END $$;
-- CONTEXT names every level.
CREATE FUNCTION inner_one(n int) RETURNS int LANGUAGE plpgsql AS E'DECLARE t text;\nBEGIN\nGET DIAGNOSTICS t = PG_CONTEXT;\nRAISE NOTICE ''%'', t;\nRETURN 1 / n;\nEND';
CREATE FUNCTION outer_one(n int) RETURNS void LANGUAGE plpgsql AS E'BEGIN\nPERFORM inner_one(n);\nEND';
SELECT outer_one(0);
DO $$ DECLARE t text; BEGIN t := inner_one(0); EXCEPTION WHEN OTHERS THEN GET STACKED DIAGNOSTICS t = PG_EXCEPTION_CONTEXT; RAISE NOTICE '%', t; END $$;
