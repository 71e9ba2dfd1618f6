-- Only the rows that are called 'real' are loaded, and what the program had added to SQLite costs no row.
.print it's a command
CREATE TABLE log (what TEXT COLLATE LOCALIZED CHECK (is_valid(what)), kind TEXT DEFAULT plain);
CREATE TRIGGER noted AFTER DELETE ON log BEGIN
    SELECT CASE WHEN 1 THEN 2 END;
    INSERT INTO log (what) VALUES ('trigger');
END;
INSERT INTO log (what) VALUES ('real');
DELETE FROM "sqlite_sequence";
