-- Arrays, functions and aggregates pass a domain on, so its operators and constraints apply to their results.
CREATE DOMAIN tag AS text CHECK (VALUE <> '');
CREATE FUNCTION alike(tag, tag) RETURNS bool LANGUAGE sql IMMUTABLE RETURN lower($1) = lower($2);
CREATE OPERATOR = (FUNCTION = alike, LEFTARG = tag, RIGHTARG = tag);
CREATE TABLE post (id int PRIMARY KEY, main tag, others tag[]);
INSERT INTO post VALUES (1, 'Rust', '{RUST,sql}');
CREATE FUNCTION first_tag() RETURNS tag LANGUAGE sql AS $$ SELECT main FROM post $$;
CREATE FUNCTION all_tags() RETURNS SETOF tag LANGUAGE sql AS $$ SELECT main FROM post $$;
SELECT pg_typeof(ARRAY[main]), pg_typeof(ARRAY[[main], [main]]), pg_typeof(ARRAY[main, 'x']), pg_typeof(ARRAY[main]::text[]), pg_typeof((ARRAY[main])[1]) FROM post;
SELECT pg_typeof(others || main), pg_typeof(others || 'x'::text), pg_typeof(ARRAY[first_tag()]), pg_typeof(lag(main) OVER ()), pg_typeof(unnest(others[1:1])) FROM post;
SELECT pg_typeof(array_agg(main)), pg_typeof(max(main)), pg_typeof(max(others)) FROM post;
SELECT pg_typeof(a), pg_typeof(b), pg_typeof(c), pg_typeof(d) FROM (SELECT first_tag()) s (a), all_tags() b, first_tag() c, unnest('{x}'::tag[]) d;
SELECT main = ANY (others), main = ANY (others::text[]), (ARRAY[main])[1] = 'RUST', CASE first_tag() WHEN 'RUST' THEN 1 END, nullif(first_tag(), 'RUST') IS NULL FROM post;
CREATE TABLE copied AS SELECT ARRAY[main] AS list, first_tag() AS one FROM post;
SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'copied'::regclass AND attnum > 0 ORDER BY attnum;
CREATE FUNCTION no_tag() RETURNS tag LANGUAGE sql AS $$ SELECT ''::text $$;
DO $$ BEGIN INSERT INTO copied (one) SELECT no_tag(); EXCEPTION WHEN check_violation THEN UPDATE copied SET one = 'refused'; END $$;
TABLE copied;
-- The final function decides the type of an aggregate, and a domain chooses among overloads.
CREATE FUNCTION joined(tag, tag) RETURNS tag LANGUAGE sql RETURN ($1 || '+' || $2)::tag;
CREATE FUNCTION joined(text, text) RETURNS text LANGUAGE sql RETURN $1 || '-' || $2;
CREATE FUNCTION closed(text) RETURNS tag LANGUAGE sql RETURN ($1 || '.')::tag;
CREATE AGGREGATE chain(tag) (sfunc = joined, stype = tag, initcond = 't');
CREATE AGGREGATE chain(text) (sfunc = joined, stype = text, initcond = 's', finalfunc = closed);
SELECT oid::regprocedure, prorettype::regtype FROM pg_proc WHERE proname = 'chain' ORDER BY oid::regprocedure::text;
SELECT chain(main), chain(main::text), pg_typeof(chain(main::text)) FROM post;
