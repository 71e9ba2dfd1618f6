//! Functions that exist for clients of PostgreSQL and have a fixed result, or none.

use datum::{Datum, Result, Type};

use super::{Call, SessionFunction, function, unsupported};

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("age_xid", |_| Ok(Datum::Int4(0))),
    function("mxid_age", |_| Ok(Datum::Int4(0))),
    function("pg_is_in_recovery", |_| Ok(Datum::Bool(false))),
    function("pg_is_wal_replay_paused", |_| Ok(Datum::Bool(false))),
    function("pg_jit_available", |_| Ok(Datum::Bool(false))),
    function("pg_notification_queue_usage", |_| Ok(Datum::Float8(0.0))),
    function("pg_reload_conf", |_| Ok(Datum::Bool(true))),
    function("pg_safe_snapshot_blocking_pids", |_| Ok(Datum::array(Type::Int4, Vec::new()))),
    function("pg_stat_clear_snapshot", null),
    function("pg_stat_reset", null),
    function("pg_tablespace_location", |_| Ok(Datum::text(""))),
    function("pg_tablespace_size", |_| Ok(Datum::Int8(0))),
    // Features that do not exist here: extended statistics, collation versions, replicas …
    function("inet_server_addr", null),
    function("inet_server_port", null),
    function("pg_collation_actual_version", null),
    function("pg_column_compression", null),
    function("pg_database_collation_actual_version", null),
    function("pg_get_replica_identity_index", null),
    function("pg_get_statisticsobjdef", null),
    function("pg_get_statisticsobjdef_columns", null),
    function("pg_get_statisticsobjdef_expressions", null),
    function("pg_relation_filepath", null),
    function("pg_xact_commit_timestamp", null),
    function("txid_current_if_assigned", null),
    function("txid_status", null),
    // A statement can name these, but fails when it calls them.
    function("pg_listening_channels", |call| Err(unsupported(call.name))),
    function("setseed", |call| Err(unsupported(call.name))),
];

fn null(_: &Call<'_>) -> Result<Datum> {
    Ok(Datum::Null)
}
