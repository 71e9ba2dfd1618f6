-- In FROM, pg_sequence_parameters has a column for each option.
CREATE SEQUENCE ticket AS smallint START 7 INCREMENT 3 MAXVALUE 99 CYCLE;
SELECT * FROM pg_sequence_parameters('ticket'::regclass);
SELECT p.increment, p.data_type::regtype FROM pg_class c, pg_sequence_parameters(c.oid) p WHERE c.relname = 'ticket';
SELECT * FROM pg_sequence_parameters(NULL);
