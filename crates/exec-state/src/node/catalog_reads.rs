//! The catalog and the system keys for work outside of a session's transaction: logins, SET, and the jobs of the node.

use std::sync::Arc;
use std::time::Duration;

use base::{Key, Span, Timestamp};
use catalog::Snapshot;
use datum::Result;
use datum::error::sqlstate;
use proto::BoxFuture;
use txn::{Transaction, TxnOptions};

use crate::basics::error::from_txn;
use crate::node::{Node, stored_catalog};

/// A read of the past may use privileges that are this old.
const PRIVILEGES_AGE_MAX: Duration = Duration::from_secs(1);
/// How long such a read waits for the present catalog. Then it uses the last known one.
const CATALOG_WAIT_MAX: Duration = Duration::from_millis(500);
/// After such a wait, reads do not wait again for this long.
const CATALOG_PAUSE: Duration = Duration::from_secs(10);

impl Node {
    /// A transaction on keys whose snapshot never moves, and its catalog.
    pub(crate) fn read_keys_now(&self) -> BoxFuture<'_, Result<(Transaction, Arc<Snapshot>)>> {
        Box::pin(async move {
            let now = self.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
            let options = TxnOptions { read_at: Some(now), ..TxnOptions::default() };
            stored_catalog::begin_exactly(&self.catalog, options).await
        })
    }

    /// The catalog at a timestamp.
    ///
    /// # Errors
    /// 72000 if its versions have been removed.
    pub fn catalog_at(&self, at: Timestamp) -> BoxFuture<'_, Result<Arc<Snapshot>>> {
        let options = TxnOptions { read_at: Some(at), ..TxnOptions::default() };
        Box::pin(async move { Ok(stored_catalog::begin_exactly(&self.catalog, options).await?.1) })
    }

    /// The catalog now. As for a session, this takes a read lease, so the next call needs no message.
    async fn load_catalog(&self) -> Result<Arc<Snapshot>> {
        Ok(stored_catalog::begin(&self.catalog, TxnOptions::default()).await?.1)
    }

    /// The catalog now. Without a quorum the past can still be read, so then it is the last known one.
    pub fn catalog_for_privileges(&self) -> BoxFuture<'_, Result<Arc<Snapshot>>> {
        Box::pin(async move {
            let is_cut_off = self.coordinator.sender().is_cut_off(&catalog::keys::catalog_version()).await;
            if is_cut_off && self.catalog.latest().version > 0 {
                return Ok(self.last_closed_catalog().await);
            }
            match self.load_catalog().await {
                Err(error) if error.code() == sqlstate::CANNOT_CONNECT_NOW => {
                    Some(self.last_closed_catalog().await).filter(|known| known.version > 0).ok_or(error)
                }
                found => found,
            }
        })
    }

    /// CO6: the newest catalog that the node can have without a quorum. An idle node has loaded none for a long time, but
    /// its replicas have got each change.
    async fn last_closed_catalog(&self) -> Arc<Snapshot> {
        let (sender, version) = (self.coordinator.sender(), catalog::keys::catalog_version());
        let spans = [Span::point(version.clone()), catalog::keys::descriptors()];
        let closed_ts = match sender.closed_over(&spans, Timestamp::ZERO).await {
            Some(closed_ts) => Some(closed_ts),
            None => sender.closed_within_reach(&version, Timestamp::MAX).await,
        };
        if let Some(closed_ts) = closed_ts
            && let Err(error) = self.catalog_at(closed_ts).await
        {
            tracing::debug!(%error, "cannot read the catalog at its closed timestamp");
        }
        self.catalog.latest()
    }

    /// Keeps the node's latest catalog recent, also if all of its sessions only read the past.
    /// Returns the read that the caller must await, if one is due.
    pub fn follow_catalog(&self) -> Option<BoxFuture<'_, ()>> {
        let clock = self.env.clock();
        let now = clock.monotonic();
        if now < *self.catalog_due.lock() {
            return None;
        }
        Some(Box::pin(async move {
            let loaded = tokio::time::timeout(CATALOG_WAIT_MAX, self.catalog_for_privileges()).await;
            *self.catalog_due.lock() = now + if loaded.is_ok() { PRIVILEGES_AGE_MAX } else { CATALOG_PAUSE };
        }))
    }

    /// The catalog now. This takes no read lease, which DDL would have to take back.
    pub fn newest_catalog(&self) -> BoxFuture<'_, Result<Arc<Snapshot>>> {
        Box::pin(async move {
            let known = self.catalog.latest();
            if known.version > 0 && self.is_sole_gateway() {
                return Ok(known);
            }
            let options = TxnOptions { read_only: true, ..TxnOptions::default() };
            Ok(stored_catalog::begin_exactly(&self.catalog, options).await?.1)
        })
    }

    /// Writes and deletes system keys in one transaction.
    pub fn write(&self, writes: Vec<(Key, Option<Vec<u8>>)>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let done = self.coordinator.run(TxnOptions::default(), |tx| {
                let writes = writes.clone();
                Box::pin(async move {
                    writes.into_iter().try_for_each(|(key, value)| match value {
                        Some(value) => tx.put(key, value.into()),
                        None => tx.delete(key),
                    })
                })
            });
            done.await.map_err(|error| from_txn(&error))
        })
    }

    /// An id for an object that has no descriptor.
    pub fn next_oid(&self) -> BoxFuture<'_, Result<u32>> {
        self.catalog.next_id()
    }
}
