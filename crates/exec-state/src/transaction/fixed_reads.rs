//! Transactions that only read at one timestamp, for work outside of a session.

use std::sync::Arc;

use catalog::Snapshot;
use datum::Result;
use proto::BoxFuture;
use txn::TxnOptions;

use super::Tx;
use crate::node::{Node, stored_catalog};

impl Node {
    /// A transaction whose snapshot never moves, and its catalog.
    pub fn read_now(&self) -> BoxFuture<'_, Result<(Tx, Arc<Snapshot>)>> {
        Box::pin(async move {
            let (txn, catalog) = self.read_keys_now().await?;
            Ok((Tx::detached_from(txn, catalog.clone(), &self.catalog), catalog))
        })
    }

    /// The same at a timestamp that this node's clock has passed.
    pub fn read_at(&self, read_ts: base::Timestamp) -> BoxFuture<'_, Result<(Tx, Arc<Snapshot>)>> {
        Box::pin(async move {
            let options = TxnOptions { read_at: Some(read_ts), ..TxnOptions::default() };
            let (txn, catalog) = stored_catalog::begin_exactly(&self.catalog, options).await?;
            Ok((Tx::detached_from(txn, catalog.clone(), &self.catalog), catalog))
        })
    }
}
