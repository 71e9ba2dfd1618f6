//! [`TargetWriter`]: brings the entries of a piece into their order, and writes them.
//!
//! ```text
//!   a page whose entries go on ascending ───────────────┬─► sorted blocks
//!   any other page ──► sorter ── at the end of the run ─┘
//! ```

use base::Key;
use base::memory::Reservation;
use exec_state::basics::error::{corrupt, from_txn};
use exec_state::basics::planted::{self, Bug};
use jobs::{PieceRun, Result};
use txn::{Entries, ExistingKeys, LoadError, LoadOptions, Loader, Sorter};

use super::context::BuildContext;

base::threshold! {
    /// An online build takes this much from its sorter at once.
    BATCH_BYTES: usize = 1 << 20, Bytes "ddl.batch_bytes", drawn 256..=(16 << 10);
}

/// Writes the entries of one step.
pub(super) struct TargetWriter<'a> {
    context: &'a BuildContext,
    run: &'a PieceRun,
    sorter: Sorter,
    /// The size of its temporary files.
    spilled: Reservation,
    loader: Loader,
    /// The key that was written last in this run.
    last_key: Vec<u8>,
}

impl<'a> TargetWriter<'a> {
    pub fn new(context: &'a BuildContext, run: &'a PieceRun) -> TargetWriter<'a> {
        let coordinator = &context.node.coordinator;
        // An earlier attempt may have written the same keys, with other results of a volatile default.
        let options = LoadOptions {
            existing: ExistingKeys::Replace,
            guard: Some(run.load_guard()),
            shard_around: Some(catalog::Place::shard_around),
            ..LoadOptions::default()
        };
        let loader = coordinator.loader(options);
        TargetWriter {
            context,
            run,
            sorter: coordinator.sorter(&context.memory),
            spilled: context.shared.temp_file_room(),
            loader,
            last_key: Vec::new(),
        }
    }

    /// Adds the entries of a page of rows.
    pub async fn add(&mut self, entries: Entries) -> Result<()> {
        let is_in_order =
            self.sorter.count() == 0 && !entries.is_empty() && entries.get(0).0 > self.last_key.as_slice();
        if is_in_order && entries.is_ascending() {
            return self.write(entries).await;
        }
        entries.iter().for_each(|(key, value)| self.sorter.push(key, value));
        checked(self.run, self.sorter.make_room().await).await?;
        let added = self.sorter.spilled_bytes().saturating_sub(self.spilled.bytes());
        if added > 0 {
            self.context.shared.grow_temp_file(&mut self.spilled, added)?;
        }
        Ok(())
    }

    /// Makes all entries so far durable (IB1). It stops early if it notices a key twice, and returns that key.
    pub async fn end_run(&mut self) -> Result<Option<Key>> {
        let empty = self.context.node.coordinator.sorter(&self.context.memory);
        let sorted = checked(self.run, std::mem::replace(&mut self.sorter, empty).finish().await).await?;
        let mut reader = sorted.reader();
        while let Some(entries) = checked(self.run, reader.next(BATCH_BYTES.get()).await).await? {
            if let Some((key, _)) = reader.duplicate() {
                return Ok(Some(key.clone()));
            }
            self.write(entries).await?;
        }
        if !planted::on(Bug::SaveBeforeFlush)
            && let Err(error) = self.loader.flush().await
        {
            return Err(load_failed(self.run, error).await);
        }
        self.last_key.clear();
        self.spilled.clear();
        Ok(None)
    }

    /// Writes at least one entry.
    async fn write(&mut self, entries: Entries) -> Result<()> {
        if let Some(limits) = self.context.shared.limits() {
            limits.before_job_writes(entries.bytes() as u64).await;
        }
        let previous = std::mem::replace(&mut self.last_key, entries.get(entries.len() - 1).0.to_vec());
        match load(&mut self.loader, &entries, &previous).await {
            Ok(()) => Ok(()),
            Err(error) => Err(load_failed(self.run, error).await),
        }
    }
}

async fn load(loader: &mut Loader, entries: &Entries, previous: &[u8]) -> std::result::Result<(), LoadError> {
    let mut region = previous.first().copied();
    for position in 0..entries.len() {
        let (key, value) = entries.get(position);
        // Other tables lie between the indexes outside of shards and those in shards. A block would latch them too.
        if key.first().copied() != region {
            region = key.first().copied();
            loader.end_block().await?;
        }
        loader.add(key, value).await?;
    }
    Ok(())
}

async fn load_failed(run: &PieceRun, error: LoadError) -> jobs::Error {
    match error {
        LoadError::Failed(error) => run.write_failed(error).await,
        LoadError::Duplicate(_) => corrupt("a block that may replace keys was refused for one").into(),
    }
}

/// A result of the sorter. A full disk pauses the job, and other faults of this node do not repeat without end.
async fn checked<T>(run: &PieceRun, result: txn::Result<T>) -> Result<T> {
    match result {
        Ok(value) => Ok(value),
        Err(txn::Error::DiskFull) => Err(run.write_failed(txn::Error::DiskFull).await),
        Err(error) => Err(jobs::Error::External(from_txn(&error))),
    }
}
