-- regoper and regoperator find the operators of extensions in their schemas.
SELECT to_regoperator('#(NONE,int[])'), to_regoperator('%(text,text)'), to_regoper('<<->');
CREATE SCHEMA tools;
CREATE EXTENSION intarray;
CREATE EXTENSION hstore SCHEMA tools;
CREATE EXTENSION pg_trgm SCHEMA tools;
SELECT '@@(int[],query_int)'::regoperator, 'public.~~(query_int, integer[])'::regoperator, '#(none,int[])'::regoperator, '@>(int[],int[])'::regoperator;
SELECT '@>(anyarray,anyarray)'::regoperator, 'pg_catalog.+(int4,int4)'::regoperator, '-(NONE,int8)'::regoperator, '||(anycompatiblearray,anycompatible)'::regoperator;
SELECT to_regoperator('pg_catalog.@@(int[],query_int)'), to_regoperator('@>(text[],text[])'), to_regoperator('->(tools.hstore,text)'), to_regoperator('%(text,text)'), to_regoper('<<->');
SELECT 'tools.->(tools.hstore,text)'::regoperator, 'tools.%(text,text)'::regoperator, 'tools.<<->'::regoper, '@@(int[],query_int)'::regoperator::regoper;
SELECT count(*) FROM pg_operator WHERE oid::regoperator::text::regoperator <> oid;
SET search_path = tools;
SELECT '->(hstore,text)'::regoperator, '<<->'::regoper, 'public.@@(int[],public.query_int)'::regoperator;
