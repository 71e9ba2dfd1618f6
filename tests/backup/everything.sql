-- An object of each kind, with some rows, in the current database. The roles are created if they do not exist.

DO $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'keeper') THEN
        CREATE ROLE keeper LOGIN PASSWORD 'keeper-password' CONNECTION LIMIT 20;
        CREATE ROLE readers;
        CREATE ROLE clerk LOGIN PASSWORD 'clerk-password' VALID UNTIL '2100-01-01';
        GRANT readers TO clerk WITH ADMIN OPTION;
        GRANT pg_monitor TO keeper;
        ALTER ROLE clerk SET work_mem = '8MB';
        COMMENT ON ROLE keeper IS 'owns the shop';
    END IF;
    EXECUTE format('ALTER DATABASE %I SET lock_timeout = %L', current_database(), '1min');
    EXECUTE format('ALTER ROLE clerk IN DATABASE %I SET search_path = shop, public', current_database());
    EXECUTE format('COMMENT ON DATABASE %I IS %L', current_database(), 'has everything');
    EXECUTE format('GRANT CREATE ON DATABASE %I TO keeper', current_database());
END $$;

CREATE SCHEMA shop AUTHORIZATION keeper;
COMMENT ON SCHEMA shop IS 'the shop';
GRANT USAGE ON SCHEMA shop TO readers;
ALTER DEFAULT PRIVILEGES FOR ROLE keeper IN SCHEMA shop GRANT SELECT ON TABLES TO readers;

CREATE EXTENSION citext;
CREATE EXTENSION pg_trgm;
CREATE EXTENSION btree_gist;
CREATE EXTENSION "uuid-ossp";
CREATE COLLATION shop.swedish (provider = icu, locale = 'sv');
COMMENT ON COLLATION shop.swedish IS 'å after z';

CREATE TYPE shop.mood AS ENUM ('sad', 'happy');
CREATE TYPE shop.span AS RANGE (subtype = float8);
CREATE FUNCTION shop.is_positive(n numeric) RETURNS boolean LANGUAGE sql IMMUTABLE RETURN n > 0;
CREATE DOMAIN shop.price AS numeric(10, 2) DEFAULT 1 CONSTRAINT price_positive CHECK (shop.is_positive(VALUE));
CREATE TYPE shop.address AS (street text COLLATE shop.swedish, mood shop.mood, rent shop.price);
COMMENT ON TYPE shop.mood IS 'of a customer';
COMMENT ON COLUMN shop.address.street IS 'with the number';
REVOKE USAGE ON TYPE shop.span FROM PUBLIC;

CREATE SEQUENCE shop.ticket START 1000 INCREMENT 10;
ALTER SEQUENCE shop.ticket RESTART WITH 2000;
GRANT USAGE ON SEQUENCE shop.ticket TO clerk;
CREATE SEQUENCE unused AS smallint CYCLE;
CREATE FUNCTION shop.squeeze(t text) RETURNS text LANGUAGE sql IMMUTABLE AS $$ SELECT lower(trim(t)) $$;

CREATE TABLE shop.customer (
    id serial PRIMARY KEY,
    name text COLLATE shop.swedish NOT NULL CHECK (name COLLATE shop.swedish > ''),
    mail citext UNIQUE,
    mood shop.mood DEFAULT 'happy',
    moods shop.mood[],
    home shop.address,
    token uuid DEFAULT uuid_generate_v4(),
    referrer int REFERENCES shop.customer,
    squeezed text GENERATED ALWAYS AS (shop.squeeze(name)) STORED
) WITH (fillfactor = 90);
CREATE INDEX by_name ON shop.customer (name);
CREATE INDEX customer_squeezed_idx ON shop.customer (shop.squeeze(name)) WHERE mood <> 'sad';
CREATE INDEX customer_trigrams_idx ON shop.customer USING gin (squeezed gin_trgm_ops);
CREATE INDEX customer_moods_idx ON shop.customer USING gin (moods);
INSERT INTO shop.customer (name, mail, mood, moods, home, referrer) VALUES
    ('Åsa', 'Asa@example.com', 'happy', '{sad,happy}', ('Storgatan 1', 'sad', 900), NULL),
    ('Zeb', 'zeb@example.com', 'sad', '{}', NULL, 1),
    ('clerk', NULL, 'happy', NULL, NULL, 1);
ALTER TABLE shop.customer ADD COLUMN work shop.address DEFAULT ('Lillgatan 2', 'happy', 5);
ALTER TABLE shop.customer ADD COLUMN wishes shop.mood[] DEFAULT '{happy}';
COMMENT ON TABLE shop.customer IS 'who buys';
COMMENT ON COLUMN shop.customer.mail IS 'in any case';
COMMENT ON INDEX shop.by_name IS 'in Swedish order';
COMMENT ON CONSTRAINT customer_pkey ON shop.customer IS 'the key';

CREATE TABLE shop.journal (entry text);
CREATE FUNCTION shop.line(what text, id bigint, glue text DEFAULT shop.squeeze(' : ')) RETURNS text
    LANGUAGE sql AS $$ SELECT what || glue || id $$;
CREATE FUNCTION shop.note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = shop AS $$
BEGIN
    INSERT INTO shop.journal VALUES (shop.line(TG_TABLE_NAME, NEW.id));
    RETURN NEW;
END $$;
ALTER FUNCTION shop.note() OWNER TO keeper;

CREATE TABLE shop.orders (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    customer int NOT NULL REFERENCES shop.customer ON DELETE CASCADE,
    ticket bigint DEFAULT nextval('shop.ticket'),
    total shop.price,
    weight shop.span,
    seller name DEFAULT current_user,
    gone int,
    UNIQUE (ticket) DEFERRABLE
);
CREATE TRIGGER noted AFTER INSERT ON shop.orders FOR EACH ROW WHEN (shop.is_positive(NEW.total)) EXECUTE FUNCTION shop.note();
COMMENT ON TRIGGER noted ON shop.orders IS 'keeps the journal';
COMMENT ON CONSTRAINT orders_customer_fkey ON shop.orders IS 'who pays';
ALTER TABLE shop.journal OWNER TO keeper;
INSERT INTO shop.orders (customer, total, weight, seller, gone)
    VALUES (1, 10, '[1,2)', 'clerk', 1), (1, 20, NULL, 'keeper', 2), (2, 30, 'empty', 'clerk', 3);
ALTER TABLE shop.orders DROP COLUMN gone;
ALTER TABLE shop.orders ADD CONSTRAINT small CHECK (total < 25) NOT VALID;
ALTER TABLE shop.orders OWNER TO keeper;
GRANT SELECT, INSERT ON shop.orders TO clerk;
GRANT SELECT (id, name), UPDATE (name) ON shop.customer TO readers;
ALTER TABLE shop.orders ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON shop.orders TO clerk USING (orders.seller = current_user);
CREATE POLICY known ON shop.orders AS RESTRICTIVE TO readers
    USING (EXISTS (SELECT FROM shop.customer c WHERE c.id = orders.customer));

CREATE TABLE shop.visit (
    id serial,
    day date NOT NULL,
    mood shop.mood NOT NULL,
    customer int REFERENCES shop.customer,
    PRIMARY KEY (id, day, mood)
) PARTITION BY RANGE (day);
CREATE TABLE shop.visit_2025 PARTITION OF shop.visit FOR VALUES FROM (MINVALUE) TO ('2026-01-01');
CREATE TABLE shop.visit_later PARTITION OF shop.visit DEFAULT PARTITION BY LIST (mood);
CREATE TABLE shop.sad_visit PARTITION OF shop.visit_later FOR VALUES IN ('sad');
CREATE TABLE shop.happy_visit PARTITION OF shop.visit_later FOR VALUES IN ('happy');
CREATE INDEX ON shop.visit (customer);
CREATE TRIGGER noted AFTER INSERT ON shop.visit FOR EACH ROW EXECUTE FUNCTION shop.note();
INSERT INTO shop.visit (day, mood, customer)
    VALUES ('2025-05-01', 'sad', 1), ('2026-05-01', 'sad', 2), ('2026-05-02', 'happy', 1);

CREATE TABLE place (name text CHECK (name <> ''), floor int);
CREATE TABLE room (
    during tsrange,
    CONSTRAINT one_at_a_time EXCLUDE USING gist (floor WITH =, during WITH &&)
) INHERITS (place);
INSERT INTO place VALUES ('yard', 0);
INSERT INTO room VALUES ('attic', 3, '[2026-01-01,2026-01-02)');
CREATE TABLE snapshot (id int PRIMARY KEY, was place);
INSERT INTO snapshot VALUES (1, ('yard', 0));

CREATE TABLE emptied (id int PRIMARY KEY);
INSERT INTO emptied VALUES (1);
TRUNCATE emptied;
INSERT INTO emptied VALUES (2);

CREATE VIEW shop.spending AS
    SELECT c.name, sum(o.total) AS total FROM shop.customer c JOIN shop.orders o ON o.customer = c.id GROUP BY c.name;
ALTER VIEW shop.spending OWNER TO keeper;
GRANT SELECT ON shop.customer TO keeper;
CREATE MATERIALIZED VIEW shop.moods AS SELECT mood, count(*) FROM shop.customer GROUP BY mood;
CREATE UNIQUE INDEX ON shop.moods (mood);

CREATE FUNCTION shop.cheer(shop.mood, shop.mood) RETURNS shop.mood LANGUAGE sql AS $$ SELECT greatest($1, $2) $$;
CREATE AGGREGATE shop.best(shop.mood) (sfunc = shop.cheer, stype = shop.mood);
CREATE FUNCTION shop.regulars() RETURNS SETOF shop.customer LANGUAGE sql
    BEGIN ATOMIC SELECT * FROM shop.customer WHERE mood = 'happy'; END;
CREATE PROCEDURE shop.forget() LANGUAGE sql AS $$ DELETE FROM shop.journal $$;
REVOKE EXECUTE ON PROCEDURE shop.forget() FROM PUBLIC;

SELECT lo_from_bytea(70000, repeat('large ', 1000)::bytea);
ALTER LARGE OBJECT 70000 OWNER TO keeper;
GRANT SELECT ON LARGE OBJECT 70000 TO readers;
COMMENT ON LARGE OBJECT 70000 IS 'a picture';

ALTER TABLE shop.orders CONFIGURE ZONE USING gc.ttlseconds = 90000;
ALTER INDEX shop.by_name CONFIGURE ZONE USING range_max_bytes = 10000000;
ALTER TYPE shop.mood ADD VALUE 'calm' BEFORE 'happy';
ANALYZE shop.customer;
