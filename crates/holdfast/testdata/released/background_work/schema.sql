-- Records of cluster version 6 that are no descriptors. tests/operations/test_released_records.py reads them.
CREATE TABLE stay (id int PRIMARY KEY, nights int4range, net inet, ends timestamptz)
    WITH (ttl_expiration_expression = 'ends', ttl_job_cron = '@yearly');
CREATE INDEX ON stay USING gist (nights);
CREATE INDEX ON stay USING gist (net inet_ops);
INSERT INTO stay SELECT i, int4range(i, i + 2), '10.0.0.0'::inet + i FROM generate_series(1, 40) i;
CREATE PUBLICATION stays FOR TABLE stay;
SELECT pg_create_logical_replication_slot('reader', 'test_decoding');
CREATE SUBSCRIPTION mirror CONNECTION 'host=127.0.0.1 port=1 dbname=shop user=mover' PUBLICATION stays WITH (connect = false);
CREATE EXTERNAL CONNECTION vault AS 'nodelocal://1/vault';
BACKUP TABLE stay INTO 'external://vault';
RESTORE TABLE stay AS stay_before FROM LATEST IN 'external://vault';
CREATE SCHEDULE yearly FOR BACKUP INTO 'nodelocal://1/yearly' RECURRING '@yearly' FULL BACKUP ALWAYS;
PAUSE SCHEDULE yearly;
