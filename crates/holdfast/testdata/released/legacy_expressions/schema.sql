-- Objects whose expressions have other results since version 0.3.0. tests/operations/test_legacy_expressions.py uses them.
-- Version 0.2.0 takes the first alternative, counts all digits of Unicode as \d, and ignores COLLATE.
CREATE FUNCTION title(name text) RETURNS text IMMUTABLE LANGUAGE sql
    AS $$ SELECT min(found[1]) FROM regexp_matches(name, 'Mr|Mrs') AS found $$;
CREATE FUNCTION title_length(name text) RETURNS int IMMUTABLE LANGUAGE plpgsql
    AS $$ BEGIN RETURN length(title(name)); END $$;
CREATE FUNCTION sorts_early(name text) RETURNS bool IMMUTABLE LANGUAGE sql
    AS $$ SELECT name COLLATE "en_US" < 'a' $$;
CREATE FUNCTION shout(name text) RETURNS text IMMUTABLE LANGUAGE sql AS $$ SELECT upper(name) $$;
CREATE DOMAIN code AS text CONSTRAINT digits CHECK (VALUE ~ '^\d+$');

CREATE TABLE person (
    id int PRIMARY KEY,
    name text,
    code code,
    rest text GENERATED ALWAYS AS (regexp_replace(name, 'Mr|Mrs', '')) STORED,
    CONSTRAINT short_title CHECK (length(substring(name FROM 'Mr|Mrs')) = 2),
    CONSTRAINT capital CHECK (name COLLATE "en_US" < 'a')
);
CREATE UNIQUE INDEX by_title ON person (substring(name FROM 'Mr|Mrs'), id);
CREATE INDEX with_digit ON person (id) WHERE name ~ '\d';
CREATE INDEX by_function ON person (title_length(name));
CREATE INDEX by_order ON person (sorts_early(name));
-- These mean the same in both versions.
CREATE INDEX by_name ON person ((name COLLATE "en_US"));
CREATE INDEX by_letters ON person (regexp_replace(name, '[^a-z]+', '', 'g'));
CREATE INDEX by_shout ON person (shout(name));
INSERT INTO person VALUES (1, 'Mr Ash', '1'), (2, 'Mrs Birch', '٢'), (3, 'Mrs Cedar ٣', '3');

CREATE TABLE letter (name text) PARTITION BY LIST (substring(name FROM 'Mr|Mrs'));
CREATE TABLE letter_mr PARTITION OF letter FOR VALUES IN ('Mr');
CREATE TABLE letter_other PARTITION OF letter DEFAULT;
INSERT INTO letter VALUES ('Mrs Birch');

-- The leaseholder computes the updates of a table without an index.
CREATE TABLE badge (id int PRIMARY KEY, name text, title text GENERATED ALWAYS AS (substring(name FROM 'Mr|Mrs')) STORED);
INSERT INTO badge VALUES (1, 'Mrs Birch');
