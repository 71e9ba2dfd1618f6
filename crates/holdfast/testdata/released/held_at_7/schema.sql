-- What happens to definitions without choices before cluster version 8, and partitions of padded values.
-- Written with --hold-version 7 --onto stored_definitions/2a391d3.
BACKUP DATABASE holdfast INTO 'nodelocal://1/b';
\ir takeovers.sql
RESET ROLE;

CREATE DATABASE steered;
\connect steered
GRANT CREATE ON SCHEMA public TO app, intruder;
SET ROLE intruder;
CREATE FUNCTION junk() RETURNS int RETURN 0;
SET ROLE app;
CREATE FUNCTION exact(int) RETURNS text RETURN 'app';
CREATE FUNCTION wide(bigint) RETURNS text RETURN 'app';
RESET ROLE;
CREATE VIEW v AS SELECT exact(1);
CREATE FUNCTION body() RETURNS text RETURN wide(1);
CREATE FUNCTION wide(int) RETURNS text RETURN 'root';
SET ROLE intruder;
ALTER FUNCTION junk RENAME TO exact;
CREATE FUNCTION exact(bigint) RETURNS text RETURN 'intruder';
RESET ROLE;

CREATE DATABASE padded;
\connect padded
CREATE TABLE old (c char(4) PRIMARY KEY) PARTITION BY RANGE (c);
CREATE TABLE old_low PARTITION OF old FOR VALUES FROM (MINVALUE) TO ('a');
CREATE TABLE old_high PARTITION OF old DEFAULT;
INSERT INTO old VALUES (E'a\n');
