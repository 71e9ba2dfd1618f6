-- RETURNING xmax = 0 tells an inserted row from an updated one.
CREATE TABLE stock (item text PRIMARY KEY, n int);
INSERT INTO stock VALUES ('pen', 1) ON CONFLICT (item) DO UPDATE SET n = stock.n + 1 RETURNING *, xmax;
INSERT INTO stock VALUES ('pen', 1), ('ink', 1) ON CONFLICT (item) DO UPDATE SET n = stock.n + 1 RETURNING item, n, xmax = 0 AS inserted;
INSERT INTO stock AS s VALUES ('pen', 1), ('pad', 1) ON CONFLICT (item) DO UPDATE SET n = s.n + 1 RETURNING item, s.xmax <> 0, xmax::text::bigint > 0, (SELECT 7);
INSERT INTO stock VALUES ('pen', 1), ('nib', 1) ON CONFLICT DO NOTHING RETURNING item, xmax = 0;
WITH w AS (INSERT INTO stock VALUES ('pen', 1), ('ink', 1), ('cap', 1) ON CONFLICT (item) DO UPDATE SET n = 0 RETURNING xmax) SELECT count(*) FILTER (WHERE xmax = 0), count(*) FROM w;
CREATE TABLE keyless (a int UNIQUE, b int);
INSERT INTO keyless VALUES (1, NULL);
INSERT INTO keyless VALUES (1, NULL), (NULL, NULL) ON CONFLICT (a) DO UPDATE SET b = NULL RETURNING a, xmax = 0;
