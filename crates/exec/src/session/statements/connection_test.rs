//! Statements such as `SELECT 1`, with which pools test their connections.
//!
//! Their result depends on nothing that is stored. In a region that is cut off they must succeed, or a pool would close the
//! connections that can still read the past. So they run in a transaction of their own, with the last known catalog.

use catalog::keys;
use datum::Result;
use exec_state::error::from_txn;
use exec_state::state::Tx;
use proto::BoxFuture;

use crate::session::portal::Prepared;
use crate::session::{Block, Session};

impl Session {
    /// Whether a statement would begin a transaction only to test the connection, in a cluster with regions.
    pub(in crate::session) fn tests_connection(&self, prepared: &Prepared) -> bool {
        self.tx.is_none()
            && self.node.env.topology().has_far_nodes()
            && self.block != Block::Failed
            && !self.is_nested()
            && prepared.parsed.as_ref().is_some_and(sql::Parsed::is_connection_test)
    }

    /// Gives such a statement its transaction. [`Session::leave_as_of`] ends it.
    pub(in crate::session) fn enter_connection_test(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.enter_block();
            let node = self.node.clone();
            // In a block the first query takes the snapshot, and any query waits for a token.
            let has_effect =
                self.block == Block::Explicit || self.read_at.is_some() || self.shared.read_after().is_some();
            if has_effect && !node.coordinator.sender().is_cut_off(&keys::catalog_version()).await {
                return Ok(());
            }
            let now = node.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
            let tx = Tx::detached(&node.catalog, now, node.catalog.latest()).await?;
            self.suspend_tx(tx);
            Ok(())
        })
    }
}
