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
use base::shards::Sharded;
use base::{Timestamp, TxnId};
use parking_lot::RwLock;
use proto::{Decision, Intent};

use super::ReadAt;

/// Each shard drops its own oldest transactions. With at least so many, these are among the oldest of all.
const SHARD_OUTCOMES_MIN: usize = 256;

/// Transactions with a known decision.
pub struct Decided {
    shards: Sharded<RwLock<Inner>>,
    shard_outcomes_max: usize,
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
    /// Keeps at most `max` transactions. The oldest of a shard are dropped first.
    pub fn new(max: usize) -> Decided {
        let shards: Sharded<RwLock<Inner>> = Sharded::at_most(max / SHARD_OUTCOMES_MIN);
        let shard_outcomes_max = (max / shards.count()).max(1);
        Decided { shards, shard_outcomes_max, others: None }
    }

    /// For one reader, to which these transactions are as good as aborted.
    pub(super) fn without(txns: &[TxnId], others: Option<Arc<Decided>>) -> Decided {
        let outcome = Outcome { decision: Decision::Aborted, recorded: false };
        let shards: Sharded<RwLock<Inner>> = Sharded::at_most(1);
        shards.first().write().outcomes = txns.iter().map(|txn| (*txn, outcome)).collect();
        Decided { shards, shard_outcomes_max: usize::MAX, others }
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
        if !self.shard(txn).read().outcomes.get(&txn).is_none_or(tells_more) {
            return;
        }
        let mut inner = self.shard(txn).write();
        match inner.outcomes.get_mut(&txn) {
            Some(known) => known.recorded |= outcome.recorded,
            None => {
                inner.outcomes.insert(txn, outcome);
                inner.order.push_back(txn);
            }
        }
        if inner.order.len() > self.shard_outcomes_max
            && let Some(oldest) = inner.order.pop_front()
        {
            inner.outcomes.remove(&oldest);
        }
    }

    /// The decision in the transaction's record, if it is known.
    pub fn recorded(&self, txn: TxnId) -> Option<Decision> {
        self.outcome(txn).filter(|outcome| outcome.recorded).map(|outcome| outcome.decision)
    }

    /// Ids are random, so they need no hash.
    fn shard(&self, txn: TxnId) -> &RwLock<Inner> {
        self.shards.by_hash(txn.0 as usize)
    }

    fn outcome(&self, txn: TxnId) -> Option<Outcome> {
        let known = self.shard(txn).read().outcomes.get(&txn).copied();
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shards_together_keep_the_newest_decisions() {
        let decided = Decided::new(1024);
        (0..3000).for_each(|id| decided.learn(TxnId(id), Decision::Aborted));
        assert!((0..3000).all(|id| decided.recorded(TxnId(id)).is_some() == (id >= 3000 - 1024)));
    }
}
