//! What a node does when its cluster becomes a standby or a primary (SB3, SB9 in docs/internals/standby.md).
//!
//! Sessions learn the role from the catalog. Transactions that have no catalog, such as those of sequences, read
//! [`keys::standby`]. One commit changes both. The crate `backup` decides when.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::Key;
use bytes::Bytes;
use catalog::keys;
use proto::BoxFuture;
use txn::Transaction;

use crate::basics::planted::{self, Bug};
use crate::node::Node;
use crate::session::read_only::refused_on_standby;

impl Node {
    /// Whether the cluster is a standby, by the newest catalog that this node has read. It takes no lock.
    #[inline]
    pub fn is_standby(&self) -> bool {
        self.catalog.is_standby.load(Ordering::Acquire)
    }

    /// Acts on each change of role, in an endless loop. The owner of the node runs it as a task.
    pub fn follow_role(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                self.catalog.role_changed.notified().await;
                if self.is_standby() {
                    self.sessions().iter().for_each(|session| session.end_at_demotion());
                } else {
                    self.older_definitions.notify_one();
                }
                if !planted::on(Bug::BlockOutlastsRole) {
                    self.sequences.forget_all(&self.catalog.latest()).await;
                }
            }
        })
    }

    /// After a change of role: makes the nodes that can be reached read the catalog.
    pub fn announce_role(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(gateways) = self.gateways.get() {
                gateways.refresh_limits().await;
            }
        })
    }
}

/// Fails with 25006 on a standby. Otherwise the transaction cannot commit after a demotion.
pub fn require_primary(txn: &mut Transaction) -> BoxFuture<'_, txn::Result<()>> {
    Box::pin(async move {
        let standby = txn.get(&[keys::standby()], None).await?.pop().flatten();
        refuse_if_any(standby)
    })
}

/// [`require_primary`], and the value of another key, in one request.
pub(crate) async fn get_at_primary(txn: &mut Transaction, key: Key) -> txn::Result<Option<Bytes>> {
    let (value, standby) = get_with_standby(txn, key).await?;
    refuse_if_any(standby).map(|()| value)
}

/// The value of a key, and that of [`keys::standby`].
pub(crate) async fn get_with_standby(
    txn: &mut Transaction,
    key: Key,
) -> txn::Result<(Option<Bytes>, Option<Bytes>)> {
    let mut found = txn.get(&[key, keys::standby()], None).await?.into_iter();
    Ok((found.next().flatten(), found.next().flatten()))
}

fn refuse_if_any(standby: Option<Bytes>) -> txn::Result<()> {
    standby.map_or(Ok(()), |_| Err(txn::Error::User(refused_on_standby())))
}
