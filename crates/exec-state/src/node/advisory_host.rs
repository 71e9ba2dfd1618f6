//! Connects advisory locks to the catalog, the errors and the sessions of this node.

use std::collections::BTreeSet;

use advisory_locks::{Host, SessionHandle};
use datum::{Error, Result};
use proto::BoxFuture;
use txn::Transaction;

use crate::basics::error::{from_txn, lock_timeout};
use crate::node::stored_catalog;
use crate::session::cancel::{CancelHandle, Reason};

pub(crate) struct AdvisoryHost;

impl Host for AdvisoryHost {
    fn sql_error(&self, error: &txn::Error) -> Error {
        from_txn(error)
    }

    fn lock_timeout(&self) -> Error {
        lock_timeout()
    }

    fn raise_catalog_version(&self, mut txn: Transaction) -> BoxFuture<'_, Result<Transaction>> {
        Box::pin(async move {
            txn.begin_statement()?;
            let version = stored_catalog::lock_version(&mut txn).await?;
            stored_catalog::publish(&mut txn, version, &BTreeSet::new())?;
            Ok(txn)
        })
    }
}

impl SessionHandle for CancelHandle {
    fn end_for_lost_locks(&self) {
        self.terminate(Reason::AdvisoryLocksLost);
    }

    fn check_alive(&self) -> Result<()> {
        self.end_error().map_or(Ok(()), Err)
    }
}
