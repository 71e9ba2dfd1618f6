-- SQL/JSON and the methods of jsonpath. recorded-by-hand: as record.sh does, with PostgreSQL 18.
select json('{"a": 1, "a": 2}'), json('1' format json), json('\x5b315d'::bytea format json encoding utf8), json(null);
select json('{"a": 1, "b": {"c": 1, "c": 2}}' with unique keys);
select json_scalar(1.50), json_scalar('x'), json_scalar(null::int), json_scalar(date '2024-02-29'),
  json_scalar('{}'::jsonb);
select json_serialize('{"a" :  1}'), json_serialize('[1]' returning bytea),
  json_serialize('[1,2]'::json returning varchar(9));
select json_serialize('[1]' returning int);
select json_serialize('[1, 2]' returning varchar(2));
select json_object(), json_object(returning jsonb), json_object('a': 1, 'b' value null, 3: true),
  json_object('a': null, 'b': 2 absent on null);
select json_object('a': '[1]' format json, 'b': '[1]', 'c': json_object('d': 1 returning text)),
  pg_typeof(json_object('a': '1'::jsonb));
select json_object('b': 1, 'a': '1'::jsonb returning text), json_object('b': 1, 'a': 2 returning bytea),
  json_object('{a,1}');
select json_object('a': 1, 'a': null absent on null with unique);
select json_object('a': 1, 'a': 2 with unique keys returning jsonb);
select json_object(null::text: 1);
select json_object('a': 1 returning int);
select json_array(), json_array(1, null, 'x'), json_array(1, null null on null returning jsonb),
  json_array(array[1, 2], row(1, 'a'));
select json_array(select n from (values (2), (null), (1)) v (n) order by n), json_array(select 1 where false),
  json_array(select '[1]' format json returning jsonb);
select json_array(select 1, 2);
create table part (id int primary key, name text, weight int, doc jsonb);
insert into part values (1, 'bolt', 5, '{"size": 8, "tags": ["m8", "zinc"], "lots": [{"n": 1}, {"n": 2}]}'),
  (2, 'nut', null, '{"size": "big", "tags": []}'), (3, 'nut', 2, null);
select json_arrayagg(weight order by id desc), json_arrayagg(weight order by id null on null returning jsonb),
  json_arrayagg(weight) filter (where id = 2), json_arrayagg(id) filter (where false) from part;
select json_objectagg(name: weight), json_objectagg(name value weight absent on null returning jsonb),
  json_objectagg(name: weight absent on null) filter (where id = 2), pg_typeof(json_arrayagg(doc)) from part;
select json_objectagg(name: weight absent on null with unique keys) from part;
select id, json_arrayagg(name returning text) over (order by id) from part;
select json_agg_strict(weight), jsonb_agg_strict(weight), json_object_agg_strict(id, weight),
  jsonb_object_agg_unique(id, weight) from part;
select jsonb_object_agg_unique_strict(name, id) from part;
select t, t is json, t is json scalar, t is not json array, t is json object with unique keys
  from (values ('1'), ('[1]'), ('{"a":1,"a":2}'), ('{"a":1}'), ('{'), (null)) v (t);
select json_exists(doc, '$.tags[0]'), json_exists(doc, 'strict $.x'), json_exists(doc, 'strict $.x' unknown on error),
  json_exists(doc, '$.size ? (@ > $n)' passing id as n) from part where doc is not null order by id;
select json_exists('{}', 'strict $.x' error on error);
select json_exists('{}', '$x');
select json_value(doc, '$.size'), json_value(doc, '$.size' returning int),
  json_value(doc, '$.size' returning int default -1 on error), json_value(doc, '$.x' default 'none' on empty),
  json_value(doc, '$.tags') from part where doc is not null order by id;
select json_value('true', '$'), json_value('true', '$' returning bool), json_value('"a"', '$' returning jsonb),
  json_value('null', '$' returning jsonb), json_value('1.5', '$' returning int),
  json_value('"abc"', '$' returning char(2)), json_value('1.55', '$' returning numeric(3, 1)),
  json_value('"{1}"', '$' returning int[]);
select json_value('"2024-02-29 10:00:00"', '$.timestamp()'),
  json_value('"2024-02-29"', '$.date() < $d' passing date '2025-01-01' as d), json_value('1', '$a' passing null as a),
  json_value('{"a": 1}'::text, '$.' || 'a');
select json_value('{}', '$.a' error on empty);
select json_value('{}', '$.a' error on error);
select json_value('[1, 2]', '$[*]' error on error);
select json_value('[1, 2]', '$' error on error);
select json_value('"x"', '$' returning int error on error);
select json_value('{'::text, '$');
select json_value(1, '$');
select json_value('1', 1);
select json_value('1', '$' returning record);
select json_value(doc, '$' default id on error) from part;
select json_value('1', '$' returning date
  default 1 on error);
create domain positive as int not null check (value > 0);
select json_value('-1', '$' returning positive default 7 on error), json_value('2', '$' returning positive);
select json_value('-1', '$' returning positive);
select json_query(doc, '$.tags'), json_query(doc, '$.tags[*]'), json_query(doc, '$.tags[*]' with wrapper),
  json_query(doc, '$.size' with conditional array wrapper), json_query(doc, '$.tags' returning text[]),
  json_query(doc, '$.x' empty object on empty) from part where doc is not null order by id;
select json_query('"a"', '$' returning text), json_query('"a"', '$' returning text omit quotes),
  json_query('"[1]"', '$' omit quotes on scalar string), json_query('"a"', '$' omit quotes empty on error),
  json_query('null', '$'), json_query('null', '$' returning text), json_query('"1"', '$' returning int),
  json_query('[1]', '$' returning bytea format json), json_query('"{1}"', '$' returning int[]);
select json_query('{"id": 4, "name": "pin"}', '$' returning part);
select json_query('[1, 2]', '$[*]' error on error);
select json_query('1', '$' with wrapper omit quotes);
select id, t.* from part, json_table(doc,
  '$' columns (size int default 0 on error, tags jsonb, list text[] path '$.tags', has int exists path '$.lots',
  nested '$.tags[*]' columns (i for ordinality, tag text path '$'),
  nested path '$.lots[*]' as lots columns (n int))) t order by id, i, n;
select * from json_table('[1, "a", null, true]',
  '$[*] ? (@.type() != $t)' as root passing 'array' as t columns (i for ordinality, a text path '$',
  b text format json path '$', c jsonb path '$', d text path '$t', e text exists path '$.x')) as t (nr);
select * from json_table('{}', 'strict $.a' columns (a int));
select * from json_table('{}', 'strict $.a' columns (a int) error on error);
select * from json_table('{"a": "x"}', '$' columns (a int) error on error);
select * from json_table('{}', '$' columns (a int error on empty));
select * from json_table('{"a": [1]}', '$' columns (a int error on error));
select * from json_table('{}', '$' columns (a int,
  nested '$' columns (a int)));
select jsonb_path_query_array('[1.5, "2"]', '$.integer()'),
  jsonb_path_query_array('[1, 0, "yes", false]', '$.boolean()'),
  jsonb_path_query_array('[1.50, true, "a"]', '$.string()'),
  jsonb_path_query_array('["1.255", 3]', '$.decimal(4, +2)'),
  jsonb_path_query('"1e3"', '$.number().bigint() + 0x10 + 1_000');
select '$.decimal(4, -2).time(3).date.timestamp_tz()'::jsonpath;
select jsonb_path_query('"2024-02-29 10:00:00.555"', p)
  from unnest('{$.date(),$.time(1),$.timestamp(0).string()}'::jsonpath[]) p;
select jsonb_path_query_tz('"2024-02-29 10:00:00+02"', p)
  from unnest('{$.date(),$.time(),$.time_tz(),$.timestamp(),$.timestamp_tz()}'::jsonpath[]) p;
select jsonb_path_query('"2024-02-29"', '$.timestamp_tz()');
select jsonb_path_query('"2024-02-29"', '$.time()');
select jsonb_path_query('"1.5"', '$.integer()');
select jsonb_path_query('1.5', '$.boolean()');
select jsonb_path_query('null', '$.boolean()');
select jsonb_path_query('{}', '$.string()');
select jsonb_path_query('123', '$.decimal(2)');
select jsonb_path_query('1', '$.decimal(0)');
select jsonb_path_query('"nan"', '$.number()');
select json_value(doc, '$.x' default 'none' on empty), json_exists(doc, '$'), json_query('1', null)
  from part where id = 3;
-- Stored expressions.
create table parcel (doc jsonb check (json_exists(doc, '$.kg ? (@ > $least)' passing 0 as least)),
  note text default json_object('a': 1 returning text) check (note is json object),
  kg numeric(4, 1) generated always as (json_value(doc, '$.kg' returning numeric(4, 1) default 0 on error)) stored);
create unique index parcel_code on parcel (json_value(doc, '$.code'));
alter table parcel rename doc to body;
select pg_get_constraintdef(oid)
  from pg_constraint where conrelid = 'parcel'::regclass and contype = 'c' order by conname;
select pg_get_indexdef('parcel_code'::regclass);
insert into parcel values ('{"kg": 1.25, "code": "a"}') returning *;
insert into parcel values ('{"kg": 0}');
select kg from parcel where json_value(body, '$.code') = 'a';
create index on parcel (json_value(body, '$.at.timestamp_tz()'));
create view tags as select id, t.* from part, json_table(doc, '$.tags[*]' columns (tag varchar(9) path '$')) t;
alter table part rename doc to body;
table tags;
select json_value(body, '$.size'), count(*) from part group by json_value(body, '$.size') order by 1;
-- These errors point at another word than in PostgreSQL.
create function error_of(query text) returns text language plpgsql as
  $$ begin execute query; exception when others then return sqlstate || ' ' || sqlerrm; end $$;
select error_of($$select json_object('a': 1 format json)$$);
select error_of($$select 1 is json$$);
select error_of($$select json_exists('{}', '$' null on error)$$);
select error_of($$select json_value('1', '$' empty array on error)$$);
select error_of($$select * from json_table('{}', '$' || '' columns (a int))$$);
create type mood as enum ('calm', 'glad');
create table diary (page jsonb check (json_value(page, '$.mood' returning mood) is not null)
  check (json_value(page, '$.day' returning positive) < 32));
alter type mood rename to temper;
alter domain positive rename to counted;
insert into diary values ('{"mood": "glad", "day": 3}');
select pg_get_constraintdef(oid) like any (array['%RETURNING temper%', '%RETURNING counted%'])
  from pg_constraint where conrelid = 'diary'::regclass;
select error_of($$select * from "JSON_TABLE"(1)$$);
select error_of($$select "JSON_TABLE"(1)$$);
select error_of($$select "SQL/JSON"(1)$$);
