//! [`TargetScan`]: locks the rows that an UPDATE or DELETE finds without an index.
//!
//! Only rows that pass the filter are locked, a batch at a time. Locks are in the leaseholder's memory, so a statement
//! that has taken [`STATEMENT_LOCKS_MAX`] of them locks its table instead.

use base::Key;
use datum::{Batch, Result};
use exec_state::node::pushdown;
use sql::plan::{self, LockWaitPolicy, RowLock};
use txn::Read;

use crate::scan::{Scan, lock_options};
use crate::{Cx, Next, Operator};

base::threshold! {
    /// An UPDATE or DELETE whose scan has locked this many rows locks the table instead.
    STATEMENT_LOCKS_MAX: usize = 10_000, Count "contention.statement_row_locks", drawn 2..=256;
    /// The rows that all scans of UPDATE and DELETE in a transaction lock. Beyond them a concurrent write causes a
    /// retry.
    TRANSACTION_LOCKS_MAX: usize = 50_000, Count "contention.transaction_row_locks", drawn 4..=512;
}

/// Where the rows are locked.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Locker {
    /// The request that finds them locks them, and returns their newest versions.
    Leaseholder,
    /// The leaseholder cannot tell which rows pass the filter, so a second request locks them.
    Gateway,
    Nobody,
}

/// A scan without bounds, of the table that a statement changes.
pub(super) struct TargetScan<'p> {
    plan: &'p plan::Scan,
    lock: RowLock,
    scan: Scan<'p>,
    /// `None` before the first batch.
    locker: Option<Locker>,
    locked: usize,
}

impl<'p> TargetScan<'p> {
    pub fn new(plan: &'p plan::Scan, lock: RowLock) -> TargetScan<'p> {
        TargetScan {
            plan,
            lock,
            scan: Scan::locking(plan, lock, LockWaitPolicy::Block),
            locker: None,
            locked: 0,
        }
    }

    fn first_locker(&self, cx: &Cx<'_>) -> Result<Locker> {
        if !has_room(cx) {
            return Ok(Locker::Nobody);
        }
        let table = &self.plan.table;
        let layout = cx.layout(table)?;
        let has_writes = || layout.primary.spans().iter().any(|span| cx.tx.txn().has_writes_in(span));
        let is_sent = |filter| pushdown::fold(filter, &cx.eval()).is_ok_and(|it| it.is_immutable());
        let filters_there = catalog::layout::is_primary_index(table, self.plan.index)
            && self.plan.search.is_none()
            && self.plan.filter.as_ref().is_none_or(|filter| is_sent(filter) && !has_writes());
        Ok(if filters_there { Locker::Leaseholder } else { Locker::Gateway })
    }

    fn set_locker(&mut self, locker: Locker) {
        self.locker = Some(locker);
        if locker != Locker::Leaseholder {
            self.scan.stop_locking();
        }
    }

    async fn note_locked(&mut self, batch: &Batch, cx: &mut Cx<'_>) -> Result<()> {
        if self.locker == Some(Locker::Gateway) {
            let layout = cx.layout(&self.plan.table)?;
            let keys = batch.rows().map(|row| layout.row_key(row)).collect::<Result<Vec<Key>>>()?;
            lock_rows(&keys, self.lock, cx).await?;
        } else {
            cx.tx.row_locks.of_scans += batch.len();
        }
        self.locked += batch.len();
        if self.locked >= STATEMENT_LOCKS_MAX.get() {
            // If the table cannot be locked, validation is left to protect the other rows.
            cx.lock_instead_of_rows(self.plan.table.id).await?;
            self.set_locker(Locker::Nobody);
        }
        Ok(())
    }
}

impl Operator for TargetScan<'_> {
    fn next<'a>(&'a mut self, cx: &'a mut Cx<'_>) -> Next<'a> {
        Box::pin(async move {
            if self.locker.is_none() {
                let locker = self.first_locker(cx)?;
                self.set_locker(locker);
            }
            let Some(batch) = self.scan.next(cx).await? else { return Ok(None) };
            if self.locker != Some(Locker::Nobody) {
                super::boxed(self.note_locked(&batch, cx)).await?;
            }
            Ok(Some(batch))
        })
    }
}

pub(super) fn has_room(cx: &Cx<'_>) -> bool {
    cx.tx.row_locks.of_scans < TRANSACTION_LOCKS_MAX.get()
}

/// Locks rows that a scan has found without locking them, if the transaction has room for more such locks.
pub(super) async fn lock_rows(keys: &[Key], lock: RowLock, cx: &mut Cx<'_>) -> Result<()> {
    if !keys.is_empty() && has_room(cx) {
        cx.tx.row_locks.of_scans += keys.len();
        let lock = lock_options(lock, LockWaitPolicy::Block, cx);
        cx.tx.get(keys, Read::Lock(lock)).await?;
    }
    Ok(())
}
