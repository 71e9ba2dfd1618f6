//! The locks of DETACH PARTITION CONCURRENTLY.
//!
//! Each query of the parent locks the partition, so it would queue behind a request that waits there. The statement
//! therefore waits outside of the queue for the transactions that use the partition, and then asks for a moment only.
//! If a later transaction is in its way, it begins again, and allows twice the time.

use std::time::Duration;

use base::backoff::Backoff;
use catalog::DescriptorId;
use datum::Result;
use exec_state::basics::error::lock_timeout;
use exec_state::transaction::table_locks::{Fence, Mode, Wait};
use sql::Statement;
use sql::statement::{AlterAction, InheritanceChange};
use table_locks::{SessionLocks, StrongLock};
use tokio::time::{Instant, timeout};

use crate::session::Session;

/// How long queries may wait behind the first request.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The time between two looks at the holders of a lock.
const LOOKS: Backoff = Backoff { first: Duration::from_millis(5), max: Duration::from_millis(200) };

/// Whether it is DETACH PARTITION CONCURRENTLY.
pub(in crate::session) fn detaches_concurrently(statement: &Statement) -> bool {
    let detaches = |action: &AlterAction| {
        matches!(action, AlterAction::Inheritance(InheritanceChange::Detach { concurrently: true, .. }))
    };
    matches!(statement, Statement::AlterTable(alter) if alter.actions.iter().any(detaches))
}

impl Session {
    /// Takes the ACCESS EXCLUSIVE locks among these. If a transaction that it waits for wants to change one of their
    /// tables, it returns without them: the caller then queues behind that one.
    pub(super) async fn lock_detached(&mut self, locks: &[(DescriptorId, Mode)]) -> Result<()> {
        let shared = self.shared.clone();
        let held = &shared.table_locks;
        let mut wanted = locks.to_vec();
        wanted.retain(|(id, mode)| {
            *mode == Mode::AccessExclusive
                && exec_builds::is_shared(&self.node, *id)
                && !held.holds(id.0, *mode)
        });
        if wanted.is_empty() {
            return Ok(());
        }
        let in_mode = |mode: Mode| -> Vec<StrongLock> {
            wanted.iter().map(|(id, _)| StrongLock { table: id.0, mode, spares_readers: false }).collect()
        };
        let (exclusive, against_ddl) = (in_mode(Mode::AccessExclusive), in_mode(Mode::ShareUpdateExclusive));
        // These keep only DDL out, and make all nodes list the users of the tables.
        let first: Vec<_> = locks.iter().map(|(id, _)| (*id, Mode::ShareUpdateExclusive)).collect();
        self.locker()?.lock(&first, Wait::Block, Fence::Never).await?;
        let deadline = shared.rare_settings().lock_timeout.map(|limit| Instant::now() + limit);
        let pauses =
            Backoff { first: Duration::ZERO, max: exec_builds::max_pause(&shared).unwrap_or(Duration::MAX) };
        let mut pause = FIRST_PAUSE.min(pauses.max);
        loop {
            for lock in &exclusive {
                if !outwait_holders(held, *lock, deadline).await? {
                    held.give_up(&against_ddl);
                    return Ok(());
                }
            }
            if self.locker()?.lock(&wanted, Wait::Drain(pause), Fence::Never).await? {
                return Ok(());
            }
            held.give_up(&exclusive);
            held.released().await;
            pause = pauses.after(pause);
        }
    }
}

/// Waits for the transactions that are in the way of a lock now, and for no later one. Returns `false` if that wait is
/// part of a cycle, and 55P03 at the deadline.
async fn outwait_holders(held: &SessionLocks, lock: StrongLock, deadline: Option<Instant>) -> Result<bool> {
    let _patience = held.set_patience(Duration::ZERO);
    let mut wait = held.watch(lock);
    let mut holders = wait.holders().await;
    let mut interval = LOOKS.first;
    while !holders.is_empty() {
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            return Err(lock_timeout());
        }
        if timeout(interval, wait.verdict()).await.is_ok() {
            return Ok(false);
        }
        let left = wait.holders().await;
        holders.retain(|holder| left.contains(holder));
        interval = LOOKS.after(interval);
    }
    Ok(true)
}
