-- Only the rows that are called 'real' are loaded, and no unknown clause costs a row.
CREATE TABLE log (what text FUTURE OPTION=1 NOT NULL, visible int, KEY k (visible) FUTURE, PERIOD FOR p (a, b)) FUTURE=1 COMMENT='kept';
CREATE TRIGGER no_delimiter AFTER DELETE ON log FOR EACH ROW BEGIN
    IF old.visible THEN SET @a = 1; INSERT INTO log VALUES ('trigger', 1); END IF;
    INSERT INTO log VALUES ('trigger', 2);
END;
SET sql_mode = CONCAT(@@sql_mode, ',NO_BACKSLASH_ESCAPES');
INSERT INTO log VALUES ('real \', 1), (concat('real \n', '\'), 2);
SET sql_mode = '';
DELIMITER //
SET @a = 1; INSERT INTO log VALUES ('real \'', 3)//
