//! Functions that exist for clients of PostgreSQL and have a fixed result, or none.
//! docs/reference/without-effect.md gives the reason for each.

use datum::{Datum, Result, Type};

use super::definition::{Call, SessionFunction, function};
use crate::basics::api::void;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("age_xid", |_| Ok(Datum::Int4(0))),
    function("mxid_age", |_| Ok(Datum::Int4(0))),
    function("pg_is_wal_replay_paused", |_| Ok(Datum::Bool(false))),
    function("pg_jit_available", |_| Ok(Datum::Bool(false))),
    function("pg_reload_conf", |_| Ok(Datum::Bool(true))),
    function("pg_restore_attribute_stats", |_| Ok(Datum::Bool(false))),
    function("pg_restore_relation_stats", |_| Ok(Datum::Bool(false))),
    function("pg_safe_snapshot_blocking_pids", |_| Ok(Datum::array(Type::Int4, Vec::new()))),
    function("pg_stat_clear_snapshot", |_| Ok(void())),
    function("pg_stat_force_next_flush", |_| Ok(void())),
    function("pg_stat_get_autovacuum_count", |_| Ok(Datum::Int8(0))),
    function("pg_stat_get_dead_tuples", |_| Ok(Datum::Int8(0))),
    function("pg_stat_get_last_autovacuum_time", null),
    function("pg_tablespace_location", |_| Ok(Datum::text(""))),
    // Features that do not exist here, such as files.
    function("inet_server_addr", null),
    function("inet_server_port", null),
    function("pg_column_compression", null),
    function("pg_relation_filepath", null),
    function("pg_xact_commit_timestamp", null),
];

fn null(_: &Call<'_>) -> Result<Datum> {
    Ok(Datum::Null)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    /// The names in the first column of the table in a section of the reference.
    fn listed(section: &str) -> BTreeSet<String> {
        let page = std::fs::read_to_string("../../docs/reference/without-effect.md").unwrap();
        let section = page.split("\n## ").find(|part| part.starts_with(section)).unwrap();
        let cells = section.lines().filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
        cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).map(str::to_owned).collect()
    }

    fn assert_same(listed: &BTreeSet<String>, in_code: &BTreeSet<String>) {
        let differences: Vec<_> = listed.symmetric_difference(in_code).collect();
        assert!(differences.is_empty(), "without-effect.md and the code differ in {differences:?}");
    }

    #[test]
    fn the_reference_lists_exactly_these_functions() {
        let names = super::FUNCTIONS.iter().map(|function| function.name.trim_end_matches("_xid").to_owned());
        assert_same(&listed("Functions with a fixed result"), &names.collect());
    }

    #[test]
    fn the_reference_lists_exactly_the_empty_relations() {
        let names = system_views::EMPTY_TABLES.iter().map(|empty| empty.table.name.to_owned());
        assert_same(&listed("Empty relations"), &names.collect());
    }
}
