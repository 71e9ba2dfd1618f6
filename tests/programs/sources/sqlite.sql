-- A database of SQLite whose dump is hard to read. test_import_dumps.py dumps it, imports it and compares it.
-- No statement in a body may run during an import: each would change the table log.
CREATE TABLE log (what TEXT);
INSERT INTO log VALUES ('real');

CREATE TABLE texts (id INTEGER PRIMARY KEY AUTOINCREMENT, value TEXT /* it's; a comment */ -- and "another;
);
INSERT INTO texts (value) VALUES
    (''), (NULL), ('\N'), ('a' || char(10) || '\.' || char(10) || 'b \n'), ('ends with \'), ('tab' || char(9, 13, 10) || 'end'),
    ('it''s "q" `b` [c; -- no /* comment'), (char(10) || '.quit' || char(10)), ('''); DELETE FROM log; --'), ('; END;'), ('0x10'),
    ('Größe 日本語 😀'), (replace(hex(zeroblob(30000)), '0', 'long;')), ('deleted');
DELETE FROM texts WHERE value = 'deleted';

CREATE TABLE kinds (id INTEGER PRIMARY KEY, big INTEGER, float REAL, bytes BLOB, day DATE, code VARCHAR(2), anything);
INSERT INTO kinds VALUES
    (1, -9223372036854775808, 0.1, X'00ff5c27', '2026-02-28', 'longer than declared', 'a'),
    (2, 9223372036854775807, -1.5e300, X'', NULL, '', 'b');

CREATE TABLE "a ""b""; (c)" ("values" INTEGER, [x, y] TEXT DEFAULT ';', `trigger` INTEGER, "Ä" INTEGER, "it's" INTEGER, PRIMARY KEY ("values")) WITHOUT ROWID;
INSERT INTO "a ""b""; (c)" VALUES (1, ';', 2, 3, 4);
CREATE TABLE 'single' ('a' INTEGER, begin INTEGER, end INTEGER) STRICT;
INSERT INTO single VALUES (1, 2, 3);
CREATE TABLE box (xmin REAL PRIMARY KEY, xmax REAL, xmin_2 INTEGER, CHECK (xmin < xmax));
CREATE INDEX box_xmax ON box (xmax);
INSERT INTO box VALUES (1.5, 2.5, 3);
CREATE TABLE parent (id INTEGER PRIMARY KEY, child INTEGER REFERENCES child DEFERRABLE INITIALLY DEFERRED);
CREATE TABLE child (id INTEGER PRIMARY KEY ON CONFLICT REPLACE, parent INTEGER REFERENCES parent ON DELETE CASCADE, name TEXT COLLATE NOCASE);
INSERT INTO parent VALUES (1, 1);
INSERT INTO child VALUES (1, 1, 'a');
ALTER TABLE parent ADD COLUMN added TEXT DEFAULT 'later';
CREATE TABLE computed (a INTEGER CHECK (a GLOB '[0-9]*'), twice INTEGER AS (a * 2) STORED, b TEXT DEFAULT (hex(randomblob(4))));
INSERT INTO computed (a) VALUES (4);

CREATE VIEW counted AS SELECT count(*) AS "a;b" FROM texts WHERE value <> ';';
CREATE TRIGGER noted AFTER INSERT ON texts BEGIN
    UPDATE single SET end = CASE WHEN begin > 0 THEN 1 END;
    INSERT INTO log VALUES ('from the trigger; END;');
    -- It's a comment; END;
    DELETE FROM log;
    INSERT INTO log VALUES ('again');
END;
create trigger if not exists "end" instead of delete on counted begin select 1; insert into log values ('from the view'); end;
ANALYZE;
