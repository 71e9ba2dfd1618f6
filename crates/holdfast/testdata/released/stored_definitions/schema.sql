-- Definitions without stored choices. 2a391d3.tar.gz is the data directory of version 0.4.0 after this script.
CREATE ROLE app LOGIN;
CREATE ROLE intruder LOGIN;
GRANT CREATE ON SCHEMA public TO app, intruder;
ALTER DATABASE holdfast SET datestyle = 'ISO, DMY';
ALTER ROLE root SET timezone = 'Asia/Tokyo';
CREATE TABLE member (id int PRIMARY KEY, login varchar(20), since timestamptz);
INSERT INTO member VALUES (1, 'Intruder', '2031-03-04 12:00+00'), (2, 'Ben', '2031-03-04 18:00+00');
CREATE TABLE note (id int PRIMARY KEY, member int);
INSERT INTO note VALUES (10, 1), (20, 2);
GRANT SELECT ON member, note TO PUBLIC;

SET ROLE app;
CREATE FUNCTION grade(bigint) RETURNS text RETURN 'app';
CREATE FUNCTION steps(bigint) RETURNS TABLE (step text, n int) LANGUAGE sql AS $$ SELECT 'app', 1 $$;
CREATE FUNCTION close_to(bigint, bigint) RETURNS text RETURN 'app';
CREATE OPERATOR <~> (leftarg = bigint, rightarg = bigint, function = close_to);
CREATE TYPE mood AS ENUM ('calm');
RESET ROLE;

CREATE VIEW plain AS SELECT id, lower(login) FROM member WHERE since < '2040-01-01 00:00+00';
CREATE VIEW report AS SELECT upper(login) FROM member WHERE id = 2;
CREATE VIEW of_app AS SELECT grade(id), step, id <~> id AS near, 'calm'::mood::text AS mood FROM member, steps(1) WHERE id = 1;
CREATE VIEW dates AS SELECT id, date '01/02/2031' AS day, date '12/25/2031' AS holiday FROM member WHERE since < '2031-03-05';
CREATE VIEW moving AS SELECT 'now'::timestamptz AS moment;
CREATE MATERIALIZED VIEW frozen AS SELECT upper(login) FROM member WHERE id = 2;
CREATE FUNCTION shout(s varchar) RETURNS text RETURN upper(s);
ALTER TABLE note ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON note USING (member IN (SELECT id FROM member WHERE lower(login) = current_user));
CREATE POLICY tagged ON note USING (concat(id, member) = 'intruder');
CREATE SCHEMA shop;
CREATE SCHEMA depot;
CREATE SEQUENCE ticket;
CREATE SEQUENCE shop.ticket START 100;
CREATE SEQUENCE depot.parcel START 500;
SET search_path = shop, depot, public;
CREATE FUNCTION next_ticket() RETURNS bigint RETURN nextval('ticket');
CREATE FUNCTION public.next_parcel() RETURNS bigint RETURN nextval('parcel');
SET search_path = public, pg_catalog;
CREATE VIEW methods AS SELECT amname FROM pg_am WHERE amname = 'btree';

-- Version 0.4.0 lets this function take over.
SET ROLE intruder;
CREATE FUNCTION upper(varchar) RETURNS text RETURN 'intruder';
