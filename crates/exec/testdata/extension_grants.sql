-- GRANT and REVOKE did not find the function of pg_stat_statements under the schema of its extension, as a dump names it.
CREATE SCHEMA tools;
CREATE EXTENSION pg_stat_statements SCHEMA tools;
GRANT EXECUTE ON FUNCTION tools.pg_stat_statements_reset(userid oid, dbid oid, queryid bigint) TO PUBLIC;
REVOKE ALL ON FUNCTION tools.pg_stat_statements_reset FROM PUBLIC;
DROP EXTENSION pg_stat_statements;
DROP SCHEMA tools;
