-- The input, output and send functions of types.
SELECT int4in('12'), boolin('yes'), textin('a'), date_in('2024-02-29'), jsonb_in('{"b":1,"a":2}'), uuid_in(md5('a')::cstring);
SELECT numeric_in('1.256', 0, -1), numeric_in('1.256', 0, 327686), varcharin('abc', 0, -1), timestamptz_in('2024-01-01 10:00+02', 0, -1);
SELECT int8out(5), boolout(true), byteaout('a'), array_out(ARRAY[1, 2]), record_out((1, 'a b')), interval_out('25 h'), pg_typeof(textout('a'));
SELECT textin(int4out(n)), int4in(textout(n::text)), float8out(n)::text || '!' FROM (VALUES (1), (NULL)) v (n);
SELECT int2send(1::int2), int8send(-2), float8send(1), textsend('é'), uuid_send(md5('a')::uuid), timestamp_send('2000-01-02'), numeric_send(1.5);
SELECT int4in('x');
SELECT int4in('1'::text);
CREATE TABLE t AS SELECT textout('a') AS c;
SELECT typname, typinput, typoutput, typsend FROM pg_type WHERE typname IN ('int4', 'uuid', 'numeric') ORDER BY 1;
SELECT proname, prorettype::regtype FROM pg_type JOIN pg_proc p ON p.oid IN (typinput, typoutput) WHERE typname = 'uuid' ORDER BY 1;
CREATE TABLE t (n int, id uuid DEFAULT uuid_in(md5('b')::cstring));
INSERT INTO t VALUES (1) RETURNING id;
SELECT n FROM t WHERE textin(uuid_out(id)) LIKE '92%';
