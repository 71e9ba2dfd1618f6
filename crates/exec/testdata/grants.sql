-- GRANT and REVOKE, access control lists, default privileges, and the rights of views.
CREATE ROLE own;
CREATE ROLE amy;
CREATE ROLE ben;
CREATE ROLE cat;
CREATE SCHEMA shop AUTHORIZATION own;
SET search_path = shop;
SET ROLE own;
CREATE TABLE item (id serial PRIMARY KEY, name text UNIQUE, cost int CHECK (cost > 0));
CREATE TYPE grade AS ENUM ('low', 'high');
INSERT INTO item (name, cost) VALUES ('nail', 2), ('saw', 30);
-- A list is NULL until the first GRANT or REVOKE, and stands for the default.
SELECT relname, relacl FROM pg_class WHERE relname IN ('item', 'item_id_seq') ORDER BY 1;
SELECT k, acldefault(k::"char", 'own'::regrole) FROM unnest(ARRAY['r', 's', 'c', 'n', 'd', 'T', 'f']) k;
-- Each kind of object has its own privileges.
GRANT USAGE ON item TO amy;
GRANT DELETE (name) ON item TO amy;
GRANT SELECT (nothing) ON item TO amy;
GRANT INSERT ON SEQUENCE item_id_seq TO amy;
GRANT USAGE ON SEQUENCE item TO amy;
GRANT SELECT ON SCHEMA shop TO amy;
GRANT FLY ON item TO amy;
GRANT SELECT ON item TO nobody;
GRANT SELECT ON item TO PUBLIC WITH GRANT OPTION;
GRANT SELECT, INSERT ON TABLE item_id_seq TO cat;
-- A schema without USAGE is skipped in the search path.
GRANT SELECT, UPDATE ON item TO amy WITH GRANT OPTION;
SET ROLE amy;
SELECT * FROM item;
SELECT * FROM shop.item;
SET ROLE own;
GRANT USAGE ON SCHEMA shop TO PUBLIC;
-- A role passes on what it has with the grant option. For the rest it gets a warning, or an error if it has nothing.
SET ROLE amy;
GRANT SELECT, DELETE ON item TO ben WITH GRANT OPTION;
GRANT DELETE ON item TO ben;
REVOKE DELETE ON item FROM ben;
SET ROLE cat;
GRANT SELECT ON item TO cat;
SET ROLE ben;
GRANT SELECT ON item TO cat;
GRANT SELECT ON item TO amy WITH GRANT OPTION;
SELECT relacl FROM pg_class WHERE relname = 'item';
SELECT grantor::regrole, grantee::regrole, privilege_type, is_grantable FROM pg_class, aclexplode(relacl) WHERE relname = 'item' AND grantee <> relowner ORDER BY grantee::regrole::text, 3;
SELECT grantor, grantee, privilege_type, is_grantable, with_hierarchy FROM information_schema.table_privileges WHERE table_schema = 'shop' ORDER BY 1, 2, 3;
-- A role revokes only its own grants. Those that depend on them need CASCADE. A superuser acts as the owner.
RESET ROLE;
REVOKE SELECT ON item FROM cat;
REVOKE SELECT ON item FROM amy;
REVOKE GRANT OPTION FOR SELECT ON item FROM amy CASCADE;
SELECT relacl FROM pg_class WHERE relname = 'item';
-- An owner can revoke its own privileges, and grant them again.
SET ROLE own;
REVOKE ALL ON item FROM amy, own;
SELECT relacl FROM pg_class WHERE relname = 'item';
SELECT * FROM item;
GRANT ALL PRIVILEGES ON TABLE item TO CURRENT_USER;
-- Privileges on columns.
GRANT SELECT (id, name), INSERT (name, cost), UPDATE (cost) ON item TO amy;
GRANT ALL (name) ON item TO ben;
SELECT attname, attacl FROM pg_attribute WHERE attrelid = 'item'::regclass AND attnum > 0 ORDER BY attnum;
SET ROLE amy;
SELECT id, name FROM item ORDER BY id;
SELECT id FROM item WHERE cost > 10;
INSERT INTO item (name, cost) VALUES ('file', 5);
-- The details of an error show only the columns that the role may read.
SET ROLE own;
GRANT INSERT ON item TO cat;
GRANT UPDATE (cost) ON item TO cat;
SET ROLE cat;
INSERT INTO item VALUES (9, 'nail', 1);
-- The information schema shows what the role has a privilege on.
SET ROLE ben;
SELECT table_name, column_name FROM information_schema.columns WHERE table_schema = 'shop' ORDER BY 1, 2;
SELECT grantor, grantee, column_name, privilege_type, is_grantable FROM information_schema.column_privileges WHERE table_schema = 'shop' ORDER BY 2, 3, 4;
SELECT (SELECT count(*) FROM information_schema.tables WHERE table_schema = 'shop') AS tables, (SELECT count(*) FROM information_schema.sequences WHERE sequence_schema = 'shop') AS sequences, (SELECT count(*) FROM information_schema.schemata WHERE schema_name = 'shop') AS schemata;
RESET ROLE;
GRANT cat TO ben WITH ADMIN OPTION;
GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO cat;
SET ROLE ben;
SELECT * FROM information_schema.applicable_roles ORDER BY 1, 2;
SELECT * FROM information_schema.enabled_roles ORDER BY 1;
SELECT grantee, table_name, privilege_type FROM information_schema.role_table_grants WHERE table_schema = 'shop' ORDER BY 1, 2, 3;
SELECT grantee, column_name, privilege_type FROM information_schema.role_column_grants WHERE table_schema = 'shop' ORDER BY 1, 2, 3;
SELECT grantor, grantee, object_name, object_type, privilege_type, is_grantable FROM information_schema.usage_privileges WHERE object_schema = 'shop' ORDER BY 2, 3;
SELECT sequence_name FROM information_schema.sequences WHERE sequence_schema = 'shop';
RESET ROLE;
REVOKE cat FROM ben;
-- Revoking from a table revokes from its columns too, but not the other way round.
REVOKE SELECT ON item FROM amy;
REVOKE INSERT (name) ON item FROM cat;
SELECT attname, attacl FROM pg_attribute WHERE attrelid = 'item'::regclass AND attnum > 0 ORDER BY attnum;
-- Types, functions and databases have privileges for PUBLIC by default.
REVOKE USAGE ON TYPE grade FROM PUBLIC;
GRANT USAGE ON TYPE grade TO amy;
REVOKE EXECUTE ON FUNCTION md5(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION md5(text) TO amy;
CREATE DATABASE depot OWNER own;
REVOKE TEMPORARY ON DATABASE depot FROM PUBLIC;
GRANT CREATE, TEMP ON DATABASE depot TO amy;
SELECT typacl, nspacl, datacl FROM pg_type, pg_namespace, pg_database WHERE typname = 'grade' AND nspname = 'shop' AND datname = 'depot';
-- An enum is not a user-defined type in the sense of the standard.
SELECT grantee, privilege_type FROM information_schema.udt_privileges WHERE udt_name = 'grade' ORDER BY 1;
SET ROLE ben;
SELECT md5('x');
CREATE TEMP TABLE graded (g grade PRIMARY KEY);
SELECT 'low'::grade;
-- The inquiry functions take names or OIDs, with or without a role. A list is true if one of its privileges is held.
SELECT has_table_privilege('item', 'SELECT') AS t, has_any_column_privilege('item', 'select') AS some, has_column_privilege('item', 'name', 'UPDATE') AS c, has_column_privilege('item'::regclass, 3::smallint, 'UPDATE') AS n, has_sequence_privilege('item_id_seq', 'USAGE') AS s, has_schema_privilege('shop', 'CREATE, USAGE') AS sc, has_database_privilege('depot', 'CONNECT') AS d, has_type_privilege('grade', 'USAGE') AS ty, has_function_privilege('md5(text)', 'EXECUTE') AS f;
RESET ROLE;
SELECT r, has_table_privilege(r, 'shop.item', 'DELETE, INSERT') AS t, has_table_privilege(r, 'item', 'INSERT WITH GRANT OPTION') AS g, has_column_privilege(r, 'item', 'cost', 'UPDATE') AS c, has_sequence_privilege(r, 'item_id_seq', 'USAGE') AS s, has_schema_privilege(r, 'shop', 'USAGE') AS sc, has_database_privilege(r, 'depot', 'TEMP') AS d, has_type_privilege(r, 'grade[]', 'USAGE') AS ty, has_function_privilege(r, 'md5(text)', 'EXECUTE') AS f FROM unnest(ARRAY['own', 'amy', 'cat', 'public', 'root']::name[]) r;
SELECT has_table_privilege(r.oid, c.oid, 'INSERT') AS t, has_any_column_privilege(r.oid, c.oid, 'INSERT') AS some, has_column_privilege(r.oid, c.oid, 2::smallint, 'INSERT') AS c, has_column_privilege(r.oid, c.oid, 9::smallint, 'INSERT') AS no_column, has_schema_privilege(r.oid, relnamespace, 'CREATE') AS sc, has_table_privilege(r.oid, 0::oid, 'INSERT') AS no_table FROM pg_roles r, pg_class c WHERE rolname = 'amy' AND relname = 'item';
SELECT has_table_privilege('amy', 'item', 'USAGE');
SELECT has_table_privilege('nobody', 'item', 'SELECT');
SELECT has_table_privilege('amy', 'nothing', 'SELECT');
SELECT has_column_privilege('amy', 'item', 'nothing', 'SELECT');
SELECT has_sequence_privilege('amy', 'item', 'USAGE');
GRANT EXECUTE ON FUNCTION md5(text) TO PUBLIC;
-- A new owner takes the place of the old one in all lists, and gets the sequences and indexes.
ALTER TABLE item OWNER TO cat;
SELECT relname, relowner::regrole, relacl FROM pg_class WHERE relnamespace = 'shop'::regnamespace ORDER BY 1;
SELECT attname, attacl FROM pg_attribute WHERE attrelid = 'item'::regclass AND attnum > 0 ORDER BY attnum;
ALTER SEQUENCE item_id_seq OWNER TO own;
ALTER TABLE item OWNER TO own;
REVOKE ALL ON ALL TABLES IN SCHEMA shop FROM amy, ben, cat;
-- Default privileges apply to what a role creates later. Those of a schema add to the global ones.
SET ROLE own;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO amy;
ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT INSERT ON TABLES TO amy, ben WITH GRANT OPTION;
ALTER DEFAULT PRIVILEGES IN SCHEMA shop REVOKE SELECT ON TABLES FROM amy;
ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT USAGE ON SEQUENCES TO ben;
ALTER DEFAULT PRIVILEGES REVOKE USAGE ON TYPES FROM PUBLIC;
ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT USAGE ON SCHEMAS TO ben;
ALTER DEFAULT PRIVILEGES FOR ROLE amy GRANT SELECT ON TABLES TO own;
SELECT defaclnamespace::regnamespace::text AS schema, defaclobjtype::text AS kind, defaclacl FROM pg_default_acl WHERE defaclrole = 'own'::regrole ORDER BY 1, 2;
CREATE TABLE later (id serial PRIMARY KEY);
CREATE TYPE tint AS ENUM ('red');
SELECT relname, relacl FROM pg_class WHERE relname LIKE 'later%' UNION ALL SELECT typname, typacl FROM pg_type WHERE typname = 'tint' ORDER BY 1;
-- An entry that is back at the default disappears.
ALTER DEFAULT PRIVILEGES REVOKE ALL ON TABLES FROM amy;
ALTER DEFAULT PRIVILEGES IN SCHEMA shop REVOKE ALL ON TABLES FROM amy, ben;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON TYPES TO PUBLIC;
SELECT defaclobjtype, defaclacl FROM pg_default_acl WHERE defaclrole = 'own'::regrole;
-- A view reads and writes with its owner's rights. current_user stays the caller.
CREATE VIEW cheap AS SELECT id, name FROM item WHERE cost < 10;
CREATE VIEW who AS SELECT current_user AS caller;
CREATE VIEW direct WITH (security_invoker = true) AS SELECT id, name FROM item;
CREATE VIEW above AS SELECT * FROM direct;
GRANT SELECT, UPDATE (name), INSERT ON cheap TO amy;
GRANT SELECT ON who, direct, above TO amy;
GRANT CREATE ON SCHEMA shop TO amy;
SET ROLE amy;
SELECT * FROM cheap, who;
UPDATE cheap SET name = 'tack' WHERE id = 1 RETURNING *;
UPDATE cheap SET id = 7;
DELETE FROM cheap;
-- Defaults are computed with the caller's rights.
INSERT INTO cheap (name) VALUES ('glue');
INSERT INTO cheap VALUES (50, 'glue');
-- security_invoker checks the caller, also below a view without it.
SELECT * FROM direct;
SELECT * FROM above;
-- Each view of a chain is checked against the owner of the one above, when it is used.
CREATE VIEW resold AS SELECT name FROM cheap;
CREATE VIEW taken AS SELECT cost FROM item;
GRANT SELECT ON resold, taken TO ben;
SET ROLE ben;
SELECT * FROM resold;
SELECT * FROM taken;
SELECT table_name, view_definition IS NULL AS hidden FROM information_schema.views WHERE table_schema = 'shop' ORDER BY 1;
-- A prepared statement is checked at each execution.
PREPARE names AS SELECT * FROM resold;
EXECUTE names;
SET ROLE cat;
EXECUTE names;
RESET ROLE;
BEGIN;
REVOKE SELECT ON cheap FROM amy;
SET ROLE ben;
EXECUTE names;
ROLLBACK;
SET ROLE ben;
EXECUTE names;
RESET ROLE;
DROP DATABASE depot;
SET client_min_messages = warning;
DROP OWNED BY amy, ben, cat;
DROP OWNED BY own CASCADE;
DROP ROLE own, amy, ben, cat;
