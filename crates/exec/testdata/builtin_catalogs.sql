-- What the catalogs say about built-in objects, and the names of index columns.
CREATE TABLE people (name text, city text, age int);
CREATE INDEX people_keys ON people (lower(name), lower(city), (age + 1), (age * 2), age, (age::text));
SELECT attname FROM pg_attribute WHERE attrelid = 'people_keys'::regclass ORDER BY attnum;
SELECT oprleft::regtype, oprright::regtype, oprresult::regtype, obj_description(oid, 'pg_operator') FROM pg_operator WHERE oid IN (96, 349, 374, 375, 2779) ORDER BY oid;
SELECT pg_get_function_arguments(oid), pg_get_function_result(oid) FROM pg_proc WHERE proname IN ('array_append', 'array_replace', 'array_length') ORDER BY proname;
SELECT proname, description FROM pg_proc p JOIN pg_description d ON d.objoid = p.oid AND d.classoid = 'pg_proc'::regclass WHERE proname IN ('bool_and', 'json_agg') ORDER BY 1;
SELECT datname, split_part(datacl[1]::text, '/', 1) FROM pg_database WHERE datistemplate ORDER BY 1;
-- Settings that job queues read, and hints for PostgreSQL's planner.
SELECT current_setting('autovacuum_naptime')::interval, current_setting('autovacuum_vacuum_threshold')::int, current_setting('autovacuum_vacuum_scale_factor')::float8;
SELECT set_config('enable_memoize', 'off', false), set_config('parallel_setup_cost', '0', false);
-- Without a modifier, the name of bit has no quotes.
SELECT format_type(1560, NULL), format_type(1560, -1), 1560::regtype;
