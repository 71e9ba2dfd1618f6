//! [`Decided`]: transactions with a known decision. Readers need not wait until their intents are resolved.
//!
//! A bulk load leaves an intent on each of its rows, and resolving a million of them takes seconds. Once the record
//! is durably decided, readers do not need that. An intent of a committed transaction reads as the version that it
//! will become, and one of an aborted transaction is ignored. A *writer* of such a key resolves the intent in the
//! same command, since a key has only one intent.
//!
//! A transaction is committed before its record says so (T4). Readers may use that at once. Writers must wait for the
//! record, since until then the intents are the evidence for the commit (T3).
//!
//! *Guarantee*: a read gives the same result before and after a decided intent is resolved.
//! *Not guaranteed*: that every decided transaction is known here. A missing one only costs time.

use std::collections::VecDeque;
use std::sync::Arc;

use base::map::HashMap;
use base::{Timestamp, TxnId};
use parking_lot::RwLock;
use proto::{Decision, Intent};

use super::ReadAt;

/// Transactions with a known decision.
pub struct Decided {
    inner: RwLock<Inner>,
    max: usize,
    /// Knows all other transactions.
    others: Option<Arc<Decided>>,
}

#[derive(Default)]
struct Inner {
    outcomes: HashMap<TxnId, Outcome>,
    /// Oldest first.
    order: VecDeque<TxnId>,
}

#[derive(Clone, Copy)]
struct Outcome {
    decision: Decision,
    /// The record is durably decided.
    recorded: bool,
}

/// What an intent means for a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IntentView {
    /// It is ignored: the versions below it count.
    Nothing,
    /// It is the visible version.
    Version(Timestamp),
    /// It is a version in the uncertainty interval.
    Uncertain(Timestamp),
    /// It blocks the read: no decision is known.
    Blocks,
}

impl Decided {
    /// Keeps at most `max` transactions. The oldest are dropped first.
    pub fn new(max: usize) -> Decided {
        Decided { inner: RwLock::default(), max: max.max(1), others: None }
    }

    /// For one reader, to which these transactions are as good as aborted.
    pub(super) fn without(txns: &[TxnId], others: Option<Arc<Decided>>) -> Decided {
        let outcome = Outcome { decision: Decision::Aborted, recorded: false };
        let inner = Inner { outcomes: txns.iter().map(|txn| (*txn, outcome)).collect(), ..Inner::default() };
        Decided { inner: RwLock::new(inner), max: usize::MAX, others }
    }

    /// The record of `txn` has this decision durably, and will never change (T5).
    pub fn learn(&self, txn: TxnId, decision: Decision) {
        self.insert(txn, Outcome { decision, recorded: true });
    }

    /// `txn` has committed (T4), whatever its record says now.
    pub fn learn_committed(&self, txn: TxnId, commit_ts: Timestamp) {
        self.insert(txn, Outcome { decision: Decision::Committed(commit_ts), recorded: false });
    }

    fn insert(&self, txn: TxnId, outcome: Outcome) {
        let tells_more = |known: &Outcome| outcome.recorded && !known.recorded;
        if !self.inner.read().outcomes.get(&txn).is_none_or(tells_more) {
            return;
        }
        let mut inner = self.inner.write();
        match inner.outcomes.get_mut(&txn) {
            Some(known) => known.recorded |= outcome.recorded,
            None => {
                inner.outcomes.insert(txn, outcome);
                inner.order.push_back(txn);
            }
        }
        if inner.order.len() > self.max
            && let Some(oldest) = inner.order.pop_front()
        {
            inner.outcomes.remove(&oldest);
        }
    }

    /// The decision in the transaction's record, if it is known.
    pub fn recorded(&self, txn: TxnId) -> Option<Decision> {
        self.outcome(txn).filter(|outcome| outcome.recorded).map(|outcome| outcome.decision)
    }

    fn outcome(&self, txn: TxnId) -> Option<Outcome> {
        let known = self.inner.read().outcomes.get(&txn).copied();
        known.or_else(|| self.others.as_ref()?.outcome(txn))
    }

    /// The commit timestamp of the version that the intent becomes, if the decision is known. `Some(None)`: it is
    /// removed. An intent that was prepared above the commit timestamp is a late copy of a prepare, and never was
    /// part of the commit (T9).
    pub(super) fn version_of(&self, intent: &Intent) -> Option<Option<Timestamp>> {
        let outcome = self.outcome(intent.txn.id)?;
        Some(match outcome.decision {
            Decision::Committed(commit_ts) if intent.prepare_ts <= commit_ts => Some(commit_ts),
            Decision::Committed(_) | Decision::Aborted => None,
        })
    }
}

/// What an intent means for this read.
pub(super) fn view_intent(decided: Option<&Decided>, intent: &Intent, at: &ReadAt) -> IntentView {
    if at.own == Some(intent.txn.id) || intent.prepare_ts > at.uncertainty_limit {
        return IntentView::Nothing;
    }
    match decided.and_then(|decided| decided.version_of(intent)) {
        None => IntentView::Blocks,
        Some(Some(ts)) if ts <= at.read_ts => IntentView::Version(ts),
        Some(Some(ts)) if ts <= at.moved_limit => IntentView::Uncertain(ts),
        Some(_) => IntentView::Nothing,
    }
}
