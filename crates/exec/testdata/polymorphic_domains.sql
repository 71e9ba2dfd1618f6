-- A polymorphic function returns the domain of its arguments.
CREATE DOMAIN digit AS int NOT NULL CHECK (VALUE < 10);
CREATE TABLE pin (d digit);
INSERT INTO pin VALUES (4);
CREATE FUNCTION twice(anyelement) RETURNS anyelement IMMUTABLE STRICT LANGUAGE plpgsql AS 'BEGIN RETURN $1 * 2; END';
CREATE FUNCTION plus(anycompatible, anycompatible) RETURNS anycompatible LANGUAGE plpgsql AS 'BEGIN RETURN $1 + $2; END';
CREATE FUNCTION tenfold(anyelement) RETURNS anyarray LANGUAGE plpgsql AS 'BEGIN RETURN ARRAY[$1 * 10]; END';
CREATE FUNCTION state_of(query text) RETURNS text LANGUAGE plpgsql AS 'BEGIN EXECUTE query; RETURN ''ok''; EXCEPTION WHEN OTHERS THEN RETURN sqlstate; END';
SELECT twice(d), pg_typeof(twice(d)), pg_typeof(plus(d, d)), plus(d, 20), pg_typeof(plus(d, 20)) FROM pin;
SELECT state_of('SELECT twice(twice(d)) FROM pin'), state_of('SELECT * FROM twice(7::digit)'), state_of('SELECT tenfold(d) FROM pin');
SELECT * FROM twice(3::digit);
SELECT twice(d) IS NULL FROM (SELECT) one LEFT JOIN pin ON false;
CREATE INDEX ON pin (twice(d));
SELECT d FROM pin WHERE twice(d) = 8;
