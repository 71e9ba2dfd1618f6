//! PV3: a load changes a descriptor, which would fail the open transactions that depend on it. So it is published only if
//! table locks show that there are none. The locks only prevent conflicts, and need no barrier.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use catalog::TableDescriptor;
use table_locks::{Fence, Mode, Options, StrongLock, Wait};

use crate::session::SessionShared;
use crate::transaction::Tx;
use crate::transaction::table_locks::is_shared;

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
pub(super) fn needed(tx: &Tx, tables: &[Arc<TableDescriptor>]) -> Vec<(u32, Mode)> {
    let committed = tx.committed_catalog();
    let is_in_use = |table: &&Arc<TableDescriptor>| {
        committed.table_by_id(table.id).is_some_and(|known| known.storage_id == table.storage_id)
            && is_shared(committed, table.id)
    };
    let ids: BTreeSet<u32> = tables.iter().filter(is_in_use).map(|table| table.id.0).collect();
    ids.into_iter().map(|id| (id, Mode::AccessExclusive)).collect()
}
