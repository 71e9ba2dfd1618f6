//! A commit that begins anew after it has written intents needs a new id (T5a). Its row locks go with it (K3b).

use std::collections::BTreeSet;

use base::Key;
use proto::{PassLocksRequest, Request};

use crate::transaction::Transaction;

/// Call it when the old id can no longer commit, and before its intents are resolved: that frees its locks.
pub(super) async fn take(txn: &mut Transaction) {
    let coordinator = txn.coordinator.clone();
    let to = coordinator.fresh_ref(txn.txn.age);
    if keeps_locks(txn) {
        let live = coordinator.live.register(to.id);
        let keys: BTreeSet<Key> = txn.locks.keys.keys().chain(txn.guards.locked_keys()).cloned().collect();
        let request = PassLocksRequest { from: txn.txn.id, to: to.clone(), keys: keys.into_iter().collect() };
        if let Err(error) = coordinator.send_idempotent(Request::PassLocks(request)).await {
            tracing::debug!(txn = %to.id, %error, "a commit that begins anew may have lost row locks");
        }
        txn.locks.live = Some(live);
    } else {
        txn.release_locks();
    }
    txn.txn = to;
}

fn keeps_locks(txn: &Transaction) -> bool {
    // The row of a counter must not stay locked during the next prepares, unless the commit would fail without its locks.
    let is_wanted = txn.deferred.is_empty() || txn.guards.locked_keys().next().is_some();
    is_wanted && txn.holds_locks()
}
