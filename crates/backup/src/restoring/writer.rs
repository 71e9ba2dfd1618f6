//! [`Writer`]: brings the rows of a piece of a restore to their ranges.

use base::Key;
use bytes::Bytes;
use jobs::{PieceRun, Result};
use txn::{ExistingKeys, LoadError, LoadOptions, LoadSplits, Loader};

use crate::Service;

/// Writes sorted blocks.
pub(crate) struct Writer<'a> {
    run: &'a PieceRun,
    loader: Loader,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(service: &Service, run: &'a PieceRun) -> Writer<'a> {
        let node = service.node();
        let range_bytes = node.default_zone().range_max_bytes / 2;
        let options = LoadOptions {
            // An earlier attempt may have come further than its checkpoint.
            existing: ExistingKeys::Replace,
            guard: Some(run.load_guard()),
            shard_around: Some(catalog::Place::shard_around),
            splits: Some(LoadSplits { ranges: node.ranges.clone(), range_bytes }),
        };
        Writer { run, loader: node.coordinator.loader(options).for_restore() }
    }

    /// With `ends_storage`, the keys of other tables may lie between these rows and the next ones.
    pub(crate) async fn write(&mut self, rows: &[(Key, Bytes)], ends_storage: bool) -> Result<()> {
        let loader = &mut self.loader;
        let adding = async {
            for (key, value) in rows {
                loader.add(key.as_bytes(), value).await?;
            }
            if ends_storage { loader.end_block().await } else { Ok(()) }
        };
        let added = adding.await;
        self.conclude(added).await
    }

    /// Waits until all rows so far are durable.
    pub(crate) async fn flush(&mut self) -> Result<()> {
        let flushed = self.loader.flush().await.map(drop);
        self.conclude(flushed).await
    }

    async fn conclude(&self, outcome: std::result::Result<(), LoadError>) -> Result<()> {
        match outcome {
            Ok(()) => Ok(()),
            Err(LoadError::Failed(error)) => Err(self.run.write_failed(error).await),
            Err(duplicate) => Err(datum::Error::internal(duplicate.to_string()).into()),
        }
    }
}
