//! What the publication of a restore does for idempotency keys. Their entries are moved like rows.

use catalog::idempotency::Scopes;
use catalog::keys;
use datum::Result;
use exec_state::basics::error::from_txn;
use exec_state::node::{Node, idempotency};
use exec_state::transaction::Tx;
use txn::Read;

use super::Plan;
use super::draft::Draft;

/// Gives the restored keys to the roles of this cluster, and has them expire. Drops the keys of a replaced database.
pub(super) async fn settle(node: &Node, tx: &mut Tx, plan: &Plan, draft: &Draft) -> Result<()> {
    for old in &draft.emptied {
        let storage = old.large_objects;
        if draft.catalog.large_object_storage(old.id) != storage && tx.has_idempotency_keys(storage).await? {
            tx.effects.discarded.push(keys::storage_span(storage));
        }
    }
    let storages = plan.large_object_storages()?;
    let mut restored: Vec<_> = draft.catalog.databases().map(|it| (it.id, it.large_objects)).collect();
    restored.retain(|(_, storage)| storages.contains(storage));
    for (database, storage) in restored {
        if !tx.has_idempotency_keys(storage).await? {
            continue;
        }
        let stored = tx.get(&[Scopes::key(storage)], Read::ConstraintCheck).await?.pop().flatten();
        let scopes = Scopes::decode(stored.as_deref())?.after_restore(&draft.roles.known);
        tx.put(Scopes::key(storage), scopes.encode())?;
        let schedule = idempotency::schedule(&draft.catalog, database)?;
        let written = node.durable_jobs.set_owned_schedule(tx.system_keys(), database.0, schedule).await;
        tx.effects.wakes_jobs |= written.map_err(|error| from_txn(&error))?;
    }
    Ok(())
}
