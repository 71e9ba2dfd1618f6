-- Roles: attributes, passwords, membership, changes of identity, and what depends on a role.
-- A role has no attribute but INHERIT. A user can also log in.
CREATE ROLE ann;
CREATE USER bob CONNECTION LIMIT 3 VALID UNTIL '2040-01-02 03:04:05+00';
CREATE ROLE boss CREATEROLE CREATEDB NOINHERIT;
CREATE ROLE chief SUPERUSER REPLICATION BYPASSRLS;
SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolbypassrls, rolconnlimit, rolvaliduntil FROM pg_roles WHERE rolname IN ('ann', 'bob', 'boss', 'chief') ORDER BY 1;
CREATE ROLE ann;
CREATE ROLE pg_mine;
CREATE ROLE odd CONNECTION LIMIT -2;
ALTER ROLE nobody LOGIN;
ALTER ROLE pg_monitor LOGIN;
ALTER ROLE bob VALID UNTIL 'infinity' CONNECTION LIMIT -1;
SELECT usename, usesuper, passwd, valuntil FROM pg_user WHERE usename IN ('ann', 'bob');
-- A password is stored as a verifier. A ready-made verifier is stored as it is. An empty password is none.
ALTER ROLE ann PASSWORD 'first secret';
ALTER ROLE bob ENCRYPTED PASSWORD 'SCRAM-SHA-256$4096:c2FsdHNhbHRzYWx0c2FsdA==$MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=:ZmVkY2JhOTg3NjU0MzIxMGZlZGNiYTk4NzY1NDMyMTA=';
ALTER ROLE boss PASSWORD '';
SELECT rolname, rolpassword LIKE 'SCRAM-SHA-256$4096:%' AS scram FROM pg_authid WHERE rolname IN ('ann', 'bob', 'boss') ORDER BY 1;
SELECT passwd FROM pg_shadow WHERE usename = 'bob';
ALTER ROLE ann PASSWORD NULL;
SELECT a.rolpassword IS NULL AS absent, r.rolpassword FROM pg_authid a JOIN pg_roles r USING (rolname) WHERE rolname = 'ann';
-- An ordinary role changes its own password and its own defaults, and nothing else.
SET SESSION AUTHORIZATION ann;
SELECT current_user, session_user, current_role, user, current_setting('is_superuser');
ALTER ROLE CURRENT_USER PASSWORD 'second secret';
ALTER ROLE ann PASSWORD 'third secret' VALID UNTIL 'infinity';
ALTER ROLE bob PASSWORD 'mine now';
ALTER ROLE ann CREATEDB;
CREATE ROLE odd;
DROP ROLE bob;
SELECT rolpassword FROM pg_authid;
ALTER ROLE ann SET work_mem = '8MB';
ALTER ROLE bob SET work_mem = '8MB';
ALTER ROLE ALL SET work_mem = '8MB';
-- Some settings are for superusers.
SET session_replication_role = replica;
SELECT set_config('log_statement', 'all', false);
ALTER ROLE ann SET log_statement = 'all';
SET is_superuser = on;
-- CREATEROLE manages all roles but those with SUPERUSER or REPLICATION, and does not give BYPASSRLS.
SET SESSION AUTHORIZATION boss;
CREATE ROLE clerk LOGIN CREATEDB CREATEROLE;
CREATE ROLE odd SUPERUSER;
CREATE ROLE odd REPLICATION;
CREATE ROLE odd BYPASSRLS;
ALTER ROLE clerk NOCREATEROLE PASSWORD 'given';
ALTER ROLE clerk BYPASSRLS;
ALTER ROLE chief PASSWORD 'mine now';
ALTER ROLE chief RENAME TO odd;
DROP ROLE chief;
GRANT chief TO boss;
GRANT ann TO clerk;
ALTER ROLE clerk RENAME TO typist;
ALTER ROLE typist RENAME TO ann;
ALTER ROLE boss RENAME TO odd;
DROP ROLE boss;
DROP ROLE typist;
RESET SESSION AUTHORIZATION;
-- Membership has no cycles.
CREATE ROLE staff ROLE boss ADMIN bob;
CREATE ROLE team IN ROLE staff;
GRANT team TO ann;
GRANT team TO ann;
GRANT ann TO staff;
GRANT ann TO ann;
GRANT team TO PUBLIC;
REVOKE team FROM bob;
SELECT roleid::regrole::text AS role, member::regrole::text AS member, grantor::regrole::text AS grantor, admin_option FROM pg_auth_members WHERE roleid::regrole::text IN ('staff', 'team', 'ann') ORDER BY 1, 2;
SELECT rolname, pg_has_role(rolname, 'staff', 'MEMBER') AS member, pg_has_role(oid, 'staff', 'USAGE') AS usage, pg_has_role(rolname, 'staff', 'MEMBER WITH ADMIN OPTION') AS admin FROM pg_roles WHERE rolname IN ('ann', 'bob', 'boss', 'chief', 'staff') ORDER BY 1;
SELECT pg_has_role('ann', 'staff', 'SELECT');
-- ADMIN OPTION lets a member add and remove members. What it granted stays when it loses the option.
SET SESSION AUTHORIZATION bob;
GRANT staff TO ann WITH ADMIN OPTION;
GRANT team TO bob;
GRANT staff TO chief GRANTED BY root;
RESET SESSION AUTHORIZATION;
REVOKE ADMIN OPTION FOR staff FROM bob;
SELECT member::regrole::text AS member, admin_option FROM pg_auth_members WHERE roleid = 'staff'::regrole ORDER BY 1;
REVOKE staff FROM ann;
-- Privileges are inherited through all levels, up to a role with NOINHERIT. Attributes are not inherited.
CREATE TABLE rota (id int PRIMARY KEY);
GRANT SELECT ON rota TO staff;
ALTER ROLE staff CREATEROLE;
SET SESSION AUTHORIZATION ann;
SELECT count(*) FROM rota;
CREATE ROLE odd;
RESET SESSION AUTHORIZATION;
ALTER ROLE team NOINHERIT;
SET SESSION AUTHORIZATION ann;
SELECT count(*) FROM rota;
-- SET ROLE needs membership of the session user, with or without inheritance.
SET ROLE staff;
SELECT current_user, session_user, current_setting('role'), count(*) FROM rota;
SET ROLE team;
SET ROLE bob;
SET ROLE nobody;
SELECT set_config('role', 'root', false);
SELECT set_config('role', 'staff', false);
-- RESET ALL keeps the role.
RESET ALL;
SELECT current_user, session_user;
SET ROLE NONE;
SHOW role;
-- Changes of identity are transactional.
BEGIN;
SET LOCAL ROLE staff;
SAVEPOINT s;
SET ROLE team;
ROLLBACK TO s;
SELECT current_user;
COMMIT;
SELECT current_user;
BEGIN;
SET SESSION AUTHORIZATION bob;
SET ROLE staff;
ROLLBACK;
SELECT current_user, session_user;
-- SET SESSION AUTHORIZATION resets the role. DISCARD ALL resets both.
SET ROLE staff;
SET SESSION AUTHORIZATION bob;
SELECT current_user, session_user, current_setting('role'), current_setting('session_authorization');
DISCARD ALL;
SELECT current_user, session_user, current_setting('is_superuser');
-- A superuser who sets an ordinary role is ordinary. A member of a superuser is one only after SET ROLE.
SET ROLE ann;
SELECT current_user, session_user, current_setting('is_superuser');
DELETE FROM rota;
RESET ROLE;
GRANT chief TO bob;
SET SESSION AUTHORIZATION bob;
DELETE FROM rota;
SET ROLE chief;
SHOW is_superuser;
DELETE FROM rota;
SET SESSION AUTHORIZATION DEFAULT;
-- Predefined roles.
CREATE ROLE reader IN ROLE pg_read_all_data, pg_monitor;
CREATE ROLE writer IN ROLE pg_write_all_data, pg_checkpoint;
SELECT rolname, pg_has_role('reader', oid, 'USAGE') FROM pg_roles WHERE rolname IN ('pg_read_all_settings', 'pg_read_all_stats', 'pg_stat_scan_tables', 'pg_signal_backend') ORDER BY 1;
SET ROLE reader;
SELECT count(*) FROM rota;
INSERT INTO rota VALUES (1);
CHECKPOINT;
SET ROLE writer;
INSERT INTO rota VALUES (1);
DELETE FROM rota WHERE id = 1;
TRUNCATE rota;
CHECKPOINT;
RESET ROLE;
DROP ROLE pg_monitor;
SELECT pg_has_role('ann', 'pg_database_owner', 'MEMBER'), nspowner::regrole FROM pg_namespace WHERE nspname = 'public';
-- Defaults of a role, in all databases or in one. They follow a new name, as do owners and privileges.
CREATE DATABASE annex OWNER ann;
ALTER ROLE ann IN DATABASE annex SET statement_timeout = '5s';
ALTER ROLE ann SET search_path = one, two;
ALTER TABLE rota OWNER TO ann;
ALTER ROLE ann RENAME TO anna;
SELECT datname, setconfig FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase WHERE setrole = 'anna'::regrole ORDER BY 1;
ALTER ROLE anna RESET work_mem;
SELECT rolconfig FROM pg_roles WHERE rolname = 'anna';
SELECT relowner::regrole, relacl FROM pg_class WHERE relname = 'rota';
-- A role that owns something or has a privilege cannot be dropped.
CREATE SCHEMA desk AUTHORIZATION anna;
CREATE TYPE desk.shift AS ENUM ('early');
GRANT USAGE ON TYPE desk.shift TO anna;
DROP ROLE anna;
DROP ROLE staff;
-- REASSIGN OWNED needs both roles. It moves what is owned, databases too, and leaves privileges.
SET ROLE anna;
REASSIGN OWNED BY anna TO bob;
DROP OWNED BY bob;
RESET ROLE;
REASSIGN OWNED BY anna TO bob;
SELECT relowner::regrole, relacl, (SELECT datdba::regrole FROM pg_database WHERE datname = 'annex') FROM pg_class WHERE relname = 'rota';
DROP ROLE anna;
-- DROP OWNED revokes privileges and drops what is owned, but no database.
DROP OWNED BY anna, staff;
SELECT relacl FROM pg_class WHERE relname = 'rota';
DROP OWNED BY bob;
DROP OWNED BY bob CASCADE;
DROP ROLE bob;
DROP OWNED BY root;
DROP DATABASE annex;
DROP ROLE IF EXISTS anna, bob, boss, chief, staff, team, reader, writer, odd;
