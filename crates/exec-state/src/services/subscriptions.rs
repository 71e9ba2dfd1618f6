//! [`Subscriptions`]: what statements and views ask of the crate `subscriber`, which lies above this one.

use std::sync::Arc;

use catalog::access::Rights;
use catalog::{DescriptorId, Snapshot};
use datum::{Batch, Error, Result};
use proto::BoxFuture;
use sql::statement::SubscriptionChange;
use txn::Transaction;

use crate::basics::api::Severity;
use crate::session::SessionShared;

/// The subscriptions of the cluster. Each future may be dropped at any time. A call that has used the caller's
/// transaction is repeated if that is replayed.
pub trait Subscriptions: Send + Sync {
    /// Runs a statement, with its checks of privileges. `in_block`: why it is not alone in its transaction, as the rest
    /// of a sentence about it.
    fn change<'a>(
        &'a self,
        caller: Caller<'a>,
        change: &'a SubscriptionChange,
        in_block: Option<&'static str>,
    ) -> BoxFuture<'a, Result<()>>;

    /// The rows of one of [`system_views::SUBSCRIPTION_TABLES`]. `used`: the positions of the columns that the query uses.
    fn rows<'a>(
        &'a self,
        caller: Caller<'a>,
        view: &'a str,
        used: &'a [usize],
    ) -> BoxFuture<'a, Result<Batch>>;

    /// The names of the subscriptions that are in this database, or belong to this role.
    fn dependents<'a>(&'a self, caller: Caller<'a>, of: DescriptorId) -> BoxFuture<'a, Result<Vec<String>>>;

    /// The names of the subscriptions in a database, for work without a session.
    fn names_in<'a>(
        &'a self,
        txn: &'a mut Transaction,
        database: DescriptorId,
    ) -> BoxFuture<'a, Result<Vec<String>>>;

    /// REASSIGN OWNED.
    fn reassign<'a>(
        &'a self,
        caller: Caller<'a>,
        from: &'a [DescriptorId],
        to: &'a str,
    ) -> BoxFuture<'a, Result<()>>;
}

/// The statement that calls.
pub struct Caller<'a> {
    /// Its transaction.
    pub txn: &'a mut Transaction,
    /// The catalog as it sees it.
    pub catalog: Arc<Snapshot>,
    /// What it may do.
    pub rights: Arc<Rights>,
    /// Its session.
    pub session: Arc<SessionShared>,
    /// The database of that.
    pub database: DescriptorId,
}

impl Caller<'_> {
    /// Tells the client something.
    pub fn notice(&self, severity: Severity, notice: Error) {
        self.session.notice(severity, notice);
    }
}
