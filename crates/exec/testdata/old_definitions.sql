-- Older forms that the schemas of applications still have.
CREATE OR REPLACE PROCEDURAL LANGUAGE plpgsql;
CREATE TRUSTED LANGUAGE plpgsql;
CREATE AGGREGATE merged(jsonb) (SFUNC = 'jsonb_concat', STYPE = 'jsonb', INITCOND = '{}');
CREATE AGGREGATE joined (BASETYPE = 'text', SFUNC = 'textcat', STYPE = 'text', FINALFUNC = 'upper');
SELECT merged(j ORDER BY t), joined(t ORDER BY t) FROM (VALUES ('{"a": 1}'::jsonb, 'x'), ('{"b": 2}', 'y')) v (j, t);
