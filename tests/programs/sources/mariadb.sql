-- A database of MariaDB whose dump is hard to read. test_import_dumps.py dumps it, imports it and compares it.
-- No statement in a body may run during an import: each would change the table log.
SET NAMES utf8mb4;
CREATE TABLE log (what text);
INSERT INTO log VALUES ('real');

CREATE TABLE texts (id int AUTO_INCREMENT PRIMARY KEY, value mediumtext COMMENT 'a; ''b'' \\ */') COMMENT 'ends with \\';
INSERT INTO texts (value) VALUES
    (''), (NULL), ('\\N'), ('NULL'), ('a\n\\.\nb'), ('ends with \\'), ('tab\tcr\rlf\ncrlf\r\nend\Z'), ('it''s "q" `b`; -- no /* comment # x'),
    ('\nDELIMITER //\n'), ('/*!40101 SET NAMES latin1 */;'), ('''); DELETE FROM log; --'), ('\n-- Dump completed\n'), ('50\\% _'),
    ('Größe 日本語 😀'), (repeat('long;', 60000));

CREATE TABLE kinds (
    id bigint unsigned AUTO_INCREMENT PRIMARY KEY, tiny tinyint, big bigint unsigned, exact decimal(30, 10), `double` double,
    day date, at datetime(6), zoned timestamp(3) NULL, span time(2), year year, bytes blob, fixed binary(3), code char(4),
    latin varchar(9) CHARACTER SET latin1, mood enum('sad', 'it''s; fine', 'a\\b'), tags set('a', 'b'), bits bit(9), uuid uuid, address inet6
) AUTO_INCREMENT = 100;
INSERT INTO kinds VALUES
    (NULL, -128, 18446744073709551615, 12345678901234567890.0123456789, 0.1, '1000-01-01', '9999-12-31 23:59:59.999999', '2026-03-29 02:30:00.5',
     '23:59:59.99', 2155, 0x00ff5c27220a0d1a, 'a', 'ab', 'Köln €', 'it''s; fine', 'a,b', 257, 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '::1'),
    (NULL, NULL, 0, -0.5, -1.7e308, NULL, NULL, NULL, '00:00:00', NULL, '', 0x272727, '', '', 'a\\b', '', 0, NULL, NULL);

CREATE TABLE `a ``b``; (c)` (`values` int PRIMARY KEY, `x, y` varchar(9) DEFAULT ';', `delimiter` int, `Ä` int, `it's` int);
INSERT INTO `a ``b``; (c)` VALUES (1, DEFAULT, 2, 3, 4);
CREATE TABLE `view` (compressed int, visible int, `key` int, KEY `index` (`key`)) COMMENT 'PARTITION BY';
INSERT INTO `view` VALUES (1, 2, 3);
CREATE TABLE box (xmin double, xmax double, xmin_2 int, PRIMARY KEY (xmin), KEY (xmax), CHECK (xmin < xmax));
INSERT INTO box VALUES (1, 2, 3);

SET group_concat_max_len = 100000;
SELECT concat('CREATE TABLE wide (', group_concat('a_rather_long_column_name_', seq, ' int DEFAULT ', seq), ')') INTO @wide FROM seq_1_to_60;
EXECUTE IMMEDIATE @wide;
INSERT INTO wide VALUES (), ();

CREATE TABLE parent (id int PRIMARY KEY, child int);
CREATE TABLE child (id int PRIMARY KEY, parent int, FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE);
INSERT INTO parent VALUES (1, 1);
INSERT INTO child VALUES (1, 1);
ALTER TABLE parent ADD FOREIGN KEY (child) REFERENCES child (id);

-- What Holdfast lacks must not cost the rows.
CREATE TABLE aria (id int NOT NULL, note text, FULLTEXT (note)) ENGINE = Aria PAGE_CHECKSUM = 1 TRANSACTIONAL = 1;
INSERT INTO aria VALUES (1, 'a');
CREATE TABLE packed (id int PRIMARY KEY, long_text text COMPRESSED, hidden int INVISIBLE DEFAULT 7, other text, UNIQUE (other))
    PAGE_COMPRESSED = 1 STATS_PERSISTENT = 0 COMMENT 'packed';
INSERT INTO packed VALUES (1, 'a', 'b');
CREATE TABLE booking (room int, since date, until date, PERIOD FOR stay (since, until), UNIQUE (room, stay WITHOUT OVERLAPS));
INSERT INTO booking VALUES (1, '2026-01-01', '2026-01-05');
CREATE TABLE history (id int PRIMARY KEY, a int WITHOUT SYSTEM VERSIONING, b int) WITH SYSTEM VERSIONING;
INSERT INTO history VALUES (1, 2, 3);
CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (5), PARTITION high VALUES LESS THAN MAXVALUE);
INSERT INTO parts VALUES (1), (9);
CREATE SEQUENCE numbers START WITH 10;
CREATE TABLE computed (
    id int DEFAULT (NEXT VALUE FOR numbers), a varchar(9), twice int AS (length(a) * 2) STORED, sound varchar(20) AS (soundex(a)) VIRTUAL,
    changed timestamp NOT NULL DEFAULT current_timestamp ON UPDATE current_timestamp, CHECK (a SOUNDS LIKE a AND a REGEXP BINARY 'a' XOR 0)
);
INSERT INTO computed (a) VALUES ('abc');

CREATE VIEW counted AS SELECT count(*) AS `a;b` FROM texts WHERE value <> ';';
DELIMITER //
CREATE PROCEDURE with_body()
BEGIN
    -- It's a comment; with a quote.
    INSERT INTO log VALUES ('from the procedure');
END//
CREATE EVENT nightly ON SCHEDULE EVERY 1 DAY DISABLE DO BEGIN SELECT 1; INSERT INTO log VALUES ('from the event'); END//
SET sql_mode = 'NO_BACKSLASH_ESCAPES'//
CREATE TRIGGER noted AFTER INSERT ON texts FOR EACH ROW
BEGIN
    /* It's a comment; too. */
    INSERT INTO log VALUES ('ends with \');
    INSERT INTO log VALUES ('from the trigger');
END//
SET sql_mode = 'ANSI_QUOTES'//
CREATE FUNCTION quoted() RETURNS int BEGIN DECLARE "a\" int; INSERT INTO log VALUES ('from the function'); RETURN 1; END//
SET sql_mode = ''//
SET NAMES gbk//
CREATE TRIGGER other_charset BEFORE DELETE ON child FOR EACH ROW BEGIN SET @a = 1; INSERT INTO log VALUES ('from gbk'); END//
