-- The columns of a function in FROM have the collations of its row type.
CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE person (login text COLLATE any_case, name text COLLATE "und-x-icu");
INSERT INTO person VALUES ('ann', 'ann'), ('bob', 'Bob');
CREATE FUNCTION people() RETURNS SETOF person LANGUAGE sql AS 'TABLE person';
SELECT name FROM people() WHERE login = 'ANN';
SELECT name FROM people() ORDER BY name;
SELECT name FROM unnest(ARRAY(SELECT p FROM person p)) ORDER BY name;
