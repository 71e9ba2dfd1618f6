//! pg_stat_progress_create_index. As in PostgreSQL, everybody sees which sessions build an index. The rest is for roles
//! with the privileges of the session's role, or of pg_read_all_stats.

use catalog::system_tables::statistics::PG_STAT_PROGRESS_CREATE_INDEX;
use datum::{Batch, Datum, Result};
use serde::{Deserialize, Serialize};

use super::rows::{Rows, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_STAT_PROGRESS_CREATE_INDEX, progress)];

/// The index build of a session, as other nodes are told.
#[derive(Serialize, Deserialize)]
pub struct IndexBuild {
    /// The session's process id.
    pub pid: i32,
    /// The OID of its database.
    pub database: u32,
    /// The name of that.
    pub database_name: String,
    /// The role that has logged in.
    pub user: String,
    /// The OID of the table.
    pub table: u32,
    /// The OID of the index.
    pub index: u32,
    /// Such as `CREATE INDEX`.
    pub command: String,
    /// What it does now.
    pub phase: String,
    /// The number of sessions in its present wait, with those that have ended.
    pub lockers_total: u64,
    /// The process ids of those that are left.
    pub lockers: Vec<i32>,
    /// The estimated number of rows; 0 if it is unknown.
    pub tuples_total: u64,
    /// The rows that are done.
    pub tuples_done: u64,
    /// The number of partitions.
    pub partitions_total: u64,
    /// The partitions that are done.
    pub partitions_done: u64,
}

fn progress(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let (mut rows, viewer) = (Rows::new(&PG_STAT_PROGRESS_CREATE_INDEX), ctx.viewer()?);
    let count = |count: u64| Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX));
    for build in &ctx.report.index_builds {
        // Queries divide by the number of blocks, so it is never 0. A row counts as a block.
        let (tuples_total, blocks_done) = match build.tuples_total {
            0 => (0, 0),
            estimate => (estimate.max(build.tuples_done), build.tuples_done),
        };
        let details = [
            ("relid", Datum::Oid(build.table)),
            ("index_relid", Datum::Oid(build.index)),
            ("command", text(&build.command)),
            ("phase", text(&build.phase)),
            ("lockers_total", count(build.lockers_total)),
            ("lockers_done", count(build.lockers_total.saturating_sub(build.lockers.len() as u64))),
            ("current_locker_pid", Datum::Int8(build.lockers.first().map_or(0, |pid| i64::from(*pid)))),
            ("blocks_total", count(tuples_total.max(1))),
            ("blocks_done", count(blocks_done)),
            ("tuples_total", count(tuples_total)),
            ("tuples_done", count(build.tuples_done)),
            ("partitions_total", count(build.partitions_total)),
            ("partitions_done", count(build.partitions_done)),
        ];
        let is_seen = viewer.sees_sessions_of(&build.user);
        let details = details.map(|(name, value)| (name, if is_seen { value } else { Datum::Null }));
        rows.push(details.into_iter().chain([
            ("pid", Datum::Int4(build.pid)),
            ("datid", Datum::Oid(build.database)),
            ("datname", text(&build.database_name)),
        ]));
    }
    Ok(rows.done())
}
