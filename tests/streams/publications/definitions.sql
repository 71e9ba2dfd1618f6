-- CREATE, ALTER and DROP PUBLICATION, and their refusals.
CREATE SCHEMA s;
CREATE TABLE a (id int PRIMARY KEY, x text, y int, g int GENERATED ALWAYS AS (y + 1) STORED);
CREATE TABLE s.b (id int PRIMARY KEY);
CREATE TABLE parent (id int PRIMARY KEY, v int);
CREATE TABLE child (w int) INHERITS (parent);
CREATE VIEW v AS SELECT 1 AS one;
CREATE MATERIALIZED VIEW m AS SELECT 1 AS one;
CREATE SEQUENCE q;
CREATE TEMP TABLE tmp (id int);
CREATE VIEW listed AS SELECT * FROM pg_publication_tables ORDER BY 1, 2, 3;

CREATE PUBLICATION nothing;
CREATE PUBLICATION nothing;
CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = 'Insert, delete');
CREATE PUBLICATION mixed FOR TABLE a WHERE (id > 1 AND x LIKE 'a%'), parent, TABLES IN SCHEMA s, CURRENT_SCHEMA;
CREATE PUBLICATION narrow FOR TABLE a (y, id), ONLY parent WHERE (v IN (1, 2)) WITH (publish = '', publish_via_partition_root);
SELECT pubname, puballtables, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot FROM pg_publication ORDER BY 1;
SELECT * FROM listed;
SELECT relid::regclass::text, attrs, pg_get_expr(qual, relid) FROM pg_get_publication_tables('narrow') ORDER BY 1;
SELECT * FROM pg_get_publication_tables('missing');
SELECT pg_describe_object(classid, objid, objsubid), pg_describe_object(refclassid, refobjid, refobjsubid), deptype FROM pg_depend WHERE classid IN ('pg_publication_rel'::regclass, 'pg_publication_namespace'::regclass) ORDER BY 1, 2;
SELECT r, pg_relation_is_publishable(r::regclass) FROM unnest('{a,a_pkey,v,m,q,tmp,pg_class}'::text[]) r;
\dRp+
\d s.b
\d parent

-- Options.
CREATE PUBLICATION bad WITH (colour = 'red');
CREATE PUBLICATION bad WITH (publish = 'insert, vacuum');
CREATE PUBLICATION bad WITH (publish = 'insert,,delete');
CREATE PUBLICATION bad WITH (publish);
CREATE PUBLICATION bad WITH (publish_via_partition_root = 7);
CREATE PUBLICATION bad WITH (publish = 'insert', publish = 'insert');
ALTER PUBLICATION nothing SET (publish = 'truncate, update');
\dRp nothing

-- What cannot be listed.
CREATE PUBLICATION bad FOR a;
CREATE PUBLICATION bad FOR TABLE a, CURRENT_SCHEMA;
CREATE PUBLICATION bad FOR TABLES IN SCHEMA s, s.b;
CREATE PUBLICATION bad FOR TABLES IN SCHEMA s, s (id);
CREATE PUBLICATION bad FOR TABLES IN SCHEMA s, s WHERE (true);
CREATE PUBLICATION bad FOR TABLES IN SCHEMA missing;
CREATE PUBLICATION bad FOR TABLES IN SCHEMA pg_catalog;
CREATE PUBLICATION bad FOR TABLE missing;
CREATE PUBLICATION bad FOR TABLE v;
CREATE PUBLICATION bad FOR TABLE m;
CREATE PUBLICATION bad FOR TABLE q;
CREATE PUBLICATION bad FOR TABLE a_pkey;
CREATE PUBLICATION bad FOR TABLE tmp;
CREATE PUBLICATION bad FOR TABLE pg_class;
CREATE PUBLICATION bad FOR TABLE a (missing);
CREATE PUBLICATION bad FOR TABLE a (id, id);
CREATE PUBLICATION bad FOR TABLE a (g);
CREATE PUBLICATION bad FOR TABLE a (xmin);
CREATE PUBLICATION bad FOR TABLE a (id), a;
CREATE PUBLICATION bad FOR TABLE a, a WHERE (id = 1);
CREATE PUBLICATION bad FOR TABLE parent WHERE (id = 1), child;
CREATE PUBLICATION bad FOR TABLE a (id), TABLES IN SCHEMA s;
SET search_path = '';
CREATE PUBLICATION bad FOR TABLES IN SCHEMA CURRENT_SCHEMA;
RESET search_path;

-- Row filters.
CREATE TYPE mood AS ENUM ('sad');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE COLLATION own FROM "C";
CREATE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1';
CREATE TABLE typed (feeling mood, size positive, word text COLLATE own);
CREATE PUBLICATION bad FOR TABLE a WHERE (id);
CREATE PUBLICATION bad FOR TABLE a WHERE (missing = 1);
CREATE PUBLICATION bad FOR TABLE a WHERE (id < random());
CREATE PUBLICATION bad FOR TABLE a WHERE (same(id) = 1);
CREATE PUBLICATION bad FOR TABLE a WHERE (id IN (SELECT 1));
CREATE PUBLICATION bad FOR TABLE a WHERE (sum(id) = 1);
CREATE PUBLICATION bad FOR TABLE a WHERE (ctid IS NULL);
CREATE PUBLICATION bad FOR TABLE a WHERE (x < 'a' COLLATE own);
CREATE PUBLICATION bad FOR TABLE typed WHERE (feeling = 'sad');
CREATE PUBLICATION bad FOR TABLE typed WHERE (size > 1);
CREATE PUBLICATION bad FOR TABLE typed WHERE (word > 'a');
DROP TABLE typed;

-- ALTER.
ALTER PUBLICATION missing ADD TABLE a;
ALTER PUBLICATION everything ADD TABLE a;
ALTER PUBLICATION everything SET TABLES IN SCHEMA s;
ALTER PUBLICATION narrow ADD TABLE a;
ALTER PUBLICATION narrow ADD TABLES IN SCHEMA s;
ALTER PUBLICATION narrow DROP TABLE s.b;
ALTER PUBLICATION narrow DROP TABLE v;
ALTER PUBLICATION narrow DROP TABLE a (id);
ALTER PUBLICATION narrow DROP TABLE a WHERE (id = 1);
ALTER PUBLICATION narrow DROP TABLES IN SCHEMA s;
ALTER PUBLICATION mixed ADD TABLES IN SCHEMA s;
ALTER PUBLICATION mixed ADD TABLE s.b (id);
ALTER PUBLICATION mixed DROP TABLE ONLY parent, TABLES IN SCHEMA public;
ALTER PUBLICATION nothing ADD TABLE parent (id) WHERE (id <> 5), s.b, s.b;
DROP PUBLICATION everything;
SELECT * FROM listed;
ALTER PUBLICATION mixed SET TABLE a (id, x);
ALTER PUBLICATION narrow SET TABLES IN SCHEMA s;
ALTER PUBLICATION narrow RENAME TO mixed;
ALTER PUBLICATION narrow RENAME TO "Wide";
SELECT * FROM listed;
COMMENT ON PUBLICATION missing IS 'none';
COMMENT ON PUBLICATION mixed IS 'some';
SELECT obj_description(p.oid, 'pg_publication'), description FROM pg_publication p JOIN pg_description ON objoid = p.oid AND classoid = p.tableoid;

-- They are transactional.
BEGIN;
CREATE PUBLICATION brief FOR TABLE a;
SAVEPOINT before;
DROP PUBLICATION brief, mixed;
ROLLBACK TO before;
SELECT pubname FROM pg_publication ORDER BY 1;
ROLLBACK;
DROP PUBLICATION mixed, missing;
DROP PUBLICATION IF EXISTS missing, mixed, mixed CASCADE;
SELECT pubname FROM pg_publication ORDER BY 1;
