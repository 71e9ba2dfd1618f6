//! The job that deletes the expired rows of one table, or the keys of one database: one pass of the search, from its
//! checkpoint on.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Timestamp};
use bytes::Bytes;
use catalog::DescriptorId;
use datum::Error;
use datum::error::sqlstate;
use jobs::{Outcome, PieceRun, Run, Worker, decode, encode};
use proto::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::Service;
use crate::deleter::Deleter;
use crate::idempotency_keys::KeyEntries;
use crate::plan::{Plan, Position};

/// How often a search that deletes nothing saves its position.
const SAVE_EVERY: Duration = Duration::from_secs(5);

/// The stored details of a job.
#[derive(Serialize, Deserialize)]
pub struct Details {
    /// The table, or the database of the idempotency keys.
    pub table: u32,
    /// It deletes the rows that had expired by then. So it ends, however fast rows expire.
    pub cutoff: Timestamp,
}

/// The stored checkpoint of a job.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Progress {
    /// The page that is being deleted.
    position: Position,
    pub deleted: u64,
    /// Of the pages before that one.
    left: Leftovers,
}

/// The expired rows that a job has not deleted.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Leftovers {
    /// They were locked or already gone, or a trigger has kept them.
    pub skipped: u64,
    failed: u64,
    first_error: Option<String>,
}

/// The stored result of a job.
#[derive(Serialize, Deserialize)]
pub struct Summary {
    pub deleted: u64,
    /// No row is left that had expired by its cutoff.
    pub is_complete: bool,
}

impl Leftovers {
    /// Counts a row that cannot be deleted.
    pub fn add_failure(&mut self, error: &Error) {
        self.failed += 1;
        self.first_error.get_or_insert_with(|| error.fields().message.clone());
    }

    fn add(&mut self, more: Leftovers) {
        self.skipped += more.skipped;
        self.failed += more.failed;
        self.first_error = self.first_error.take().or(more.first_error);
    }
}

pub struct TtlWorker(pub Arc<Service>);

impl Worker for TtlWorker {
    fn run<'a>(&'a self, job: &'a Run) -> BoxFuture<'a, jobs::Result<Outcome>> {
        Box::pin(run(&self.0, job))
    }

    fn run_piece<'a>(&'a self, _: &'a PieceRun) -> BoxFuture<'a, jobs::Result<Bytes>> {
        Box::pin(async { Err(Error::internal("a job of row TTL has no pieces").into()) })
    }

    /// What it has deleted stays deleted.
    fn revert<'a>(&'a self, _: &'a Run) -> BoxFuture<'a, jobs::Result<()>> {
        Box::pin(async { Ok(()) })
    }
}

async fn run(service: &Service, job: &Run) -> jobs::Result<Outcome> {
    let Details { table, cutoff } = decode(job.details())?;
    if service.node.is_standby() {
        // The deletions of the primary arrive with its other changes.
        let summary = Summary { deleted: 0, is_complete: false };
        return Ok(Outcome { result: encode(&summary), warnings: Vec::new() });
    }
    let until = exec::to_postgres(cutoff.wall);
    let mut progress: Progress = match job.checkpoint() {
        Some(bytes) => decode(bytes)?,
        None => Progress::default(),
    };
    if let Some(entries) = KeyEntries::of(service, DescriptorId(table)).await? {
        return run_on_keys(service, job, entries, cutoff, progress).await;
    }
    let (mut last_plan, mut saved) = (None, Instant::now());
    let has_searched_all = loop {
        if !crate::IS_ENABLED.get() {
            break false;
        }
        last_plan = Plan::current(service, DescriptorId(table), last_plan).await?;
        let Some(plan) = last_plan.as_ref().filter(|plan| !plan.table.ttl.is_paused()) else { break false };
        let Some(page) = plan.read(service, &progress.position, until).await? else { break true };
        let mut left = Leftovers::default();
        if !page.keys.is_empty() {
            let deleter = Deleter::new(service, plan, &page.source, job.saver(), until, &mut progress)?;
            match deleter.delete(&page.keys).await? {
                Some(undeleted) => left = undeleted,
                // The table has changed. The next plan reads the page again.
                None => continue,
            }
        }
        for error in &page.errors {
            left.add_failure(error);
        }
        service.metrics.skipped.add(left.skipped);
        service.metrics.failed.add(left.failed);
        progress.left.add(left);
        progress.position = page.next;
        if saved.elapsed() >= SAVE_EVERY {
            job.save(encode(&progress)).await?;
            saved = Instant::now();
        }
    };
    let Progress { deleted, left: Leftovers { skipped, failed, first_error }, .. } = progress;
    let summary = Summary { deleted, is_complete: has_searched_all && skipped + failed == 0 };
    let warning = first_error
        .map(|error| Error::new(sqlstate::WARNING, format!("could not delete {failed} row(s): {error}")));
    Ok(Outcome { result: encode(&summary), warnings: warning.into_iter().collect() })
}

async fn run_on_keys(
    service: &Service,
    job: &Run,
    entries: KeyEntries,
    cutoff: Timestamp,
    mut progress: Progress,
) -> jobs::Result<Outcome> {
    let mut saved = Instant::now();
    while let Some(page) = entries.read(service, &progress.position).await? {
        let expired = page.entries.into_iter().filter(|(_, expires)| *expires <= cutoff);
        let expired: Vec<Key> = expired.map(|(key, _)| key).collect();
        let count = expired.len() as u64;
        (progress.position, progress.deleted) = (page.next, progress.deleted + count);
        if count > 0 || saved.elapsed() >= SAVE_EVERY {
            entries.delete(service, expired, cutoff, (job.saver(), encode(&progress))).await?;
            service.metrics.deleted.add(count);
            saved = Instant::now();
        }
    }
    let summary = Summary { deleted: progress.deleted, is_complete: true };
    Ok(Outcome { result: encode(&summary), warnings: Vec::new() })
}
