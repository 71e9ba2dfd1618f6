-- recorded-by-hand: a second clause is refused only with the switch, and then as in PostgreSQL 18.
SET compatibility = 'postgresql-18';
-- A column is generated in one way.
DO $$ BEGIN CREATE TABLE twice (n int GENERATED ALWAYS AS IDENTITY GENERATED ALWAYS AS (1) STORED); EXCEPTION WHEN syntax_error THEN RAISE NOTICE '%', SQLERRM; END $$;
DO $$ BEGIN CREATE TABLE twice (n int GENERATED ALWAYS AS (1) STORED GENERATED ALWAYS AS (2) STORED); EXCEPTION WHEN syntax_error THEN RAISE NOTICE '%', SQLERRM; END $$;
