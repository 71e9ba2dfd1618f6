//! What Holdfast has in place of extensions that it lacks. It is the hint of the error of CREATE EXTENSION, which
//! `holdfast move check` also prints. docs/sql/extensions.md has the same list.

/// The names of extensions, and what to use for them.
const ALTERNATIVES: &[(&[&str], &str)] = &[
    (
        &["postgis"],
        "For distances between places and for the nearest places, use the extension earthdistance.",
    ),
    (&["vchord", "vectors", "vectorscale"], "Use the extension vector, with an hnsw or ivfflat index."),
    (&["timescaledb"], "Use PARTITION BY RANGE, a row TTL to delete old rows, and materialized views."),
    (&["pg_partman"], "Create partitions in a job of pg_cron, or delete old rows with a row TTL."),
    (&["pgagent"], "Use the extension pg_cron."),
    (
        &["citus"],
        "Holdfast distributes all tables by itself. create_distributed_table works without the extension.",
    ),
    (&["pglogical"], "Use CREATE PUBLICATION and CREATE SUBSCRIPTION."),
    (
        &["dblink", "postgres_fdw"],
        "To read the tables of another database, copy them with CREATE SUBSCRIPTION.",
    ),
    (&["file_fdw"], "Load the file with COPY or holdfast import."),
    (&["pg_net", "http"], "To send changes of rows to a web server, use CREATE CHANGEFEED with a webhook."),
    (&["pgmq"], "Keep the queue in a table, and read it with FOR UPDATE SKIP LOCKED."),
    (&["pgaudit"], "Use the setting audit_log."),
    (&["pg_hint_plan"], "Pin a plan with holdfast_pin_plan."),
    (&["pg_stat_monitor"], "Use pg_stat_statements and holdfast_statement_history."),
    (&["plpgsql_check"], "Use the function holdfast_check_routine."),
    (&["pg_repack", "pg_squeeze"], "Holdfast frees the space of old rows by itself."),
    (&["pg_uuidv7"], "Use the function uuidv7."),
    (&["pgsodium", "pgjwt"], "For hashes, signatures with HMAC and encryption, use the extension pgcrypto."),
    (&["pg_bigm", "pgroonga"], "Use the extension pg_trgm, or text search with a GIN index."),
    (
        &["moddatetime", "insert_username", "autoinc"],
        "Set the column of NEW in a BEFORE trigger in PL/pgSQL.",
    ),
    (&["intagg"], "Use array_agg and unnest."),
    (&["plv8", "plpython3u", "plperl", "pltcl"], "Write the functions in PL/pgSQL or SQL."),
];

pub(super) fn alternative(extension: &str) -> Option<&'static str> {
    ALTERNATIVES.iter().find(|(names, _)| names.contains(&extension)).map(|(_, alternative)| *alternative)
}
