//! PostgreSQL's storage parameters of tables. Holdfast stores them for dumps and for `pg_class.reloptions`.

/// Whether PostgreSQL has such a parameter for a table or a materialized view.
pub fn is_storage_parameter(name: &str) -> bool {
    const NAMES: [&str; 5] = [
        "fillfactor",
        "log_autovacuum_min_duration",
        "parallel_workers",
        "toast_tuple_target",
        "user_catalog_table",
    ];
    NAMES.contains(&name) || name.starts_with("autovacuum_") || name.starts_with("vacuum_")
}
