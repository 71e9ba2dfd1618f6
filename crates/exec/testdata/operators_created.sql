-- Users' operators.
CREATE FUNCTION near(a int, b int) RETURNS bool IMMUTABLE STRICT RETURN abs(a - b) <= 1;
CREATE FUNCTION near(a text, b text) RETURNS bool IMMUTABLE STRICT RETURN lower(a) = lower(b);
CREATE FUNCTION either(anyelement, anyelement) RETURNS anyelement IMMUTABLE LANGUAGE sql AS 'SELECT coalesce($1, $2)';
CREATE OPERATOR =~= (function = near, leftarg = int, rightarg = int, commutator = =~=, restrict = eqsel, join = eqjoinsel);
CREATE OPERATOR =~= (procedure = near, leftarg = text, rightarg = text);
CREATE OPERATOR ?? (function = either, leftarg = anyelement, rightarg = anyelement);
CREATE OPERATOR <~ (function = reverse, rightarg = text);
SELECT 1 =~= 2, 1 =~= 1 + 2, 1::int2 =~= '1', 'a' =~= 'A', NULL::int =~= 1, NULL ?? 3, <~ 'abc', 1 OPERATOR(public.=~=) 0;
SELECT 1 =~= ANY (ARRAY[5, 2]), 1 =~= ALL (ARRAY[1, NULL]), 1 =~= ANY (NULL::int[]), 1 =~= ALL ('{}'), 1 =~= ANY (SELECT 7);
SELECT true =~= 1;
SELECT oid::regoperator, oprkind, oprresult::regtype, oprcode, oprcom = oid, oprrest FROM pg_operator WHERE oprnamespace = 'public'::regnamespace ORDER BY oid;
COMMENT ON OPERATOR <~ (NONE, text) IS 'backwards';
SELECT obj_description('<~(NONE,text)'::regoperator, 'pg_operator');
-- A built-in name for other types.
CREATE FUNCTION same(a json, b json) RETURNS bool IMMUTABLE RETURN a::jsonb = b::jsonb;
CREATE OPERATOR = (function = same, leftarg = json, rightarg = json);
CREATE OPERATOR + (function = textcat, leftarg = text, rightarg = text);
SELECT '[1]'::json = '[ 1 ]', 'a'::varchar + 'b', 1 + 2, 1 + '2', 1.5 + 1, 1 = 1;
SELECT j IN ('2', ' 1'), j IS DISTINCT FROM '1 ', nullif(j, '1'), CASE j WHEN '1.0' THEN 'one' END FROM (VALUES ('1'::json), (NULL)) v (j);
-- The search path.
CREATE SCHEMA odd;
CREATE OPERATOR odd.+ (function = int4mi, leftarg = int, rightarg = int);
CREATE TABLE t (a int PRIMARY KEY, b int CHECK (a =~= b), total int GENERATED ALWAYS AS (a + b) STORED, s text DEFAULT <~ 'xy');
CREATE INDEX backwards ON t ((<~ s));
CREATE VIEW v AS SELECT a + b AS plus, a OPERATOR(odd.+) b AS minus, a =~= 1 AS small FROM t;
SET search_path = odd, public;
SELECT 5 + 3;
SET search_path = odd, pg_catalog, public;
SELECT 5 + 3, 5 OPERATOR(pg_catalog.+) 3;
INSERT INTO t VALUES (5, 4) RETURNING *;
TABLE v;
RESET search_path;
INSERT INTO t VALUES (1, 4);
SELECT a FROM t WHERE <~ s = 'xy';
CREATE TABLE u (LIKE t INCLUDING ALL);
INSERT INTO u VALUES (1, 4);
-- An operator for a domain, also on the variables of routines.
CREATE DOMAIN word AS text;
CREATE FUNCTION alike(word, word) RETURNS bool IMMUTABLE RETURN lower($1) = lower($2);
CREATE OPERATOR = (function = alike, leftarg = word, rightarg = word);
CREATE FUNCTION quoted(w word) RETURNS bool LANGUAGE sql AS $$ SELECT w = 'A' $$;
CREATE FUNCTION standard(w word) RETURNS bool RETURN w = 'A';
CREATE FUNCTION procedural(w word) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN w = 'A'; END $$;
SELECT 'a'::word = 'A', 'a' = 'A', quoted('a'), standard('a'), procedural('a');
-- Dependencies.
DROP FUNCTION same;
DROP OPERATOR odd.+ (int, int);
DROP OPERATOR odd.+ (int, int) CASCADE;
ALTER FUNCTION same RENAME TO equal;
ALTER OPERATOR = (json, json) SET SCHEMA odd;
SELECT '1'::json OPERATOR(odd.=) '1';
DROP SCHEMA odd CASCADE;
PREPARE joined AS SELECT 'a'::text + 'b';
EXECUTE joined;
-- Mistakes.
CREATE OPERATOR + (function = textcat, leftarg = text, rightarg = text);
CREATE OPERATOR ### (leftarg = int, rightarg = int);
CREATE OPERATOR ### (function = near);
CREATE OPERATOR ### (function = abs, leftarg = int);
CREATE OPERATOR ### (function = near, leftarg = date, rightarg = int);
CREATE OPERATOR ### (function = int4pl, leftarg = int, rightarg = int, hashes);
DROP OPERATOR ### (int, int);
DROP OPERATOR IF EXISTS ### (int, int);
