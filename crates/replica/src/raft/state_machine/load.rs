//! Applies the block of a load (IN4 and IN5 of docs/internals/ingestion.md).
//!
//! ```text
//!   write the earlier entries ─► write the block to a file ─► ingest it (durable) ─► write the applied index
//! ```
//!
//! The engine is not flushed for it. So a crash can leave the block in the engine, and lose earlier entries. The log
//! then replays all of them in their order, and the replica ends with the same bytes.

use std::io;
use std::sync::Arc;

use proto::Load;

use super::{StateMachine, failed};
use crate::disk_admission::DISK_FULL_RETRY;
use crate::planted::Bug;
use crate::raft::types::RaftEntry;

impl StateMachine {
    /// Whether all earlier entries must be written before this one is applied. They may delete keys of its block.
    /// A merge may quarantine the replica, whose stored descriptor must then tell whether it has a vote.
    pub(super) fn begins_batch(&self, entry: &RaftEntry) -> bool {
        let openraft::EntryPayload::Normal(proposal) = &entry.payload else { return false };
        proposal.0.commands.iter().any(|command| {
            command.merge.is_some() || command.load.is_some() && !self.bugs.has(Bug::LoadOvertakesBatch)
        })
    }

    /// Ingests the block of the last entry, if it has one.
    pub(super) async fn ingest_load(&mut self) -> io::Result<()> {
        let Some(load) = self.load.take() else { return Ok(()) };
        if self.bugs.has(Bug::AppliedBeforeIngestion) {
            self.write(&mut storage::WriteBatch::new()).await?;
            self.data.sync().map_err(failed)?;
            tokio::time::sleep(DISK_FULL_RETRY).await;
        }
        let load: Arc<Load> = Arc::from(load);
        let mut waiting = None;
        let mut ingested = self.try_to_ingest(load.clone()).await;
        while self.log.waiting_for_room().must_wait(&ingested, &mut waiting) {
            tokio::time::sleep(DISK_FULL_RETRY).await;
            ingested = self.try_to_ingest(load.clone()).await;
        }
        ingested.map_err(failed)?;
        base::sometimes!("a block was ingested");
        self.metrics.blocks_ingested.inc();
        self.metrics.ingested_bytes.add(load.block.expanded_bytes);
        Ok(())
    }

    async fn try_to_ingest(&self, load: Arc<Load>) -> storage::Result<()> {
        let data = self.data.clone();
        let checks = (!self.bugs.has(Bug::LoadOvertakesCheck)).then(|| self.check_snapshots.clone());
        let work = move || -> storage::Result<()> {
            if let Some(checks) = checks {
                checks.make_durable(&*data)?;
            }
            storage::mvcc::load::ingest(&*data, &load)
        };
        self.env.run_blocking(work).await
    }
}
