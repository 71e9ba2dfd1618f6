//! [`Delivery`]: sends one block until it is applied, and cuts it where its range has been split.

use std::sync::Arc;

use base::{GroupId, Key, Timestamp, TxnId};
use proto::{Block, BlockBuilder, BoxFuture, Chunk, ExistingKeys, KvError, LoadRequest, Request, Response};

use super::{LOAD_DEADLINE, LoadError, LoadGuard, LoadOptions};
use crate::coordinator::Coordinator;
use crate::error::Error;
use crate::push::Waiter;
use crate::read::{Tries, unexpected};

/// The sends of one block.
pub(super) struct Delivery {
    coordinator: Arc<Coordinator>,
    /// IN2: all parts keep it, so that they recognise a send of the whole block whose answer was lost.
    id: TxnId,
    existing: ExistingKeys,
    guard: Option<Arc<dyn LoadGuard>>,
}

impl Delivery {
    pub(super) fn new(coordinator: Arc<Coordinator>, options: &LoadOptions) -> Delivery {
        let id = TxnId(coordinator.env.rng().next_u128());
        Delivery { coordinator, id, existing: options.existing, guard: options.guard.clone() }
    }

    /// Returns the timestamp of the part that was applied last.
    pub(super) fn run(self, block: Block) -> BoxFuture<'static, Result<Timestamp, LoadError>> {
        Box::pin(async move {
            // A block in flight is copied into messages, the log and its memtable.
            let _permit = self.coordinator.load_permits.acquire().await;
            let mut parts = vec![block];
            let mut newest_ts = Timestamp::ZERO;
            while let Some(part) = parts.pop() {
                match self.send(&part).await? {
                    Some(commit_ts) => newest_ts = newest_ts.max(commit_ts),
                    None => parts.extend(self.cut(&part).await?),
                }
            }
            Ok(newest_ts)
        })
    }

    /// Returns `None` if the block lies in several ranges.
    async fn send(&self, block: &Block) -> Result<Option<Timestamp>, LoadError> {
        let coordinator = &self.coordinator;
        let mut tries = Tries::start();
        while range_end(coordinator, &block.span.start).await? >= block.span.end {
            let checked_ts = match &self.guard {
                Some(guard) => guard.check().await?,
                None => coordinator.clock.wait_now().await.map_err(Error::from)?,
            };
            let request = LoadRequest {
                id: self.id,
                block: block.clone(),
                existing: self.existing,
                checked_ts,
                deadline: checked_ts.add(LOAD_DEADLINE),
            };
            match coordinator.send(Request::Load(Box::new(request))).await {
                Ok(Response::Committed(commit_ts)) => return Ok(Some(commit_ts)),
                Ok(Response::Duplicate(key)) => return Err(LoadError::Duplicate(key)),
                Ok(_) => return Err(unexpected("load").into()),
                Err(error) => self.absorb(error, checked_ts, &mut tries).await?,
            }
        }
        Ok(None)
    }

    /// Returns `Ok` if the block should be sent again.
    async fn absorb(&self, error: KvError, checked_ts: Timestamp, tries: &mut Tries) -> Result<(), Error> {
        let coordinator = &self.coordinator;
        if tries.count == 0 {
            // The first send may have waited long behind other blocks, in a healthy range.
            *tries = Tries::start();
        }
        let error = match error {
            KvError::Intents(intents) => {
                let txn = coordinator.fresh_ref(checked_ts);
                let waiter = Waiter { txn, older_max: coordinator.settings.wait_max };
                coordinator.push(intents, &waiter).await.map_err(|e| e.into_error(checked_ts))?;
                *tries = Tries::start();
                return Ok(());
            }
            // The check has become too old. The next send has a new one.
            KvError::Conflict { .. } | KvError::DeadlinePassed { .. } | KvError::BelowGcThreshold { .. } => {
                KvError::Unavailable { range: GroupId(0), why: format!("a block was refused: {error}") }
            }
            error => error,
        };
        coordinator.pause_to_repeat(error, self.id, checked_ts, tries).await
    }

    /// One block for each range.
    async fn cut(&self, block: &Block) -> Result<Vec<Block>, Error> {
        base::sometimes!("a block was cut after a split");
        let mut parts = Vec::new();
        let mut part = BlockBuilder::default();
        let mut end = Key::MIN;
        for chunk in &block.chunks {
            let chunk = Chunk::decode(chunk).map_err(|error| Error::Corrupt(error.to_string()))?;
            for (key, value) in chunk.entries() {
                if key >= end.as_bytes() {
                    parts.extend(part.finish());
                    end = range_end(&self.coordinator, &Key::from(key)).await?;
                }
                part.add(key, value);
            }
            tokio::task::yield_now().await;
        }
        parts.extend(part.finish());
        Ok(parts)
    }
}

/// The end of the range of a key, as far as this node knows.
pub(super) async fn range_end(coordinator: &Coordinator, key: &Key) -> Result<Key, Error> {
    let mut tries = Tries::start();
    loop {
        match coordinator.partition.piece_end(key).await {
            Ok(end) => return Ok(end),
            Err(error) => {
                coordinator.pause_to_repeat(error, TxnId::default(), Timestamp::ZERO, &mut tries).await?
            }
        }
    }
}
