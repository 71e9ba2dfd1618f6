-- The functions of an aggregate get the collation of its arguments.
CREATE TABLE word (plain text, de text COLLATE "de-x-icu");
INSERT INTO word VALUES ('a', 'a'), ('B', 'B');
CREATE FUNCTION later(text, text) RETURNS text STRICT LANGUAGE plpgsql AS $$ BEGIN RETURN greatest($1, $2); END $$;
CREATE FUNCTION is_early(text) RETURNS bool LANGUAGE sql AS $$ SELECT $1 < 'a' $$;
CREATE AGGREGATE latest (text) (sfunc = later, stype = text);
CREATE AGGREGATE largest (text) (sfunc = text_larger, stype = text);
CREATE AGGREGATE ends_early (text) (sfunc = text_smaller, stype = text, finalfunc = is_early);
SELECT latest(plain), latest(de), latest(plain COLLATE "de-x-icu"), latest(de COLLATE "C") FROM word;
SELECT largest(plain), largest(de), ends_early(plain), ends_early(de) FROM word;
SELECT latest(de) OVER (ORDER BY plain) FROM word ORDER BY plain;
-- So does their result.
SELECT latest(de) > 'a', pg_collation_for(largest(de)) FROM word;
SELECT latest(de) IS NULL FROM word WHERE false;
-- VALUE has the collation of the domain below, not that of its own domain.
CREATE DOMAIN german AS text COLLATE "de-x-icu";
CREATE DOMAIN early AS german CHECK (VALUE < 'b');
CREATE DOMAIN early_bytes AS german COLLATE "C";
ALTER DOMAIN early_bytes ADD CHECK (VALUE < 'b');
CREATE DOMAIN early_in_c AS german CHECK (VALUE < 'b' COLLATE "C");
SELECT 'A'::early, 'A'::early_bytes, 'Z'::early_in_c;
SELECT 'Z'::early;
SELECT 'Z'::early_bytes;
-- The list of columns of a built-in function.
SELECT a < 'b', b < 'b' FROM json_to_record('{"a": "Z", "b": "Z"}') AS t (a text COLLATE "de-x-icu", b text);
