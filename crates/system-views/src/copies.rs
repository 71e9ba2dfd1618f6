//! pg_stat_progress_copy. It has the same rule for privileges as pg_stat_progress_create_index.

use catalog::system_tables::statistics::PG_STAT_PROGRESS_COPY;
use datum::{Batch, Datum, Result};
use serde::{Deserialize, Serialize};

use super::rows::{Rows, text};
use super::{VirtualContext, VirtualTable, virtual_table};

/// The tables of this file.
pub static TABLES: &[VirtualTable] = &[virtual_table(&PG_STAT_PROGRESS_COPY, progress)];

/// The COPY of a session, as other nodes are told.
#[derive(Clone, Serialize, Deserialize)]
pub struct CopyStatus {
    /// The session's process id.
    pub pid: i32,
    /// The OID of its database.
    pub database: u32,
    /// The name of that.
    pub database_name: String,
    /// The role that has logged in.
    pub user: String,
    /// The OID of the table; 0 for a query.
    pub table: u32,
    /// Where the rows come from or go.
    pub kind: CopyKind,
    /// How far it is.
    pub counts: CopyCounts,
}

/// Where the rows of a COPY come from or go.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum CopyKind {
    /// COPY FROM STDIN.
    FromClient,
    /// COPY TO STDOUT.
    ToClient,
    /// The first copy of a subscription.
    FromPublisher,
    /// COPY FROM a file of the node, since cluster version 9.
    FromFile,
}

/// What a COPY has done.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub struct CopyCounts {
    /// The bytes that it has received or sent.
    pub bytes: u64,
    /// The rows that it has inserted or sent.
    pub rows: u64,
    /// The rows that WHERE or a trigger has left out.
    pub excluded_rows: u64,
}

fn progress(ctx: &VirtualContext<'_>) -> Result<Batch> {
    let mut rows = Rows::new(&PG_STAT_PROGRESS_COPY);
    let viewer = ctx.viewer()?;
    let count = |count: u64| Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX));
    for copy in &ctx.report.copies {
        let (command, channel) = match copy.kind {
            CopyKind::FromClient => ("COPY FROM", "PIPE"),
            CopyKind::ToClient => ("COPY TO", "PIPE"),
            CopyKind::FromPublisher => ("COPY FROM", "CALLBACK"),
            CopyKind::FromFile => ("COPY FROM", "FILE"),
        };
        let details = [
            ("relid", Datum::Oid(copy.table)),
            ("command", text(command)),
            ("type", text(channel)),
            ("bytes_processed", count(copy.counts.bytes)),
            ("bytes_total", count(0)),
            ("tuples_processed", count(copy.counts.rows)),
            ("tuples_excluded", count(copy.counts.excluded_rows)),
        ];
        let is_seen = viewer.sees_sessions_of(&copy.user);
        let details = details.map(|(name, value)| (name, if is_seen { value } else { Datum::Null }));
        rows.push(details.into_iter().chain([
            ("pid", Datum::Int4(copy.pid)),
            ("datid", Datum::Oid(copy.database)),
            ("datname", text(&copy.database_name)),
        ]));
    }
    Ok(rows.done())
}
