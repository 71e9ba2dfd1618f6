//! Statements that need no quorum: those such as `SELECT 1`, with which pools test their connections, and queries of the
//! history.
//!
//! Their result depends on nothing that the cluster stores. In a region that is cut off the first must succeed, or a pool
//! would close the connections that can still read the past. The second tell why the quorum was lost. So both can run in
//! a transaction of their own, with the last known catalog.

use std::time::Duration;

use catalog::keys;
use datum::Result;
use datum::error::sqlstate;
use exec_state::basics::error::from_txn;
use exec_state::transaction::Tx;
use proto::BoxFuture;

use crate::session::portal::Prepared;
use crate::session::{Block, Session};

/// How long a query of the history waits for the present catalog.
const CATALOG_WAIT_MAX: Duration = Duration::from_secs(1);

impl Session {
    /// Whether a statement would begin a transaction only to read the history, or to test the connection in a cluster
    /// with regions or under `cut_off_max_staleness`.
    pub(in crate::session) fn may_lack_quorum(&self, prepared: &Prepared) -> bool {
        let serves_past_when_cut_off = || {
            self.node.env.topology().has_far_nodes()
                || self.shared.rare_settings().cut_off_max_staleness.is_some()
        };
        let is_such = |parsed: &sql::Parsed| match parsed.names_history {
            true => !parsed.has_system_time(),
            false => serves_past_when_cut_off() && parsed.is_connection_test(),
        };
        self.tx.is_none()
            && prepared.parsed.as_ref().is_some_and(is_such)
            && self.block != Block::Failed
            && !self.is_nested()
    }

    /// Gives such a statement its transaction. [`Session::leave_as_of`] ends it.
    pub(in crate::session) fn enter_without_quorum<'a>(
        &'a mut self,
        prepared: &'a Prepared,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.enter_block();
            if prepared.parsed.as_ref().is_some_and(|parsed| parsed.names_history) {
                return self.enter_history_query(prepared).await;
            }
            let node = self.node.clone();
            // In a block the first query takes the snapshot, and any query waits for a token.
            let has_effect =
                self.block == Block::Explicit || self.read_at.is_some() || self.shared.read_after().is_some();
            if has_effect && !node.coordinator.sender().is_cut_off(&keys::catalog_version()).await {
                return Ok(());
            }
            self.use_last_catalog().await
        })
    }

    async fn enter_history_query(&mut self, prepared: &Prepared) -> Result<()> {
        match tokio::time::timeout(CATALOG_WAIT_MAX, self.ensure_tx()).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) if error.code() != sqlstate::CANNOT_CONNECT_NOW => return Err(error),
            _ => {}
        }
        self.use_last_catalog().await?;
        // What users have defined may have changed since, so a query that uses any of it needs the present catalog.
        let bound = self.bind_here(prepared).await?;
        let is_of_system = bound
            .query
            .as_ref()
            .is_some_and(|query| query.depends_on.iter().all(|(id, _)| id.0 < catalog::FIRST_USER_ID));
        if !is_of_system {
            self.leave_as_of(None);
        }
        Ok(())
    }

    async fn use_last_catalog(&mut self) -> Result<()> {
        let node = self.node.clone();
        let now = node.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
        let tx = Tx::detached(&node.catalog, now, node.catalog.latest()).await?;
        self.suspend_tx(tx);
        Ok(())
    }
}
