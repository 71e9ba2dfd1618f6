-- PL/pgSQL: SQL statements, records, dynamic SQL, results and cursors.
CREATE TABLE item (id int PRIMARY KEY, name varchar(10), price numeric(6,2));
INSERT INTO item VALUES (1, 'bolt', 0.5), (2, 'nut', 0.25), (3, 'gear', 12);
DO $$ DECLARE n item.name%TYPE; p n%TYPE; r item%ROWTYPE; c bigint; BEGIN SELECT name, price INTO n, p FROM item WHERE id = 2; RAISE NOTICE '% % %', n, p, found; SELECT INTO r * FROM item WHERE id = 9; RAISE NOTICE '% % %', r, r IS NULL, found; UPDATE item SET price = price + 1 WHERE id < 3; GET DIAGNOSTICS c = ROW_COUNT; RAISE NOTICE '%', c; DELETE FROM item WHERE id = 3 RETURNING * INTO r; r.id := 4; r.price := 1.005; INSERT INTO item VALUES (r.*); r.id := 5; INSERT INTO item SELECT (r).*; PERFORM FROM item WHERE id = 3; RAISE NOTICE '%', found; c := count(*) FROM item; RAISE NOTICE '%', c; END $$;
SELECT * FROM item ORDER BY id;
DO $$ DECLARE i int; BEGIN SELECT id INTO STRICT i FROM item WHERE false; END $$;
DO $$ #print_strict_params on DECLARE i int; low int := 0; BEGIN SELECT id INTO STRICT i FROM item WHERE id > low; END $$;
DO $$ DECLARE i int; BEGIN UPDATE item SET price = 0 RETURNING id INTO i; END $$;
DO $$ DECLARE i int; BEGIN i := id FROM item; END $$;
DO $$ BEGIN IF 1, 2 THEN END IF; END $$;
DO $$ BEGIN SELECT 1; END $$;
DO $$ DECLARE i int; BEGIN DELETE FROM item WHERE false INTO i; END $$;
DO $$ BEGIN PERFORM nothing FROM item; END $$;
DO $$ BEGIN PERFORM $1; END $$;
-- Names of variables and of columns.
DO $$ DECLARE id int := 1; BEGIN PERFORM id FROM item; END $$;
DO $$ #variable_conflict use_column DECLARE id int := 1; BEGIN RAISE NOTICE '%', (SELECT sum(id) FROM item); END $$;
DO $$ #variable_conflict use_variable DECLARE id int := 1; BEGIN RAISE NOTICE '%', (SELECT sum(id) FROM item); END $$;
CREATE VIEW cheap AS SELECT id FROM item WHERE price < 1.3;
DO $$ DECLARE price int := 0; BEGIN RAISE NOTICE '%', (SELECT count(*) FROM cheap); END $$;
DO $$ DECLARE x int := 0; BEGIN CREATE VIEW v AS SELECT x; END $$;
-- A record has the fields of its current value.
DO $$ DECLARE r record; q text; BEGIN FOREACH q IN ARRAY ARRAY['SELECT 1 AS a, 2 AS b', 'SELECT 0, 3 AS b, 5 AS a'] LOOP EXECUTE q INTO r; r.b := 7; RAISE NOTICE '% % % %', r.a * 2, pg_typeof(r.b), r, to_json(r); END LOOP; r := ROW(1, 2); RAISE NOTICE '%', r.f2; END $$;
DO $$ DECLARE r record; BEGIN RAISE NOTICE '% %', r, r IS NULL; RAISE NOTICE '%', r.a; END $$;
DO $$ DECLARE r record; BEGIN SELECT 1 AS a INTO r; r.b := 1; END $$;
DO $$ DECLARE r item; BEGIN r.name := 'new'; RAISE NOTICE '%', r; r := '(7,seven,7)'; RAISE NOTICE '%', r.price; r := (8, 'eight', 8); RAISE NOTICE '%', r; r := NULL; RAISE NOTICE '% %', r, r.id; END $$;
DO $$ DECLARE r record; i int; n text; BEGIN FOR r IN SELECT * FROM item ORDER BY id LOOP INSERT INTO item VALUES (r.id + 100); END LOOP; FOR i, n IN DELETE FROM item WHERE id = 101 RETURNING id, name LOOP RAISE NOTICE '% %', i, n; END LOOP; FOR i IN EXECUTE 'SELECT g FROM generate_series(1, $1) g' USING 120 LOOP END LOOP; RAISE NOTICE '% %', i, r.id; DELETE FROM item WHERE id > 100; END $$;
-- Dynamic SQL and DDL.
DO $$ DECLARE c int; t text; BEGIN EXECUTE format('CREATE TABLE %I (a int); INSERT INTO %1$I VALUES ($1), ($2)', 'my table') USING 1, 2; GET DIAGNOSTICS c = ROW_COUNT; FOR i IN 1..2 LOOP SELECT m::text INTO t FROM "my table" m ORDER BY a; RAISE NOTICE '% %', c, t; EXECUTE 'ALTER TABLE "my table" ADD c' || i || ' int DEFAULT 0'; END LOOP; EXECUTE 'SELECT $1 || $2' USING 'a', 1 INTO STRICT t; RAISE NOTICE '%', t; DROP TABLE "my table"; EXECUTE ''; END $$;
DO $$ BEGIN EXECUTE NULL; END $$;
DO $$ BEGIN EXECUTE 'SELECT FROM WHERE'; END $$;
DO $$ BEGIN EXECUTE 'SELECT $2' USING 1; END $$;
DO $$ BEGIN EXECUTE 'SELECT 1 INTO t'; END $$;
SET plpgsql.extra_warnings = 'all';
DO $$ DECLARE i int; BEGIN SELECT id, name INTO i FROM item ORDER BY id; RAISE NOTICE '%', i; END $$;
RESET plpgsql.extra_warnings;
-- Results.
CREATE FUNCTION split(n int, OUT half int, OUT int) LANGUAGE plpgsql AS $$ BEGIN half := n / 2; $3 := n % 2; END $$;
SELECT *, split(9) FROM split(7);
CREATE FUNCTION numbers(n int) RETURNS SETOF bigint LANGUAGE plpgsql AS $$ BEGIN RETURN NEXT '-1'; RETURN QUERY SELECT g::bigint FROM generate_series(1, n) g; IF NOT found THEN RETURN; END IF; RETURN QUERY EXECUTE 'SELECT $1::bigint * 10' USING n; END $$;
SELECT array_agg(n), (SELECT array_agg(m) FROM numbers(0) m) FROM numbers(2) n;
CREATE FUNCTION names() RETURNS TABLE (n int, label text) LANGUAGE plpgsql AS $$ BEGIN FOR n, label IN SELECT id, name FROM item ORDER BY id LIMIT 2 LOOP RETURN NEXT; END LOOP; RETURN QUERY VALUES (0, 'end'); END $$;
SELECT * FROM names();
CREATE FUNCTION items(q text) RETURNS SETOF item LANGUAGE plpgsql AS $$ DECLARE r item; BEGIN RETURN NEXT r; RETURN QUERY EXECUTE q; END $$;
SELECT * FROM items('SELECT * FROM item WHERE id = 1');
SELECT * FROM items('SELECT id FROM item');
SELECT * FROM items('SELECT id, id, id FROM item');
CREATE FUNCTION one_item(n int) RETURNS item LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN IF n = 0 THEN RETURN n; ELSIF n < 0 THEN RETURN ROW(n); END IF; SELECT * INTO r FROM item WHERE id = n; RETURN r; END $$;
SELECT one_item(1), (one_item(2)).name;
SELECT one_item(0);
SELECT one_item(-1);
CREATE FUNCTION not_a_number() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN 'x'::text; EXCEPTION WHEN OTHERS THEN RETURN 0; END $$;
SELECT not_a_number();
CREATE PROCEDURE add_to(INOUT total int, step int, OUT before int) LANGUAGE plpgsql AS $$ BEGIN before := total; total := total + step; END $$;
DO $$ DECLARE t int := 1; b int; BEGIN CALL add_to(t, 2, b); CALL add_to(step => t, before => b, total => t); RAISE NOTICE '% %', t, b; END $$;
DO $$ DECLARE b int; BEGIN CALL add_to(1, 2, b); END $$;
-- Cursors.
DO $$ DECLARE c SCROLL CURSOR (low int, high int) FOR SELECT id FROM item WHERE id BETWEEN low AND high ORDER BY id; i int; BEGIN OPEN c(high := 4, low := 1); FETCH LAST FROM c INTO i; RAISE NOTICE '%', i; MOVE BACKWARD 2 IN c; FETCH c INTO i; RAISE NOTICE '%', i; FETCH RELATIVE i FROM c INTO i; RAISE NOTICE '% %', i, found; CLOSE c; FOR r IN c(4, 9) LOOP RAISE NOTICE '% %', c, r.id; END LOOP; END $$;
CREATE FUNCTION open_items(c refcursor) RETURNS refcursor LANGUAGE plpgsql AS $$ BEGIN OPEN c FOR EXECUTE 'SELECT name FROM item WHERE id < $1 ORDER BY id' USING 3; RETURN c; END $$;
BEGIN;
SELECT open_items('mine');
FETCH ALL FROM mine;
DO $$ DECLARE c refcursor := open_items(NULL); t text; BEGIN FETCH c INTO t; RAISE NOTICE '%', t; END $$;
SELECT open_items('mine');
ROLLBACK;
DO $$ DECLARE c refcursor; BEGIN CLOSE c; END $$;
DO $$ DECLARE c refcursor := 'gone'; BEGIN MOVE c; END $$;
-- Transactions in a DO block.
DO $$ DECLARE i int; BEGIN FOR i IN SELECT g FROM generate_series(10, 13) g LOOP INSERT INTO item VALUES (i); IF i % 2 = 0 THEN COMMIT; ELSE ROLLBACK; END IF; END LOOP; END $$;
SELECT id FROM item WHERE id >= 10 ORDER BY id;
DO $$ BEGIN COMMIT; EXCEPTION WHEN division_by_zero THEN END $$;
