-- The helpers of information_schema, as API servers call them.
CREATE DOMAIN code AS varchar(4);
CREATE TABLE "Item" (id int PRIMARY KEY, code code, price numeric(6, 2) DEFAULT 0, at time(3));
SET search_path = public, information_schema;
SELECT attname, ty::regtype, _pg_char_max_length(ty, m) AS length, _pg_char_octet_length(ty, m) AS octets, _pg_numeric_precision(ty, m) AS digits, _pg_numeric_precision_radix(ty, m) AS radix, _pg_numeric_scale(ty, m) AS scale, _pg_datetime_precision(ty, m) AS fraction FROM (SELECT attname, information_schema._pg_truetypid(a.*, t.*) AS ty, information_schema._pg_truetypmod(a, t) AS m FROM pg_attribute a JOIN pg_type t ON t.oid = atttypid WHERE attrelid = '"Item"'::regclass AND attnum > 0) c ORDER BY 1;
SELECT 1::information_schema.cardinal_number, 'a'::information_schema.sql_identifier, 'NO'::information_schema.yes_or_no;
-- The names of objects.
CREATE FUNCTION twice(int) RETURNS int RETURN $1 * 2;
CREATE POLICY open ON "Item" USING (true);
CREATE TABLE objects (n int, class regclass, id oid, part int);
INSERT INTO objects VALUES (1, 'pg_class', '"Item"'::regclass, 0), (2, 'pg_class', '"Item"'::regclass, 2), (3, 'pg_class', '"Item_pkey"'::regclass, 0), (4, 'pg_type', 'code'::regtype, 0), (5, 'pg_proc', 'twice'::regproc, 0);
INSERT INTO objects VALUES (6, 'pg_policy', (SELECT oid FROM pg_policy), 0), (7, 'pg_attrdef', (SELECT oid FROM pg_attrdef), 0), (8, 'pg_constraint', (SELECT oid FROM pg_constraint WHERE conname = 'Item_pkey'), 0);
SELECT i.*, pg_describe_object(class, id, part) FROM objects, pg_identify_object(class, id, part) i ORDER BY n;
SELECT (pg_identify_object_as_address(class, id, part)).* FROM objects ORDER BY n;
