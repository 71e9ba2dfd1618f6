-- recorded-by-hand: PostgreSQL calls the user's cast in these places. A statement must not run without it.
CREATE TYPE grade AS ENUM ('pass', 'fail');
CREATE TABLE exam (result grade, earlier grade[]);
INSERT INTO exam VALUES ('pass', '{fail}');
CREATE VIEW older AS SELECT to_json(result), earlier::text[] FROM exam;
CREATE FUNCTION as_flag(grade) RETURNS json LANGUAGE sql IMMUTABLE RETURN to_json($1 = 'pass');
CREATE FUNCTION as_mark(grade) RETURNS text LANGUAGE sql IMMUTABLE RETURN CASE $1 WHEN 'pass' THEN '+' ELSE '-' END;
CREATE CAST (grade AS json) WITH FUNCTION as_flag(grade);
CREATE CAST (grade AS text) WITH FUNCTION as_mark(grade);
SELECT earlier::text[] FROM exam;
SELECT to_jsonb(earlier) FROM exam;
SELECT json_agg(e) FROM (SELECT result FROM exam) e;
SELECT row_to_json(exam) FROM exam;
SELECT to_json(result::json), ARRAY(SELECT x::text FROM unnest(earlier) x) FROM exam;
TABLE older;
