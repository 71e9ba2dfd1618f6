-- The type aclitem, and casts to anyarray.
CREATE ROLE acl_owner;
CREATE ROLE "acl ""reader""";
CREATE TABLE ledger (id int);
ALTER TABLE ledger OWNER TO acl_owner;
GRANT SELECT ON ledger TO "acl ""reader""" WITH GRANT OPTION;
GRANT INSERT ON ledger TO PUBLIC;
SELECT pg_typeof(relacl), pg_typeof(relacl[1]), pg_typeof(acldefault('r', relowner)), relacl FROM pg_class WHERE relname = 'ledger';
SELECT row_to_json(r) FROM (SELECT relacl::pg_catalog."aclitem"[], NULL::pg_catalog."aclitem"[] AS nothing FROM pg_class WHERE relname = 'ledger') r;
SELECT relacl::text[], array_to_string(relacl, ' '), relacl[3]::text, relacl[1:1] = acldefault('r', relowner), relacl = '{}' FROM pg_class WHERE relname = 'ledger';
SELECT oid, typname, typlen, typcategory, typelem, typarray, typinput, typreceive FROM pg_type WHERE typname IN ('aclitem', '_aclitem') ORDER BY 1;
-- Input.
SELECT t, t::aclitem FROM unnest(ARRAY['=wr*/acl_owner', ' user acl_owner =/ "acl_"owner ', 'group "acl ""reader"""=AscTCUXtxDdwra/acl_owner', '=*r**r/acl_owner']) t;
SELECT ''::text::aclitem;
SELECT 'user'::text::aclitem;
SELECT 'user acl_owner'::text::aclitem;
SELECT '=r/'::text::aclitem;
SELECT '=r/acl_owner x'::text::aclitem;
SELECT 'nobody=r/acl_owner'::text::aclitem;
SELECT '{=r/nobody}'::text::aclitem[];
SELECT ARRAY['=r/nobody']::text[]::aclitem[];
SELECT (repeat('a', 64) || '=r/acl_owner')::aclitem;
SELECT aclitemout(aclitemin('=rw/acl_owner'));
-- Operators and functions.
SELECT '=rw/acl_owner'::aclitem = '=wr/acl_owner', '=r/acl_owner'::aclitem = '=r*/acl_owner', '=a/acl_owner' = ANY (relacl) FROM pg_class WHERE relname = 'ledger';
SELECT relacl @> 'acl_owner=rw/acl_owner'::aclitem, relacl @> 'acl_owner=r*/acl_owner'::aclitem, aclcontains(relacl, '"acl ""reader"""=r/acl_owner'), relacl @> '=r/acl_owner'::aclitem, relacl @> relacl[2:3] FROM pg_class WHERE relname = 'ledger';
SELECT aclcontains('{NULL}', '=r/acl_owner');
SELECT aclcontains('{{=r/acl_owner}}', '=r/acl_owner');
SELECT makeaclitem(0, 'acl_owner'::regrole, 'select', true), makeaclitem(4000000, 0, 'ALTER SYSTEM', false);
SELECT makeaclitem(0, 'acl_owner'::regrole, 'read', true);
SELECT grantor::regrole, grantee, privilege_type, is_grantable FROM aclexplode('{=wr*s/acl_owner}');
SELECT count(*) FROM (SELECT DISTINCT relacl FROM pg_class, generate_series(1, 2) WHERE relname = 'ledger') d;
SELECT item, count(*) FROM pg_class, unnest(relacl || relacl) item WHERE relname = 'ledger' GROUP BY 1 EXCEPT SELECT unnest(relacl[1:2]), 2 FROM pg_class WHERE relname = 'ledger';
DO $$ DECLARE item aclitem; BEGIN item := 'nobody=r/acl_owner'::text; EXCEPTION WHEN undefined_object THEN INSERT INTO ledger VALUES (1); END $$;
SELECT count(*) FROM ledger;
-- Columns.
CREATE TABLE saved AS SELECT relname, relacl FROM pg_class WHERE relname = 'ledger';
INSERT INTO saved VALUES ('other', '{=wa/acl_owner}');
SELECT relname, pg_typeof(relacl), relacl FROM saved ORDER BY 1;
CREATE VIEW open_tables AS SELECT relname, relacl FROM saved WHERE relacl @> makeaclitem(0, to_regrole('acl_owner'), 'UPDATE', false);
TABLE open_tables;
CREATE FUNCTION ledgers() RETURNS SETOF pg_class LANGUAGE sql AS $$ SELECT * FROM pg_class WHERE relname = 'ledger' $$;
SELECT relacl[3] FROM ledgers();
-- anyarray
SELECT NULL::pg_catalog."anyarray" IS NULL AS absent, attmissingval::pg_catalog."anyarray", pg_typeof(ARRAY[1]::anyarray) FROM pg_attribute WHERE attrelid = 'ledger'::regclass AND attnum = 1;
SELECT a::anyarray FROM (SELECT '{ab}'::varchar(2)[] AS a) v;
SELECT 'a'::text::anyarray;
DROP TABLE ledger;
DROP ROLE acl_owner, "acl ""reader""";
