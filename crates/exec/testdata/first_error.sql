-- Of several bad rows in one statement, the first gives the error.
CREATE TABLE t (id int PRIMARY KEY, code smallint UNIQUE CHECK (code > 0));
INSERT INTO t VALUES (1, 1), (2, 2), (3, 3);
INSERT INTO t VALUES (1, 4), (NULL, 5);
INSERT INTO t VALUES (NULL, 5), (1, 4);
INSERT INTO t VALUES (4, 4), (5, 4), (6, 0);
INSERT INTO t VALUES (4, 1), (5, 0) ON CONFLICT (id) DO NOTHING;
INSERT INTO t SELECT g, g * 10000 FROM generate_series(3, 4) g;
INSERT INTO t SELECT g, 10 / (4 - g) FROM generate_series(3, 4) g;
UPDATE t SET code = CASE id WHEN 1 THEN 3 ELSE 0 END;
UPDATE t SET code = 10 / (id - 2);
-- The rows before the bad one are undone.
DO $$BEGIN INSERT INTO t VALUES (7, 7), (8, 0); EXCEPTION WHEN check_violation THEN NULL; END$$;
-- A line that WHERE excludes is not checked.
COPY t FROM stdin (FORMAT csv) WHERE code > 0;
8,0
9,9
\.
SELECT * FROM t ORDER BY id;
