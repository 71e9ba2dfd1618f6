//! [`BuildProgress`]: how far the index build of a session is, for pg_stat_progress_create_index.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use catalog::{IndexId, Snapshot, TableDescriptor};
use parking_lot::Mutex;
use system_views::IndexBuild;

use super::SessionShared;

/// How far a build is.
#[derive(Clone, Debug, Default)]
pub struct BuildProgress {
    pub table: u32,
    /// The OID of the index.
    pub index: u32,
    pub command: &'static str,
    pub phase: &'static str,
    /// An estimate; 0 if there is none.
    pub tuples_total: u64,
    pub tuples_done: u64,
    /// The process ids of the sessions that it waits for.
    pub lockers: Vec<i32>,
    pub partitions_total: u64,
    pub partitions_done: u64,
}

/// The build that a session shows.
#[derive(Default)]
pub(crate) struct ShownBuild {
    /// Spares the mutex at the end of each statement.
    is_some: AtomicBool,
    /// With the greatest number of lockers in its present wait.
    progress: Mutex<Option<(BuildProgress, usize)>>,
}

impl SessionShared {
    /// Sets the session's row of pg_stat_progress_create_index. The end of the statement removes it.
    pub fn show_build(&self, progress: Option<BuildProgress>) {
        if progress.is_none() && !self.build.is_some.load(Ordering::Relaxed) {
            return;
        }
        let mut shown = self.build.progress.lock();
        self.build.is_some.store(progress.is_some(), Ordering::Relaxed);
        let earlier = shown.as_ref().map_or(0, |(_, lockers)| *lockers);
        *shown = progress.map(|progress| {
            let lockers = if progress.lockers.is_empty() { 0 } else { progress.lockers.len().max(earlier) };
            (progress, lockers)
        });
    }

    pub(crate) fn shown_build(&self, catalog: &catalog::Snapshot) -> Option<IndexBuild> {
        let (progress, lockers_total) = self.build.progress.lock().clone()?;
        Some(IndexBuild {
            pid: self.pid,
            database: self.database.0,
            database_name: self.database_name.clone(),
            user: self.shown_user(catalog),
            table: progress.table,
            index: progress.index,
            command: progress.command.to_owned(),
            phase: progress.phase.to_owned(),
            lockers_total: lockers_total as u64,
            lockers: progress.lockers,
            tuples_total: progress.tuples_total,
            tuples_done: progress.tuples_done,
            partitions_total: progress.partitions_total,
            partitions_done: progress.partitions_done,
        })
    }
}

/// Shows a build inside of the session's transaction, until it is dropped.
pub struct BlockingBuild {
    shared: Arc<SessionShared>,
    progress: BuildProgress,
}

impl BlockingBuild {
    pub fn begin(
        table: &TableDescriptor,
        index: IndexId,
        committed: &Snapshot,
        shared: &Arc<SessionShared>,
    ) -> BlockingBuild {
        let oid = table.index(index).map(|index| index.oid);
        let exists = oid.is_some_and(|oid| committed.index_by_oid(oid).is_some());
        let progress = BuildProgress {
            table: table.id.0,
            index: oid.map_or(0, |oid| oid.0),
            command: if exists { "REINDEX" } else { "CREATE INDEX" },
            phase: "building index: scanning table",
            tuples_total: committed.statistics(table.id).map_or(0, |known| known.rows as u64),
            ..BuildProgress::default()
        };
        shared.show_build(Some(progress.clone()));
        BlockingBuild { shared: shared.clone(), progress }
    }

    /// The build goes on to its next rows. Those before them are done.
    pub fn next_rows(&mut self, rows: usize) {
        self.shared.show_build(Some(self.progress.clone()));
        self.progress.tuples_done += rows as u64;
    }
}

impl Drop for BlockingBuild {
    fn drop(&mut self) {
        self.shared.show_build(None);
    }
}
