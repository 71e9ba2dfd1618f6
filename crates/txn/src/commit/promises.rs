//! [`Promises`]: an open commit promises readers to commit above their timestamps, so they need not wait for it (A6).
//!
//! ```text
//!   promises:  ── given ───────────────────────────────────┬── held back ──┬── refused
//!   commit:    prepares ── validation at c ── c is too low ┴─ validation at c' ┴─ COMMITTED at c'
//! ```
//!
//! c' lies above the uncertainty intervals of the readers that have passed. Otherwise their next read could not tell
//! that the commit is later, and they would fail. That costs the next readers one wait of up to `max_offset`.
//!
//! The second validation is short, because the leaseholders watch long reads. If it is not, promises are given again.
//! Recovery never commits an open record, so a promise needs no disk.

use std::sync::Arc;
use std::time::Duration;

use base::map::HashMap;
use base::{Timestamp, TxnId};
use hybrid_clock::Clock;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::coordinator::Coordinator;

/// How long readers wait for a validation that may be the last.
const HOLD_MAX: Duration = Duration::from_millis(200);
/// The longest part of an uncertainty interval that a commit waits for.
const MARGIN_MAX: Duration = Duration::from_millis(500);

/// The open commits of this process.
#[derive(Default)]
pub(crate) struct Promises(Mutex<HashMap<TxnId, Arc<watch::Sender<Terms>>>>);

#[derive(Default)]
struct Terms {
    /// The highest promise since the commit has chosen its timestamp. The earlier ones lie below that.
    promised: Option<Timestamp>,
    held_until: Option<Instant>,
    /// No more promises are given.
    is_fixed: bool,
}

/// Gives promises for one open commit, until it is dropped.
pub(super) struct Promiser<'a> {
    all: &'a Promises,
    txn: TxnId,
    terms: Arc<watch::Sender<Terms>>,
}

impl Promises {
    pub(super) fn open(&self, txn: TxnId) -> Promiser<'_> {
        let terms = Arc::new(watch::Sender::default());
        self.0.lock().insert(txn, Arc::clone(&terms));
        Promiser { all: self, txn, terms }
    }
}

impl Promiser<'_> {
    /// See [`super::Action::Fix`]. If the promises do not allow this timestamp, returns how long to wait for a later one.
    pub(super) fn fix(&self, clock: &Clock, commit_ts: Timestamp, is_last: bool) -> Option<Duration> {
        let (margin, mut wait) = (clock.max_offset().min(MARGIN_MAX), None);
        self.terms.send_modify(|terms| {
            let least = terms.promised.take().map(|at| at.add(margin)).filter(|least| *least >= commit_ts);
            let left = least.map(|least| Duration::from_nanos(least.wall.saturating_sub(clock.physical())));
            // The clock must pass it, and not only reach it.
            wait = left.map(|left| left.min(margin) + Duration::from_millis(1));
            terms.is_fixed |= is_last || wait.is_none();
            terms.held_until = wait.map(|wait| Instant::now() + wait + HOLD_MAX);
        });
        wait
    }
}

impl Drop for Promiser<'_> {
    fn drop(&mut self) {
        self.terms.send_modify(|terms| terms.is_fixed = true);
        self.all.0.lock().remove(&self.txn);
    }
}

impl Coordinator {
    /// Promises that a transaction of this process has not committed yet, and will not commit at or below `above`.
    /// Returns false if it is not in an open commit, or has fixed its timestamp.
    pub async fn promise(&self, txn: TxnId, above: Timestamp) -> bool {
        let Some(terms) = self.promises.0.lock().get(&txn).cloned() else { return false };
        // The commit takes its next timestamp from this clock.
        if self.clock.wait_update(above).await.is_err() {
            return false;
        }
        let held_until = terms.borrow().held_until;
        if let Some(until) = held_until {
            drop(tokio::time::timeout_at(until, terms.subscribe().wait_for(|terms| terms.is_fixed)).await);
        }
        let mut is_given = false;
        terms.send_if_modified(|terms| {
            is_given = !terms.is_fixed;
            if is_given {
                terms.promised = terms.promised.max(Some(above));
            }
            false
        });
        if is_given {
            base::sometimes!("an open commit gave a promise");
            self.metrics.promises.inc();
        }
        is_given
    }
}
