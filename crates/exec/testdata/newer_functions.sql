-- Literals, values and functions that are newer than PostgreSQL 15. recorded-by-hand: as record.sh does, with PostgreSQL 18.
select 1_000, 0xFF, 0o17, -0b1_01, 1_0.2_5e0_1, 0x_ffff_ffff_ffff_ffff_ff, pg_typeof(-0x8000_0000), 'abc'::varchar(0x2);
select '1_000'::int, ' -0x10 '::smallint, '0b11'::bigint, '1_0.5'::numeric, '0o17'::numeric;
select t, pg_input_is_valid(t, 'smallint'), pg_input_is_valid(t, 'numeric')
  from unnest('{1_,_1,1__0,0x,0x_1,0x8000,1_.0}'::text[]) t;
select 1__0;
select * from (select 1 as a), (values (2)) join (select 2 as column1) using (column1);
create view unnamed as select * from (select 1 as a), (select * from (select 2 as b));
table unnamed;
select 258::bytea, (-2)::smallint::bytea, '\xff'::bytea::int, '\xffff'::bytea::smallint, 'null'::jsonb::int;
select '\x010203'::bytea::smallint;
-- Infinite intervals.
create table wait (i interval primary key);
insert into wait values ('infinity'), ('-Infinity'), ('15 days');
select i, -i, i * -2, i / 2, i + '1 day', isfinite(i), justify_interval(i), i::interval hour, to_json(i)
  from wait order by 1;
select extract(epoch from i), extract(week from i), date_trunc('day', i), to_char(i, 'DD'), date '2024-01-01' - i
  from wait order by i;
select max(i), sum(i), avg(i) from wait where i > '0';
select count(*) over (order by i range 'infinity' preceding) from wait;
select sum(i) from wait;
select interval 'infinity' * 0;
select timestamp 'infinity' - interval 'infinity';
select time '10:00' + interval 'infinity';
select timestamp 'infinity' - '2024-01-01', age(timestamp '-infinity', '2024-01-01'), interval '-1 day' * 'infinity',
  date '+infinity';
select generate_series(timestamp '2024-01-01', '2025-01-01', 'infinity');
-- Time zones.
set timezone = 'Asia/Tokyo';
select timestamptz '2024-01-01 00:00Z' at local, timestamp '2024-01-01' at local, timetz '10:00Z' at local;
reset timezone;
select date_add('2024-03-30 12:00Z', '1 day', 'Europe/Berlin'), date_subtract('2024-03-31 12:00Z', '1 day');
select generate_series('2024-03-30 12:00Z', '2024-04-01', '1 day', 'Europe/Berlin');
select to_timestamp('2024 EST', 'YYYY TZ'), to_timestamp('2024 -05:30', 'YYYY OF'),
  to_timestamp('2024 +02', 'YYYY TZ'), to_number(' mcmXIV', 'RN');
select to_number('IIII', 'RN');
-- Arrays, strings and numbers.
select array_sort('{3,null,1}'::int[]), array_sort('{3,null,1}'::int[], true),
  array_sort('[0:1][1:2]={{b,a},{a,c}}'::text[], false, true), array_reverse('{{1,2},{3,4}}'::int[]);
select array_sort(array_shuffle('{1,2,3}'::int[])), array_dims(array_sample('[5:7][1:1]={{1},{2},{3}}'::int[], 2)),
  array_sort('{}'::int[]);
select array_sample('{1}'::int[], 2);
select array_sort('{b,C,a}'::text[] collate "en-x-icu"), casefold('Maße' collate "de-x-icu"), casefold('ÀB');
select crc32('abc'), crc32c('abc'), reverse('\x0102'::bytea), reverse('ab'), to_bin(-2), to_oct(64::bigint),
  unicode_assigned(U&'a\0378'), xmltext('<&">');
select erf(1)::real, erfc(1)::real, gamma(6), lgamma(0.5)::real;
select gamma(0);
select min(random(1, 3)), max(random(1, 3)), count(distinct random(0.0, 0.2)), max(random_normal(stddev => 0))
  from generate_series(1, 300);
select random(2, 1);
select regexp_replace(string => 'aaa', pattern => 'a', replacement => 'b', start => 2),
  regexp_like('A', pattern => 'a', flags => 'i');
select json_strip_nulls('[null, {"a": null}]', true), jsonb_strip_nulls('[null, [null]]', strip_in_arrays => true);
select any_value(n), max(b), min(row(b, n)) from (values (null, '\x02'::bytea), (1, '\x01')) v (n, b);
-- UUIDs.
select uuid_extract_version(uuidv4()), uuid_extract_timestamp(uuidv4()),
  uuid_extract_timestamp(uuidv7('-2 days')) < now() - interval '1 day';
select uuid_extract_timestamp('018df3c2-1c00-7000-8000-000000000000'),
  uuid_extract_timestamp('a0000000-d6e0-11ee-8000-000000000000');
select ids = array_sort(ids) from (select array_agg(uuidv7()) as ids from generate_series(1, 500));
-- Types by name.
create domain even as int check (value % 2 = 0);
create type pair as (a even, b varchar(2));
select pg_input_is_valid('3', 'even'), pg_input_is_valid('(2,ab)', 'pair'), pg_input_is_valid('abc', 'varchar(2)'),
  pg_input_is_valid('none', 'regclass');
select * from pg_input_error_info('1234', 'numeric(3)') union all select * from pg_input_error_info('1', 'int');
select pg_input_is_valid('1', 'missing');
select pg_basetype('even'), pg_basetype('even[]'), pg_basetype(1), to_regtypemod('varchar(5)'),
  to_regtypemod('missing');
select jsonb_populate_record_valid(null::pair, '{"a": 2}'), jsonb_populate_record_valid(null::pair, '{"b": "abc"}');
create function own() returns text language plpgsql as $$ declare o oid; a wait.i%type[] := '{1 day}'; r wait%rowtype array; begin
  get diagnostics o = pg_routine_oid; return concat_ws(' ', o::regproc, a, pg_typeof(r)); end $$;
select own();
select pg_size_bytes('3 B');
