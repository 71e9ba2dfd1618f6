-- Row-level security.
CREATE ROLE keeper;
CREATE ROLE eva;
CREATE ROLE max;
CREATE ROLE auditor BYPASSRLS;
CREATE SCHEMA vault AUTHORIZATION keeper;
GRANT USAGE ON SCHEMA vault TO PUBLIC;
ALTER DEFAULT PRIVILEGES FOR ROLE keeper GRANT ALL ON TABLES TO eva, max, auditor;
SET search_path = vault;
SET ROLE keeper;
CREATE TABLE note (id int PRIMARY KEY, author text, level int, body text UNIQUE);
CREATE TABLE share (note int REFERENCES note, reader text, PRIMARY KEY (note, reader));
INSERT INTO note VALUES (1, 'eva', 1, '10'), (2, 'eva', 2, '20'), (3, 'max', 5, 'secret'), (4, 'max', 1, '40');
INSERT INTO share VALUES (4, 'eva');
-- Without a policy no row is visible or can be written. The owner is exempt, unless security is forced.
ALTER TABLE note ENABLE ROW LEVEL SECURITY;
SELECT count(*), row_security_active('note') FROM note;
ALTER TABLE note FORCE ROW LEVEL SECURITY;
SELECT count(*), row_security_active('note'::regclass) FROM note;
SELECT relrowsecurity, relforcerowsecurity FROM pg_class WHERE relname = 'note';
INSERT INTO note VALUES (9, 'keeper', 1, '90');
SET ROLE auditor;
SELECT count(*), row_security_active('note') FROM note;
CREATE POLICY mine ON note USING (true);
SET ROLE keeper;
ALTER TABLE note NO FORCE ROW LEVEL SECURITY;
-- Policies that are refused.
CREATE POLICY mine ON note USING (author = current_user);
CREATE POLICY mine ON note USING (true);
CREATE POLICY bad ON note FOR SELECT WITH CHECK (true);
CREATE POLICY bad ON note FOR INSERT USING (true);
CREATE POLICY bad ON note USING (level);
CREATE POLICY bad ON note USING (count(*) > 0);
CREATE POLICY bad ON note TO nobody USING (true);
ALTER POLICY bad ON note USING (true);
DROP POLICY IF EXISTS bad ON note;
-- USING filters the rows that exist. Without WITH CHECK it also checks new rows.
SET ROLE eva;
SELECT * FROM note ORDER BY id;
SELECT * FROM note WHERE id = 3;
COPY note TO stdout;
SELECT id FROM note ORDER BY id FOR UPDATE;
SELECT s.note, n.body FROM share s LEFT JOIN note n ON n.id = s.note;
WITH n AS (SELECT * FROM note) SELECT count(*), (SELECT max(id) FROM note) FROM n;
INSERT INTO note VALUES (5, 'eva', 1, '50') RETURNING id;
INSERT INTO note VALUES (6, 'max', 1, '60');
UPDATE note SET level = level;
UPDATE note SET author = 'max' WHERE id = 1;
WITH gone AS (DELETE FROM note WHERE id IN (3, 5) RETURNING id) SELECT * FROM gone;
-- A condition that would fail on a hidden row never sees it.
SELECT id FROM note WHERE 1 / (level - 5) = 0 ORDER BY id;
SELECT id FROM note WHERE body::int > 15;
SELECT id FROM note WHERE id = 3 AND body::int > 15;
SELECT a.id, b.id FROM note a JOIN note b ON a.body::int = b.body::int * 2;
SELECT note FROM share WHERE EXISTS (SELECT FROM note n WHERE n.body::int = share.note * 10);
UPDATE note SET level = 2 WHERE body::int = 20;
DELETE FROM note USING share WHERE body::int = share.note;
-- Unique keys and foreign keys see all rows. Their errors show no values.
INSERT INTO note VALUES (6, 'eva', 1, 'secret');
INSERT INTO note VALUES (NULL, 'eva', 1, '60');
INSERT INTO share VALUES (3, 'max'), (2, 'max');
DELETE FROM note WHERE id = 2;
-- ON CONFLICT DO UPDATE fails on a hidden row, where UPDATE skips it.
INSERT INTO note VALUES (3, 'eva', 1, '30') ON CONFLICT DO NOTHING;
INSERT INTO note VALUES (3, 'eva', 1, '30') ON CONFLICT (id) DO UPDATE SET author = 'eva';
INSERT INTO note VALUES (1, 'eva', 1, '11') ON CONFLICT (id) DO UPDATE SET body = excluded.body RETURNING *;
INSERT INTO note VALUES (1, 'eva', 1, '12') ON CONFLICT (id) DO UPDATE SET author = 'max';
INSERT INTO note VALUES (1, 'max', 1, '12') ON CONFLICT (id) DO NOTHING;
-- For MERGE a hidden row does not match.
MERGE INTO note USING (VALUES (1), (3)) v (id) ON note.id = v.id WHEN MATCHED THEN UPDATE SET level = 1;
MERGE INTO note USING (VALUES (3)) v (id) ON note.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (v.id, 'eva', 1, '30');
MERGE INTO note USING (VALUES (7)) v (id) ON note.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (v.id, 'max', 1, '70');
-- With row_security off, a statement fails if a policy would apply.
SET row_security = off;
SELECT count(*) FROM note;
SET ROLE keeper;
SELECT count(*) FROM note;
RESET row_security;
-- Permissive policies are joined by OR. Each restrictive one must hold as well.
CREATE POLICY shared ON note FOR SELECT USING (EXISTS (SELECT FROM share s WHERE s.note = note.id AND s.reader = current_user));
CREATE POLICY cleared ON note AS RESTRICTIVE TO eva USING (level <= current_setting('app.level')::int);
SET app.level = 1;
SET ROLE eva;
PREPARE visible AS SELECT array_agg(id ORDER BY id) FROM note;
EXECUTE visible;
INSERT INTO note VALUES (6, 'eva', 2, '60');
SET app.level = 2;
EXECUTE visible;
SELECT id FROM note WHERE body::int > 15 AND 1 / (level - 5) = 0 ORDER BY id;
SELECT a.id, b.id FROM note a JOIN note b ON a.body::int = b.body::int * 2;
SET ROLE max;
EXECUTE visible;
-- A row that may only be read is not locked, changed or deleted. MERGE fails on it.
SELECT id FROM note ORDER BY id FOR SHARE;
DELETE FROM note WHERE id = 2;
MERGE INTO note USING (VALUES (2)) v (id) ON note.id = v.id WHEN MATCHED THEN UPDATE SET level = 1;
MERGE INTO note USING (VALUES (2)) v (id) ON note.id = v.id WHEN MATCHED THEN DELETE;
-- The tables of a policy are read with the caller's privileges and policies.
SET ROLE keeper;
REVOKE SELECT ON share FROM max;
ALTER TABLE share ENABLE ROW LEVEL SECURITY;
SET ROLE max;
EXECUTE visible;
SET ROLE eva;
EXECUTE visible;
SET ROLE keeper;
CREATE POLICY circle ON share USING (note IN (SELECT id FROM note));
SET ROLE eva;
EXECUTE visible;
SET ROLE keeper;
DROP POLICY circle ON share;
ALTER TABLE share DISABLE ROW LEVEL SECURITY;
GRANT SELECT ON share TO max;
-- A view has its owner's policies, or the caller's with security_invoker. A barrier hides rows from conditions.
CREATE VIEW whole AS SELECT * FROM note;
CREATE VIEW invoked WITH (security_invoker) AS SELECT * FROM note;
CREATE VIEW fenced WITH (security_barrier) AS SELECT * FROM note WHERE lower(author) || '' = 'eva';
CREATE POLICY bad ON whole USING (true);
SET ROLE eva;
SELECT (SELECT count(*) FROM whole) AS whole, (SELECT count(*) FROM invoked) AS invoked;
SELECT id FROM fenced WHERE 1 / (level - 5) = 0 ORDER BY id;
UPDATE invoked SET level = level;
RESET ROLE;
ALTER VIEW whole OWNER TO max;
SET ROLE eva;
SET app.level = 1;
SELECT (SELECT array_agg(id ORDER BY id) FROM whole) AS whole, (SELECT array_agg(id ORDER BY id) FROM invoked) AS invoked;
-- Policies for each command. Those for SELECT also apply to a write that reads columns.
SET ROLE keeper;
CREATE TABLE task (id int PRIMARY KEY, state text);
INSERT INTO task VALUES (1, 'open'), (2, 'draft'), (3, 'done');
ALTER TABLE task ENABLE ROW LEVEL SECURITY;
CREATE POLICY see ON task FOR SELECT USING (state <> 'draft');
CREATE POLICY put ON task FOR INSERT TO eva WITH CHECK (id IN (SELECT note + 10 FROM share));
CREATE POLICY edit ON task FOR UPDATE TO eva USING (state <> 'done') WITH CHECK (state <> 'lost');
CREATE POLICY purge ON task FOR DELETE TO max, eva USING (state = 'draft');
SET ROLE eva;
INSERT INTO task VALUES (11, 'open');
INSERT INTO task VALUES (12, 'draft') RETURNING id;
INSERT INTO task VALUES (12, 'draft');
UPDATE task SET state = 'lost';
UPDATE task SET state = 'draft' WHERE id = 1;
UPDATE task SET state = 'draft';
DELETE FROM task WHERE id = 2;
DELETE FROM task RETURNING id;
DELETE FROM task;
-- A policy applies to the members that inherit from its roles. TRUNCATE ignores policies.
SET ROLE max;
INSERT INTO task VALUES (13, 'open');
RESET ROLE;
GRANT eva TO max;
SET ROLE max;
INSERT INTO task VALUES (13, 'open');
TRUNCATE task;
-- Policies follow new names, and keep what they use from being dropped.
RESET ROLE;
ALTER POLICY edit ON task TO max USING (id > 0);
ALTER POLICY edit ON task RENAME TO see;
ALTER POLICY edit ON task RENAME TO change;
ALTER TABLE task RENAME COLUMN state TO phase;
ALTER TABLE task RENAME TO job;
SELECT policyname, permissive, roles, cmd, qual, with_check FROM pg_policies WHERE tablename = 'job' AND policyname <> 'put' ORDER BY 1;
ALTER TABLE share RENAME COLUMN reader TO guest;
ALTER TABLE share RENAME TO lent;
SET ROLE eva;
EXECUTE visible;
RESET ROLE;
ALTER TABLE job ALTER COLUMN phase TYPE varchar(9);
ALTER TABLE lent DROP COLUMN guest;
DROP TABLE lent;
DROP TABLE lent CASCADE;
ALTER TABLE job DROP COLUMN phase;
-- DROP OWNED removes a role from its policies, and drops those that have no other role.
DROP OWNED BY max;
SELECT tablename, policyname, permissive, roles, cmd FROM pg_policies WHERE schemaname = 'vault' ORDER BY 1, 2;
ALTER TABLE job DROP COLUMN phase CASCADE;
DROP OWNED BY keeper;
DROP ROLE keeper, eva, max, auditor;
