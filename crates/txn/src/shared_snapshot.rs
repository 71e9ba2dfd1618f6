//! Under READ COMMITTED: one snapshot for the statements of several calls of a routine, or for the checks of several rows,
//! so that their reads can go out together (W8 in docs/internals/read-ahead.md).

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::error::Error;
use crate::memory::Memory;
use crate::planted::{self, Bug};
use crate::transaction::Transaction;
use crate::view::{Snapshot, View};

/// No statement begins with an older shared snapshot (W8) or older locks ahead (W9). A routine may poll for another
/// transaction's commit, and that transaction may wait for one of the locks.
pub(crate) const AGE_MAX: Duration = Duration::from_secs(1);

/// The transaction has read nothing at a later snapshot, and has asked for no lock since this one.
pub(crate) struct SharedSnapshot {
    view: View,
    pub memory: Option<Box<Memory>>,
}

impl SharedSnapshot {
    pub fn is(&self, snapshot: Option<Snapshot>) -> bool {
        self.view.snapshot == snapshot
    }
}

/// As long as this lives, and until the next request for a lock, checks have the same snapshot.
pub struct SharedChecks(#[expect(dead_code, reason = "only its life counts")] Arc<View>);

impl Transaction {
    /// Takes the snapshot for the next checks.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn share_checks(&mut self) -> Result<SharedChecks, Error> {
        self.ahead.shared_checks = Weak::new();
        self.begin_check()?;
        let view = Arc::new(self.view);
        if self.is_checking() {
            self.ahead.shared_checks = Arc::downgrade(&view);
        }
        self.end_check();
        Ok(SharedChecks(view))
    }

    /// The transaction asks for a lock. What it reads afterwards must include the commit of the last holder.
    pub(crate) fn end_sharing(&mut self) {
        self.end_shared_snapshot();
        if !planted::on(Bug::SharedSnapshotOutlivesLock) {
            self.ahead.shared_checks = Weak::new();
        }
    }

    /// Begins a statement with a new snapshot, which [`Transaction::begin_sharing_statement`] then uses too.
    ///
    /// # Errors
    /// If the node's clock has failed.
    pub fn share_snapshot(&mut self) -> Result<(), Error> {
        self.shared_view.iter().for_each(|view| view.knows_present.store(false, Ordering::Relaxed));
        self.begin_statement()?;
        self.ahead.shared = Some(Box::new(SharedSnapshot { view: self.view, memory: None }));
        Ok(())
    }

    /// Whether the next statement of a routine needs no snapshot of its own.
    pub fn has_shared_snapshot(&self) -> bool {
        let snapshot = self.ahead.shared.as_ref().and_then(|shared| shared.view.snapshot);
        snapshot.is_some_and(|it| it.read_ts.add(AGE_MAX).wall > self.coordinator.clock.physical())
            && self.shared_view.as_ref().is_none_or(|view| !view.knows_present.load(Ordering::Relaxed))
    }

    /// [`Transaction::begin_statement`] after [`Transaction::has_shared_snapshot`].
    pub fn begin_sharing_statement(&mut self) {
        self.enter_statement();
        if let Some(view) = self.ahead.shared.as_ref().map(|shared| shared.view) {
            self.view = view;
            self.publish_view();
            self.note_snapshot(self.snapshot_ts());
        }
    }

    /// Later statements must see what is committed now.
    pub fn end_shared_snapshot(&mut self) {
        if self.ahead.shared.is_some() && !planted::on(Bug::SharedSnapshotOutlivesLock) {
            self.ahead.shared = None;
        }
    }
}
