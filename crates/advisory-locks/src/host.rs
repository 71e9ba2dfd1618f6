//! What advisory locks need from the layers above them.

use datum::{Error, Result};
use proto::BoxFuture;
use txn::Transaction;

use super::{Announcement, Usage};

/// The SQL layer of this node.
pub trait Host: Send + Sync {
    /// The error that a client gets for this failure of a transaction.
    fn sql_error(&self, error: &txn::Error) -> Error;

    /// The error that a client gets when `lock_timeout` has passed.
    fn lock_timeout(&self) -> Error;

    /// Begins the first statement of `txn`, in which it locks and raises the catalog's version.
    fn raise_catalog_version(&self, txn: Transaction) -> BoxFuture<'_, Result<Transaction>>;
}

/// Ends the session that holds a lock.
pub trait SessionHandle: Send + Sync {
    /// Ends the session because the lease of its node has expired.
    fn end_for_lost_locks(&self);

    /// Fails with the error for the client if the session has been told to end.
    fn check_alive(&self) -> Result<()>;
}

/// Tells the other nodes which sessions of this node wait for a lock.
pub trait Announcer: Send + Sync {
    /// Calls `Manager::hear` at all other nodes that can be reached. Returns their answers.
    fn announce(&self, announcement: Announcement) -> BoxFuture<'_, Vec<Usage>>;
}
