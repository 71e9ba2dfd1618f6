-- A plan that moves conditions, keys and select lists raises no error that the query as written would not raise.
CREATE TABLE few (id int PRIMARY KEY, x int);
INSERT INTO few VALUES (1, 0), (2, 25), (3, 50);
CREATE TABLE many (id int PRIMARY KEY, kind int, y int, val text);
INSERT INTO many SELECT n, n % 2, n, CASE WHEN n % 2 = 0 THEN n::text ELSE 'x' || n END FROM generate_series(1, 3000) n;
CREATE INDEX ON many (kind, y);
CREATE TABLE evens (id int PRIMARY KEY);
INSERT INTO evens SELECT n FROM generate_series(2, 3000, 2) n;
CREATE TABLE kinds (kind int PRIMARY KEY);
INSERT INTO kinds VALUES (0);
CREATE TABLE parts (id int PRIMARY KEY, val text) PARTITION BY RANGE (id);
CREATE TABLE parts_1 PARTITION OF parts FOR VALUES FROM (0) TO (9000);
INSERT INTO parts SELECT id, val FROM many WHERE id < 40;
ANALYZE;
-- A guard comes before the bound that it protects.
PREPARE either(text, text) AS SELECT count(*) FROM many WHERE ($1 = 'id' AND id = $2::int) OR ($1 = 'two' AND id = 2);
EXECUTE either('two', 't5');
SELECT (SELECT count(*) FROM many WHERE few.x <> 0 AND many.id = 100::int8 / few.x) FROM few ORDER BY id;
SET plan_cache_mode = force_generic_plan;
PREPARE counted(text) AS SELECT count(*) FROM many WHERE $1 ~ '^\d+$' AND id = $1::bigint;
EXECUTE counted('t5');
PREPARE one_row(text) AS SELECT val FROM many WHERE $1 ~ '^\d+$' AND id = $1::bigint;
EXECUTE one_row('t5');
EXECUTE one_row('5');
PREPARE changed(text) AS DELETE FROM evens WHERE $1 ~ '^\d+$' AND id = $1::bigint;
EXECUTE changed('t5');
RESET plan_cache_mode;
-- A cast sees only the rows that its subquery returns.
SELECT * FROM few JOIN (SELECT many.id, val::int n FROM many WHERE kind IN (SELECT kind FROM kinds)) s ON s.id = few.id AND s.n >= few.id;
SELECT val FROM parts p WHERE EXISTS (SELECT FROM evens WHERE id = p.id) ORDER BY val::int LIMIT 2;
-- The select list of a subquery does not see the NULLs of an outer join.
SELECT few.id, s.v FROM few LEFT JOIN (SELECT id, kind + 100 / coalesce(y, 0) v FROM many) s ON s.id = few.x ORDER BY 1;
-- Each input of a UNION calls its volatile functions for all rows.
CREATE SEQUENCE calls;
SELECT id FROM (SELECT id, nextval('calls') n FROM many UNION ALL SELECT id, nextval('calls') FROM evens) u ORDER BY id, n LIMIT 1;
SELECT currval('calls');
-- A function of the query sees no row that a view hides, also if its join runs again for each outer row.
CREATE FUNCTION shows(text) RETURNS bool STABLE COST 0.001 LANGUAGE plpgsql AS $$ BEGIN IF $1 LIKE 'x%' THEN RAISE 'saw %', $1; END IF; RETURN true; END $$;
CREATE VIEW visible WITH (security_barrier) AS SELECT many.id, val FROM many JOIN evens ON evens.id = many.y;
SELECT few.id, v.val FROM few LEFT JOIN (visible v LEFT JOIN many m ON v.id = m.id AND shows(v.val)) ON m.id = few.id ORDER BY 1;
SELECT m.id FROM visible v JOIN many m ON m.id = v.id AND shows(v.val || m.id) ORDER BY m.id LIMIT 2;
-- A condition on the columns of an index does not run before a guard on other columns.
CREATE TABLE guarded (id int PRIMARY KEY, k int, v text, ok bool);
INSERT INTO guarded SELECT id, id % 301, val, kind = 0 FROM many;
CREATE INDEX ON guarded (k, v);
CREATE INDEX ON guarded (k);
ANALYZE guarded;
SELECT count(*) FROM guarded WHERE k = 1 AND ok AND v::int > 0;
SELECT count(*) FROM few JOIN guarded g ON g.k = few.id WHERE ok AND v::int > 0;
SELECT id FROM guarded WHERE ok AND v::int > 0 ORDER BY k, v LIMIT 2;
-- A value that is compared with the primary key is not computed if the index has no row.
SELECT (SELECT count(*) FROM guarded WHERE k = 999 AND id > m.val::int) FROM many m WHERE id = 1;
-- A guard also protects a bound if it calls a function, or stands above a join.
CREATE FUNCTION is_number(text) RETURNS bool STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN $1 ~ '^\d+$'; END $$;
CREATE FUNCTION first_id() RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN 2990; END $$;
SELECT count(*) FROM many WHERE id > first_id();
SELECT val, (SELECT count(*) FROM evens WHERE is_number(m.val) AND id = m.val::int) FROM many m WHERE id < 3 ORDER BY id;
SELECT val, (SELECT count(*) FROM few, evens WHERE m.val ~ '^\d+$' AND evens.id = m.val::int) FROM many m WHERE id < 3 ORDER BY id;
SELECT val, (SELECT count(*) FROM few LEFT JOIN evens ON evens.id = m.val::int WHERE m.val ~ '^\d+$') FROM many m WHERE id < 3 ORDER BY id;
SELECT val, (SELECT count(*) FROM few JOIN evens USING (id) WHERE m.val ~ '^\d+$' AND few.id = m.val::int) FROM many m WHERE id < 3 ORDER BY id;
