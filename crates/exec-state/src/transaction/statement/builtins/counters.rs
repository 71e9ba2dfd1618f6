//! Functions on the counters of tables, indexes and databases. They show what the views pg_stat_* show.

use catalog::system;
use datum::{Datum, Result};
use system_views::{Counter, CounterReport};

use super::definition::{Call, SessionFunction, function};
use crate::basics::api::void;
use crate::node::totals::DATABASES;
use crate::observation::counters::RecallCheck;
use crate::transaction::statement::Measurement;

/// The functions of this file.
pub(super) static FUNCTIONS: &[SessionFunction] = &[
    function("holdfast_index_recall", index_recall),
    function("pg_stat_get_numscans", pg_stat_get_numscans),
    function("pg_stat_get_live_tuples", pg_stat_get_live_tuples),
    function("pg_stat_get_blocks_fetched", |call| blocks(call, true)),
    function("pg_stat_get_blocks_hit", |call| blocks(call, false)),
    function("pg_stat_get_mod_since_analyze", |call| {
        since(call, Counter::Changes, Counter::ChangesAtAnalyze)
    }),
    function("pg_stat_get_ins_since_vacuum", |call| {
        since(call, Counter::Inserted, Counter::InsertedAtVacuum)
    }),
    function("pg_stat_get_tuples_returned", |call| of_relation(call, Counter::RowsRead)),
    function("pg_stat_get_tuples_fetched", |call| of_relation(call, Counter::RowsFetched)),
    function("pg_stat_get_tuples_inserted", |call| of_relation(call, Counter::Inserted)),
    function("pg_stat_get_tuples_updated", |call| of_relation(call, Counter::Updated)),
    function("pg_stat_get_tuples_hot_updated", |call| of_relation(call, Counter::UpdatedInPlace)),
    function("pg_stat_get_tuples_deleted", |call| of_relation(call, Counter::Deleted)),
    function("pg_stat_get_analyze_count", |call| of_relation(call, Counter::Analyzes)),
    function("pg_stat_get_autoanalyze_count", |call| of_relation(call, Counter::AutoAnalyzes)),
    function("pg_stat_get_vacuum_count", |call| of_relation(call, Counter::Vacuums)),
    function("pg_stat_get_last_analyze_time", |call| of_relation(call, Counter::LastAnalyze)),
    function("pg_stat_get_last_autoanalyze_time", |call| of_relation(call, Counter::LastAutoAnalyze)),
    function("pg_stat_get_last_vacuum_time", |call| of_relation(call, Counter::LastVacuum)),
    function("pg_stat_get_xact_numscans", |call| of_transaction(call, Counter::Scans)),
    function("pg_stat_get_xact_tuples_returned", |call| of_transaction(call, Counter::RowsRead)),
    function("pg_stat_get_xact_tuples_fetched", |call| of_transaction(call, Counter::RowsFetched)),
    function("pg_stat_get_xact_tuples_inserted", |call| of_transaction(call, Counter::Inserted)),
    function("pg_stat_get_xact_tuples_updated", |call| of_transaction(call, Counter::Updated)),
    function("pg_stat_get_xact_tuples_hot_updated", |call| of_transaction(call, Counter::UpdatedInPlace)),
    function("pg_stat_get_xact_tuples_deleted", |call| of_transaction(call, Counter::Deleted)),
    function("pg_stat_get_db_xact_commit", |call| of_database(call, Counter::Commits)),
    function("pg_stat_get_db_xact_rollback", |call| of_database(call, Counter::Rollbacks)),
    function("pg_stat_get_db_tuples_returned", |call| of_database(call, Counter::RowsRead)),
    function("pg_stat_get_db_tuples_fetched", |call| of_database(call, Counter::RowsFetched)),
    function("pg_stat_get_db_tuples_inserted", |call| of_database(call, Counter::Inserted)),
    function("pg_stat_get_db_tuples_updated", |call| of_database(call, Counter::Updated)),
    function("pg_stat_get_db_tuples_deleted", |call| of_database(call, Counter::Deleted)),
    function("pg_stat_get_db_deadlocks", |call| of_database(call, Counter::Deadlocks)),
    function("pg_stat_get_db_temp_files", |call| of_database(call, Counter::TempFiles)),
    function("pg_stat_get_db_temp_bytes", |call| of_database(call, Counter::TempBytes)),
    function("pg_stat_get_db_sessions", |call| of_database(call, Counter::Sessions)),
    function("pg_stat_get_db_sessions_abandoned", |call| of_database(call, Counter::SessionsAbandoned)),
    function("pg_stat_get_db_sessions_fatal", |call| of_database(call, Counter::SessionsFatal)),
    function("pg_stat_get_db_sessions_killed", |call| of_database(call, Counter::SessionsKilled)),
    function("pg_stat_get_db_session_time", |call| of_database(call, Counter::SessionTime)),
    function("pg_stat_get_db_active_time", |call| of_database(call, Counter::ActiveTime)),
    function("pg_stat_get_db_idle_in_transaction_time", |call| {
        of_database(call, Counter::IdleInTransactionTime)
    }),
    function("pg_stat_get_db_stat_reset_time", |call| of_database(call, Counter::Since)),
    function("pg_stat_get_db_numbackends", pg_stat_get_db_numbackends),
    function("pg_stat_reset", |call| call.session.reset_counters(None).map(|()| void())),
    function("pg_stat_reset_single_table_counters", reset_relation),
];

fn read(call: &Call<'_>, scope: u32, value: impl FnOnce(&CounterReport) -> Datum) -> Result<Datum> {
    let measurement = Measurement::Counters(scope);
    call.session.measured(measurement, |known| known.counters.get(&scope).map_or(Datum::Null, |it| value(it)))
}

fn of_relation(call: &Call<'_>, counter: Counter) -> Result<Datum> {
    read(call, call.session.catalog.database.0, |report| report.shown(call.oid(0), counter))
}

fn of_database(call: &Call<'_>, counter: Counter) -> Result<Datum> {
    read(call, DATABASES, |report| report.shown(call.oid(0), counter))
}

fn of_transaction(call: &Call<'_>, counter: Counter) -> Result<Datum> {
    Ok(Datum::Int8(call.session.shared.counters.in_transaction(call.oid(0), counter)))
}

fn since(call: &Call<'_>, counter: Counter, mark: Counter) -> Result<Datum> {
    read(call, call.session.catalog.database.0, |report| report.since(call.oid(0), counter, mark))
}

fn pg_stat_get_numscans(call: &Call<'_>) -> Result<Datum> {
    let catalog = &call.session.catalog;
    match catalog.snapshot.index_by_oid(call.oid(0)) {
        Some(_) => read(call, catalog.database.0, |report| report.index_scans(call.oid(0))),
        None => of_relation(call, Counter::Scans),
    }
}

/// The recall depends on all rows, also on those that policies hide. So to read the table is not enough.
fn index_recall(call: &Call<'_>) -> Result<Datum> {
    let (catalog, rights) = (&call.session.catalog, &call.session.rights);
    let found = catalog.snapshot.index_by_oid(call.oid(0));
    let Some((table, index)) = found.filter(|(table, _)| table.database == catalog.database) else {
        return Ok(Datum::Null);
    };
    if !rights.user.has_role(system::READ_ALL_STATS) {
        rights.require_maintainer(table.id)?;
    }
    read(call, catalog.database.0, |report| {
        RecallCheck::last(report, table, index).map_or(Datum::Null, |check| Datum::Float8(check.recall))
    })
}

fn pg_stat_get_live_tuples(call: &Call<'_>) -> Result<Datum> {
    let catalog = &call.session.catalog;
    match catalog.snapshot.table_by_id(call.oid(0)) {
        Some(table) => read(call, catalog.database.0, |report| report.live_rows(table, &catalog.snapshot)),
        None => Ok(Datum::Int8(0)),
    }
}

/// The hits of a table or an index, alone or with the blocks that were read for it.
fn blocks(call: &Call<'_>, with_reads: bool) -> Result<Datum> {
    let (catalog, id) = (&call.session.catalog, call.oid(0));
    read(call, catalog.database.0, |report| {
        let hits = match catalog.snapshot.table_by_id(id) {
            Some(table) => report.table_hits(table),
            None => report.index_hits(id),
        };
        Datum::Int8(hits.saturating_add(if with_reads { report.get(id, Counter::BLOCKS_READ) } else { 0 }))
    })
}

fn pg_stat_get_db_numbackends(call: &Call<'_>) -> Result<Datum> {
    let id = call.oid(0).0;
    call.session
        .measured(Measurement::Backends, |known| Datum::Int4(known.backends.get(&id).map_or(0, |n| *n)))
}

fn reset_relation(call: &Call<'_>) -> Result<Datum> {
    call.session.reset_counters(Some(call.oid(0))).map(|()| void())
}
