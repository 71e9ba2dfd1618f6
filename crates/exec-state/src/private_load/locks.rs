//! PV3: a load changes a descriptor, which would fail the open transactions that depend on it. So it is published only if
//! table locks show that there are none. The locks only prevent conflicts, and need no barrier.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::version::Version;
use catalog::{DescriptorId, Snapshot, TableDescriptor};
use table_locks::{Fence, Mode, Options, StrongLock, Wait};

use crate::node::Node;
use crate::state::{SessionShared, Tx};
use crate::table_locks::{is_shared, with_descendants};

/// How long new statements are held up for open transactions to end.
const DRAIN_MAX: Duration = Duration::from_millis(250);

/// The locks that a load has added to those of its transaction. Dropping it frees them.
pub(super) struct LoadLocks {
    session: Arc<SessionShared>,
    added: Vec<StrongLock>,
}

impl LoadLocks {
    /// `None` if another transaction stays in the way.
    pub async fn take(session: &Arc<SessionShared>, wanted: &[(u32, Mode)]) -> Option<LoadLocks> {
        let earlier = session.table_locks.strong_locks();
        let added: Vec<StrongLock> = wanted
            .iter()
            .filter(|lock| !earlier.contains(lock))
            .map(|&(table, mode)| StrongLock { table, mode, spares_readers: false })
            .collect();
        let locks = LoadLocks { session: session.clone(), added };
        let options = Options { wait: Wait::Drain(DRAIN_MAX), fence: Fence::Never, timeout: None };
        matches!(session.table_locks.lock(wanted, options).await, Ok(true)).then_some(locks)
    }

    /// They last until the transaction ends.
    pub fn keep(mut self) {
        self.added.clear();
    }
}

impl Drop for LoadLocks {
    fn drop(&mut self) {
        self.session.table_locks.give_up(&self.added);
    }
}

/// The locks for loading these tables, in the order of their ids. A storage that is new anyway needs none.
pub(super) fn needed(node: &Node, tx: &Tx, tables: &[Arc<TableDescriptor>]) -> Vec<(u32, Mode)> {
    let committed = tx.committed_catalog();
    let has_old_nodes = !node.version.is_active(Version::RELEASE_0_5);
    let mut locks = BTreeMap::new();
    for table in tables {
        let Some(known) = committed.table_by_id(table.id) else { continue };
        if known.storage_id == table.storage_id && is_shared(committed, table.id) {
            for other in if has_old_nodes { dependent_writers(committed, known) } else { BTreeSet::new() } {
                locks.entry(other.0).or_insert(Mode::Share);
            }
            locks.insert(table.id.0, Mode::AccessExclusive);
        }
    }
    locks.into_iter().collect()
}

/// The tables whose writers depend on this one through foreign keys, even if they do not lock it. There are such
/// writers only below cluster version 8.
fn dependent_writers(catalog: &Snapshot, table: &TableDescriptor) -> BTreeSet<DescriptorId> {
    let mut found = BTreeSet::new();
    let mut written = vec![table.id];
    found.extend(table.referenced_by.iter().copied());
    for above in catalog.partitioned_ancestors(table).filter(|above| !above.referenced_by.is_empty()) {
        found.extend(above.referenced_by.iter().copied().chain([above.id]));
    }
    found.extend(table.foreign_keys.iter().map(|key| key.target));
    written.extend(found.iter().copied());
    // A referential action can write each of these.
    while let Some(id) = written.pop() {
        let Some(child) = catalog.table_by_id(id) else { continue };
        let parents = child.foreign_keys.iter().filter(|key| key.acts()).map(|key| key.target);
        written.extend(parents.filter(|parent| found.insert(*parent)));
    }
    found.into_iter().flat_map(|id| with_descendants(catalog, id)).collect()
}
