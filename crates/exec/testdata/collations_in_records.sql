-- The fields of a record variable have collations, and the pattern operators sort by bytes.
CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE word (loose text COLLATE any_case, plain text, de text COLLATE "de-x-icu");
INSERT INTO word VALUES ('a', 'a', 'a'), ('B', 'B', 'B');
CREATE FUNCTION matches(query text) RETURNS bool LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN EXECUTE query || ' FROM word WHERE plain = ''a''' INTO r; RETURN r.w = 'A'; END $$;
SELECT matches('SELECT loose AS w') AS loose, matches('SELECT lower(loose) AS w') AS computed;
CREATE FUNCTION early() RETURNS SETOF text LANGUAGE plpgsql AS $$ DECLARE r record; BEGIN FOR r IN SELECT * FROM word LOOP IF r.de < 'B' THEN RETURN NEXT r.de; END IF; END LOOP; END $$;
SELECT early();
SELECT de FROM word ORDER BY de USING ~<~;
SELECT de FROM word ORDER BY de USING ~>~;
SELECT string_agg(de, '' ORDER BY de USING ~<~) FROM word;
SELECT de, rank() OVER (ORDER BY de USING ~<~) FROM word ORDER BY de;
CREATE SCHEMA hidden;
CREATE COLLATION hidden.bytes FROM "C";
CREATE ROLE collation_guest;
SET ROLE collation_guest;
SELECT to_regcollation('hidden.bytes');
RESET ROLE;
DROP ROLE collation_guest;
