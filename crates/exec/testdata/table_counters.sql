-- The counters of tables, indexes and databases, and the sizes of relations.
CREATE TABLE shop (id int PRIMARY KEY, city int, name text) WITH (autovacuum_enabled = off);
CREATE INDEX by_city ON shop (city);
CREATE INDEX by_name ON shop (name);
CREATE TABLE visit (shop int REFERENCES shop, note text) WITH (autovacuum_enabled = off);
CREATE TABLE hit (id int PRIMARY KEY, n int) WITH (autovacuum_enabled = off);
CREATE VIEW writes AS SELECT relname, n_tup_ins, n_tup_upd, n_tup_del, n_live_tup, n_mod_since_analyze FROM pg_stat_user_tables ORDER BY 1;
CREATE VIEW index_use AS SELECT indexrelname, idx_scan, idx_tup_read FROM pg_stat_user_indexes ORDER BY 1;
SELECT pg_relation_size('shop'), pg_relation_size('writes'), pg_relation_size(0);
INSERT INTO shop SELECT i, i % 1000, repeat('n', 200) || i FROM generate_series(1, 3000) i;
SELECT pg_relation_size('shop') BETWEEN 600000 AND 900000 AS rows, pg_relation_size('by_city') BETWEEN 40000 AND 200000 AS index;
SELECT pg_total_relation_size('shop') = pg_table_size('shop') + pg_indexes_size('shop') AS sum, pg_database_size(current_database()) >= pg_total_relation_size('shop') AS database;
SELECT pg_relation_size('shop', 'init'), pg_indexes_size('by_city');
SELECT pg_relation_size('shop', 'other');
SELECT pg_stat_force_next_flush();
TABLE writes;
ANALYZE shop;
SELECT relpages = ceil(pg_relation_size(oid) / 8192.0) AS pages FROM pg_class WHERE relname = 'shop';
SELECT n_live_tup, n_mod_since_analyze, analyze_count, last_analyze IS NOT NULL AS analyzed, last_vacuum FROM pg_stat_user_tables WHERE relname = 'shop';
SELECT pg_stat_force_next_flush();
SELECT pg_stat_reset();
-- Reads: by key, by index, a filtered scan, an aggregate, and the checks of a foreign key.
SELECT city FROM shop WHERE id = 7;
SELECT id, length(name) FROM shop WHERE city = 7 ORDER BY id + 0;
SELECT id FROM shop WHERE length(name) + city = 0;
SELECT sum(length(name) + city) FROM shop;
COPY visit FROM STDIN;
1	a
2	b
\.
SELECT pg_stat_force_next_flush();
TABLE index_use;
SELECT relname, seq_scan, seq_tup_read, idx_scan, idx_tup_fetch FROM pg_stat_user_tables ORDER BY 1;
SELECT pg_stat_get_numscans('by_city'::regclass), pg_stat_get_tuples_returned('shop'::regclass), pg_stat_get_live_tuples('visit'::regclass);
-- Writes: those of one row, and those that are rolled back.
INSERT INTO hit VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = hit.n + 1;
INSERT INTO hit VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = hit.n + 1;
INSERT INTO hit VALUES (1, 1) ON CONFLICT DO NOTHING;
INSERT INTO hit VALUES (2, 1);
UPDATE hit SET n = 0 WHERE id = 2;
UPDATE hit SET n = 0 WHERE id = 3;
DELETE FROM hit WHERE id = 2;
SELECT pg_stat_force_next_flush();
BEGIN;
INSERT INTO visit VALUES (3, 'c');
SAVEPOINT s;
DELETE FROM visit;
ROLLBACK TO s;
SELECT relname, n_tup_ins, n_tup_del FROM pg_stat_xact_user_tables ORDER BY 1;
SELECT pg_stat_get_xact_tuples_deleted('visit'::regclass);
COMMIT;
BEGIN;
INSERT INTO hit VALUES (5, 5), (6, 6);
ROLLBACK;
SELECT pg_stat_force_next_flush();
TABLE writes;
SELECT n_tup_hot_upd FROM pg_stat_user_tables WHERE relname = 'hit';
SELECT xact_commit > 10 AS commits, xact_rollback, tup_inserted >= 7 AS inserted, stats_reset IS NOT NULL AS reset FROM pg_stat_database WHERE datname = current_database();
SELECT pg_stat_get_db_xact_rollback(oid), pg_stat_get_db_numbackends(oid) FROM pg_database WHERE datname = current_database();
TRUNCATE visit;
SELECT pg_stat_force_next_flush();
SELECT n_live_tup, pg_relation_size(relid) FROM pg_stat_user_tables WHERE relname = 'visit';
SELECT pg_stat_reset_single_table_counters('by_city'::regclass);
SELECT indexrelname, idx_scan > 0 AS used FROM index_use;
SET work_mem = '64kB';
SELECT count(*) FROM (SELECT name FROM shop ORDER BY reverse(name) OFFSET 1) sorted;
SELECT pg_stat_force_next_flush();
SELECT temp_files > 0 AS files, temp_bytes > 100000 AS bytes FROM pg_stat_database WHERE datname = current_database();
SELECT checkpoint_write_time >= 0 AND checkpoint_sync_time >= 0 AND stats_reset IS NOT NULL AS filled FROM pg_stat_bgwriter;
