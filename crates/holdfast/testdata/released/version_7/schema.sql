-- Records that are new in cluster version 7. tests/operations/test_released_records.py reads them.
CREATE EXTENSION vector;
CREATE TABLE depot (city int PRIMARY KEY, name text CONSTRAINT has_name NOT NULL) WITH (distribution_column = 'city');
CREATE TABLE parcel (
    city int REFERENCES depot, id int, label text, grams int CONSTRAINT light CHECK (grams < 0) NOT ENFORCED,
    doubled int GENERATED ALWAYS AS (grams * 2) VIRTUAL, spot vector(2), kept interval DEFAULT 'infinity',
    PRIMARY KEY (city, id)
) WITH (distribution_column = 'city');
CREATE INDEX ON parcel USING hash (label);
INSERT INTO depot SELECT i, 'depot ' || i FROM generate_series(1, 4) i;
INSERT INTO parcel (city, id, label, grams, spot) SELECT i % 4 + 1, i, 'p' || i, i, ARRAY[i, 0] FROM generate_series(1, 20) i;
CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY);
CREATE FUNCTION gap(int, int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT abs($1 - $2)';
CREATE OPERATOR <~> (function = gap, leftarg = int, rightarg = int);
CREATE TEXT SEARCH CONFIGURATION labels (copy = english);
CREATE VIEW gaps AS SELECT id <~> 30 AS gap, to_tsvector('labels', 'parcels') AS words FROM parcel WHERE id = 1;
CREATE ROLE porter;
CREATE ROLE keeper;
GRANT MAINTAIN ON depot TO keeper;
GRANT keeper TO porter WITH INHERIT FALSE;
CREATE DATABASE pattern IS_TEMPLATE true;
CREATE PUBLICATION parcels FOR TABLE parcel WITH (publish_generated_columns = stored);
CREATE SUBSCRIPTION mirror CONNECTION 'host=127.0.0.1 port=1 dbname=shop user=mover' PUBLICATION parcels
    WITH (connect = false, origin = none);
SET CLUSTER SETTING kv.snapshot_rebalance.max_rate = '4MB';
CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'nothing is dropped'; END $$;
CREATE EVENT TRIGGER keep ON sql_drop EXECUTE FUNCTION refuse();
