-- A database of PostgreSQL whose dump is hard to read. test_import_dumps.py dumps it, imports it and compares it.
-- No statement in a body may run during an import: each would change the table log.
CREATE SCHEMA "odd; schema";
CREATE TYPE mood AS ENUM ('sad', 'it''s; fine', '$$');
CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN positive AS int CHECK (VALUE > 0);

CREATE TABLE log (what text);
INSERT INTO log VALUES ('real');

CREATE TABLE texts (id serial PRIMARY KEY, value text);
INSERT INTO texts (value) VALUES
    (''), (NULL), ('\N'), ('\.'), (E'a\n\\.\nb'), ('ends with \'), (E'tab\tcr\rlf\ncrlf\r\nend'), ('it''s "q"; -- no /* comment'),
    ('$$ $a$ $1'), (E'\nCOPY log FROM stdin;\nx\n\\.\n'), (E'\n\\connect other\n'), ('''); DELETE FROM log; --'),
    (E'\n-- PostgreSQL database dump\n'), ('Größe 日本語 😀'), (repeat('long;', 60000));
COMMENT ON TABLE texts IS E'a; ''b'' $$ \\\nDELETE FROM public.log;';

CREATE TABLE kinds (
    id bigint GENERATED ALWAYS AS IDENTITY (START WITH 5 INCREMENT BY 5) PRIMARY KEY,
    flag boolean, exact numeric(30, 10), float float8, day date, at timestamp, zoned timestamptz, span interval, bytes bytea,
    key uuid, doc jsonb, raw json, list text[], grid int[], mood mood, pair pair, amount positive, code char(4), bits bit varying(9),
    address inet, days daterange, twice bigint GENERATED ALWAYS AS (id * 2) STORED
);
INSERT INTO kinds (flag, exact, float, day, at, zoned, span, bytes, key, doc, raw, list, grid, mood, pair, amount, code, bits, address, days) VALUES
    (true, 12345678901234567890.0123456789, 0.1, '0044-03-15 BC', '9999-12-31 23:59:59.999999', '2026-03-29 02:30+05:45', '1 year -2 days 00:00:00.5',
     '\x00ff5c27', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '{"a": "b\\;\n"}', '{ "a" :1 }', '{"a,b",NULL,"\\","{"}', '{{1,2},{3,4}}',
     'it''s; fine', '(1,"a;""b")', 3, 'ab', '10101', '10.0.0.0/8', '[2026-01-01,)'),
    (false, 'NaN', '-Infinity', 'infinity', '-infinity', NULL, '0', '', NULL, 'null', '[]', '{}', NULL, '$$', '(,)', NULL, '', '', '::1', 'empty');

CREATE TABLE "odd; schema"."a ""b""; (c)" ("from stdin" int PRIMARY KEY, "x, y" text DEFAULT ';', "begin" int, "Ä" int, a$b$ int);
INSERT INTO "odd; schema"."a ""b""; (c)" VALUES (1, DEFAULT, 2, 3, 4);
CREATE TABLE nothing ();
INSERT INTO nothing DEFAULT VALUES;

SELECT format('CREATE TABLE wide (%s)', string_agg(format('a_rather_long_column_name_%s int DEFAULT %1$s', n), ', '))
FROM generate_series(1, 300) n \gexec
INSERT INTO wide DEFAULT VALUES;
INSERT INTO wide DEFAULT VALUES;

CREATE UNLOGGED TABLE cache (k int PRIMARY KEY, v text) WITH (fillfactor = 70);
INSERT INTO cache VALUES (1, 'a');
CREATE TABLE parent (id int PRIMARY KEY, child int);
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE);
INSERT INTO parent VALUES (1, 1);
INSERT INTO child VALUES (1, 1);
ALTER TABLE parent ADD FOREIGN KEY (child) REFERENCES child DEFERRABLE;
CREATE TABLE event (day date NOT NULL, what text) PARTITION BY RANGE (day);
CREATE TABLE event_2025 PARTITION OF event FOR VALUES FROM ('2025-01-01') TO ('2026-01-01');
CREATE TABLE event_other PARTITION OF event DEFAULT;
INSERT INTO event VALUES ('2025-05-05', 'a'), ('2027-01-01', 'b');
CREATE INDEX ON event (lower(what)) WHERE what <> ';';

CREATE COLLATION ignoring_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE person (name text COLLATE "de-x-icu", login text COLLATE ignoring_case UNIQUE);
INSERT INTO person VALUES ('Zander', 'Z'), ('Ärger', 'a');

-- What Holdfast may lack must not cost the rows.
CREATE TABLE unusual (
    id int PRIMARY KEY, place point NOT NULL, page xml CHECK (page IS DOCUMENT), lsn pg_lsn DEFAULT pg_current_wal_lsn(),
    during int4range, EXCLUDE USING gist (during WITH &&)
);
INSERT INTO unusual VALUES (1, '(1,2)', '<a>;</a>', '0/10', '[1,2)');
CREATE TABLE animal (name text NOT NULL, legs int DEFAULT 4);
CREATE TABLE bird (wings int) INHERITS (animal);
INSERT INTO animal VALUES ('cat');
INSERT INTO bird VALUES ('owl', 2, 2);
CREATE TABLE typed OF pair;
INSERT INTO typed VALUES (1, 'a');

CREATE PROCEDURE atomic_body() LANGUAGE sql BEGIN ATOMIC
    SELECT CASE WHEN true THEN 1 END AS "end";
    INSERT INTO log VALUES ('from the procedure');
    DELETE FROM log WHERE what = 'real';
END;
CREATE FUNCTION labels() RETURNS TABLE (a int, b int) LANGUAGE sql BEGIN ATOMIC
    SELECT 1 AS begin, t.begin AS case FROM "odd; schema"."a ""b""; (c)" t;
END;
CREATE FUNCTION begin(atomic int) RETURNS int LANGUAGE sql RETURN CASE WHEN atomic > 0 THEN 1 END;
CREATE FUNCTION quoted() RETURNS trigger LANGUAGE plpgsql AS $a_tag_that_is_longer_than_what_a_scanner_would_look_ahead_for_in_its_buffer$
BEGIN
    -- It's a comment; with $$ and $_$.
    INSERT INTO public.log VALUES ($x$from; the trigger$x$);
    RETURN NEW;
END $a_tag_that_is_longer_than_what_a_scanner_would_look_ahead_for_in_its_buffer$;
CREATE TRIGGER noted AFTER INSERT ON texts FOR EACH ROW EXECUTE FUNCTION quoted();
CREATE RULE several AS ON UPDATE TO cache DO ALSO (INSERT INTO log VALUES ('from the rule'); DELETE FROM log; DELETE FROM child);
CREATE VIEW counted AS SELECT count(*) AS "a;b" FROM texts WHERE value <> ';';
CREATE MATERIALIZED VIEW summed AS SELECT sum(id) FROM texts;
