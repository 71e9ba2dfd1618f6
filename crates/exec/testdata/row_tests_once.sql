-- A test of a row evaluates a volatile operand once. `calls` tells how many calls there were since it was last asked.
CREATE SEQUENCE counter;
CREATE TABLE seen AS SELECT nextval('counter') AS n;
CREATE FUNCTION calls() RETURNS bigint LANGUAGE sql AS $$ WITH old AS (TABLE seen) UPDATE seen SET n = nextval('counter') RETURNING n - (TABLE old) - 1 $$;
CREATE TYPE triple AS (a int, b int, c int);
CREATE FUNCTION counted(x anyelement) RETURNS anyelement LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('counter'); RETURN x; END $$;
CREATE FUNCTION half(OUT a int, OUT b int) LANGUAGE plpgsql AS $$ BEGIN a := nextval('counter'); END $$;
SELECT counted((1, 2, 3)::triple) IS NOT NULL, counted((1, 2, NULL)::triple) IS NOT NULL, counted(NULL::triple) IS NOT NULL;
SELECT calls();
SELECT half() IS NOT NULL, half() IS NULL;
SELECT calls();
SELECT (counted(1), 2) < (counted(1), 3), (counted(2), 1) <= (1, 5), (counted(NULL::int), 1) > (1, 0), (nextval('counter'), 1) < (0, 0);
SELECT calls();
CREATE TABLE guarded (n int CHECK (counted((n, n, n)::triple) IS NOT NULL));
INSERT INTO guarded VALUES (1);
SELECT calls();
ALTER TABLE guarded RENAME n TO m;
INSERT INTO guarded VALUES (2);
SELECT calls();
CREATE FUNCTION same(json, json) RETURNS bool LANGUAGE sql IMMUTABLE RETURN $1::text = $2::text;
CREATE OPERATOR = (FUNCTION = same, LEFTARG = json, RIGHTARG = json);
SELECT counted('1'::json) IS DISTINCT FROM '1', counted('1'::json) IS DISTINCT FROM counted('2'::json), counted(NULL::json) IS NOT DISTINCT FROM NULL::json;
SELECT calls();
-- A record is NOT NULL only if all its fields are, also where only its value tells them.
CREATE FUNCTION loose(n int) RETURNS record LANGUAGE sql AS $$ SELECT 1, n $$;
SELECT loose(n) IS NOT NULL, coalesce(ROW(1, n)) IS NOT NULL, (ARRAY[ROW(1, n)])[1] IS NOT NULL, (ARRAY[ROW(1, n)])[2] IS NOT NULL FROM (VALUES (2), (NULL)) v (n) ORDER BY n;
